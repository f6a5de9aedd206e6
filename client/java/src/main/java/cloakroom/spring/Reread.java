package cloakroom.spring;

import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/**
 * A session in two versions: as a request read it, and as the server last had it. They differ by
 * the concurrent changes.
 *
 * @param updated the fields that SESSION.UPDATE has set or removed in between
 */
record Reread(Stored read, Stored latest, Set<String> updated) {
  /**
   * Returns the concurrent changes that a copy of {@code read} must get, so that saving the copy
   * does not undo them. A null value deletes its field.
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
