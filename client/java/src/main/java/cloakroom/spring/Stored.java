package cloakroom.spring;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/**
 * A session as it was last read or written. Each attribute is stored in a field of the same name.
 * Private fields begin with a dot, so a leading dot in an attribute name is doubled.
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

  /** The value of {@link #PENDING} for a logout, which can wait for any time. */
  static final long NO_DEADLINE = Long.MAX_VALUE;

  /** The field with the time when "log out other devices" replaced the secret, in milliseconds. */
  static final String RELINKED = ".relinked";

  // The private fields that {@link ExpiredSessions} uses.
  static final String DIGEST = ".digest";
  static final String LOST_USER = ".lost-user";
  static final String LOST_CONTEXT = ".lost-context";

  static final Set<String> PRIVATE_FIELDS =
      Set.of(CREATED, INTERVAL, PENDING, RELINKED, DIGEST, LOST_USER, LOST_CONTEXT);

  static Stored unsaved(String id, Map<String, byte[]> fields) {
    return new Stored(id, null, "", 0, Instant.now(), fields);
  }

  static String fieldOf(String attribute) {
    return attribute.startsWith(".") ? "." + attribute : attribute;
  }

  /** Returns the attribute name for a field, or null for a private field. */
  static String attributeOf(String field) {
    if (field.startsWith("..")) {
      return field.substring(1);
    }
    return field.startsWith(".") ? null : field;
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

  /** Whether the server has, or once had, this session. */
  boolean isSaved() {
    return handle != null;
  }

  boolean hasUser() {
    return !user.isEmpty();
  }

  /** Whether a change that was made through a listing waits for the browser's next request. */
  boolean hasPendingChange() {
    return fields.containsKey(PENDING);
  }

  /** Whether the timeout that was set through a listing has passed. */
  boolean isOverdue() {
    return number(PENDING, NO_DEADLINE) <= System.currentTimeMillis();
  }

  /** Whether this is the anonymous session that {@link ExpiredSessions} gives an expired id. */
  boolean isExpiredLogin() {
    return !hasUser() && fields.containsKey(LOST_USER);
  }

  Stored withId(String id) {
    return new Stored(id, handle, user, version, seen, fields);
  }

  Stored withVersion(long version) {
    return new Stored(id, handle, user, version, seen, fields);
  }

  Stored withFields(Map<String, byte[]> fields) {
    return new Stored(id, handle, user, version, seen, fields);
  }

  Stored withChanges(Map<String, byte[]> changes) {
    return withFields(fieldsAfter(changes));
  }

  /** Returns the fields with the changes applied. A null value deletes its field. */
  Map<String, byte[]> fieldsAfter(Map<String, byte[]> changes) {
    Map<String, byte[]> after = new HashMap<>(fields);
    // Map.compute removes the entry when the function returns null.
    changes.forEach((name, value) -> after.compute(name, (same, old) -> value));
    return after;
  }
}
