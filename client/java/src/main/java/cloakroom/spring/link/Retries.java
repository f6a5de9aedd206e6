package cloakroom.spring.link;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.NoSuchElementException;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.data.redis.RedisConnectionFailureException;

/**
 * Decides which failed commands are sent again, and for how long. Neither Lettuce nor Jedis resends
 * a session command by itself: see {@link LettuceCommand} and {@link JedisCommand}.
 */
public final class Retries {
  private static final Duration RETRY_FOR = Duration.ofSeconds(3);
  private static final Duration RETRY_AFTER = Duration.ofMillis(50);

  /** The root causes of a broken connection, besides IOException. A library may be missing. */
  private static final Set<String> CONNECTION_ERRORS = Set.of(
      "io.lettuce.core.RedisException", "io.lettuce.core.RedisConnectionException",
      "redis.clients.jedis.exceptions.JedisConnectionException");

  /** How the libraries report that the other end has closed a connection that it had accepted. */
  private static final Pattern CLOSED_BY_PEER = Pattern.compile("Unexpected end of stream"
      + "|closed (prematurely|without a reply)|Connection (reset|disconnected)|Broken pipe");

  /** The message for a command that finds Lettuce between two connections, whatever the reason. */
  static final String RECONNECTING = "The connection has closed";

  /** What a second run of a command would do. */
  public enum Effect {
    /** Nothing, at any later time. */
    READ,
    /** The same as the first. */
    IDEMPOTENT,
    /** Something else, such as ending a later login. */
    ONCE
  }

  private enum Failure {
    /** The command has not run, and may succeed in a moment. */
    NOT_RUN,
    /** The connection has broken, and the command may have run. */
    BROKEN,
    /** The server does not know whether the command has run. */
    UNCERTAIN,
    /**
     * The request has waited for as long as {@code spring.data.redis.timeout} allows. Each further
     * attempt at a silent server would hold its thread for that long again.
     */
    TIMEOUT,
    /** The server would give the same reply. */
    PERMANENT
  }

  /** The failure of a command that has not left the client. */
  static final class NotSentException extends RedisConnectionFailureException {
    private static final long serialVersionUID = 1;

    NotSentException(Throwable cause) {
      super("Cannot connect to Cloakroom", cause);
    }
  }

  /** A command that a request has given up, because the server could not be reached in time. */
  private record Outage(RuntimeException error, Effect effect, long atNanos) {
    boolean isRecent() {
      return System.nanoTime() - atNanos < RETRY_FOR.toNanos();
    }
  }

  /** What a request remembers of its earlier commands. */
  public static final class Waits {
    private Outage outage;
  }

  private Retries() {}

  /**
   * Runs a command, and repeats it for up to three seconds where that is safe. If this throws
   * without an error reply, the server may or may not have run the command.
   *
   * <p>A request's waits do not add up. Spring looks a session up again for each filter and error
   * page, so after a read has been given up, the request's next reads fail at once. Any other
   * command gets one attempt after an outage.
   */
  public static <T> T run(Waits waits, Effect effect, Supplier<T> command) {
    Outage outage = waits.outage;
    boolean isInOutage = outage != null && outage.isRecent();
    if (isInOutage && effect == Effect.READ && outage.effect() == Effect.READ) {
      throw new NotSentException(outage.error());
    }
    long beganNanos = System.nanoTime();
    RuntimeException cause = null;
    for (int attempt = 1; ; attempt++) {
      try {
        return command.get();
      } catch (RuntimeException error) {
        Failure failure = classify(error);
        boolean mayHaveRun = failure == Failure.BROKEN || failure == Failure.UNCERTAIN;
        if (failure == Failure.PERMANENT || (mayHaveRun && effect == Effect.ONCE)) {
          throw error;
        }
        if (cause == null || !wasClosedByPeer(cause)
            || !Commands.messageOf(error).equals(RECONNECTING)) {
          cause = error; // A wait for the next connection does not hide why the last has ended.
        }
        // A load balancer takes seconds to close the connections of a silent primary.
        if (failure == Failure.BROKEN && attempt == 1) {
          beganNanos = System.nanoTime();
        }
        boolean isOutOfTime = System.nanoTime() - beganNanos > RETRY_FOR.toNanos();
        if (isInOutage || isOutOfTime || failure == Failure.TIMEOUT) {
          waits.outage = new Outage(cause, effect, System.nanoTime());
          throw cause;
        }
        LockSupport.parkNanos(RETRY_AFTER.toNanos());
      }
    }
  }

  /** Runs a step that only connects. If the connection fails, the command counts as not sent. */
  static <T> T connecting(Supplier<T> step) {
    try {
      return step.get();
    } catch (RuntimeException error) {
      throw classify(error) == Failure.BROKEN ? new NotSentException(error) : error;
    }
  }

  /** Whether a node has failed to answer, so that a cluster may have replaced it. */
  static boolean isUnanswered(RuntimeException error) {
    Failure failure = classify(error);
    return error instanceof NotSentException
        || failure == Failure.BROKEN || failure == Failure.TIMEOUT;
  }

  /** Whether a connection was accepted, and then closed without a reply. */
  static boolean wasClosedByPeer(RuntimeException error) {
    return isUnanswered(error) && CLOSED_BY_PEER.matcher(Commands.messageOf(error)).find();
  }

  private static Failure classify(RuntimeException error) {
    Throwable cause = NestedExceptionUtils.getMostSpecificCause(error);
    // A pool throws NoSuchElementException when its wait ends.
    if (cause instanceof InterruptedIOException || cause instanceof NoSuchElementException
        || cause.getClass().getSimpleName().endsWith("TimeoutException")) {
      return Failure.TIMEOUT;
    }
    if (cause instanceof IOException || CONNECTION_ERRORS.contains(cause.getClass().getName())) {
      return error instanceof NotSentException ? Failure.NOT_RUN : Failure.BROKEN;
    }
    if (Commands.isUnsupported(error)) {
      return Failure.PERMANENT;
    }
    // A cluster gives these replies during a failover, or while slots move.
    return switch (Commands.codeOf(error)) {
      case "TRYAGAIN", "CLUSTERDOWN" -> Failure.NOT_RUN;
      case "PARTIAL", "UNCERTAIN" -> Failure.UNCERTAIN;
      default -> Failure.PERMANENT;
    };
  }
}
