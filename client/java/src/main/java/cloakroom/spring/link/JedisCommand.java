package cloakroom.spring.link;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.lang.reflect.Field;
import java.util.List;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.util.ReflectionUtils;
import redis.clients.jedis.Connection;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.providers.ClusterConnectionProvider;
import redis.clients.jedis.providers.ConnectionProvider;

/**
 * One attempt to run a command with Jedis. It bypasses Jedis's executor, which in a cluster sends
 * any command up to five times, and waits for each.
 */
record JedisCommand(String name, List<Object> args, int keyIndex) {
  /** Jedis has no getter for it. Spring's JedisClusterConnection reads this field too. */
  private static final Field PROVIDER = ReflectionUtils.findField(UnifiedJedis.class, "provider");

  static {
    ReflectionUtils.makeAccessible(PROVIDER);
  }

  Object send(RedisConnection connection) {
    Object provider = connection.getNativeConnection() instanceof UnifiedJedis client
        ? ReflectionUtils.getField(PROVIDER, client) : null;
    if (provider instanceof ClusterConnectionProvider cluster) {
      return new JedisCluster(cluster, Commands.encode(args.get(keyIndex))).send(this);
    }
    if (provider instanceof ConnectionProvider pool) {
      return sendOn(Retries.connecting(pool::getConnection));
    }
    return connection.execute(name, Commands.encodeAll(args));
  }

  /** Runs the command, and returns the connection to its pool. */
  Object sendOn(Connection connection) {
    try {
      connection.sendCommand(() -> name.getBytes(UTF_8), Commands.encodeAll(args));
      return connection.getOne();
    } finally {
      if (connection.isBroken()) {
        Commands.closeInBackground(connection);
      } else {
        connection.close();
      }
    }
  }
}
