package driver;

import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.api.sync.RedisClusterCommands;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.locks.Lock;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.redisson.Redisson;
import org.redisson.api.RMap;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import redis.clients.jedis.AbstractPipeline;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.Response;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.exceptions.JedisMovedDataException;
import redis.clients.jedis.util.JedisURIHelper;

/** Keeps the user of each session in a hash. The user of a missing session is null. */
record Store(BiConsumer<String, String> put, UnaryOperator<String> get, Consumer<String> remove) {
  private static final Duration IDLE = Duration.ofMinutes(30);

  static Store jedis(boolean isCluster, List<URI> urls) {
    UnifiedJedis client = isCluster
        ? RedisClusterClient.builder()
            .nodes(urls.stream().map(JedisURIHelper::getHostAndPort).collect(Collectors.toSet()))
            .clientConfig(DefaultJedisClientConfig.builder(urls.get(0)).build())
            .build()
        : RedisClient.create(urls.get(0));
    return new Store((key, user) -> {
      try (AbstractPipeline pipeline = client.pipelined()) {
        List<Response<Long>> replies =
            List.of(pipeline.hset(key, "user", user), pipeline.expire(key, IDLE.toSeconds()));
        pipeline.sync();
        replies.forEach(Response::get);
      } catch (JedisMovedDataException moved) {
        // Only single commands follow a redirection and refresh the slot map.
        client.hset(key, "user", user);
        client.expire(key, IDLE.toSeconds());
      }
    }, key -> client.hget(key, "user"), client::del);
  }

  static Store lettuce(boolean isCluster, List<URI> urls) {
    List<RedisURI> servers = urls.stream().map(RedisURI::create).toList();
    RedisClusterCommands<String, String> client = isCluster
        ? io.lettuce.core.cluster.RedisClusterClient.create(servers).connect().sync()
        : io.lettuce.core.RedisClient.create(servers.get(0)).connect().sync();
    return new Store((key, user) -> {
      client.hset(key, "user", user);
      client.expire(key, IDLE);
    }, key -> client.hget(key, "user"), client::del);
  }

  /** Redisson reads from replicas. It writes under a lock here, whose release waits for them. */
  static Store redisson(boolean isCluster, List<URI> urls) {
    Config config = new Config();
    String[] addresses = urls.stream().map(URI::toString).toArray(String[]::new);
    if (isCluster) {
      config.useClusterServers().addNodeAddress(addresses);
    } else {
      config.useSingleServer().setAddress(addresses[0]);
    }
    config.setUsername(JedisURIHelper.getUser(urls.get(0)));
    config.setPassword(JedisURIHelper.getPassword(urls.get(0)));
    RedissonClient client = Redisson.create(config);
    return new Store((key, user) -> locked(client, key, session -> {
      session.put("user", user);
      session.expire(IDLE);
    }), key -> client.<String, String>getMap(key).get("user"),
        key -> locked(client, key, RMap::delete));
  }

  private static void locked(RedissonClient client, String key,
      Consumer<RMap<String, String>> change) {
    Lock lock = client.getLock("{" + key + "}:lock");
    lock.lock();
    try {
      change.accept(client.getMap(key));
    } finally {
      lock.unlock();
    }
  }
}
