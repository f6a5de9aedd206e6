package cloakroom.spring;

import cloakroom.spring.Users.Owner;
import jakarta.servlet.Filter;
import java.util.List;
import java.util.stream.Stream;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.context.ApplicationContext;
import org.springframework.security.authentication.LockedException;
import org.springframework.security.authentication.ProviderManager;
import org.springframework.security.authentication.RememberMeAuthenticationToken;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.authentication.dao.AbstractUserDetailsAuthenticationProvider;
import org.springframework.security.core.Authentication;
import org.springframework.security.core.GrantedAuthority;
import org.springframework.security.core.context.SecurityContext;
import org.springframework.security.core.context.SecurityContextHolder;
import org.springframework.security.core.context.SecurityContextImpl;
import org.springframework.security.core.session.SessionRegistryImpl;
import org.springframework.security.core.userdetails.UserDetails;
import org.springframework.security.core.userdetails.cache.NullUserCache;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.security.web.authentication.logout.LogoutHandler;
import org.springframework.security.web.authentication.session.SessionAuthenticationException;
import org.springframework.security.web.authentication.switchuser.SwitchUserGrantedAuthority;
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

  /** Returns the owner's principal in a security context, or null if the value holds no login. */
  static Object principalOf(Object context) {
    Authentication login = beforeSwitch(loginOf(context));
    return login == null ? null : login.getPrincipal();
  }

  static String nameOf(Object context) {
    return loginOf(context).getName();
  }

  private static Authentication loginOf(Object value) {
    return value instanceof SecurityContext context ? context.getAuthentication() : null;
  }

  /** Whether the value is a security context in which a user has switched to another one. */
  static boolean isSwitched(Object context) {
    Authentication login = loginOf(context);
    return beforeSwitch(login) != login;
  }

  static Object contextBeforeSwitch(Object context) {
    return new SecurityContextImpl(beforeSwitch(loginOf(context)));
  }

  /** Returns the employee's login inside a customer's, or else the given one, which may be null. */
  private static Authentication beforeSwitch(Authentication login) {
    if (login == null || login.getAuthorities() == null) {
      return login;
    }
    for (GrantedAuthority authority : login.getAuthorities()) {
      if (authority instanceof SwitchUserGrantedAuthority switched) {
        return beforeSwitch(switched.getSource());
      }
    }
    return login;
  }

  /** Returns the employee's login during an impersonation in the session, or else the given one. */
  static Authentication ownersLogin(CloakroomSession session, Authentication login) {
    Authentication original = beforeSwitch(login);
    if (original != login || session == null || !session.stored().owner().isImpersonating()) {
      return original;
    }
    return loginOf(unauthenticatedContext(session.stored().user()));
  }

  /** Whether the login of the session's owner, saved or not, has this name. */
  static boolean isLoggedInAs(CloakroomSession session, String name) {
    Authentication login = loginOf(session.getAttribute(CONTEXT));
    if (login == null) {
      return false;
    }
    Owner owner = session.ownership().ownerAfter(session.attributes().assigned());
    Authentication original = beforeSwitch(login);
    return name.equals(
        owner.isImpersonating() && original == login ? owner.user() : original.getName());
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
   * former login of the session's owner. They need it to delete "remember me" tokens, for example.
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
    // Spring Security's own registry keeps expiries in memory, and never tells the store.
    if (!(fields.getPropertyValue("sessionRegistry") instanceof SessionRegistryImpl)) {
      expired.enable();
    }
    if (fields.getPropertyValue("handlers") instanceof LogoutHandler handlers) {
      LogoutHandler withFormerLogin = (request, response, login) -> {
        Authentication former = login == null ? loginOf(expired.lostContext()) : login;
        handlers.logout(request, response, ownersLogin(RequestState.current().ownSession, former));
      };
      filter.setLogoutHandlers(List.of(withFormerLogin));
    }
  }

  private static Stream<Filter> filters(ApplicationContext context) {
    return Stream.concat(context.getBeanProvider(ConcurrentSessionFilter.class).stream(),
        context.getBeanProvider(SecurityFilterChain.class).stream()
            .flatMap(chain -> chain.getFilters().stream())).distinct();
  }

  /**
   * Begins a login when Spring Security reads a password's hash. A provider asks its user cache
   * just before that, and fills it once the password has matched. A provider with a real cache is
   * left alone, because its hashes may be older than the request.
   */
  static final class PasswordChecks implements BeanPostProcessor {
    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
      if (bean instanceof ProviderManager manager) {
        manager.getProviders().forEach(PasswordChecks::observe);
      }
      observe(bean);
      return bean;
    }

    private static void observe(Object bean) {
      if (bean instanceof AbstractUserDetailsAuthenticationProvider provider
          && provider.getUserCache().getClass() == NullUserCache.class) {
        provider.setUserCache(new Observer());
      }
    }

    private static final class Observer extends NullUserCache {
      @Override
      public UserDetails getUserFromCache(String username) {
        RequestState.current().beginPasswordCheck();
        return null;
      }

      @Override
      public void putUserInCache(UserDetails user) {
        RequestState.current().passPasswordCheck(user.getUsername());
      }
    }
  }
}
