package cloakroom.spring;

import jakarta.servlet.Filter;
import jakarta.servlet.http.Cookie;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.context.ApplicationContext;
import org.springframework.security.web.authentication.AbstractAuthenticationProcessingFilter;
import org.springframework.security.web.authentication.NullRememberMeServices;
import org.springframework.security.web.authentication.RememberMeServices;
import org.springframework.security.web.authentication.logout.CompositeLogoutHandler;
import org.springframework.security.web.authentication.logout.LogoutFilter;
import org.springframework.security.web.authentication.logout.LogoutHandler;
import org.springframework.security.web.authentication.rememberme.RememberMeAuthenticationFilter;
import org.springframework.security.web.context.NullSecurityContextRepository;
import org.springframework.security.web.context.RequestAttributeSecurityContextRepository;
import org.springframework.session.security.web.authentication.SpringSessionRememberMeServices;

/** Puts {@link RememberMe} into Spring Security's filters, and warns where it cannot. */
final class RememberMeSetUp {
  private final ApplicationContext context;
  private final Backend backend;

  /** The wrapper of each services object that was seen, or null if it has none. */
  private final Map<RememberMeServices, RememberMe> wrappers = new IdentityHashMap<>();

  RememberMeSetUp(ApplicationContext context, Backend backend) {
    this.context = context;
    this.backend = backend;
  }

  void connect(List<Filter> filters) {
    all(filters, RememberMeAuthenticationFilter.class).forEach(this::connectAutoLogin);
    for (var filter : all(filters, AbstractAuthenticationProcessingFilter.class).toList()) {
      warnIfUnseen(filter.getRememberMeServices());
      RememberMe wrapper = wrappers.get(filter.getRememberMeServices());
      if (wrapper != null) {
        filter.setRememberMeServices(wrapper);
      }
    }
    context.getBeanProvider(RememberMeServices.class).forEach(this::warnIfUnseen);
    for (RememberMe wrapper : wrappers.values()) {
      if (wrapper != null) {
        all(filters, LogoutFilter.class).forEach(filter -> connectLogout(filter, wrapper));
        checkServer();
      }
    }
  }

  private static <T> Stream<T> all(List<Filter> filters, Class<T> type) {
    return filters.stream().filter(type::isInstance).map(type::cast);
  }

  private void connectAutoLogin(RememberMeAuthenticationFilter filter) {
    RememberMeServices services = filter.getRememberMeServices();
    if (!hasCookie(services)) {
      return;
    }
    var fields = new DirectFieldAccessor(filter);
    Object contexts = fields.getPropertyValue("securityContextRepository");
    CookieFormat format = CookieFormat.of(services);
    wrappers.putIfAbsent(services, null);
    if (format == null) {
      RememberMe.warnOfUntiedCookies(services.getClass().getName() + " has its own cookie format");
    } else if (contexts instanceof RequestAttributeSecurityContextRepository
        || contexts instanceof NullSecurityContextRepository) {
      RememberMe.warnOfUntiedCookies("a filter chain with \"remember me\" is stateless");
    } else if (context.getBeanNamesForType(ServletConfiguration.Sessions.class).length == 0) {
      RememberMe.warnOfUntiedCookies("the application has its own SessionRepositoryFilter");
    } else {
      RememberMe wrapper = wrappers.computeIfAbsent(services, same -> wrap(format));
      fields.setPropertyValue("rememberMeServices", wrapper);
    }
  }

  private static boolean hasCookie(RememberMeServices services) {
    return !(services instanceof NullRememberMeServices
        || services instanceof SpringSessionRememberMeServices);
  }

  @SuppressWarnings("unchecked")
  private RememberMe wrap(CookieFormat format) {
    var wrapper = new RememberMe(backend, format);
    Consumer<Cookie> ours = wrapper::customize;
    Object theirs = new DirectFieldAccessor(format.services).getPropertyValue("cookieCustomizer");
    format.services.setCookieCustomizer(ours.andThen((Consumer<Cookie>) theirs));
    backend.remembered().addCookie(wrapper);
    return wrapper;
  }

  private void warnIfUnseen(RememberMeServices services) {
    if (hasCookie(services) && !wrappers.containsKey(services)) {
      wrappers.put(services, null);
      RememberMe.warnOfUntiedCookies(
          "no RememberMeAuthenticationFilter uses " + services.getClass().getName());
    }
  }

  /**
   * Spring logs out before it looks at the cookie, so a timed-out device needs a handler. That
   * precedes the services' own, which may delete the cookie's row.
   */
  @SuppressWarnings("unchecked")
  private static void connectLogout(LogoutFilter filter, RememberMe wrapper) {
    var handlers = (List<LogoutHandler>)
        new DirectFieldAccessor(filter).getPropertyValue("handler.logoutHandlers");
    LogoutHandler release = (request, response, login) -> wrapper.release(request);
    int at = Math.max(handlers.indexOf(wrapper.services()), 0);
    handlers.set(at, new CompositeLogoutHandler(release, handlers.get(at)));
  }

  private void checkServer() {
    boolean lacksCommands = Compat.lacksRememberCommands(backend.remembered());
    if (lacksCommands) {
      RememberMe.warnOfUntiedCookies(Compat.NEEDS_REMEMBER);
    }
  }
}
