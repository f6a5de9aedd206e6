package cloakroom.spring;

import jakarta.servlet.Filter;
import jakarta.servlet.http.Cookie;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.context.ApplicationContext;
import org.springframework.security.core.Authentication;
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
import org.springframework.session.web.http.SessionRepositoryFilter;

/** Puts {@link RememberMe} into Spring Security's filters, and warns where it cannot. */
final class RememberMeSetUp {
  private final ApplicationContext context;
  private final Backend backend;

  /** The services that have got either a wrapper or a warning. */
  private final Set<RememberMeServices> seen = Collections.newSetFromMap(new IdentityHashMap<>());

  private final Map<RememberMeServices, RememberMe> wrappers = new IdentityHashMap<>();

  RememberMeSetUp(ApplicationContext context, Backend backend) {
    this.context = context;
    this.backend = backend;
  }

  /** Connects the filters that check a remember cookie, that issue one, and that delete one. */
  void connect(List<Filter> filters) {
    all(filters, RememberMeAuthenticationFilter.class).forEach(this::connectAutoLogin);
    all(filters, AbstractAuthenticationProcessingFilter.class).forEach(this::connectLogin);
    context.getBeanProvider(RememberMeServices.class).forEach(this::warnIfUnseen);
    for (RememberMe wrapper : wrappers.values()) {
      all(filters, LogoutFilter.class).forEach(filter -> connectLogout(filter, wrapper));
      checkServer();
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
    seen.add(services);
    if (isStateless(filter)) {
      RememberMe.warnOfUnlinkedCookies("a filter chain with \"remember me\" is stateless");
      return;
    }
    new DirectFieldAccessor(filter).setPropertyValue("rememberMeServices", wrapperOf(services));
  }

  private RememberMeServices wrapperOf(RememberMeServices services) {
    CookieFormat format = CookieFormat.of(services);
    if (format == null) {
      RememberMe.warnOfUnlinkedCookies(
          services.getClass().getName() + " has its own cookie format");
      return new Unlinked(services);
    }
    if (context.getBeanNamesForType(ServletConfiguration.Sessions.class).length == 0) {
      RememberMe.warnOfUnlinkedCookies("the application has its own SessionRepositoryFilter");
      return new Unlinked(services);
    }
    return wrappers.computeIfAbsent(services, same -> wrap(format));
  }

  /** Services whose cookies cannot be linked. A passive request still leaves them alone. */
  private record Unlinked(RememberMeServices services) implements RememberMeServices {
    @Override
    public Authentication autoLogin(HttpServletRequest request, HttpServletResponse response) {
      return RequestState.current().isPassive ? null : services.autoLogin(request, response);
    }

    @Override
    public void loginFail(HttpServletRequest request, HttpServletResponse response) {
      services.loginFail(request, response);
    }

    @Override
    public void loginSuccess(
        HttpServletRequest request, HttpServletResponse response, Authentication login) {
      services.loginSuccess(request, response, login);
    }
  }

  private static boolean isStateless(RememberMeAuthenticationFilter filter) {
    Object contexts = new DirectFieldAccessor(filter).getPropertyValue("securityContextRepository");
    return contexts instanceof RequestAttributeSecurityContextRepository
        || contexts instanceof NullSecurityContextRepository;
  }

  private void connectLogin(AbstractAuthenticationProcessingFilter filter) {
    warnIfUnseen(filter.getRememberMeServices());
    RememberMe wrapper = wrappers.get(filter.getRememberMeServices());
    if (wrapper != null) {
      filter.setRememberMeServices(wrapper);
    }
  }

  private static boolean hasCookie(RememberMeServices services) {
    return !(services instanceof NullRememberMeServices
        || services instanceof SpringSessionRememberMeServices);
  }

  @SuppressWarnings("unchecked")
  private RememberMe wrap(CookieFormat format) {
    var theirs = (Consumer<Cookie>)
        new DirectFieldAccessor(format.services).getPropertyValue("cookieCustomizer");
    context.getBean(SessionRepositoryFilter.class); // It may be lazy, and chooses the resolver.
    var resolver = context.getBean(ServletConfiguration.Sessions.class).resolver;
    var hosts = new SharedHosts(backend.records().commands(), format, theirs, resolver);
    var wrapper = new RememberMe(backend, format, hosts);
    Consumer<Cookie> ours = wrapper.linker()::beforeCookieIsSet;
    format.services.setCookieCustomizer(ours.andThen(theirs));
    format.prepareServices();
    backend.rememberedDevices().addSource(wrapper.linker());
    return wrapper;
  }

  private void warnIfUnseen(RememberMeServices services) {
    if (hasCookie(services) && !seen.contains(services)) {
      seen.add(services);
      RememberMe.warnOfUnlinkedCookies(
          "no RememberMeAuthenticationFilter uses " + services.getClass().getName());
    }
  }

  /**
   * Makes a logout unlink the cookie. Spring's logout filter runs before the cookie has logged in,
   * so if the session has timed out, nothing else ends the device. The handler must precede that of
   * the services, which deletes the database row that a persistent cookie needs to be read.
   */
  @SuppressWarnings("unchecked")
  private static void connectLogout(LogoutFilter filter, RememberMe wrapper) {
    var handlers = (List<LogoutHandler>)
        new DirectFieldAccessor(filter).getPropertyValue("handler.logoutHandlers");
    LogoutHandler unlink = (request, response, login) -> wrapper.linker().logOut(request);
    int at = Math.max(handlers.indexOf(wrapper.services()), 0);
    LogoutHandler next = handlers.get(at);
    // Persistent services delete all tokens of the login's user, who must not be the customer.
    LogoutHandler forOwner = (request, response, login) -> next.logout(
        request, response, Security.ownersLogin(RequestState.current().ownSession, login));
    handlers.set(at,
        new CompositeLogoutHandler(unlink, next == wrapper.services() ? forOwner : next));
  }

  private void checkServer() {
    boolean lacksCommands = Permissions.lacksRememberCommands(backend.rememberedDevices());
    if (lacksCommands) {
      RememberMe.warnOfUnlinkedCookies(Permissions.NEEDS_REMEMBER);
    }
  }
}
