package cloakroom.spring;

/** Thrown when a user whom an operator has blocked tries to log in ({@code BLOCKED}). */
public final class UserBlockedException extends LoginRefusedException {
  private static final long serialVersionUID = 1;

  UserBlockedException(String message) {
    super(message);
  }
}
