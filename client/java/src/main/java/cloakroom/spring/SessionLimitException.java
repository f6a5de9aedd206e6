package cloakroom.spring;

/** The user has as many sessions as the namespace's policy allows: {@code SESSLIMIT}. */
public final class SessionLimitException extends LoginRefusedException {
  private static final long serialVersionUID = 1;

  SessionLimitException(String message) {
    super(message);
  }
}
