package cloakroom.spring;

import java.util.Map;
import org.springframework.session.Session;
import org.springframework.session.SessionRepository;

/**
 * The repository as Spring Session's filter sees it. Its ids come from browsers, so it knows no
 * listed ids. The filter asks for an id several times in a request, and the server is asked once.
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
      session.save(); // otherwise its deadline could pass during this request
    }
    return session;
  }

  @Override
  public void deleteById(String id) {
    repository.deleteById(id);
  }
}
