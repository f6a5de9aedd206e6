package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import cloakroom.spring.link.Commands;
import cloakroom.spring.link.Reply;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.serializer.RedisSerializer;

/**
 * Tells a browser that {@code expireNow} has ended its session. The caller does not know the
 * session id, so each login stores a digest of the id, and the caller stores a small record (an
 * "expiry notice") under that digest. The browser's next request turns that record into an
 * anonymous session that Spring Security sees as expired.
 */
final class ExpiredSessions {
  /** The attribute by which Spring Security's session registry expires a session. */
  static final String ATTRIBUTE =
      "org.springframework.session.security.SpringSessionBackedSessionInformation.EXPIRED";

  private static final Log LOG = LogFactory.getLog(ExpiredSessions.class);

  // Positions in the reply of SESSION.LOAD.
  private static final int LOADED_IDLE_AT = 1;
  private static final int LOADED_FIELDS_FROM = 5;

  private final Records records;
  private final RedisSerializer<Object> serializer;
  private volatile boolean isEnabled;

  ExpiredSessions(Records records, RedisSerializer<Object> serializer) {
    this.records = records;
    this.serializer = serializer;
  }

  /** Starts tracking expired sessions. Only applications that handle them need this. */
  void enable() {
    isEnabled = true;
  }

  private static String digestOf(String id) {
    return Records.privateId("expired:" + id);
  }

  /** Returns a field with the session id's digest, or nothing until {@link #enable} is called. */
  Map<String, byte[]> fieldsFor(String id) {
    return isEnabled ? Map.of(Stored.DIGEST, digestOf(id).getBytes(UTF_8)) : Map.of();
  }

  /** Adds the id's digest to a session that lacks it, such as one that has migrated. */
  void addMissingDigest(Stored read) {
    if (!isEnabled || !read.hasUser()) {
      return;
    }
    Map<String, byte[]> fields = fieldsFor(read.id());
    if (!Arrays.equals(fields.get(Stored.DIGEST), read.fields().get(Stored.DIGEST))) {
      attempt(() -> records.save(read.id(), "IFHANDLE", read.handle(), Records.changing(fields)));
    }
  }

  /**
   * Stores a record that tells the browser's next request that its session was expired. Session
   * attributes are omitted, since any of them might authenticate the request. Only the CSRF token
   * is kept, because the CSRF filter runs before the expiry check.
   */
  void leaveNotice(Stored session, Duration life) {
    byte[] digest = session.fields().get(Stored.DIGEST);
    if (digest == null) {
      return;
    }
    Map<String, byte[]> fields = new HashMap<>(session.fields());
    fields.keySet().removeIf(field -> !field.endsWith(".CSRF_TOKEN"));
    fields.put(ATTRIBUTE, serializer.serialize(true));
    fields.put(Stored.LOST_USER, session.user().getBytes(UTF_8));
    fields.put(Stored.LOST_CONTEXT, session.fields().get(Security.CONTEXT));
    if (Backend.HAS_SECURITY && session.owner().isImpersonating()) {
      Object owners = Security.unauthenticatedContext(session.user());
      fields.put(Stored.LOST_CONTEXT, serializer.serialize(owners));
    }
    attempt(() -> records.commands().inNamespace("SAVE", new String(digest, UTF_8),
        "IDLE", Records.secondsOf(life), Records.changing(fields)));
  }

  /**
   * If {@code expireNow} ended the session with this id, creates an anonymous replacement that is
   * marked as expired, and deletes the record of the expiry. Otherwise returns null.
   */
  Stored takeNotice(String id) {
    if (!isEnabled) {
      return null;
    }
    Reply notice = records.commands().inNamespace("LOAD", digestOf(id));
    if (notice.isNil()) {
      return null;
    }
    List<Object> loaded = notice.list().stream().map(Reply::value).toList();
    Object idleSeconds = loaded.get(LOADED_IDLE_AT);
    List<Object> pairs = loaded.subList(LOADED_FIELDS_FROM, loaded.size());
    attempt(() -> {
      records.save(id, "IDLE", idleSeconds, "FIELDS", pairs.size() / 2, pairs);
      records.commands().onToken("DESTROY", digestOf(id));
    });
    return records.peek(id);
  }

  /** The security context that this request's session had until it was expired, or null. */
  Object lostContext() {
    CloakroomSession own = RequestState.current().ownSession;
    byte[] bytes = own == null ? null : own.stored().fields().get(Stored.LOST_CONTEXT);
    return bytes == null ? null : serializer.deserialize(bytes);
  }

  /** Only logs a failed write: a full server must not break logouts or read-only pages. */
  private static void attempt(Runnable write) {
    try {
      write.run();
    } catch (DataAccessException error) {
      LOG.warn("Cannot store data for a session expiry notice: " + Commands.messageOf(error));
    }
  }
}
