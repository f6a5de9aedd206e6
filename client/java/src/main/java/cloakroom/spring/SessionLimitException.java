package cloakroom.spring;

/** Thrown when a login would exceed the user's session limit ({@code SESSLIMIT}). */
public final class SessionLimitException extends LoginRefusedException {
  private static final long serialVersionUID = 1;

  SessionLimitException(String message) {
    super(message);
  }
}
