package cloakroom.spring;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import cloakroom.spring.link.Reply;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.session.MapSession;
import org.springframework.session.Session;

/**
 * Presents a user's devices as Spring sessions, each under a {@link ListedId}. Where attributes
 * cannot or must not be read, a session is a stub: it has only the user's name and its times.
 */
final class Listings {
  private static final Log LOG = LogFactory.getLog(CloakroomSessionRepository.class);

  /**
   * The Spring filter method that looks up a cookie's session. An application may pass the
   * repository directly to that filter.
   */
  private static final String COOKIE_LOOKUP = "org.springframework.session.web.http."
      + "SessionRepositoryFilter$SessionRepositoryRequestWrapper.getRequestedSession";

  /**
   * The Spring Security method that enforces the session limit. It needs the current session's real
   * id to recognize a repeated login from the same browser.
   */
  private static final String SESSION_LIMIT = "org.springframework.security.web.authentication."
      + "session.ConcurrentSessionControlAuthenticationStrategy.onAuthentication";

  private final Backend backend;

  /** The setting {@code stable-listed-ids}, whose default is known only after the start. */
  private final BooleanSupplier hasStableIds;

  private final AtomicBoolean hasWarnedOfStubs = new AtomicBoolean();

  Listings(Backend backend, BooleanSupplier hasStableIds) {
    this.backend = backend;
    this.hasStableIds = hasStableIds;
  }

  /** Returns the session of a listed id, or null. {@code id} is the text of {@code listed}. */
  Session find(ListedId listed, String id) {
    if (isCalledBy(COOKIE_LOOKUP)) {
      return null; // A listed id is public, so it must not work as a cookie.
    }
    RequestState requestState = RequestState.current();
    if (requestState.isInFilters && !requestState.listedUsers.contains(listed.user())) {
      // The client may have sent this id, and the filter may authenticate the request by the
      // session's attributes. So it gets none, unless the id is from the request's own listing.
      return findStub(listed, id);
    }
    return orStubs(() -> read(listed, id, listed.user()), () -> findStub(listed, id));
  }

  /** Returns the sessions of these devices by id. {@code name} is their principal name. */
  Map<String, Session> sessionsOf(String name, List<Device> devices) {
    Map<String, Device> byId = devicesById(Records.userOf(name), devices);
    return orStubs(() -> readAll(name, byId), () -> stubsOf(name, byId));
  }

  /** Chooses the devices that the caller is to see, and the id of each. */
  private Map<String, Device> devicesById(String user, List<Device> devices) {
    boolean hidesOwnId = hasStableIds.getAsBoolean();
    // Walking the stack is slow, so the caller is identified only where that makes a difference.
    boolean callerMatters = hidesOwnId || backend.rememberedDevices().isUsed();
    if (callerMatters && isCalledBy(SESSION_LIMIT)) {
      return devicesForSessionLimit(user, devices);
    }
    Map<String, Device> byId = new LinkedHashMap<>();
    for (Device device : devices) {
      boolean hasRealId = device.current() && !hidesOwnId;
      byId.put(hasRealId ? ownId() : new ListedId(user, device.handle()).toString(), device);
    }
    return byId;
  }

  private Map<String, Device> devicesForSessionLimit(String user, List<Device> devices) {
    Map<String, Device> byId = new LinkedHashMap<>();
    for (Device device : devices) {
      var listed = new ListedId(user, device.handle());
      if (device.current()) {
        byId.put(ownId(), device);
      } else if (countsTowardLimit(listed)) {
        byId.put(listed.toString(), device);
      }
    }
    return byId;
  }

  private static String ownId() {
    return RequestState.current().ownSession.stored().id();
  }

  /** Spring's limit counts neither a timed-out remembered device nor the one that is logging in. */
  private boolean countsTowardLimit(ListedId device) {
    if (!backend.rememberedDevices().isUsed()) {
      return true;
    }
    if (RequestState.current().isAboutToResume(device)) {
      return false;
    }
    Reply mark = backend.records().markOf(device.user(), device.handle());
    return !mark.isNil();
  }

  private static boolean isCalledBy(String method) {
    return StackWalker.getInstance().walk(frames -> frames.anyMatch(frame ->
        method.startsWith(frame.getClassName()) && method.endsWith(frame.getMethodName())));
  }

  private Map<String, Session> readAll(String name, Map<String, Device> byId) {
    String user = Records.userOf(name);
    Map<String, Session> sessions = new LinkedHashMap<>();
    byId.forEach((id, device) -> {
      Session session = read(new ListedId(user, device.handle()), id, name);
      // A service without remember cookies also lists the timed-out devices of other services.
      if (session != null && !(session.isExpired() && isCalledBy(SESSION_LIMIT))) {
        sessions.put(id, session);
      }
    });
    return sessions;
  }

  /** Returns null if the session has ended, or was logged out through a listing. */
  private Session read(ListedId listed, String id, String name) {
    Stored stored = backend.records().read(listed, id);
    if (stored == null) {
      return null;
    }
    var session = CloakroomSession.named(backend, stored, name);
    if (session.hasPendingLogout()) {
      return null;
    }
    boolean isTimedOutDevice = backend.rememberedDevices().isUsed() && session.isExpired();
    if (isTimedOutDevice && !stored.fields().containsKey(Security.CONTEXT)) {
      // Applications expect a security context in each session that they find by its user.
      byte[] context = backend.serializer().serialize(Security.unauthenticatedContext(name));
      session.setStored(stored.withChanges(Map.of(Security.CONTEXT, context)));
    }
    return session;
  }

  /** Falls back to stubs, with one warning, if the account may not run SESSION.READ. */
  private <T> T orStubs(Supplier<T> sessions, Supplier<T> stubs) {
    return Permissions.ifAllowed(sessions, () -> {
      boolean hasWarned = hasWarnedOfStubs.getAndSet(true);
      if (!hasWarned) {
        LOG.warn("Sessions are listed as stubs. Reading their attributes "
            + Permissions.NEEDS_UPDATE);
      }
      return stubs.get();
    });
  }

  private Session findStub(ListedId listed, String id) {
    for (Device device : backend.records().list(listed.user(), listed.handle())) {
      if (device.handle().equals(listed.handle())) {
        return stubOf(id, listed.user(), device);
      }
    }
    return null;
  }

  private static Map<String, Session> stubsOf(String name, Map<String, Device> byId) {
    Map<String, Session> stubs = new LinkedHashMap<>();
    byId.forEach((id, device) -> stubs.put(id, stubOf(id, name, device)));
    return stubs;
  }

  private static Session stubOf(String id, String name, Device device) {
    MapSession stub = new MapSession(id);
    stub.setAttribute(PRINCIPAL_NAME_INDEX_NAME, name);
    stub.setCreationTime(device.created());
    stub.setLastAccessedTime(device.seen());
    stub.setMaxInactiveInterval(Duration.between(device.seen(), device.deadline()));
    return stub;
  }
}
