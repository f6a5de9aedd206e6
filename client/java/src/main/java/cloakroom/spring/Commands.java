package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.SocketException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Pattern;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.dao.InvalidDataAccessApiUsageException;
import org.springframework.dao.support.DataAccessUtils;
import org.springframework.data.redis.connection.RedisClusterConnection;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import redis.clients.jedis.UnifiedJedis;

/**
 * Sends the {@code SESSION.*} commands of one namespace. An argument is a byte array, a nested
 * list, or any other object, which is sent as text.
 *
 * <p>Each command must be idempotent, because it may be sent again after its reply was lost:
 * Lettuce does that by itself when it reconnects, and so does {@link #sendWithRetries}.
 */
record Commands(RedisConnectionFactory factory, String namespace) {
  /** The codes with which a cluster answers during a failover, or while slots move. */
  private static final Set<String> TEMPORARY_ERRORS =
      Set.of("TRYAGAIN", "PARTIAL", "UNCERTAIN", "CLUSTERDOWN");

  /**
   * The errors of a Cloakroom server that lacks a command or an option, or whose cluster has such a
   * node. If only some shards fail, a PARTIAL quotes their error. Unlike Redis, Cloakroom quotes
   * no arguments of an unknown session command.
   */
  private static final Pattern UNSUPPORTED = Pattern.compile("(PARTIAL [^:]*: )?ERR ("
      + "unknown option|unknown command .*with: ?(\\(redacted\\)|$)|wrong number of arguments"
      + "|.* version 0\\.[1-7]\\.0 on all nodes)");

  private static final String UPGRADE_ADVICE = ". This needs Cloakroom 0.7.0 or later on all nodes";

  private static final Duration RETRY_FOR = Duration.ofSeconds(3);
  private static final Duration RETRY_AFTER = Duration.ofMillis(50);

  // The index of the argument by which a cluster client routes a command.
  private static final int ROUTE_BY_FIRST = 0;
  private static final int ROUTE_BY_SECOND = 1;

  /** Returns the error message of the server or the Redis client. */
  static String messageOf(RuntimeException error) {
    return String.valueOf(NestedExceptionUtils.getMostSpecificCause(error).getMessage());
  }

  /** The first word of the message, which is the code of an error reply. */
  static String codeOf(RuntimeException error) {
    return messageOf(error).split(" ", 2)[0];
  }

  /** Whether the server lacks a command or an option that this package needs. */
  static boolean isUnsupported(RuntimeException error) {
    String message = messageOf(error);
    return message.endsWith(UPGRADE_ADVICE) || UNSUPPORTED.matcher(message).lookingAt();
  }

  /** Detects Jedis by class name, because it may be missing from the classpath. */
  static boolean isJedis(RedisConnection connection) {
    return connection.getNativeConnection().getClass().getName().contains(".jedis.");
  }

  /** Sends a session command whose first argument is a token, and appends the namespace. */
  Reply onToken(String name, String token, Object... args) {
    return send(name, ROUTE_BY_FIRST, List.of(token, Arrays.asList(args), "NS", namespace));
  }

  /** Sends a session command on a token, in whichever namespace that is. */
  Reply onTokenOfAnyNamespace(String name, String token, Object... args) {
    return send(name, ROUTE_BY_FIRST, List.of(token, Arrays.asList(args)));
  }

  /** Sends a session command whose first argument is the namespace, routed by {@code key}. */
  Reply inNamespace(String name, String key, Object... args) {
    return send(name, ROUTE_BY_SECOND, List.of(namespace, key, Arrays.asList(args)));
  }

  private Reply send(String name, int keyIndex, List<Object> nestedArgs) {
    List<Object> args = new ArrayList<>();
    addFlattened(args, nestedArgs);
    return sendWithRetries(name, keyIndex, args);
  }

  /**
   * Repeats a command for up to three seconds while the server answers with a temporary error, and
   * once if the connection is reset. If this throws without an error reply, the server may or may
   * not have run the command.
   *
   * <p>A timeout is not retried, although that would be safe. The request has then already waited
   * for as long as the application allows with {@code spring.data.redis.timeout}. Each further
   * attempt at a silent server would hold its thread for that long again.
   */
  private Reply sendWithRetries(String name, int keyIndex, List<Object> args) {
    long beganNanos = System.nanoTime();
    for (int attempt = 1; ; attempt++) {
      try (RedisConnection connection = factory.getConnection()) {
        return new Reply(sendOnce(connection, "SESSION." + name, args, keyIndex));
      } catch (RuntimeException error) {
        boolean isOutOfTime = System.nanoTime() - beganNanos > RETRY_FOR.toNanos();
        if (isOutOfTime || !isWorthRetrying(error, attempt)) {
          throw forCaller(DataAccessUtils.translateIfNecessary(error, factory), name, args);
        }
        LockSupport.parkNanos(RETRY_AFTER.toNanos());
      }
    }
  }

  private static boolean isWorthRetrying(RuntimeException error, int attempt) {
    // A client may notice that its server has restarted only when it sends the next command.
    boolean isReset = NestedExceptionUtils.getRootCause(error) instanceof SocketException;
    boolean isTemporary = TEMPORARY_ERRORS.contains(codeOf(error)) && !isUnsupported(error);
    return (isReset && attempt == 1) || isTemporary;
  }

  static byte[][] encode(List<Object> args) {
    byte[][] encoded = new byte[args.size()][];
    for (int at = 0; at < encoded.length; at++) {
      Object arg = args.get(at);
      encoded[at] = arg instanceof byte[] bytes ? bytes : arg.toString().getBytes(UTF_8);
    }
    return encoded;
  }

  /**
   * Says what to do about a server that lacks the command, and hides session tokens. An error
   * whose message changes is replaced along with its causes.
   */
  private static RuntimeException forCaller(
      RuntimeException error, String name, List<Object> args) {
    String reply = messageOf(error);
    String message = isUnsupported(error) ? reply : reply.split(", with args", 2)[0];
    for (byte[] arg : encode(args)) {
      if (arg.length >= Records.TOKEN_LENGTH_MIN) {
        message = message.replace(new String(arg, UTF_8), "(redacted)");
      }
    }
    if (isUnsupported(error)) {
      message += UPGRADE_ADVICE;
    } else if (reply.startsWith("ERR unknown command")) {
      message = "ERR this is not a Cloakroom server: it has no SESSION." + name
          + ". Connect the session store to cloakroom-server instead of Redis or Valkey";
    }
    return message.equals(reply) ? error : new InvalidDataAccessApiUsageException(message);
  }

  private Object sendOnce(
      RedisConnection connection, String name, List<Object> args, int keyIndex) {
    if (connection.getNativeConnection().getClass().getName().startsWith("io.lettuce.")) {
      return new LettuceCommand(name).send(factory, connection, args, keyIndex);
    }
    if (connection instanceof RedisClusterConnection && isJedis(connection)) {
      return JedisCluster.send(connection, name, encode(args), keyIndex);
    }
    return connection.execute(name, encode(args));
  }

  private static void addFlattened(List<Object> args, List<?> nestedArgs) {
    for (Object arg : nestedArgs) {
      if (arg instanceof List<?> list) {
        addFlattened(args, list);
      } else {
        args.add(arg);
      }
    }
  }

  /** Routes a command by its key. Spring's {@code execute} picks any node, even a failed one. */
  private static final class JedisCluster {
    static Object send(RedisConnection connection, String name, byte[][] args, int keyIndex) {
      var cluster = (UnifiedJedis) connection.getNativeConnection();
      return cluster.sendCommand(args[keyIndex], () -> name.getBytes(UTF_8), args);
    }
  }

  /**
   * The value of the option AUTHAGE: how long ago a login began. It becomes text only when its
   * command is sent, so a command that is sent again has the age of that moment.
   */
  record AuthAge(long beganNanos) {
    static AuthAge fromNow() {
      return new AuthAge(System.nanoTime());
    }

    /** Returns the index of the AUTHAGE value in a command's arguments, or -1 if it has none. */
    static int indexIn(List<Object> args) {
      for (int at = args.size() - 1; at >= 0; at--) {
        if (args.get(at) instanceof AuthAge) {
          return at;
        }
      }
      return -1;
    }

    long millis() {
      return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beganNanos);
    }

    @Override
    public String toString() {
      return Long.toString(millis());
    }
  }

  /** Whether the server has refused a write because its disk is full. It still accepts logouts. */
  static boolean isDiskFull(RuntimeException error) {
    return codeOf(error).equals("MISCONF");
  }
}
