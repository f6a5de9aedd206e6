package cloakroom.spring;

import cloakroom.spring.Commands.AuthAge;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.apache.commons.logging.Log;
import org.springframework.dao.DataAccessException;
import org.springframework.dao.InvalidDataAccessApiUsageException;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.connection.RedisConnectionFactory;

/**
 * What only older servers, and workers with older versions of this package, need. An account that
 * may not run a command is treated like a server that lacks it.
 */
final class Compat {
  /** Completes a message about SESSION.READ or SESSION.UPDATE, which a 0.4.0 server lacks. */
  static final String NEEDS_UPDATE =
      "needs Cloakroom 0.5.0 or later, and an account with +session.read +session.update";

  /** Completes a message about remember cookies, which servers before 0.6.0 cannot link. */
  static final String NEEDS_REMEMBER = "that needs Cloakroom 0.6.0 or later on all nodes, and an "
      + "account with +session.remember +session.resume +session.forget";

  /** The form in which 0.4.0 workers write a {@link ListedId}. */
  static final Pattern OLD_LISTED_ID =
      Pattern.compile("listed-" + ListedId.HANDLE_PATTERN + ListedId.USER_PATTERN);

  private Compat() {}

  /** Whether the server is too old for the command, or the account may not run it. */
  static boolean isUnavailable(DataAccessException error) {
    return Commands.messageOf(error)
        .matches("(?s)NOPERM .*|.*(unknown command|has no SESSION|needs version).*");
  }

  /**
   * Runs a command, or the fallback if that command is unavailable. Each call tries the command
   * again, so that a server upgrade or a new permission needs no restart.
   */
  static <T> T ifAvailable(Supplier<T> command, Supplier<T> fallback) {
    try {
      return command.get();
    } catch (DataAccessException error) {
      if (!isUnavailable(error)) {
        throw error;
      }
      return fallback.get();
    }
  }

  /** Runs a command, and returns null if it is unavailable. */
  static <T> T ifAvailable(Supplier<T> command) {
    return ifAvailable(command, () -> null);
  }

  /** Returns the exception for a failed SESSION.UPDATE, which a 0.4.0 server does not have. */
  static DataAccessException explainUpdateError(DataAccessException error) {
    if (!isUnavailable(error)) {
      return error;
    }
    return new InvalidDataAccessApiUsageException(
        "Changing a user's other sessions " + NEEDS_UPDATE, error);
  }

  /**
   * Warns at the start if SESSION.READ or SESSION.UPDATE is unavailable, as on a 0.4.0 server. It
   * tries them with an unknown handle, which changes nothing.
   */
  static void checkListingCommands(Commands commands, Log log) {
    try {
      commands.inNamespace("READ", "startup-check", "none");
      commands.inNamespace("UPDATE", "startup-check", "HANDLE", "none", "DEL", 1, "none");
    } catch (DataAccessException error) {
      if (isUnavailable(error)) {
        log.warn("Listed sessions are stubs without SESSION.READ, and cannot be changed without "
            + "SESSION.UPDATE. The store " + NEEDS_UPDATE + " for that");
      } else {
        log.warn("Cannot check SESSION.READ and SESSION.UPDATE: " + Commands.messageOf(error));
      }
    }
  }

  /** Asks whether SESSION.RESUME is unavailable, as before 0.6.0. An outage does not count. */
  static boolean lacksRememberCommands(RememberedDevices devices) {
    try {
      devices.find("startup-check");
      return false;
    } catch (DataAccessException error) {
      return isUnavailable(error);
    }
  }

  /** Whether FORGET has failed because the server, or one of its nodes, is too old for KEEP. */
  static boolean rejectsKeep(DataAccessException error) {
    return isUnavailable(error)
        || Commands.messageOf(error).matches("(?s)ERR (wrong number of arg|.* on all nodes).*");
  }

  /**
   * Ends the secret of a deleted cookie on a 0.6.0 server, which lacks FORGET with KEEP. That
   * server can spare a running session only if it is the request's own.
   */
  static void endSecretWithoutKeep(RememberedDevices devices, String secret) {
    RequestState requestState = RequestState.current();
    if (requestState.ownsSecret(secret)) {
      devices.endOwnSecret(requestState);
    } else {
      devices.endDevice(secret);
    }
  }

  /** Whether a command has failed because a 0.4.0 server or cluster node lacks AUTHAGE. */
  static boolean rejectsAuthAge(RuntimeException error, List<Object> args) {
    return AuthAge.indexIn(args) >= 0
        && Commands.messageOf(error).matches("(?s)ERR (unknown option|.*AUTHAGE).*");
  }

  /** Replaces AUTHAGE in a command's arguments with AUTHAT, which a 0.4.0 server knows. */
  static void replaceAuthAge(List<Object> args, RedisConnectionFactory factory) {
    int at = AuthAge.indexIn(args);
    assert at > 0 : "the command has AUTHAGE";
    long beganMs = beginningOf((AuthAge) args.get(at), factory);
    args.set(at - 1, "AUTHAT");
    // A revocation in the request's first millisecond counts as preceding the request.
    args.set(at, beganMs + 1);
  }

  /** Returns when a login began by the server's clock, in Unix milliseconds. */
  private static long beginningOf(AuthAge age, RedisConnectionFactory factory) {
    try (RedisConnection connection = factory.getConnection()) {
      long ageMs = age.millis();
      long serverNowMs = connection.serverCommands().time(TimeUnit.MILLISECONDS);
      return serverNowMs - ageMs;
    } catch (DataAccessException error) {
      if (!isUnavailable(error)) {
        throw error;
      }
      // Use the local clock, because the account is not allowed to run TIME.
      return System.currentTimeMillis() - age.millis();
    }
  }

  /**
   * Returns the key by which 0.4.0 workers mark and recognize a migrated session. It is separate
   * from the session's old key, which Spring's own store can write again after a logout.
   */
  static String migrationMarkKey(String keyPrefix, String id) {
    return keyPrefix + "moved:" + HexFormat.of().formatHex(Records.sha256(id));
  }

  /** Whether a server lacks an option. If only some shards do, a PARTIAL quotes their error. */
  static boolean rejectsOption(RuntimeException error) {
    return Commands.messageOf(error).matches("(?s)(PARTIAL [^:]*: )?ERR unknown option.*");
  }

  /** Leaves an option out for older servers, which reject it. */
  static final class Option {
    /** For how long a server that has rejected the option does not get it. */
    private final Duration pause;

    private volatile long pausedUntilNanos = System.nanoTime();

    Option(Duration pause) {
      this.pause = pause;
    }

    /** Runs a command with these words, or else with none. */
    <T> T send(List<Object> words, Function<List<Object>, T> command) {
      boolean isPaused = System.nanoTime() - pausedUntilNanos < 0;
      if (isPaused) {
        return command.apply(List.of());
      }
      try {
        return command.apply(words);
      } catch (DataAccessException error) {
        if (!rejectsOption(error)) {
          throw error;
        }
        pausedUntilNanos = System.nanoTime() + pause.toNanos();
        return command.apply(List.of());
      }
    }
  }

  /** A command whose errors do not matter. Where it is unavailable, it is rarely tried again. */
  static final class BestEffort {
    private static final Duration PAUSE = Duration.ofMinutes(10);

    private volatile long pausedUntilNanos = System.nanoTime();

    void send(Runnable command) {
      if (System.nanoTime() - pausedUntilNanos < 0) {
        return;
      }
      try {
        command.run();
      } catch (DataAccessException error) {
        if (isUnavailable(error)) {
          pausedUntilNanos = System.nanoTime() + PAUSE.toNanos();
        }
      }
    }
  }
}
