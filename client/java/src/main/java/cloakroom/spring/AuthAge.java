package cloakroom.spring;

import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * The value of the option AUTHAGE: how long ago a login began. It becomes text only when its
 * command is sent, so a command that is sent again has the age of that moment.
 */
record AuthAge(long beganNanos) {
  static AuthAge fromNow() {
    return new AuthAge(System.nanoTime());
  }

  /** Returns the index of the AUTHAGE value in a command's arguments, or -1 if it has none. */
  static int indexIn(List<Object> args) {
    for (int at = args.size() - 1; at >= 0; at--) {
      if (args.get(at) instanceof AuthAge) {
        return at;
      }
    }
    return -1;
  }

  long millis() {
    return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beganNanos);
  }

  @Override
  public String toString() {
    return Long.toString(millis());
  }
}
