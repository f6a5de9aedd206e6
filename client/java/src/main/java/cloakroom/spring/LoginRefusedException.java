package cloakroom.spring;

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
}
