package cloakroom.spring;

import java.util.concurrent.TimeUnit;
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.connection.RedisConnectionFactory;

/** The AUTHAGE argument. It is rendered as the request's age at the moment the command is sent. */
record AuthAge(long beganNanos) {
  static AuthAge fromNow() {
    return new AuthAge(System.nanoTime());
  }

  /** Whether the server, or a node of the cluster, is too old for AUTHAGE. */
  static boolean isUnsupported(RuntimeException error) {
    return Commands.messageOf(error).matches("(?s)ERR (unknown option|.*AUTHAGE).*");
  }

  @Override
  public String toString() {
    return Long.toString(millis());
  }

  /**
   * Converts the request's age to an AUTHAT time. A revocation in the request's first millisecond
   * counts as preceding the request.
   */
  long toAuthAt(RedisConnectionFactory factory) {
    try (RedisConnection connection = factory.getConnection()) {
      long age = millis();
      return connection.serverCommands().time(TimeUnit.MILLISECONDS) - age + 1;
    } catch (DataAccessException error) {
      if (!Records.isUnavailable(error)) {
        throw error;
      }
      // Use the local clock, because the account is not allowed to run TIME.
      return System.currentTimeMillis() - millis() + 1;
    }
  }

  private long millis() {
    return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beganNanos);
  }
}
