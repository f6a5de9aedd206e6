package cloakroom.spring;

import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/**
 * A session in two versions: as a request read it, and as the server last had it.
 *
 * @param updated the fields that SESSION.UPDATE has set or removed in between
 */
record Reread(Stored read, Stored last, Set<String> updated) {
  /**
   * Returns the fields to change in a copy of {@code read}, so that saving it does not undo
   * concurrent changes. A null value deletes its field. If the copy belongs to the same user, it
   * also gains new fields, and an update wins over the request's own change.
   */
  Map<String, byte[]> newerFields(Map<String, byte[]> copy, String user, Attributes attributes) {
    boolean isSameUser = user.equals(read.user());
    Map<String, byte[]> newer = new HashMap<>();
    for (String field : read.fieldsAfter(last.fields()).keySet()) {
      byte[] old = read.fields().get(field);
      byte[] current = last.fields().get(field);
      boolean isOverruled = isSameUser && updated.contains(field) && copy.containsKey(field);
      boolean isStale = !Arrays.equals(old, current) && (old != null || isSameUser)
          && attributes.isSame(copy.get(field), old);
      if ((isOverruled || isStale) && Stored.attributeOf(field) != null) {
        newer.put(field, current);
      }
    }
    return newer;
  }
}
