package cloakroom.spring;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import cloakroom.spring.CloakroomSessionProperties.TakeOver;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.dao.DataAccessException;
import org.springframework.dao.InvalidDataAccessApiUsageException;
import org.springframework.data.redis.core.RedisTemplate;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.data.redis.serializer.SerializationException;
import org.springframework.expression.ExpressionException;
import org.springframework.session.MapSession;
import org.springframework.session.Session;

/**
 * Migrates sessions from the keys of Spring's two Redis repositories.
 *
 * @param redis a template with string keys and byte array values
 * @param prefix the prefix of the old keys, including the trailing colon
 */
record OldKeys(
    TakeOver stage, RedisTemplate<String, byte[]> redis, String prefix,
    RedisSerializer<Object> serializer, Function<Session, String> nameOf) {
  private static final Log LOG = LogFactory.getLog(OldKeys.class);
  private static final String ATTRIBUTE = "sessionAttr:";

  /**
   * How much longer than the session timeout to remember that a session was migrated. Workers that
   * still use Spring's store may keep extending the original Redis key.
   */
  private static final Duration STAGE_MAX = Duration.ofDays(30);

  /** The codes of permanent errors, for which retrying a migration is pointless. */
  private static final Set<String> REFUSALS =
      Set.of("REVOKED", "SESSLIMIT", "BLOCKED", "TOOBIG", "QUOTA");

  private boolean isOff() {
    return stage == TakeOver.OFF;
  }

  /**
   * Migrates a session from Spring's Redis store to Cloakroom, unless it was already migrated or
   * its login has ended. Returns the session that Cloakroom now has under this id, if any, which
   * another worker may have migrated.
   */
  Stored move(Records records, String id, List<Object> meta) {
    try {
      return isOff() ? null : migrate(records, id, meta);
    } catch (DataAccessException error) {
      throw withoutId(error, id);
    }
  }

  /** Redacts the session id from an error and its causes. Errors such as NOPERM quote the key. */
  private static DataAccessException withoutId(DataAccessException error, String id) {
    String message = Commands.messageOf(error);
    return id.isEmpty() || !message.contains(id) ? error
        : new InvalidDataAccessApiUsageException(message.replace(id, "(redacted)"));
  }

  private Stored migrate(Records records, String id, List<Object> meta) {
    Map<String, byte[]> hash = redis.<String, byte[]>opsForHash().entries(keyOf(id));
    Session old = sessionOf(id, hash);
    boolean keeps = stage == TakeOver.KEEP;
    if (old != null && !old.isExpired() && !isMarked(records, id)) {
      try {
        put(records, old, hash, meta);
        if (keeps) {
          mark(records, old);
        }
      } catch (DataAccessException error) {
        if (!REFUSALS.contains(Commands.codeOf(error))) {
          throw error;
        }
        LOG.warn("An old session cannot migrate: " + Commands.messageOf(error));
        keeps = false;
      }
    }
    Stored moved = records.peek(id);
    if (!hash.isEmpty() && (moved == null || !keeps)) {
      delete(id, old);
    }
    return moved;
  }

  /**
   * Marks a session as migrated in two ways: with a key, which 0.4.0 workers check, and with an
   * empty session, which survives FLUSHDB.
   */
  private void mark(Records records, Session old) {
    Duration life = STAGE_MAX.plusSeconds(Records.secondsOf(old.getMaxInactiveInterval()));
    redis.opsForValue().set(markOf(old.getId()), Stored.digits(1), life);
    records.commands().inNamespace(
        "SAVE", Records.privateId("moved:" + old.getId()), "IDLE", Records.secondsOf(life));
  }

  private boolean isMarked(Records records, String id) {
    return redis.hasKey(markOf(id))
        || !records.commands().inNamespace("LOAD", Records.privateId("moved:" + id)).isNil();
  }

  /**
   * Copies a session from Spring's Redis store to Cloakroom. The server rejects it if its user was
   * logged out everywhere after the session was created.
   */
  private void put(Records records, Session old, Map<String, byte[]> hash, List<Object> meta) {
    long createdMs = old.getCreationTime().toEpochMilli();
    Map<String, byte[]> fields = new HashMap<>(Map.of(Stored.CREATED, Stored.digits(createdMs),
        Stored.INTERVAL, Stored.digits(old.getMaxInactiveInterval().getSeconds())));
    for (String name : old.getAttributeNames()) {
      fields.put(Stored.fieldOf(name), hash.get(ATTRIBUTE + name));
    }
    String user = Records.userOf(nameOf.apply(old));
    records.save(old.getId(), "NX", "AUTHAT", createdMs, Records.changing(fields),
        "IDLE", Records.secondsOf(old.getMaxInactiveInterval()),
        user.isEmpty() ? List.of() : List.of("USER", user, meta));
  }

  /** Returns a user's session ids from the index of RedisIndexedSessionRepository. */
  List<String> idsOf(String user) {
    return isOff() ? List.of() : redis.opsForSet().members(indexOf(user)).stream()
        .map(member -> String.valueOf(serializer.deserialize(member))).toList();
  }

  void delete(String id) {
    if (!isOff()) {
      try {
        delete(id, sessionOf(id, redis.<String, byte[]>opsForHash().entries(keyOf(id))));
      } catch (DataAccessException error) {
        throw withoutId(error, id);
      }
    }
  }

  private void delete(String id, Session old) {
    redis.delete(prefix + "sessions:expires:" + id);
    redis.delete(keyOf(id));
    if (old != null) {
      redis.opsForSet().remove(indexOf(nameOf.apply(old)), (Object) serializer.serialize(id));
    }
  }

  /**
   * Decodes a session hash from Spring's Redis store. Returns null if the hash is missing,
   * unreadable or incomplete, as when a worker wrote to it after it was deleted.
   */
  private Session sessionOf(String id, Map<String, byte[]> hash) {
    if (!hash.keySet().containsAll(
        List.of("creationTime", "lastAccessedTime", "maxInactiveInterval"))) {
      return null;
    }
    try {
      Session session = decode(id, hash);
      nameOf.apply(session);
      return session;
    } catch (SerializationException | ExpressionException | ClassCastException
        | IllegalArgumentException | NullPointerException | LinkageError error) {
      // Log only the exception's class, because its message may quote session data.
      LOG.warn("An old session cannot migrate: reading it throws " + error.getClass().getName());
      return null;
    }
  }

  private Session decode(String id, Map<String, byte[]> hash) {
    MapSession session = new MapSession(id);
    session.setCreationTime(Instant.ofEpochMilli(number(hash.get("creationTime"))));
    session.setLastAccessedTime(Instant.ofEpochMilli(number(hash.get("lastAccessedTime"))));
    session.setMaxInactiveInterval(Duration.ofSeconds(number(hash.get("maxInactiveInterval"))));
    for (Map.Entry<String, byte[]> field : hash.entrySet()) {
      if (field.getKey().startsWith(ATTRIBUTE)) {
        session.setAttribute(field.getKey().substring(ATTRIBUTE.length()),
            serializer.deserialize(field.getValue()));
      }
    }
    return session;
  }

  private long number(byte[] bytes) {
    return ((Number) serializer.deserialize(bytes)).longValue();
  }

  /**
   * Returns a session's key in Spring's Redis store. A forged id must not select one of Spring's
   * {@code sessions:expires:} keys, which share the prefix.
   */
  private String keyOf(String id) {
    return prefix + "sessions:" + (id.startsWith("expires:") ? "" : id);
  }

  private String indexOf(String user) {
    return prefix + "index:" + PRINCIPAL_NAME_INDEX_NAME + ":" + user;
  }

  /**
   * Returns the key that marks a session as migrated. It is separate from the session's key,
   * because old workers can rewrite that key after a logout.
   */
  private String markOf(String id) {
    return prefix + "moved:" + HexFormat.of().formatHex(Records.sha256(id));
  }
}
