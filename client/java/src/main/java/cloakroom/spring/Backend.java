package cloakroom.spring;

import java.time.Duration;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.session.FlushMode;
import org.springframework.session.SaveMode;
import org.springframework.session.Session;
import org.springframework.session.SessionIdGenerator;

/**
 * The parts and settings that all sessions of an application share.
 *
 * @param userOf gives the principal name, which is empty for an anonymous session
 */
record Backend(
    Records records, OldKeys oldKeys, SessionWatcher events, RedisSerializer<Object> serializer,
    SessionIdGenerator ids, Function<Session, String> userOf, Duration timeout,
    FlushMode flushMode, SaveMode saveMode) {
  /** Ends the session under the id that it has on the server, even if a new one is unsaved. */
  void delete(CloakroomSession session) {
    Visit visit = Visit.current();
    Stored stored = session.stored();
    if (stored.handle() != null) {
      oldKeys.delete(stored.id());
      boolean isOwn = visit.own != null && visit.own.stored().id().equals(stored.id());
      LongSupplier destroy = () -> records.destroy(stored.id());
      events.deleting(session, isOwn ? () -> visit.endOwn(records, destroy) : destroy);
      if (isOwn) {
        visit.own.end(CloakroomSession.State.DELETED);
      }
    }
    session.end(CloakroomSession.State.DELETED);
    visit.deadIds.add(stored.id());
  }
}
