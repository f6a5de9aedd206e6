package cloakroom.spring.link;

import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.SlotHash;
import io.lettuce.core.cluster.api.StatefulRedisClusterConnection;
import io.lettuce.core.cluster.models.partitions.Partitions;
import io.lettuce.core.cluster.models.partitions.RedisClusterNode;
import java.util.Comparator;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

/** The node to which Lettuce sends a command: its key's primary, unless that is a suspect. */
final class LettuceRoute {
  private final RedisConnectionFactory factory;
  private final StatefulRedisClusterConnection<byte[], byte[]> cluster;
  private final Suspects suspects;
  private final int slot;
  private final RedisClusterNode primary;
  private final RedisClusterNode node;

  LettuceRoute(RedisConnectionFactory factory,
      StatefulRedisClusterConnection<byte[], byte[]> cluster, byte[] key) {
    this.factory = factory;
    this.cluster = cluster;
    suspects = new Suspects(factory);
    slot = SlotHash.getSlot(key);
    primary = primaryIn(cluster.getPartitions());
    node = suspects.contains(primary.getNodeId()) ? detour().orElse(primary) : primary;
  }

  /** Any node can forward a command whose primary Lettuce does not know. */
  private RedisClusterNode primaryIn(Partitions nodes) {
    RedisClusterNode known = nodes.getMasterBySlot(slot);
    return known == null ? nodes.getPartition(slot % nodes.size()) : known;
  }

  /** The primary's own replica is best, because it may be the successor. */
  private Optional<RedisClusterNode> detour() {
    return cluster.getPartitions().stream()
        .filter(each -> each.getSlaveOf() != null && !each.is(RedisClusterNode.NodeFlag.FAIL)
            && !suspects.contains(each.getNodeId()))
        .max(Comparator.comparing(each -> each.getSlaveOf().equals(primary.getNodeId())));
  }

  CompletableFuture<StatefulRedisConnection<byte[], byte[]>> connect() {
    return cluster.getConnectionAsync(node.getUri().getHost(), node.getUri().getPort());
  }

  /** Whether this route leads to the primary, and the next one can avoid it. */
  boolean hasDetour() {
    return node == primary && detour().isPresent();
  }

  void suspect() {
    suspects.add(node.getNodeId(), this::refreshIfPrimary);
  }

  private void refreshIfPrimary() {
    if (factory instanceof LettuceConnectionFactory lettuce && lettuce.isRunning()
        && lettuce.getNativeClient() instanceof RedisClusterClient client
        && primaryIn(client.getPartitions()).equals(node)) {
      client.refreshPartitions();
    }
  }
}
