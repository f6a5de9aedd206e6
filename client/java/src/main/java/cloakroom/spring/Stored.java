package cloakroom.spring;

import static java.nio.charset.StandardCharsets.US_ASCII;

import cloakroom.spring.Users.Owner;
import cloakroom.spring.link.Reply;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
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
    String id, String handle, String user, long version, Instant seen, Map<String, byte[]> fields,
    Login login) {
  /**
   * What the server has about a login besides its user. A missing text is empty.
   *
   * @param authAtMs when the login was stored, in Unix milliseconds, or 0 if that is unknown
   */
  record Login(String actingAs, String label, long authAtMs) {
    static final Login NONE = new Login("", "", 0);

    // The names in the session's meta.
    static final String ACTING_AS = "acting_as";
    static final String LABEL = "user_label";

    static Login of(Map<String, Reply> named) {
      Map<String, Reply> meta = named.get("meta").map();
      return new Login(
          textOf(meta.get(ACTING_AS)), textOf(meta.get(LABEL)), named.get("auth_at").number());
    }

    private static String textOf(Reply value) {
      return value == null ? "" : value.text();
    }

    /** Returns the pairs of meta that differ from those of another login. */
    List<Object> changesFrom(Login old) {
      List<Object> pairs = new ArrayList<>();
      if (!actingAs.equals(old.actingAs)) {
        pairs.add(List.of(ACTING_AS, actingAs));
      }
      if (!label.equals(old.label)) {
        pairs.add(List.of(LABEL, label));
      }
      return pairs;
    }

    /** Also returns the values that stay, which the server empties when the user changes. */
    List<Object> replacing(Login old) {
      return changesFrom(new Login(
          actingAs.isEmpty() ? old.actingAs : "", label.isEmpty() ? old.label : "", 0));
    }
  }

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
    return new Stored(id, null, "", 0, Instant.now(), fields, Login.NONE);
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

  Owner owner() {
    return new Owner(user, hasUser() ? login.actingAs() : "");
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
    return new Stored(id, handle, user, version, seen, fields, login);
  }

  Stored withVersion(long version) {
    return new Stored(id, handle, user, version, seen, fields, login);
  }

  Stored withFields(Map<String, byte[]> fields) {
    return new Stored(id, handle, user, version, seen, fields, login);
  }

  Stored withSeen(Instant seen) {
    return new Stored(id, handle, user, version, seen, fields, login);
  }

  Stored withLogin(Login login) {
    return new Stored(id, handle, user, version, seen, fields, login);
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

  /**
   * A session in two versions: as a request read it, and as the server last had it. They differ
   * by the concurrent changes.
   *
   * @param updated the fields that SESSION.UPDATE has set or removed in between
   */
  record Reread(Stored read, Stored latest, Set<String> updated) {
    /**
     * Returns the concurrent changes that a copy of {@code read} must get, so that saving the
     * copy does not undo them. A null value deletes its field.
     *
     * @param copy the fields that the request is about to store
     * @param user the user of the copy
     */
    Map<String, byte[]> concurrentChanges(
        Map<String, byte[]> copy, String user, Attributes attributes) {
      Map<String, byte[]> changes = new HashMap<>();
      Set<String> fieldsOfBothVersions = read.fieldsAfter(latest.fields()).keySet();
      for (String field : fieldsOfBothVersions) {
        boolean takesLatest =
            isOverruledByUpdate(field, copy, user) || isStale(field, copy, user, attributes);
        if (takesLatest && Stored.attributeOf(field) != null) {
          changes.put(field, latest.fields().get(field));
        }
      }
      return changes;
    }

    /** An update wins even over the request's own change: "an update of all sessions stays". */
    private boolean isOverruledByUpdate(String field, Map<String, byte[]> copy, String user) {
      return user.equals(read.user()) && updated.contains(field) && copy.containsKey(field);
    }

    /** Whether another request has changed a field that the copy still has as it was read. */
    private boolean isStale(
        String field, Map<String, byte[]> copy, String user, Attributes attributes) {
      byte[] old = read.fields().get(field);
      if (Arrays.equals(old, latest.fields().get(field))) {
        return false;
      }
      if (old == null && !user.equals(read.user())) {
        return false; // A field that was added to one user's session never passes to another's.
      }
      return attributes.isSame(copy.get(field), old);
    }
  }
}
