package cloakroom.spring;

/** An operator has blocked the user: {@code BLOCKED}. */
public final class UserBlockedException extends LoginRefusedException {
  private static final long serialVersionUID = 1;

  UserBlockedException(String message) {
    super(message);
  }
}
