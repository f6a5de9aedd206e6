package cloakroom.spring.config;

/**
 * A bean of this type finds the employee in the attribute that {@code
 * cloakroom.session.impersonator} names, if that holds something else than his principal name.
 */
@FunctionalInterface
public interface ImpersonatorId {
  /**
   * Returns the employee's principal name, or null if the value names nobody. An exception is
   * logged, and counts as null. A request that sets such a value fails if it passes the session to
   * another user. This is not called while the impersonation is running.
   *
   * @param value the attribute's value, which is not null
   */
  String of(Object value);
}
