package cloakroom.spring;

import java.util.concurrent.TimeUnit;
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.connection.RedisConnectionFactory;

/** The argument of AUTHAGE. Its text is the request's age at the moment when a command is sent. */
record AuthAge(long beganNanos) {
  /** Whether the server, or a node of the cluster, is too old for the option. */
  static boolean isUnsupported(RuntimeException error) {
    return Commands.messageOf(error).matches("(?s)ERR (unknown option|.*AUTHAGE).*");
  }

  @Override
  public String toString() {
    return Long.toString(millis());
  }

  /** The argument of AUTHAT. A revocation in the request's first millisecond counts as earlier. */
  long toAuthAt(RedisConnectionFactory factory) {
    try (RedisConnection connection = factory.getConnection()) {
      long age = millis();
      return connection.serverCommands().time(TimeUnit.MILLISECONDS) - age + 1;
    } catch (DataAccessException error) {
      if (!Records.isUnavailable(error)) {
        throw error;
      }
      return System.currentTimeMillis() - millis() + 1; // the account may not run TIME
    }
  }

  private long millis() {
    return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beganNanos);
  }
}
