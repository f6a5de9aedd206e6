package cloakroom.spring.link;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/**
 * The nodes that have lately failed to answer a cluster-aware client. Commands for such a primary
 * take a detour through a replica, which forwards them and follows a failover at once. Lettuce and
 * Jedis do not: they wait for a silent node until their timeout, even to learn of its successor.
 *
 * @param client the object that stands for the client, by its identity
 */
record Suspects(Object client) {
  /** How long a command waits before its primary becomes a suspect. */
  static final Duration SUSPECT_AFTER = Duration.ofSeconds(1);

  private static final Duration SUSPECT_FOR = Duration.ofSeconds(15);
  private static final Duration REFRESH_EVERY = Duration.ofSeconds(1);
  private static final Log LOG = LogFactory.getLog(Suspects.class);

  /** Pairs of a client and a node. */
  private static final Set<List<Object>> ALL = ConcurrentHashMap.newKeySet();

  boolean contains(Object node) {
    return !ALL.isEmpty() && ALL.contains(List.of(client, node));
  }

  /**
   * Suspects a node for a while.
   *
   * @param refresh makes the client look for the node's successor. It runs repeatedly meanwhile.
   */
  void add(Object node, Runnable refresh) {
    List<Object> entry = List.of(client, node);
    if (ALL.add(entry)) {
      Thread.startVirtualThread(() -> refreshWhileSuspect(entry, refresh));
    }
  }

  private static void refreshWhileSuspect(List<Object> entry, Runnable refresh) {
    for (long began = System.nanoTime(); System.nanoTime() - began < SUSPECT_FOR.toNanos(); ) {
      try {
        refresh.run();
      } catch (RuntimeException error) {
        LOG.debug("Cannot refresh the cluster's topology", error);
      }
      LockSupport.parkNanos(REFRESH_EVERY.toNanos());
    }
    ALL.remove(entry);
  }
}
