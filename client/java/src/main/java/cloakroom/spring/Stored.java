package cloakroom.spring;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/**
 * A session as it was last read or written. Each attribute is stored in a field of the same name.
 * Internal fields begin with a dot, so a leading dot in an attribute name is doubled.
 *
 * @param handle the session's public identifier, or null until the session is stored
 * @param user the user id, or an empty string for an anonymous session
 * @param version the version that was read, which is stale after a write
 */
record Stored(
    String id, String handle, String user, long version, Instant seen, Map<String, byte[]> fields) {
  /** The name of the field that stores the session's creation time, in Unix milliseconds. */
  static final String CREATED = ".created";

  /** The field with the maximum inactive interval, in seconds. */
  static final String INTERVAL = ".interval";

  /**
   * The field that marks a logout or timeout change made through a session listing. Applying the
   * change needs the real session id, so it waits for the browser's next request. The value is the
   * deadline for that request, in Unix milliseconds.
   */
  static final String PENDING = ".pending";

  // The internal fields that {@link ExpiredSessions} uses.
  static final String DIGEST = ".digest";
  static final String LOST_USER = ".lost-user";
  static final String LOST_CONTEXT = ".lost-context";

  static final Set<String> OWN_FIELDS =
      Set.of(CREATED, INTERVAL, PENDING, DIGEST, LOST_USER, LOST_CONTEXT);

  static Stored unsaved(String id, Map<String, byte[]> fields) {
    return new Stored(id, null, "", 0, Instant.now(), fields);
  }

  static String fieldOf(String attribute) {
    return attribute.startsWith(".") ? "." + attribute : attribute;
  }

  /** Returns the attribute name for a field, or null for an internal field. */
  static String attributeOf(String field) {
    return field.startsWith("..") ? field.substring(1) : field.startsWith(".") ? null : field;
  }

  static byte[] digits(long number) {
    return Long.toString(number).getBytes(US_ASCII);
  }

  long number(String field, long otherwise) {
    byte[] digits = fields.get(field);
    return digits == null ? otherwise : Long.parseLong(new String(digits, US_ASCII));
  }

  Duration interval(Duration otherwise) {
    return Duration.ofSeconds(number(INTERVAL, otherwise.getSeconds()));
  }

  boolean isOverdue() {
    return number(PENDING, Long.MAX_VALUE) <= System.currentTimeMillis();
  }

  /** Whether this is the anonymous placeholder that {@code expireNow} leaves behind. */
  boolean isExpiredLogin() {
    return user.isEmpty() && fields.containsKey(LOST_USER);
  }

  Stored with(String id, Map<String, byte[]> fields) {
    return new Stored(id, handle, user, version, seen, fields);
  }

  Stored withVersion(long version) {
    return new Stored(id, handle, user, version, seen, fields);
  }

  /** Returns the fields with the changes applied. A null value deletes its field. */
  Map<String, byte[]> fieldsAfter(Map<String, byte[]> changes) {
    Map<String, byte[]> after = new HashMap<>(fields);
    changes.forEach((name, value) -> after.compute(name, (same, old) -> value));
    return after;
  }
}
