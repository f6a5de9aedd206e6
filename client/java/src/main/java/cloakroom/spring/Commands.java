package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.SocketException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.dao.InvalidDataAccessApiUsageException;
import org.springframework.dao.support.DataAccessUtils;
import org.springframework.data.redis.connection.RedisClusterConnection;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import redis.clients.jedis.UnifiedJedis;

/**
 * Sends the {@code SESSION.*} commands of one namespace. Each command must be idempotent, because
 * Redis clients may resend it. An argument is a byte array, a nested list, or any other object,
 * which is sent as text.
 */
record Commands(RedisConnectionFactory factory, String namespace) {
  private static final Set<String> TEMPORARY =
      Set.of("TRYAGAIN", "PARTIAL", "UNCERTAIN", "CLUSTERDOWN");
  private static final Duration RETRY_FOR = Duration.ofSeconds(3);
  private static final Duration RETRY_AFTER = Duration.ofMillis(50);

  /** Returns the error message of the server or the Redis client. */
  static String messageOf(RuntimeException error) {
    return String.valueOf(NestedExceptionUtils.getMostSpecificCause(error).getMessage());
  }

  /** The first word of the message, which is the code of an error reply. */
  static String codeOf(RuntimeException error) {
    return messageOf(error).split(" ", 2)[0];
  }

  /** Detects Jedis by class name, because it may be missing from the classpath. */
  static boolean isJedis(RedisConnection connection) {
    return connection.getNativeConnection().getClass().getName().contains(".jedis.");
  }

  /** Sends a session command whose first argument is a token, and appends the namespace. */
  Reply onToken(String name, String token, Object... words) {
    return send(name, 0, List.of(token, Arrays.asList(words), "NS", namespace));
  }

  /** Sends a session command whose first argument is the namespace, routed by {@code key}. */
  Reply inNamespace(String name, String key, Object... words) {
    return send(name, 1, List.of(namespace, key, Arrays.asList(words)));
  }

  private Reply send(String name, int key, List<Object> words) {
    List<Object> args = flatten(words, new ArrayList<>());
    try {
      return sendWithRetries(name, key, args);
    } catch (RuntimeException error) {
      int at = indexOfAge(args);
      if (at < 0 || !AuthAge.isUnsupported(error)) {
        throw error;
      }
      args.set(at - 1, "AUTHAT");
      args.set(at, ((AuthAge) args.get(at)).toAuthAt(factory));
      return sendWithRetries(name, key, args);
    }
  }

  /** Returns the index of the AUTHAGE value, or -1 if the command has none. */
  static int indexOfAge(List<Object> args) {
    int at = args.size() - 1;
    while (at >= 0 && !(args.get(at) instanceof AuthAge)) {
      at--;
    }
    return at;
  }

  static byte[][] encode(List<Object> args) {
    byte[][] encoded = new byte[args.size()][];
    Arrays.setAll(encoded, at ->
        args.get(at) instanceof byte[] bytes ? bytes : args.get(at).toString().getBytes(UTF_8));
    return encoded;
  }

  private Reply sendWithRetries(String name, int key, List<Object> args) {
    long began = System.nanoTime();
    for (boolean isFirst = true; ; isFirst = false) {
      try (RedisConnection connection = factory.getConnection()) {
        return new Reply(sendOnce(connection, "SESSION." + name, args, key));
      } catch (RuntimeException error) {
        // Retry once after a reset: a client may only notice a killed server when it sends a
        // command.
        boolean isReset = NestedExceptionUtils.getRootCause(error) instanceof SocketException;
        boolean mayPass = (isFirst && isReset) || TEMPORARY.contains(codeOf(error));
        if (!mayPass || System.nanoTime() - began > RETRY_FOR.toNanos()) {
          throw withoutTokens(DataAccessUtils.translateIfNecessary(error, factory), name, args);
        }
        LockSupport.parkNanos(RETRY_AFTER.toNanos());
      }
    }
  }

  /**
   * Replaces an error that quotes its command, along with its causes, to hide session tokens.
   * Servers other than Cloakroom echo the arguments of an unknown session command.
   */
  private static RuntimeException withoutTokens(
      RuntimeException error, String name, List<Object> args) {
    String reply = messageOf(error);
    String message = reply.split(", with args", 2)[0];
    for (byte[] arg : encode(args)) {
      if (arg.length >= Records.TOKEN_LENGTH_MIN) {
        message = message.replace(new String(arg, UTF_8), "(redacted)");
      }
    }
    if (reply.startsWith("ERR unknown command") && !reply.contains("with: (redacted)")) {
      message = "ERR this is not a Cloakroom server: it has no SESSION." + name
          + ". Connect the session store to cloakroom-server instead of Redis or Valkey";
    }
    return message.equals(reply) ? error : new InvalidDataAccessApiUsageException(message);
  }

  private Object sendOnce(RedisConnection connection, String name, List<Object> args, int key) {
    if (connection.getNativeConnection().getClass().getName().startsWith("io.lettuce.")) {
      return new LettuceCommand(name).send(factory, connection, args, key);
    }
    if (connection instanceof RedisClusterConnection && isJedis(connection)) {
      return JedisCluster.send(connection, name, encode(args), key);
    }
    return connection.execute(name, encode(args));
  }

  private static List<Object> flatten(List<?> words, List<Object> args) {
    for (Object word : words) {
      if (word instanceof List<?> more) {
        flatten(more, args);
      } else {
        args.add(word);
      }
    }
    return args;
  }

  /** Routes a command by its key. Spring's {@code execute} picks any node, even a failed one. */
  private static final class JedisCluster {
    static Object send(RedisConnection connection, String name, byte[][] args, int key) {
      var cluster = (UnifiedJedis) connection.getNativeConnection();
      return cluster.sendCommand(args[key], () -> name.getBytes(UTF_8), args);
    }
  }
}
