package cloakroom.spring;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Pattern;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.data.redis.serializer.SerializationException;

/** A session's deserialized attributes, backed by its stored fields. */
final class Attributes {
  // The attributes in which Spring keeps the request that needs a login, and flash messages.
  private static final String SAVED_REQUEST = "SPRING_SECURITY_SAVED_REQUEST";
  private static final String FLASH_MAPS =
      "org.springframework.web.servlet.support.SessionFlashMapManager.FLASH_MAPS";

  private static final Pattern SPRINGS_OWN = Pattern.compile(
      "\\.CSRF_TOKEN$|\\.MUTEX$|\\.DESTRUCTION_CALLBACK\\.|^SPRING_SECURITY_LAST_EXCEPTION$");

  private final RedisSerializer<Object> serializer;

  /** The attributes that were deserialized or set, with null for one that was removed. */
  private final Map<String, Object> values = new HashMap<>();

  /** The attributes that were set or removed since Spring last saved the session. */
  private final Set<String> assigned = new HashSet<>();

  /** The attributes that were set or removed at all, saved or not. */
  private final Set<String> everAssigned = new HashSet<>();

  /** The owner's principal object in the security context as it was deserialized. */
  private Object principal;

  Attributes(RedisSerializer<Object> serializer) {
    this.serializer = serializer;
  }

  /** Whether Spring updates its principal index when one of these attributes changes. */
  static boolean namesUser(Set<String> names) {
    return names.contains(Security.CONTEXT) || names.contains(PRINCIPAL_NAME_INDEX_NAME);
  }

  /** Returns an attribute, which is deserialized at its first use. */
  Object get(Stored stored, String name) {
    if (name == null || values.containsKey(name)) {
      return values.get(name);
    }
    byte[] bytes = stored.fields().get(Stored.fieldOf(name));
    if (bytes == null) {
      return null;
    }
    Object value = serializer.deserialize(bytes);
    values.put(name, value);
    if (Backend.HAS_SECURITY && name.equals(Security.CONTEXT)) {
      principal = Security.principalOf(value);
    }
    return value;
  }

  Set<String> names(Stored stored) {
    Set<String> names = new HashSet<>(values.keySet());
    stored.fields().keySet().forEach(field -> names.add(Stored.attributeOf(field)));
    names.removeIf(name -> name == null || isRemoved(name));
    return names;
  }

  private boolean isRemoved(String name) {
    return values.containsKey(name) && values.get(name) == null;
  }

  Set<String> assigned() {
    return assigned;
  }

  Set<String> everAssigned() {
    return everAssigned;
  }

  Set<String> readOrAssigned() {
    return values.keySet();
  }

  void set(String name, Object value) {
    values.put(Objects.requireNonNull(name, "an attribute needs a name"), value);
    assigned.add(name);
    everAssigned.add(name);
  }

  /** Drops a field's cached attribute, so that the next read deserializes the stored bytes. */
  void forget(String field) {
    values.remove(Stored.attributeOf(field));
    assigned.remove(Stored.attributeOf(field));
  }

  void clearAssigned() {
    assigned.clear();
  }

  /** Drops the attributes that were only read. */
  void keepOnlyAssigned() {
    values.keySet().retainAll(assigned);
  }

  /** Whether the request has read or set a security context. */
  boolean hasSecurityContext() {
    return values.get(Security.CONTEXT) != null;
  }

  /** Whether the request has read or set a security context that SwitchUserFilter has made. */
  boolean hasSwitchedContext() {
    return Backend.HAS_SECURITY && Security.isSwitched(values.get(Security.CONTEXT));
  }

  /** Whether the security context still has the very principal object that was deserialized. */
  boolean hasSamePrincipal() {
    return principal != null && principal == Security.principalOf(values.get(Security.CONTEXT));
  }

  /** Whether the store or Spring has changed this field by itself. */
  boolean isBookkeeping(String field, Stored stored) {
    if (field.equals(FLASH_MAPS)) {
      return sizeOf(values.get(field)) < sizeOf(new Attributes(serializer).get(stored, field));
    }
    // A stored session keeps a new CSRF token, because the reply may have handed that out.
    return Stored.PRIVATE_FIELDS.contains(field) || field.equals(SAVED_REQUEST)
        || (!stored.isSaved() && (field.endsWith(".CSRF_TOKEN") || field.endsWith(".MUTEX")));
  }

  /** Whether Spring has stored this field because the request has used one of its features. */
  static boolean isSpringsOwn(String field, Stored stored) {
    boolean isNewBean = field.startsWith("scopedTarget.") && !stored.fields().containsKey(field);
    return isNewBean || SPRINGS_OWN.matcher(field).find();
  }

  private static int sizeOf(Object value) {
    return value instanceof List<?> list ? list.size() : 0;
  }

  /** Returns the fields of those named attributes that have changed. Null deletes a field. */
  Map<String, byte[]> changes(Set<String> names, Stored stored, Saver.Timing timing) {
    Map<String, byte[]> changes = new HashMap<>();
    for (String name : names) {
      try {
        addIfChanged(changes, name, stored);
      } catch (SerializationException error) {
        boolean canWait = timing == Saver.Timing.EARLY && !name.equals(Security.CONTEXT);
        if (!canWait) {
          throw error;
        }
      }
    }
    return changes;
  }

  private void addIfChanged(Map<String, byte[]> changes, String name, Stored stored) {
    String field = Stored.fieldOf(name);
    Object value = values.get(name);
    byte[] bytes = value == null ? null : serializer.serialize(value);
    byte[] old = stored.fields().get(field);
    boolean hasStableBytes = value instanceof String || value instanceof Number;
    boolean isUnchanged = hasStableBytes ? Arrays.equals(bytes, old) : isSame(bytes, old);
    if (!isUnchanged) {
      changes.put(field, bytes);
    }
  }

  /**
   * Whether an attribute is unchanged. The old value is serialized again for the comparison,
   * because deserializing alone can change an object's bytes, such as the capacity of a HashMap.
   */
  boolean isSame(byte[] bytes, byte[] old) {
    if (Arrays.equals(bytes, old)) {
      return true;
    }
    if (bytes == null || old == null) {
      return false;
    }
    try {
      return Arrays.equals(bytes, serializer.serialize(serializer.deserialize(old)));
    } catch (SerializationException unreadable) {
      return false;
    }
  }
}
