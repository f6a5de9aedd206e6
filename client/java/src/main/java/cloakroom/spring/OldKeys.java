package cloakroom.spring;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import cloakroom.spring.CloakroomSessionProperties.TakeOver;
import cloakroom.spring.Users.Owner;
import cloakroom.spring.link.Commands;
import cloakroom.spring.link.Reply;
import cloakroom.spring.link.Retries;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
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
    RedisSerializer<Object> serializer, Users users) {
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

  /** What became of the attempt to copy an old session. */
  private enum Copy { SKIPPED, SENT, REFUSED }

  private boolean isOff() {
    return stage == TakeOver.OFF;
  }

  /**
   * Migrates a session from Spring's Redis store to Cloakroom, unless it was already migrated or
   * its login has ended. Returns the session that Cloakroom now has under this id, if any, which
   * another worker may have migrated.
   *
   * @param requestState the request of the session's own browser, or else an empty state
   */
  Stored migrate(Records records, String id, RequestState requestState) {
    if (isOff()) {
      return null;
    }
    try {
      return migrateKey(records, id, requestState);
    } catch (DataAccessException error) {
      throw withoutId(error, id);
    }
  }

  /** Redacts the session id from an error and its causes. Errors such as NOPERM quote the key. */
  private static DataAccessException withoutId(DataAccessException error, String id) {
    String message = Commands.messageOf(error);
    if (id.isEmpty() || !message.contains(id)) {
      return error;
    }
    return new InvalidDataAccessApiUsageException(message.replace(id, "(redacted)"));
  }

  private Stored migrateKey(Records records, String id, RequestState requestState) {
    Map<String, byte[]> hash = readHash(id);
    Session old = sessionOf(id, hash);
    Copy copy = copyOnce(records, old, hash, requestState);
    Stored migrated = records.peek(id);
    boolean keepsOldKey = stage == TakeOver.KEEP && copy != Copy.REFUSED && migrated != null;
    if (!hash.isEmpty() && !keepsOldKey) {
      deleteKeys(id, old);
    }
    return migrated;
  }

  /** Copies an old session to Cloakroom, unless it is null, has expired or was copied before. */
  private Copy copyOnce(
      Records records, Session old, Map<String, byte[]> hash, RequestState requestState) {
    if (old == null || old.isExpired()) {
      return Copy.SKIPPED;
    }
    boolean wasCopied = isMarkedAsMigrated(records, old.getId());
    if (wasCopied) {
      return Copy.SKIPPED;
    }
    try {
      copy(records, old, hash, requestState);
      if (stage == TakeOver.KEEP) {
        markAsMigrated(records, old);
      }
      return Copy.SENT;
    } catch (DataAccessException error) {
      if (!REFUSALS.contains(Commands.codeOf(error))) {
        throw error;
      }
      LOG.warn("An old session cannot migrate: " + Commands.messageOf(error));
      return Copy.REFUSED;
    }
  }

  /**
   * Marks a session whose old key stays, so that it does not migrate again after it has ended.
   * There are two marks: a plain key, which outlasts the eviction of sessions, and an empty
   * session, which survives FLUSHDB.
   */
  private void markAsMigrated(Records records, Session old) {
    Duration life = STAGE_MAX.plusSeconds(Records.secondsOf(old.getMaxInactiveInterval()));
    redis.opsForValue().set(markKeyOf(old.getId()), Stored.digits(1), life);
    records.commands().inNamespace("SAVE", markIdOf(old.getId()), "IDLE", Records.secondsOf(life));
  }

  private boolean isMarkedAsMigrated(Records records, String id) {
    boolean hasMarkKey = redis.hasKey(markKeyOf(id));
    if (hasMarkKey) {
      return true;
    }
    Reply mark = records.commands().inNamespace("LOAD", markIdOf(id));
    return !mark.isNil();
  }

  /** This is not the old key, which Spring's own store can write again after a logout. */
  private String markKeyOf(String id) {
    return prefix + "moved:" + HexFormat.of().formatHex(Records.sha256(id));
  }

  private static String markIdOf(String id) {
    return Records.privateId("moved:" + id);
  }

  /**
   * Copies a session from Spring's Redis store to Cloakroom. The server rejects it if its user was
   * logged out everywhere after the session was created.
   */
  private void copy(
      Records records, Session old, Map<String, byte[]> hash, RequestState requestState) {
    long createdMs = old.getCreationTime().toEpochMilli();
    Map<String, byte[]> fields = new HashMap<>(Map.of(Stored.CREATED, Stored.digits(createdMs),
        Stored.INTERVAL, Stored.digits(old.getMaxInactiveInterval().getSeconds())));
    for (String name : old.getAttributeNames()) {
      fields.put(Stored.fieldOf(name), hash.get(ATTRIBUTE + name));
    }
    long idleSeconds = Records.secondsOf(old.getMaxInactiveInterval());
    if (requestState.isPassive) {
      // The session keeps its deadline. The next ordinary request applies the whole interval.
      long unusedSeconds = Duration.between(old.getLastAccessedTime(), Instant.now()).toSeconds();
      idleSeconds = Math.max(idleSeconds - Math.max(unusedSeconds, 0), 1);
      fields.put(Stored.PENDING, Stored.digits(Stored.NO_DEADLINE));
    }
    records.save(old.getId(), "NX", "AUTHAT", createdMs, Records.changing(fields),
        "IDLE", idleSeconds, loginOptions(old, requestState));
  }

  private List<Object> loginOptions(Session old, RequestState requestState) {
    Owner owner = users.ownerOf(old);
    if (owner.user().isEmpty()) {
      return List.of();
    }
    var login = new Stored.Login(owner.actingAs(), users.labelOf(old, owner), 0);
    List<Object> meta = new ArrayList<>(login.changesFrom(Stored.Login.NONE));
    meta.addAll(requestState.meta());
    return List.of("USER", owner.user(), Records.counted("META", meta));
  }

  /** Returns a user's session ids from the index of RedisIndexedSessionRepository. */
  List<String> idsOf(String user) {
    if (isOff()) {
      return List.of();
    }
    Set<byte[]> members = redis.opsForSet().members(indexOf(user));
    return members.stream().map(member -> String.valueOf(serializer.deserialize(member))).toList();
  }

  /** Deletes a session's old keys, so that it cannot migrate and old workers lose it too. */
  void delete(String id) {
    if (isOff()) {
      return;
    }
    Map<String, byte[]> hash = Map.of();
    try {
      hash = readHash(id);
      deleteKeys(id, sessionOf(id, hash));
    } catch (DataAccessException error) {
      // A full disk refuses this even if there is no such key, which must not prevent a logout.
      if (!hash.isEmpty() || !Commands.isDiskFull(error)) {
        throw withoutId(error, id);
      }
    }
  }

  private Map<String, byte[]> readHash(String id) {
    return Retries.run(RequestState.current().waits, Retries.Effect.READ,
        () -> redis.<String, byte[]>opsForHash().entries(keyOf(id)));
  }

  private void deleteKeys(String id, Session old) {
    redis.delete(prefix + "sessions:expires:" + id);
    redis.delete(keyOf(id));
    if (old != null) {
      redis.opsForSet().remove(
          indexOf(users.settings().nameOf(old)), (Object) serializer.serialize(id));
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
      users.ownerOf(session); // This throws if the session's user cannot be read.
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
}
