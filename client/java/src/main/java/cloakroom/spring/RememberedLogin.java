package cloakroom.spring;

import cloakroom.spring.link.Commands;
import jakarta.servlet.http.Cookie;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import org.springframework.dao.DataAccessException;
import org.springframework.security.core.context.SecurityContextHolder;

/**
 * One request's login by a remember cookie.
 *
 * <p>Spring Security first verifies the cookie and checks its session limit. Only then does it
 * create the session, change its id or save it, and the first of these calls {@link #resumeDevice}.
 * So a cookie that Spring rejects ends no running session. If the server refuses the login, that
 * call throws, and Spring's filter goes on with a visitor.
 */
final class RememberedLogin {
  /** The surroundings of a login, with the request and response that Spring Security has passed. */
  record Context(
      Backend backend, CookieFormat format, HttpServletRequest request,
      HttpServletResponse response) {}

  private enum Stage {
    /** Spring is verifying the cookie. */
    VERIFYING,

    /** Spring has accepted the cookie, and its device has no session yet. */
    ACCEPTED,

    /** The device has a session, which has no security context yet. */
    RESUMED,

    /** The server has refused the login for a reason that may pass, such as a session limit. */
    POSTPONED,

    /** The login has succeeded or failed for good. */
    CLOSED
  }

  /** For how long the tabs of a browser share the session that an unlinked cookie has begun. */
  private static final Duration TABS_WITHIN = Duration.ofSeconds(10);

  /** How often the id that those tabs share changes, so that no later session has it again. */
  private static final Duration SHARED_ID_FOR = Duration.ofMinutes(10);

  private final Context context;
  private final Backend backend;

  /** The device of a linked cookie. It is null for an unlinked one. */
  private final ListedId device;

  /** The cookie as the browser will have it. */
  private RememberCookie cookie;

  /** Whether Spring has replaced the request's cookie, as it does with a persistent one. */
  private boolean hasNewCookie;

  /** Whether other hosts use the cookie too, so that it is not to be linked. */
  private boolean isShared;

  /** The user who logs in. It is null until the cookie is accepted. */
  private String user;

  private Stage stage = Stage.VERIFYING;

  private RememberedLogin(Context context, RememberCookie cookie, ListedId device) {
    assert cookie.isLinked() == (device != null) : "only a linked cookie has a device";
    this.context = context;
    this.cookie = cookie;
    this.device = device;
    backend = context.backend();
  }

  static RememberedLogin linked(Context context, RememberCookie cookie, ListedId device) {
    return new RememberedLogin(context, cookie, device);
  }

  /** Begins a login that ignores the cookie's secret, if it has one. */
  static RememberedLogin unlinked(Context context, RememberCookie cookie) {
    return new RememberedLogin(context, cookie.withoutSecret(), null);
  }

  /** Begins a login with a cookie that {@link SharedHosts} has recognized. */
  static RememberedLogin shared(Context context, RememberCookie cookie) {
    RememberedLogin login = unlinked(context, cookie);
    login.isShared = true;
    return login;
  }

  static void warnOfRefusal(RuntimeException error) {
    RememberMe.LOG.warn("A \"remember me\" cookie is refused: " + Commands.messageOf(error));
  }

  boolean isLinked() {
    return device != null;
  }

  ListedId device() {
    return device;
  }

  String username() {
    return cookie.username();
  }

  /** Whether the request already has the session of the cookie's device. */
  boolean isInOwnSession() {
    return isLinked() && RequestState.current().isOwnDevice(device);
  }

  boolean isBeingVerified() {
    return stage == Stage.VERIFYING;
  }

  boolean isAccepted() {
    return stage == Stage.ACCEPTED;
  }

  boolean isPostponed() {
    return stage == Stage.POSTPONED;
  }

  void accept(String user) {
    this.user = user;
    stage = Stage.ACCEPTED;
  }

  void markResumed() {
    stage = Stage.RESUMED;
  }

  void close() {
    stage = Stage.CLOSED;
  }

  /**
   * Takes over the cookie that Spring issues while it verifies a persistent one. The new cookie
   * keeps the old one's secret. An unlinked one keeps the old issue time until the login is stored,
   * or a cookie from before a "log out everywhere" could be exchanged for one from after it.
   */
  void replaceCookie(Cookie outgoing, RememberCookie issued) {
    assert isBeingVerified() : "later cookies are linked to the stored login";
    RememberCookie successor =
        isLinked() ? issued.withSecret(cookie.secret()) : issued.issuedAt(cookie.issuedMs());
    cookie = context.format().rewrite(outgoing, successor);
    hasNewCookie = true;
  }

  /** Lets Spring set the cookie, which {@link CookieLinker} then links to the stored login. */
  void sendCookie() {
    context.format().send(cookie, context.request(), context.response());
  }

  /**
   * Turns the request's session into that of the cookie's device, under a new id. The session keeps
   * its attributes. If the device cannot be resumed, the session counts as ended.
   */
  void resumeDevice(CloakroomSession session) {
    assert isAccepted() && session.isOwn() : "only an accepted cookie resumes a device";
    try {
      resume(session);
    } catch (DataAccessException error) {
      throw refuseLogin(session, error);
    }
  }

  /**
   * Stores the security context that Spring's filter is just setting. A quota may refuse it, and
   * only now can the request still go on with a visitor.
   */
  void store(CloakroomSession session) {
    if (session.hasDeviceToResume() && session.ownership().willHaveUser()) {
      resumeDevice(session);
    }
    if (stage != Stage.RESUMED) {
      return;
    }
    close();
    if (!session.isLive() || session.ownership().changesOwner()) {
      return; // In the second case, a success handler has yet to set the device's principal name.
    }
    try {
      session.saveEarly();
    } catch (DataAccessException error) {
      throw refuseLogin(session, error);
    }
    // Another tab may replace the id before this response sets it. The last save must notice that.
    session.extendAtNextSave();
  }

  private void resume(CloakroomSession session) {
    final Stored previous = session.stored();
    Stored resumed = openSession(session);
    if (resumed != null) {
      resumed = copyAttributes(session, resumed);
    }
    markResumed();
    if (resumed == null) {
      session.continueAs(unopenedSession());
      session.markEndedElsewhere();
      return;
    }
    session.continueAs(resumed);
    endPreviousSession(previous);
    RequestState.current().cookieId = RequestState.CookieId.USABLE;
    backend.events().publishResumed(session, previous);
    boolean needsLink = !isLinked() && !isShared;
    if (needsLink || hasNewCookie) {
      sendCookie(); // This links the cookie, or extends the device to the new cookie's lifetime.
    }
  }

  /**
   * Gives the device a session. Returns null if it has just ended, the request is late, or the
   * server's disk is full.
   */
  private Stored openSession(CloakroomSession session) {
    String newId = backend.settings().ids().generate();
    if (!isLinked()) {
      return logInAsNewDevice(session, newId);
    }
    if (RequestState.current().cookieWasReplaced()) {
      // Another request has just given this browser a new id. Resuming the device would replace
      // that id too, and delete the data that the other request has stored.
      return null;
    }
    try {
      return backend.rememberedDevices()
          .resume(cookie.secret(), newId, session.getMaxInactiveInterval());
    } catch (DataAccessException error) {
      if (!Commands.isDiskFull(error)) {
        throw error;
      }
      warnOfUnsavedLogin(error);
      return null;
    }
  }

  /**
   * Logs in with an unlinked cookie. A browser that restores its tabs sends the same cookie in
   * several requests at once. They try the same id first, so that they become one device.
   */
  private Stored logInAsNewDevice(CloakroomSession session, String newId) {
    Duration interval = session.getMaxInactiveInterval();
    // A cookie that Spring has replaced works only once, so no other tab can log in with it.
    if (!hasNewCookie) {
      Stored shared = createOrJoin(idSharedByTabs(), interval);
      if (shared != null) {
        return shared;
      }
    }
    return createOrJoin(newId, interval);
  }

  /** Undoes a login that the server has refused, and returns the exception to throw. */
  private RuntimeException refuseLogin(CloakroomSession session, DataAccessException error) {
    LoginRefusedException refusal = RememberedDevices.isFull(error)
        ? new LoginRefusedException(Commands.messageOf(error)) : LoginRefusedException.of(error);
    if (refusal == null) {
      return error;
    }
    warnOfRefusal(error);
    boolean mayPass = RememberedDevices.isFull(error) || refusal instanceof SessionLimitException;
    if (mayPass) {
      stage = Stage.POSTPONED;
    } else {
      close();
      context.format().withdraw(cookie);
    }
    session.discardChanges();
    // Spring may have put this context into the request too, where the error page would find it.
    SecurityContextHolder.getContext().setAuthentication(null);
    return Security.failLogin(refusal, session.requestState());
  }

  /**
   * Derives an id from all that the tabs of a browser have in common. Two computers may have equal
   * remember cookies, and two hosts may get the same one. Only the application can compute the id,
   * because it takes Spring's key.
   */
  private String idSharedByTabs() {
    HttpServletRequest request = context.request();
    long period = System.currentTimeMillis() / SHARED_ID_FOR.toMillis();
    String seed = String.join("\n", String.join(":", cookie.tokens()),
        String.join("; ", Collections.list(request.getHeaders("Cookie"))),
        request.getHeader("User-Agent"), request.getRemoteAddr(), request.getServerName(),
        backend.records().commands().namespace(), Long.toString(period),
        context.format().services.getKey());
    return UUID.nameUUIDFromBytes(Records.sha256(seed)).toString();
  }

  /**
   * Returns the user's session under this id, which this request or another tab has just created.
   * Returns null if the id's session is older, or has ended. With AUTHAT, the server refuses a
   * cookie that was issued before the user's last "log out everywhere".
   */
  private Stored createOrJoin(String id, Duration interval) {
    long nowMs = System.currentTimeMillis();
    backend.records().save(id, "NX", "USER", user, "AUTHAT", cookie.issuedMs(),
        "IDLE", Records.secondsOf(interval), Records.counted("META", RequestState.current().meta()),
        Records.changing(Map.of(Stored.CREATED, Stored.digits(nowMs))));
    Stored found = backend.records().peek(id);
    if (found == null || !found.user().equals(user)) {
      return null;
    }
    long ageMs = nowMs - found.number(Stored.CREATED, 0);
    return ageMs < TABS_WITHIN.toMillis() ? found : null;
  }

  /**
   * Adds the stored attributes of the request's session, such as a cart, to the opened one. Returns
   * the result, or null if the opened session has ended meanwhile. It is also null if a resumed
   * device has no room: the request is then logged in for itself, so that it can still log out.
   */
  private Stored copyAttributes(CloakroomSession session, Stored opened) {
    Map<String, byte[]> added = new HashMap<>(session.stored().fields());
    added.keySet().removeAll(Stored.PRIVATE_FIELDS);
    added.put(Stored.CREATED, Stored.digits(session.getCreationTime().toEpochMilli()));
    added.put(Stored.INTERVAL, Stored.digits(session.getMaxInactiveInterval().getSeconds()));
    added.putAll(backend.expired().fieldsFor(opened.id()));
    added.keySet().removeAll(opened.fields().keySet()); // What another tab has stored stays.
    try {
      String handle =
          backend.records().save(opened.id(), "IFHANDLE", opened.handle(), Records.changing(added));
      return handle == null ? null : opened.withChanges(added);
    } catch (DataAccessException error) {
      if (!RememberedDevices.isFull(error)) {
        throw error;
      }
      if (!isLinked()) {
        backend.records().destroy(opened.id()); // Or each page would leave another device behind.
        throw error;
      }
      warnOfUnsavedLogin(error);
      return null;
    }
  }

  private static void warnOfUnsavedLogin(DataAccessException error) {
    RememberMe.LOG.warn("A \"remember me\" login lasts for one request, whose changes are "
        + "dropped: " + Commands.messageOf(error));
  }

  /**
   * Describes the device's session for a request that could not open it. The id opens nothing, but
   * the user and the handle still let a logout in this request end the device.
   */
  private Stored unopenedSession() {
    String handle = isLinked() ? device.handle() : null;
    String unusedId = backend.settings().ids().generate();
    return new Stored(unusedId, handle, user, 0, Instant.now(), Map.of(), Stored.Login.NONE);
  }

  private void endPreviousSession(Stored previous) {
    if (!previous.isSaved()) {
      return;
    }
    // Publish no end event: to Spring, this is still the same session.
    backend.events().known().markEnded(previous.handle());
    backend.oldKeys().delete(previous.id());
    backend.records().destroy(previous.id());
    RequestState.current().idsWithoutSession.add(previous.id());
  }
}
