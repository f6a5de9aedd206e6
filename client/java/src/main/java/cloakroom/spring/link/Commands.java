package cloakroom.spring.link;

import static java.nio.charset.StandardCharsets.UTF_8;

import cloakroom.spring.link.Retries.Effect;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.dao.InvalidDataAccessApiUsageException;
import org.springframework.dao.support.DataAccessUtils;
import org.springframework.data.redis.RedisConnectionFailureException;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.connection.RedisConnectionFactory;

/**
 * Sends the {@code SESSION.*} commands of one namespace. An argument is a byte array, a nested
 * list, or any other object, which is sent as text.
 *
 * <p>{@link Retries} may send a command again after its reply was lost. So each must be idempotent,
 * unless {@link #effectOf} says otherwise.
 */
public record Commands(
    RedisConnectionFactory factory, String namespace, Supplier<Retries.Waits> waits) {
  /** The server refuses shorter tokens. */
  public static final int TOKEN_LENGTH_MIN = 22;

  private static final Set<String> READS =
      Set.of("GET", "LOAD", "READ", "LIST", "CHECK", "WHY", "ENDED");

  /**
   * The errors of a Cloakroom server that lacks a command or an option, or whose cluster has such a
   * node. If only some shards fail, a PARTIAL quotes their error. Unlike Redis, Cloakroom quotes
   * no arguments of an unknown session command.
   */
  private static final Pattern UNSUPPORTED = Pattern.compile("(PARTIAL [^:]*: )?ERR ("
      + "unknown option|unknown command .*with: ?(\\(redacted\\)|$)|wrong number of arguments"
      + "|.* version 0\\.[1-7]\\.0 on all nodes)");

  private static final String UPGRADE_ADVICE = ". This needs Cloakroom 0.7.0 or later on all nodes";

  /** The errors of Redis and of its proxies for a command that they do not know. */
  private static final Pattern FOREIGN =
      Pattern.compile("(?i)(\\w+ )?(unknown|unsupported) command");

  private static final String PROXY_HINT =
      ". A proxy that passes only Redis's commands, such as twemproxy, cannot serve this store";

  // The index of the argument by which a cluster client routes a command.
  private static final int ROUTE_BY_FIRST = 0;
  private static final int ROUTE_BY_SECOND = 1;

  /** Returns the error message of the server or the Redis client. */
  public static String messageOf(RuntimeException error) {
    return String.valueOf(NestedExceptionUtils.getMostSpecificCause(error).getMessage());
  }

  /** The first word of the message, which is the code of an error reply. */
  public static String codeOf(RuntimeException error) {
    return messageOf(error).split(" ", 2)[0];
  }

  /** Whether the server lacks a command or an option that this package needs. */
  public static boolean isUnsupported(RuntimeException error) {
    String message = messageOf(error);
    return message.endsWith(UPGRADE_ADVICE) || UNSUPPORTED.matcher(message).lookingAt();
  }

  /** Detects Jedis by class name, because it may be missing from the classpath. */
  public static boolean isJedis(RedisConnection connection) {
    return connection.getNativeConnection().getClass().getName().contains(".jedis.");
  }

  private static boolean isLettuce(RedisConnection connection) {
    Object library = Retries.connecting(connection::getNativeConnection);
    return library.getClass().getName().startsWith("io.lettuce.");
  }

  /** Sends a session command whose first argument is a token, and appends the namespace. */
  public Reply onToken(String name, String token, Object... args) {
    return send(name, ROUTE_BY_FIRST, List.of(token, Arrays.asList(args), "NS", namespace));
  }

  /** Sends a session command on a token, in whichever namespace that is. */
  public Reply onTokenOfAnyNamespace(String name, String token, Object... args) {
    return send(name, ROUTE_BY_FIRST, List.of(token, Arrays.asList(args)));
  }

  /** Sends a session command whose first argument is the namespace, routed by {@code key}. */
  public Reply inNamespace(String name, String key, Object... args) {
    return send(name, ROUTE_BY_SECOND, List.of(namespace, key, Arrays.asList(args)));
  }

  /**
   * Creates an empty session and destroys it. With Lettuce, that takes one round trip. If only the
   * first command runs, the session ends after {@code idle}.
   */
  public void leaveTombstone(String token, Duration idle) {
    List<Object> put = List.of(namespace, token, "", "NX", "IDLE", idle.toSeconds());
    List<Object> destroy = List.of(token, "NS", namespace);
    Effect effect = Effect.IDEMPOTENT;
    send("DESTROY", destroy, effect, connection -> {
      if (isLettuce(connection)) {
        return new LettuceCommand(factory, "SESSION.DESTROY", destroy, ROUTE_BY_FIRST, effect)
            .after(new LettuceCommand(factory, "SESSION.PUT", put, ROUTE_BY_SECOND, effect))
            .send(connection);
      }
      sendOn(connection, "SESSION.PUT", put, ROUTE_BY_SECOND, effect);
      return sendOn(connection, "SESSION.DESTROY", destroy, ROUTE_BY_FIRST, effect);
    });
  }

  private Reply send(String name, int keyIndex, List<Object> nestedArgs) {
    List<Object> args = new ArrayList<>();
    addFlattened(args, nestedArgs);
    Effect effect = effectOf(name, args);
    return send(name, args, effect,
        connection -> sendOn(connection, "SESSION." + name, args, keyIndex, effect));
  }

  private Reply send(
      String name, List<Object> args, Effect effect, Function<RedisConnection, Object> attempt) {
    try {
      return new Reply(Retries.run(waits.get(), effect, () -> sendOnce(attempt)));
    } catch (RuntimeException error) {
      throw forCaller(DataAccessUtils.translateIfNecessary(error, factory), name, args);
    }
  }

  private static Effect effectOf(String name, List<Object> args) {
    if (READS.contains(name)) {
      return Effect.READ;
    }
    // A second `REVOKE ns user ALL` could end a later login. A handle names one login for good.
    return name.equals("REVOKE") && args.get(2).equals("ALL") ? Effect.ONCE : Effect.IDEMPOTENT;
  }

  /** The bytes that are sent for an argument. */
  public static byte[] encode(Object arg) {
    return arg instanceof byte[] bytes ? bytes : arg.toString().getBytes(UTF_8);
  }

  static byte[][] encodeAll(List<Object> args) {
    byte[][] encoded = new byte[args.size()][];
    for (int at = 0; at < encoded.length; at++) {
      encoded[at] = encode(args.get(at));
    }
    return encoded;
  }

  /**
   * Says what to do about a server or proxy that lacks the command, and hides session tokens. An
   * error whose message changes is replaced along with its causes.
   */
  private static RuntimeException forCaller(
      RuntimeException error, String name, List<Object> args) {
    String reply = messageOf(error);
    String message = isUnsupported(error) ? reply : reply.split(", with args", 2)[0];
    for (byte[] arg : encodeAll(args)) {
      if (arg.length >= TOKEN_LENGTH_MIN) {
        message = message.replace(new String(arg, UTF_8), "(redacted)");
      }
    }
    if (isUnsupported(error)) {
      message += UPGRADE_ADVICE;
    } else if (FOREIGN.matcher(reply).lookingAt()) {
      message = "ERR this is not a Cloakroom server: it has no SESSION." + name
          + ". Connect the session store to cloakroom-server instead of Redis or Valkey"
          + PROXY_HINT;
    } else if (Retries.wasClosedByPeer(error)) {
      var closed = new RedisConnectionFailureException(message.replaceFirst("\\.?$", PROXY_HINT));
      closed.addSuppressed(error); // As a cause, it would take the hint's place in many logs.
      return closed;
    }
    return message.equals(reply) ? error : new InvalidDataAccessApiUsageException(message);
  }

  private Object sendOnce(Function<RedisConnection, Object> attempt) {
    RedisConnection connection = Retries.connecting(factory::getConnection);
    boolean isUnanswered = false;
    try {
      return attempt.apply(connection);
    } catch (RuntimeException error) {
      isUnanswered = Retries.isUnanswered(error);
      throw error;
    } finally {
      if (isUnanswered) {
        closeInBackground(connection);
      } else {
        connection.close();
      }
    }
  }

  private Object sendOn(
      RedisConnection connection, String name, List<Object> args, int keyIndex, Effect effect) {
    if (isLettuce(connection)) {
      return new LettuceCommand(factory, name, args, keyIndex, effect).send(connection);
    }
    if (isJedis(connection)) {
      return new JedisCommand(name, args, keyIndex).send(connection);
    }
    return connection.execute(name, encodeAll(args));
  }

  /** A pool replaces a broken connection at once, and would wait for a silent server again. */
  static void closeInBackground(AutoCloseable connection) {
    Thread.startVirtualThread(() -> {
      try {
        connection.close();
      } catch (Exception _) {
        // The pool has dropped the connection, but could not replace it.
      }
    });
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

  /**
   * The value of the option AUTHAGE: how long ago a login began. It becomes text only when its
   * command is sent, so a command that is sent again has the age of that moment.
   */
  public record AuthAge(long beganNanos) {
    /** The age of a login that begins now. */
    public static AuthAge fromNow() {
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

    /** The age at this moment. */
    public long millis() {
      return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beganNanos);
    }

    @Override
    public String toString() {
      return Long.toString(millis());
    }
  }

  /** Whether the server has refused a write because its disk is full. It still accepts logouts. */
  public static boolean isDiskFull(RuntimeException error) {
    return codeOf(error).equals("MISCONF");
  }
}
