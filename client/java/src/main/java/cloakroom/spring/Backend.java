package cloakroom.spring;

import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.util.ClassUtils;

/** The components and settings that all sessions of an application share. */
record Backend(
    Records records, OldKeys oldKeys, SessionWatcher events, ExpiredSessions expired,
    RememberedDevices remembered, RedisSerializer<Object> serializer, Settings settings) {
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
      if (stored.isExpiredLogin()) {
        records.destroy(stored.id()); // expireNow has already published the session's event.
      } else {
        events.deleting(session, stored.handle(), () -> isOwn
            ? visit.endOwn(records, () -> logOut(visit)) : records.destroy(stored.id()));
      }
      if (isOwn) {
        visit.own.end(CloakroomSession.State.DELETED);
      }
    }
    session.end(CloakroomSession.State.DELETED);
    visit.deadIds.add(stored.id());
  }

  /** Ends the request's own session, even if a "remember me" cookie has resumed it meanwhile. */
  private long logOut(Visit visit) {
    Stored stored = visit.own.stored();
    long count = records.destroy(stored.id());
    if (count == 0 && !visit.own.wasEndedByItsRequest()) {
      if (!stored.user().isEmpty()) {
        count = records.revoke(stored.user(), "HANDLE", 1, stored.handle(), "NOSYNC");
      }
      if (count == 0) {
        visit.sentId = Visit.SentId.LATE;
      }
    }
    return count;
  }

  /** Lets the session of a remembered device take the place of a visitor's, stored or not. */
  void replace(Stored visitor, CloakroomSession opened) {
    if (visitor.handle() != null) {
      events.known().end(visitor.handle()); // To Spring, this is still the same session.
      oldKeys.delete(visitor.id());
      records.destroy(visitor.id());
      Visit.current().deadIds.add(visitor.id());
    }
    Visit.current().sentId = Visit.SentId.USABLE;
    events.resumed(opened, visitor.handle() == null);
  }

  /** Whether a device's login was removed through a listing, which its browser has yet to see. */
  boolean hasPendingLogout(ListedId device) {
    Stored stored = Compat.ifAvailable(() -> records.read(device, device.toString()), () -> null);
    return stored != null && CloakroomSession.named(this, stored, "").hasPendingLogout();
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
