package cloakroom.spring;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.data.redis.serializer.SerializationException;

/** A session's deserialized attributes, backed by its stored fields. */
final class Attributes {
  private final RedisSerializer<Object> serializer;

  /** The attributes that were deserialized or set, with null for one that was removed. */
  final Map<String, Object> values = new HashMap<>();

  /** The attributes that were set or removed since Spring last saved the session. */
  final Set<String> assigned = new HashSet<>();

  /** The principal object of the security context as it was deserialized. */
  private Object principal;

  Attributes(RedisSerializer<Object> serializer) {
    this.serializer = serializer;
  }

  /** Whether Spring updates its principal index when one of these attributes changes. */
  static boolean namesUser(Set<String> names) {
    return names.contains(Security.CONTEXT) || names.contains(PRINCIPAL_NAME_INDEX_NAME);
  }

  Object get(Stored stored, String name) {
    if (name != null && !values.containsKey(name)) {
      byte[] bytes = stored.fields().get(Stored.fieldOf(name));
      if (bytes != null) {
        values.put(name, serializer.deserialize(bytes));
        if (Backend.HAS_SECURITY && name.equals(Security.CONTEXT)) {
          principal = Security.principalOf(values.get(name));
        }
      }
    }
    return values.get(name);
  }

  Set<String> names(Stored stored) {
    Set<String> names = new HashSet<>(values.keySet());
    stored.fields().keySet().forEach(field -> names.add(Stored.attributeOf(field)));
    names.removeIf(name -> name == null || values.getOrDefault(name, name) == null);
    return names;
  }

  void set(String name, Object value) {
    values.put(Objects.requireNonNull(name, "an attribute needs a name"), value);
    assigned.add(name);
  }

  /** Drops a field's cached attribute, so that the next read deserializes the stored bytes. */
  void forget(String field) {
    values.remove(Stored.attributeOf(field));
    assigned.remove(Stored.attributeOf(field));
  }

  boolean hasSamePrincipal() {
    return principal != null && principal == Security.principalOf(values.get(Security.CONTEXT));
  }

  /**
   * Returns the fields that differ from the stored ones. A null value deletes its field.
   *
   * @param isEarly true before Spring's own save, when attributes may not be serializable yet
   */
  Map<String, byte[]> changes(Stored stored, boolean includesReads, boolean isEarly) {
    Map<String, byte[]> changes = new HashMap<>();
    for (String name : includesReads ? values.keySet() : assigned) {
      Object value = values.get(name);
      byte[] old = stored.fields().get(Stored.fieldOf(name));
      try {
        byte[] bytes = value == null ? null : serializer.serialize(value);
        boolean isScalar = value instanceof String || value instanceof Number;
        if (!(isScalar ? Arrays.equals(bytes, old) : isSame(bytes, old))) {
          changes.put(Stored.fieldOf(name), bytes);
        }
      } catch (SerializationException error) {
        if (!isEarly || name.equals(Security.CONTEXT)) {
          throw error;
        }
      }
    }
    return changes;
  }

  /**
   * Whether an attribute is unchanged. The old value is serialized again for the comparison,
   * because deserializing alone can change an object's bytes, such as the capacity of a HashMap.
   */
  boolean isSame(byte[] bytes, byte[] old) {
    try {
      return Arrays.equals(bytes, old) || (bytes != null && old != null
          && Arrays.equals(bytes, serializer.serialize(serializer.deserialize(old))));
    } catch (SerializationException unreadable) {
      return false;
    }
  }
}
