package cloakroom.spring;

import java.time.Duration;
import java.util.Map;
import org.springframework.session.Session;
import org.springframework.session.SessionRepository;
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
  private static final Duration LATE_FOR = Duration.ofSeconds(10);

  @Override
  public Session createSession() {
    Visit visit = Visit.current();
    // The filter omits this check, because it does not recognize the GuardedIdResolver.
    Assert.state(!usesCookies || visit.response() == null || !visit.response().isCommitted(),
        "Cannot create a session after the response has been committed");
    Stored unsaved = Stored.unsaved(backend.settings().ids().generate(), Map.of());
    var session = new CloakroomSession(backend, visit, unsaved);
    visit.own = session;
    if (session.isAwaitedByCookie()) {
      session.changeSessionId();
    }
    session.flush();
    return session;
  }

  @Override
  public void save(Session session) {
    repository.save(session);
  }

  @Override
  public Session findById(String id) {
    Visit visit = Visit.current();
    if (visit.deadIds.contains(id)) {
      return null;
    }
    if (visit.own != null && visit.own.stored().id().equals(id)) {
      return visit.own;
    }
    Stored stored = read(visit, id);
    if (stored == null) {
      visit.deadIds.add(id);
      if (visit.own == null && !visit.isLate()) {
        visit.sentId = Visit.SentId.DEAD;
      }
      return null;
    }
    backend.expired().prepare(stored);
    backend.events().known().remember(stored);
    var session = new CloakroomSession(backend, visit, stored);
    if (visit.own == null) {
      visit.own = session;
      visit.sentId = Visit.SentId.USABLE; // An earlier cookie of the same name may have missed.
    }
    if (stored.fields().containsKey(Stored.PENDING)) {
      // A logout or timeout change was saved through a session listing. Apply it now, before its
      // deadline can pass.
      session.save();
    }
    return session;
  }

  private Stored read(Visit visit, String id) {
    Records.Lookup found = backend.records().lookUpAndExtend(id);
    if (found.replacedAgo() != null) {
      if (found.replacedAgo().compareTo(LATE_FOR) >= 0) {
        backend.records().reportReuse(id);
      } else if (visit.own == null) {
        visit.sentId = Visit.SentId.LATE;
      }
      return null;
    }
    Stored stored = found.stored();
    if (stored == null) {
      stored = backend.oldKeys().migrate(backend.records(), id, visit.meta());
    }
    return stored == null ? backend.expired().takeNotice(id) : stored;
  }

  @Override
  public void deleteById(String id) {
    repository.deleteById(id);
  }
}
