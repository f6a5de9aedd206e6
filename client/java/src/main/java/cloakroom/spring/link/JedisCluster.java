package cloakroom.spring.link;

import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import redis.clients.jedis.Connection;
import redis.clients.jedis.ConnectionPool;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.exceptions.JedisConnectionException;
import redis.clients.jedis.exceptions.JedisException;
import redis.clients.jedis.providers.ClusterConnectionProvider;
import redis.clients.jedis.util.JedisClusterCRC16;

/**
 * Sends a command to its key's primary, unless that is a suspect. Spring's {@code execute} picks
 * any node, even a failed one.
 */
final class JedisCluster {
  private final ClusterConnectionProvider provider;
  private final Suspects suspects;
  private final int slot;

  /** Null if Jedis knows none, in which case it picks any node. */
  private final HostAndPort primary;
  private final HostAndPort node;

  JedisCluster(ClusterConnectionProvider provider, byte[] key) {
    this.provider = provider;
    suspects = new Suspects(provider);
    slot = JedisClusterCRC16.getSlot(key);
    primary = provider.getNode(slot);
    node = primary != null && suspects.contains(primary) ? detour().orElse(primary) : primary;
  }

  Object send(JedisCommand command) {
    var isLate = new CompletableFuture<Boolean>();
    if (node == primary) {
      isLate.completeOnTimeout(true, Suspects.SUSPECT_AFTER.toNanos(), TimeUnit.NANOSECONDS);
    }
    isLate.thenAccept(hasFired -> {
      if (hasFired) {
        suspect();
      }
    });
    try {
      return command.sendOn(Retries.connecting(() -> borrow(isLate)));
    } catch (RuntimeException error) {
      if (Retries.isUnanswered(error)) {
        suspect();
      }
      throw error;
    } finally {
      isLate.complete(false);
    }
  }

  /** Takes a connection from the pool. If that is late and there is a detour, it fails instead. */
  private Connection borrow(CompletableFuture<Boolean> isLate) {
    ConnectionPool pool = provider.getNodes().get(String.valueOf(node));
    if (pool == null || pool.getNumIdle() > 0) {
      return provider.getConnection(node);
    }
    var borrowed = CompletableFuture.supplyAsync(pool::getResource, Thread::startVirtualThread);
    try {
      CompletableFuture.anyOf(borrowed, isLate).join();
      if (borrowed.isDone() || detour().isEmpty()) {
        return borrowed.join();
      }
    } catch (CompletionException error) {
      throw error.getCause() instanceof RuntimeException cause ? cause : error;
    }
    borrowed.thenAccept(Connection::close);
    throw new JedisConnectionException("The primary has no connection to spare");
  }

  /** Returns a replica. Jedis does not know whose it is. */
  private Optional<HostAndPort> detour() {
    Set<HostAndPort> primaries = new HashSet<>();
    for (int each = 0; each < Protocol.CLUSTER_HASHSLOTS; each++) {
      primaries.add(provider.getNode(each));
    }
    return provider.getNodes().keySet().stream().map(HostAndPort::from)
        .filter(each -> !primaries.contains(each) && !suspects.contains(each)).findAny();
  }

  private void suspect() {
    if (node != null) {
      suspects.add(node, this::refreshIfPrimary);
    }
  }

  /** Asks a replica. Left to itself, Jedis may wait for the suspect first. */
  private void refreshIfPrimary() {
    if (!node.equals(provider.getNode(slot))) {
      return;
    }
    detour().ifPresentOrElse(replica -> {
      try (Connection connection = provider.getConnection(replica)) {
        provider.renewSlotCache(connection);
      } catch (JedisException _) {
        suspects.add(replica, () -> {});
      }
    }, provider::renewSlotCache);
  }
}
