package cloakroom.spring;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.springframework.session.Session;
import org.springframework.session.SessionRepository;
import org.springframework.session.web.http.HttpSessionIdResolver;
import org.springframework.util.Assert;

/**
 * The repository view for Spring Session's filter. It rejects ids from session listings, because
 * the filter's ids come from browsers. It reads a session only once per request, although the
 * filter asks several times.
 *
 * @param usesCookies whether a cookie carries the id, rather than a header
 */
record BrowserSessions(Backend backend, CloakroomSessionRepository repository, boolean usesCookies)
    implements SessionRepository<Session> {
  /** For how long requests may arrive that left the browser before it got a new id. */
  static final Duration LATE_FOR = Duration.ofSeconds(10);

  @Override
  public Session createSession() {
    RequestState requestState = RequestState.current();
    // The filter omits this check, because it does not recognize the GuardedIdResolver.
    boolean isCommitted = requestState.response() != null && requestState.response().isCommitted();
    Assert.state(!usesCookies || !isCommitted,
        "Cannot create a session after the response has been committed");
    Stored unsaved = Stored.unsaved(backend.settings().ids().generate(), Map.of());
    var session = new CloakroomSession(backend, requestState, unsaved);
    requestState.ownSession = session;
    if (session.hasDeviceToResume()) {
      session.changeSessionId(); // This resumes the device of the accepted remember cookie.
    }
    session.saveIfImmediate();
    return session;
  }

  @Override
  public void save(Session session) {
    repository.save(session);
  }

  @Override
  public void deleteById(String id) {
    repository.deleteById(id);
  }

  /** A browser may send several cookies of one name. The first with a session is the request's. */
  @Override
  public Session findById(String id) {
    RequestState requestState = RequestState.current();
    if (requestState.idsWithoutSession.contains(id)) {
      return null;
    }
    if (requestState.ownsId(id)) {
      return requestState.ownSession;
    }
    Stored stored = read(requestState, id);
    if (stored == null) {
      recordMissingSession(requestState, id);
      return null;
    }
    return open(requestState, stored);
  }

  /** Reads the session of an id. Returns null if there is none. */
  private Stored read(RequestState requestState, String id) {
    Records.Lookup found =
        requestState.isPassive ? backend.records().lookUp(id) : backend.records().lookUpForUse(id);
    if (found.wasReplaced()) {
      handleReplacedId(requestState, id, found.replacedAgo());
      return null;
    }
    if (found.stored() != null) {
      if (requestState.ownSession == null) {
        requestState.extension = found.extension();
      }
      return found.stored();
    }
    Stored migrated = backend.oldKeys().migrate(backend.records(), id, requestState);
    if (migrated != null) {
      return migrated;
    }
    // The notice is for a page. Spring would also delete the remember cookie when it sees it.
    return requestState.isPassive ? null : backend.expired().takeNotice(id);
  }

  /**
   * A request that comes soon after its id was replaced has left the browser before the new cookie
   * arrived, and the rule "a replaced id starts no session" applies. One that comes later may have
   * a stolen cookie.
   */
  private void handleReplacedId(RequestState requestState, String id, Duration replacedAgo) {
    if (replacedAgo.compareTo(LATE_FOR) >= 0) {
      backend.records().reportReuse(id);
    } else if (requestState.ownSession == null) {
      requestState.cookieId = RequestState.CookieId.REPLACED;
      requestState.replacedCookieId = usesCookies ? id : null;
    }
  }

  private static void recordMissingSession(RequestState requestState, String id) {
    requestState.idsWithoutSession.add(id);
    if (requestState.ownSession == null && !requestState.cookieWasReplaced()) {
      requestState.cookieId = RequestState.CookieId.WITHOUT_SESSION;
    }
  }

  private Session open(RequestState requestState, Stored stored) {
    if (!requestState.isPassive) {
      backend.expired().addMissingDigest(stored);
    }
    backend.events().known().track(stored);
    var session = new CloakroomSession(backend, requestState, stored);
    if (requestState.ownSession == null) {
      requestState.ownSession = session;
      requestState.cookieId = RequestState.CookieId.USABLE;
      requestState.replacedCookieId = null;
      if (usesCookies && !stored.hasUser()) {
        requestState.anonymousCookieId = stored.id();
      }
    }
    session.ownership().settleImpersonator();
    if (stored.hasPendingChange()) {
      // A logout or timeout change was saved through a session listing. Apply it now, before its
      // deadline can pass.
      session.save();
    }
    return session;
  }

  /**
   * Upholds the rule "a late response keeps the newer cookie". While a request runs, another one
   * may log the browser in, and give it a new cookie. The first request's response arrives
   * afterwards, so it must neither set a cookie for a session that it could not save, nor delete
   * the new cookie.
   */
  record GuardedIdResolver(HttpSessionIdResolver resolver) implements HttpSessionIdResolver {
    @Override
    public List<String> resolveSessionIds(HttpServletRequest request) {
      return resolver.resolveSessionIds(request);
    }

    @Override
    public void setSessionId(HttpServletRequest request, HttpServletResponse response, String id) {
      RequestState requestState = RequestState.current();
      CloakroomSession own = requestState.ownSession;
      if (!requestState.isPassive && (own == null || !own.wasSaveDropped())) {
        resolver.setSessionId(request, response, id);
      }
    }

    @Override
    public void expireSession(HttpServletRequest request, HttpServletResponse response) {
      if (RequestState.current().cookieId == RequestState.CookieId.USABLE) {
        resolver.expireSession(request, response);
      }
    }
  }
}
