package cloakroom.spring;

import org.springframework.http.HttpStatus;
import org.springframework.web.bind.annotation.ResponseStatus;

/**
 * The server has refused to give a session its user. The session is again as it was last stored.
 * This class itself is thrown under the policy {@code strict-login}.
 */
@ResponseStatus(HttpStatus.FORBIDDEN)
public class LoginRefusedException extends RuntimeException {
  private static final long serialVersionUID = 1;

  LoginRefusedException(String message) {
    super(message);
  }
}
