package cloakroom.spring;

import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import org.springframework.dao.DataAccessException;

/**
 * A login by a "remember me" cookie. Spring Security creates the session or changes its id only
 * after it has checked the cookie and its session limit, and the device is opened then. So a
 * rejected cookie leaves its device as it is.
 */
final class RememberedLogin {
  /** CHECKING lasts while Spring verifies the cookie, and ACCEPTED until the session is opened. */
  enum Stage { CHECKING, ACCEPTED, OVER }

  /** For how long the tabs of a browser share the session that an untied cookie has begun. */
  private static final Duration TABS_WITHIN = Duration.ofSeconds(10);

  /** How often the id that those tabs share changes, so that no later session has it again. */
  private static final Duration SHARED_ID_FOR = Duration.ofMinutes(10);

  private final Backend backend;
  private final CookieFormat format;
  private final RememberCookie presented;

  /** The cookie as the browser will have it. Spring replaces a persistent one at each use. */
  RememberCookie cookie;

  /** The cookie's device. For an untied cookie, it has only the user, once that is verified. */
  ListedId device;

  Runnable sendCookie;
  Stage stage = Stage.CHECKING;

  RememberedLogin(Backend backend, CookieFormat format, RememberCookie cookie, ListedId device) {
    this.backend = backend;
    this.format = format;
    this.cookie = cookie;
    this.device = device;
    presented = cookie;
  }

  /**
   * Gives the device a session with the visitor's stored attributes, and returns it. Returns null
   * if the device has just ended, or another request has just replaced this request's id.
   *
   * @throws LoginRefusedException if the server rejects the login of an untied cookie
   */
  Stored open(CloakroomSession visitor) {
    String id = backend.settings().ids().generate();
    Stored opened = null;
    if (cookie.secret() == null) {
      opened = logIn(id, visitor.getMaxInactiveInterval());
    } else if (!RequestState.current().cookieWasReplaced()) {
      opened = backend.remembered().resume(cookie.secret(), id, visitor.getMaxInactiveInterval());
    }
    if (opened != null) {
      opened = fill(opened, visitor);
    }
    stage = Stage.OVER;
    return opened;
  }

  /** Ties the cookie to the opened device, or extends the device along with a new cookie. */
  void finish() {
    if (cookie.secret() == null || cookie != presented) {
      sendCookie.run();
    }
  }

  /** Stands for the device's session in a request that cannot open it. */
  Stored placeholder() {
    return new Stored(backend.settings().ids().generate(), device.handle(), device.user(), 0,
        Instant.now(), Map.of());
  }

  private Stored logIn(String id, Duration interval) {
    try {
      Stored shared = cookie == presented ? createOrJoin(sharedId(), interval) : null;
      return shared == null ? createOrJoin(id, interval) : shared;
    } catch (DataAccessException error) {
      LoginRefusedException refusal = LoginRefusedException.of(error);
      if (refusal == null) {
        throw error;
      }
      stage = Stage.OVER;
      format.withdraw(cookie);
      RememberMe.LOG.warn("A \"remember me\" cookie is refused: " + refusal.getMessage());
      throw refusal;
    }
  }

  /** Only the application can derive this id from the cookie. */
  private String sharedId() {
    long period = System.currentTimeMillis() / SHARED_ID_FOR.toMillis();
    String seed = String.join(":", cookie.tokens()) + ":" + period + ":" + format.services.getKey();
    return UUID.nameUUIDFromBytes(Records.sha256(seed)).toString();
  }

  /** The server refuses a cookie that is older than its user's last "log out everywhere". */
  private Stored createOrJoin(String id, Duration interval) {
    long nowMs = System.currentTimeMillis();
    backend.records().save(id, "NX", "USER", device.user(), "AUTHAT", cookie.issuedMs(),
        "IDLE", Records.secondsOf(interval), RequestState.current().metaOption(),
        Records.changing(Map.of(Stored.CREATED, Stored.digits(nowMs))));
    Stored found = backend.records().peek(id);
    boolean isNew = found != null && found.user().equals(device.user())
        && nowMs - found.number(Stored.CREATED, 0) < TABS_WITHIN.toMillis();
    return isNew ? found : null;
  }

  private Stored fill(Stored opened, CloakroomSession visitor) {
    Map<String, byte[]> added = new HashMap<>(visitor.stored().fields());
    added.keySet().removeAll(Stored.PRIVATE_FIELDS);
    added.put(Stored.CREATED, Stored.digits(visitor.getCreationTime().toEpochMilli()));
    added.put(Stored.INTERVAL, Stored.digits(visitor.getMaxInactiveInterval().getSeconds()));
    added.putAll(backend.expired().fieldsFor(opened.id()));
    added.keySet().removeAll(opened.fields().keySet());
    String handle =
        backend.records().save(opened.id(), "IFHANDLE", opened.handle(), Records.changing(added));
    return handle == null ? null : opened.withChanges(added);
  }
}
