package cloakroom.spring;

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

  Logouts logouts() {
    return new Logouts(this);
  }

  /** Lets the session of a remembered device take the place of a visitor's, stored or not. */
  void replace(Stored visitor, CloakroomSession opened) {
    if (visitor.handle() != null) {
      events.known().end(visitor.handle()); // To Spring, this is still the same session.
      oldKeys.delete(visitor.id());
      records.destroy(visitor.id());
      RequestState.current().idsWithoutSession.add(visitor.id());
    }
    RequestState.current().cookieId = RequestState.CookieId.USABLE;
    events.resumed(opened, visitor.handle() == null);
  }

  /** Whether a device's login was removed through a listing, which its browser has yet to see. */
  boolean hasPendingLogout(ListedId device) {
    Stored stored = Compat.ifAvailable(() -> records.read(device, device.toString()), () -> null);
    return stored != null && CloakroomSession.named(this, stored, "").hasPendingLogout();
  }
}
