package cloakroom.spring.config;

/** A bean of this type gives each login a label, by which the console shows and finds its user. */
@FunctionalInterface
public interface SessionLabel {
  /**
   * Returns the label of a user who logs in, or null. It is cut to 200 bytes. If this throws, the
   * error is logged, and the login has no label.
   *
   * @param user the principal name
   * @param principal the user's principal in Spring Security, or null if the session has none
   */
  String of(String user, Object principal);
}
