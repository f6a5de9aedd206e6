package cloakroom.spring;

import java.util.Map;
import org.springframework.session.Session;
import org.springframework.session.SessionRepository;

/**
 * The repository view for Spring Session's filter. It rejects ids from session listings, because
 * the filter's ids come from browsers. It reads a session only once per request, although the
 * filter asks several times.
 */
record BrowserSessions(Backend backend, CloakroomSessionRepository repository)
    implements SessionRepository<Session> {
  @Override
  public Session createSession() {
    Visit visit = Visit.current();
    Stored unsaved = Stored.unsaved(backend.settings().ids().generate(), Map.of());
    var session = new CloakroomSession(backend, visit, unsaved);
    visit.own = session;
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
    Stored stored = backend.records().use(id);
    if (stored == null) {
      stored = backend.oldKeys().move(backend.records(), id, visit.meta());
    }
    if (stored == null) {
      stored = backend.expired().takeNotice(id);
    }
    if (stored == null) {
      visit.deadIds.add(id);
      return null;
    }
    backend.expired().prepare(stored);
    backend.events().known().remember(stored);
    var session = new CloakroomSession(backend, visit, stored);
    visit.own = visit.own == null ? session : visit.own;
    if (stored.fields().containsKey(Stored.PENDING)) {
      // A logout or timeout change was saved through a session listing. Apply it now, before its
      // deadline can pass.
      session.save();
    }
    return session;
  }

  @Override
  public void deleteById(String id) {
    repository.deleteById(id);
  }
}
