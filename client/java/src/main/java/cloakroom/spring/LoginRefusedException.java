package cloakroom.spring;

import cloakroom.spring.link.Commands;
import org.springframework.dao.DataAccessException;
import org.springframework.http.HttpStatus;
import org.springframework.web.bind.annotation.ResponseStatus;

/**
 * Thrown when the server rejects a login. The session reverts to its last stored state. The policy
 * {@code strict-login} throws this class rather than a subclass.
 */
@ResponseStatus(HttpStatus.FORBIDDEN)
public class LoginRefusedException extends RuntimeException {
  private static final long serialVersionUID = 1;

  LoginRefusedException(String message) {
    super(message);
  }

  /** Whether the error is a refused login, or wraps one. */
  static boolean hasCaused(Throwable error) {
    return error instanceof LoginRefusedException || (error != null && hasCaused(error.getCause()));
  }

  /** Returns the exception for the server's error, or null if that is not a refused login. */
  static LoginRefusedException of(DataAccessException error) {
    String message = Commands.messageOf(error);
    return switch (Commands.codeOf(error)) {
      case "SESSLIMIT" -> new SessionLimitException(message);
      case "BLOCKED" -> new UserBlockedException(message);
      case "USERMISMATCH", "REVOKED" -> new LoginRefusedException(message);
      default -> null;
    };
  }
}
