package cloakroom.spring;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.util.List;
import org.springframework.session.web.http.HttpSessionIdResolver;

/**
 * Upholds the rule "a late response keeps the newer cookie". While a request runs, another one may
 * log the browser in, and give it a new cookie. The first request's response arrives afterwards, so
 * it must neither set a cookie for a session that it could not save, nor delete the new cookie.
 */
record GuardedIdResolver(HttpSessionIdResolver resolver) implements HttpSessionIdResolver {
  @Override
  public List<String> resolveSessionIds(HttpServletRequest request) {
    return resolver.resolveSessionIds(request);
  }

  @Override
  public void setSessionId(HttpServletRequest request, HttpServletResponse response, String id) {
    CloakroomSession own = RequestState.current().ownSession;
    if (own == null || !own.wasSaveDropped()) {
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
