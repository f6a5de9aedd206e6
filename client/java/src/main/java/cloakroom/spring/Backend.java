package cloakroom.spring;

import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.util.ClassUtils;

/** The components and settings that all sessions of an application share. */
record Backend(
    Records records, OldKeys oldKeys, SessionWatcher events, ExpiredSessions expired,
    RedisSerializer<Object> serializer, Settings settings) {
  static final boolean HAS_SECURITY =
      Stream.of("jakarta.servlet.Filter", "org.springframework.security.web.SecurityFilterChain")
          .allMatch(name -> ClassUtils.isPresent(name, Backend.class.getClassLoader()));

  /** Deletes the session by its stored id, ignoring any new id that has not been saved yet. */
  void delete(CloakroomSession session) {
    Visit visit = Visit.current();
    Stored stored = session.stored();
    ListedId listed = ListedId.parse(stored.id());
    if (listed != null) {
      events.deleting(session, listed.handle(), () -> revoke(listed));
    } else if (stored.handle() != null) {
      oldKeys.delete(stored.id());
      boolean isOwn = visit.own != null && visit.own.stored().id().equals(stored.id());
      LongSupplier destroy = () -> records.destroy(stored.id());
      if (stored.isExpiredLogin()) {
        destroy.getAsLong(); // expireNow has already published the session's event.
      } else {
        events.deleting(
            session, stored.handle(), isOwn ? () -> visit.endOwn(records, destroy) : destroy);
      }
      if (isOwn) {
        visit.own.end(CloakroomSession.State.DELETED);
      }
    }
    session.end(CloakroomSession.State.DELETED);
    visit.deadIds.add(stored.id());
  }

  long revoke(ListedId listed) {
    boolean endsOwn = listed.handle().equals(Visit.current().handleOf(listed.user()));
    return revoke(endsOwn, listed.user(), "HANDLE", 1, listed.handle());
  }

  long revoke(boolean endsOwn, String user, Object... options) {
    LongSupplier command = () -> records.revoke(user, options);
    if (!endsOwn) {
      return command.getAsLong();
    }
    Visit visit = Visit.current();
    oldKeys.delete(visit.own.stored().id());
    long count = visit.endOwn(records, command);
    visit.own.end(CloakroomSession.State.REVOKED);
    return count;
  }
}
