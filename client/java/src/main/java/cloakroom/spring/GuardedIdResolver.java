package cloakroom.spring;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.util.List;
import org.springframework.session.web.http.HttpSessionIdResolver;

/** Keeps a late response from replacing or deleting a newer session id in the browser. */
record GuardedIdResolver(HttpSessionIdResolver resolver) implements HttpSessionIdResolver {
  @Override
  public List<String> resolveSessionIds(HttpServletRequest request) {
    return resolver.resolveSessionIds(request);
  }

  @Override
  public void setSessionId(HttpServletRequest request, HttpServletResponse response, String id) {
    CloakroomSession own = Visit.current().own;
    if (own == null || !own.wasDropped()) {
      resolver.setSessionId(request, response, id);
    }
  }

  @Override
  public void expireSession(HttpServletRequest request, HttpServletResponse response) {
    if (Visit.current().sentId == Visit.SentId.USABLE) {
      resolver.expireSession(request, response);
    }
  }
}
