package cloakroom.spring;

import jakarta.servlet.Filter;
import java.util.List;
import java.util.stream.Stream;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.context.ApplicationContext;
import org.springframework.security.authentication.LockedException;
import org.springframework.security.authentication.RememberMeAuthenticationToken;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.core.Authentication;
import org.springframework.security.core.context.SecurityContext;
import org.springframework.security.core.context.SecurityContextHolder;
import org.springframework.security.core.context.SecurityContextImpl;
import org.springframework.security.core.session.SessionRegistryImpl;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.security.web.authentication.logout.LogoutHandler;
import org.springframework.security.web.authentication.session.SessionAuthenticationException;
import org.springframework.security.web.session.ConcurrentSessionFilter;

/** Everything that needs Spring Security's classes. Call it only if the application has them. */
final class Security {
  static final String CONTEXT = "SPRING_SECURITY_CONTEXT";

  private Security() {}

  /**
   * Takes a refused login from the current thread, and returns the exception to throw. Inside
   * Spring Security's filters, that is an AuthenticationException for their failure handler.
   */
  static RuntimeException failLogin(LoginRefusedException refusal, RequestState requestState) {
    SecurityContextHolder.clearContext();
    if (!requestState.isInFilters) {
      return refusal;
    }
    RuntimeException failure = refusal instanceof UserBlockedException
        ? new LockedException(refusal.getMessage())
        : new SessionAuthenticationException(refusal.getMessage());
    failure.initCause(refusal);
    return failure;
  }

  /** Returns the principal of a security context, or null if the value holds no login. */
  static Object principalOf(Object context) {
    Authentication login = loginOf(context);
    return login == null ? null : login.getPrincipal();
  }

  private static Authentication loginOf(Object value) {
    return value instanceof SecurityContext context ? context.getAuthentication() : null;
  }

  /** Whether the session's security context, saved or not, has a login with this name. */
  static boolean isLoggedInAs(CloakroomSession session, String name) {
    Authentication login = loginOf(session.getAttribute(CONTEXT));
    return login != null && name.equals(login.getName());
  }

  /** Whether the session's login, saved or not, was made by a remember cookie. */
  static boolean isRemembered(CloakroomSession session) {
    return loginOf(session.getAttribute(CONTEXT)) instanceof RememberMeAuthenticationToken;
  }

  /** Returns a security context that names a user, but grants nothing. */
  static Object unauthenticatedContext(String name) {
    return new SecurityContextImpl(UsernamePasswordAuthenticationToken.unauthenticated(name, null));
  }

  static boolean hasAuthorizationServer(ApplicationContext context) {
    return filters(context).anyMatch(filter -> filter.getClass().getName()
        .startsWith("org.springframework.security.oauth2.server.authorization."));
  }

  static void connect(ApplicationContext context, Backend backend) {
    List<Filter> filters = filters(context).toList();
    connectExpiry(filters, backend.expired());
    new RememberMeSetUp(context, backend).connect(filters);
  }

  /**
   * Hooks into the filters that handle expired sessions, to give their logout handlers the
   * session's former login. They need it, for example, to delete "remember me" tokens.
   */
  private static void connectExpiry(List<Filter> filters, ExpiredSessions expired) {
    for (Filter each : filters) {
      if (each instanceof ConcurrentSessionFilter filter) {
        connectExpiry(filter, expired);
      }
    }
  }

  private static void connectExpiry(ConcurrentSessionFilter filter, ExpiredSessions expired) {
    var fields = new DirectFieldAccessor(filter);
    if (fields.getPropertyValue("sessionRegistry") instanceof SessionRegistryImpl) {
      return; // This registry keeps expiries in memory, and never tells the store.
    }
    expired.enable();
    if (fields.getPropertyValue("handlers") instanceof LogoutHandler handlers) {
      LogoutHandler withFormerLogin = (request, response, login) -> {
        Authentication former = login == null ? loginOf(expired.lostContext()) : login;
        handlers.logout(request, response, former);
      };
      filter.setLogoutHandlers(List.of(withFormerLogin));
    }
  }

  private static Stream<Filter> filters(ApplicationContext context) {
    return Stream.concat(context.getBeanProvider(ConcurrentSessionFilter.class).stream(),
        context.getBeanProvider(SecurityFilterChain.class).stream()
            .flatMap(chain -> chain.getFilters().stream())).distinct();
  }
}
