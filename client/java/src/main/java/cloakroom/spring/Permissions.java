package cloakroom.spring;

import cloakroom.spring.link.Commands;
import java.time.Duration;
import java.util.function.Supplier;
import org.apache.commons.logging.Log;
import org.springframework.dao.DataAccessException;
import org.springframework.dao.InvalidDataAccessApiUsageException;

/** Lets the store do without the optional commands that its account may not run. */
final class Permissions {
  /** Completes a message about SESSION.READ or SESSION.UPDATE. */
  static final String NEEDS_UPDATE = "needs an account with +session.read +session.update";

  /** Completes a message about remember cookies that cannot be linked. */
  static final String NEEDS_REMEMBER =
      "that needs an account with +session.remember +session.resume +session.forget";

  private Permissions() {}

  /** Whether the account may not run the command. */
  static boolean isDenied(DataAccessException error) {
    return Commands.codeOf(error).equals("NOPERM");
  }

  /**
   * Runs a command, or the fallback if that command is denied. Each call tries the command again,
   * so that a new permission needs no restart.
   */
  static <T> T ifAllowed(Supplier<T> command, Supplier<T> fallback) {
    try {
      return command.get();
    } catch (DataAccessException error) {
      if (!isDenied(error)) {
        throw error;
      }
      return fallback.get();
    }
  }

  /** Runs a command, and returns null if it is denied. */
  static <T> T ifAllowed(Supplier<T> command) {
    return ifAllowed(command, () -> null);
  }

  /** Returns the exception for a failed SESSION.UPDATE. */
  static DataAccessException explainUpdateError(DataAccessException error) {
    if (!isDenied(error)) {
      return error;
    }
    return new InvalidDataAccessApiUsageException(
        "Changing a user's other sessions " + NEEDS_UPDATE, error);
  }

  /**
   * Warns at the start if SESSION.READ or SESSION.UPDATE is denied. It tries them with an unknown
   * handle, which changes nothing.
   */
  static void checkListingCommands(Commands commands, Log log) {
    try {
      commands.inNamespace("READ", "startup-check", "none");
      commands.inNamespace("UPDATE", "startup-check", "HANDLE", "none", "DEL", 1, "none");
    } catch (DataAccessException error) {
      if (isDenied(error)) {
        log.warn("Listed sessions are stubs without SESSION.READ, and cannot be changed without "
            + "SESSION.UPDATE. The store " + NEEDS_UPDATE + " for that");
      } else {
        log.warn("Cannot check SESSION.READ and SESSION.UPDATE: " + Commands.messageOf(error));
      }
    }
  }

  /** Asks whether SESSION.RESUME is denied. An outage does not count. */
  static boolean lacksRememberCommands(RememberedDevices devices) {
    try {
      devices.find("startup-check");
      return false;
    } catch (DataAccessException error) {
      return isDenied(error);
    }
  }

  /**
   * A command that fails only if the server lacks it. Where it is denied, it is rarely tried again.
   */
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
        if (Commands.isUnsupported(error)) {
          throw error;
        }
        if (isDenied(error)) {
          pausedUntilNanos = System.nanoTime() + PAUSE.toNanos();
        }
      }
    }
  }
}
