package cloakroom.spring;

import cloakroom.spring.Security.PasswordChecks;
import cloakroom.spring.config.ImpersonatorId;
import cloakroom.spring.config.PassiveRequests;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Supplier;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.convert.DurationUnit;
import org.springframework.boot.web.servlet.DelegatingFilterProxyRegistrationBean;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.context.ApplicationListener;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.Ordered;
import org.springframework.core.env.Environment;
import org.springframework.session.Session;
import org.springframework.session.SessionRepository;
import org.springframework.session.config.annotation.web.http.SpringHttpSessionConfiguration;
import org.springframework.session.web.http.CookieHttpSessionIdResolver;
import org.springframework.session.web.http.CookieSerializer;
import org.springframework.session.web.http.DefaultCookieSerializer;
import org.springframework.session.web.http.HttpSessionIdResolver;
import org.springframework.session.web.http.SessionRepositoryFilter;
import org.springframework.session.web.socket.events.SessionConnectEvent;
import org.springframework.session.web.socket.server.SessionRepositoryMessageInterceptor;
import org.springframework.util.StringUtils;
import org.springframework.util.function.SingletonSupplier;
import org.springframework.web.servlet.HandlerInterceptor;
import org.springframework.web.servlet.ModelAndView;
import org.springframework.web.servlet.handler.MappedInterceptor;
import org.springframework.web.socket.WebSocketSession;

/** Configures Spring Session's servlet filter and the store's own filters. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
class ServletConfiguration {
  static final String BOOT_3_SESSIONS =
      "org.springframework.boot.autoconfigure.session.SessionAutoConfiguration";
  static final String BOOT_4_SESSIONS =
      "org.springframework.boot.session.autoconfigure.SessionAutoConfiguration";

  /** The bean that each {@code @Enable...HttpSession} annotation imports. */
  static final String SPRINGS_OWN =
      "org.springframework.session.config.annotation.web.http.SpringHttpSessionConfiguration";

  private static final String FILTER_ORDER =
      "${spring.session.servlet.filter-order:" + SessionRepositoryFilter.DEFAULT_ORDER + "}";
  private static final EnumSet<DispatcherType> DISPATCHES =
      EnumSet.of(DispatcherType.REQUEST, DispatcherType.ASYNC, DispatcherType.ERROR);

  @Bean
  FilterRegistrationBean<Filter> cloakroomFirstFilter(
      @Value(FILTER_ORDER) int sessionsOrder, ObjectProvider<PassiveRequests> marks) {
    // Filters are created before the web server, which is too early for the application's beans.
    Supplier<List<PassiveRequests>> all = SingletonSupplier.of(() -> marks.stream().toList());
    PassiveRequests any = request -> all.get().stream().anyMatch(each -> each.matches(request));
    var registration = new FilterRegistrationBean<Filter>(
        (request, response, chain) -> RequestState.firstFilter(request, response, chain, any));
    registration.setDispatcherTypes(DISPATCHES);
    registration.setOrder(Math.max(sessionsOrder, Ordered.HIGHEST_PRECEDENCE + 1) - 1);
    return registration;
  }

  @Bean
  FilterRegistrationBean<Filter> cloakroomLastFilter() {
    var registration = new FilterRegistrationBean<Filter>(RequestState::lastFilter);
    // The application's filters have the same lowest precedence by default, and would come later.
    registration.setMatchAfter(true);
    return registration;
  }

  /**
   * Saves a login that has waited for an impersonator, just before Spring Session's filter would.
   * That filter sets no cookie if its own save is refused, although the id may have changed.
   */
  @Bean
  @ConditionalOnBean(ImpersonatorId.class)
  FilterRegistrationBean<Filter> cloakroomWaitingLoginFilter(
      @Value(FILTER_ORDER) int sessionsOrder) {
    var registration = new FilterRegistrationBean<Filter>((request, response, chain) -> {
      chain.doFilter(request, response);
      RequestState.current().saveIfOwnerChanged();
    });
    registration.setDispatcherTypes(DISPATCHES);
    registration.setOrder(Math.min(sessionsOrder, Ordered.LOWEST_PRECEDENCE - 1) + 1);
    return registration;
  }

  /** Spring's standard configuration, with {@link BrowserSessions} and a guarded resolver. */
  @Configuration(proxyBeanMethods = false)
  @ConditionalOnMissingBean(SessionRepositoryFilter.class)
  static class Sessions extends SpringHttpSessionConfiguration {
    private final Backend backend;

    /** The application's resolver, or Spring's default. It is null until the filter is created. */
    HttpSessionIdResolver resolver;

    Sessions(Backend backend) {
      this.backend = backend;
    }

    @Bean
    @Override
    public <S extends Session> SessionRepositoryFilter<? extends Session>
        springSessionRepositoryFilter(SessionRepository<S> repository) {
      resolver = (HttpSessionIdResolver)
          new DirectFieldAccessor(this).getPropertyValue("httpSessionIdResolver");
      boolean usesCookies = resolver instanceof CookieHttpSessionIdResolver;
      var filter = super.springSessionRepositoryFilter(
          new BrowserSessions(backend, (CloakroomSessionRepository) repository, usesCookies));
      filter.setHttpSessionIdResolver(new BrowserSessions.GuardedIdResolver(resolver));
      return filter;
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.springframework.security.authentication.ProviderManager")
  static class Passwords {
    @Bean
    static PasswordChecks cloakroomPasswordChecks() {
      return new PasswordChecks();
    }
  }

  /** Saves a controller's login early, so that an {@code @ExceptionHandler} sees a rejection. */
  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.springframework.web.servlet.HandlerInterceptor")
  static class Mvc {
    @Bean
    MappedInterceptor cloakroomLoginInterceptor() {
      return new MappedInterceptor(null, new HandlerInterceptor() {
        @Override
        public void postHandle(HttpServletRequest request, HttpServletResponse response,
            Object handler, ModelAndView view) {
          RequestState.current().saveIfLoginIsComplete();
        }
      });
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = {"org.springframework.web.socket.WebSocketSession",
      "org.springframework.messaging.support.ChannelInterceptor"})
  static class Sockets {
    @Bean
    ApplicationListener<SessionConnectEvent> cloakroomSocketListener(SessionWatcher watcher) {
      return event -> {
        WebSocketSession socket = event.getWebSocketSession();
        String id = SessionRepositoryMessageInterceptor.getSessionId(socket.getAttributes());
        // Spring only closes authenticated sockets, so anonymous ones need not be watched.
        if (id != null && socket.getPrincipal() != null) {
          watcher.watch(id, socket::isOpen);
        }
      };
    }
  }

  /** Replaces Spring Boot 4's optional session module if the application lacks it. */
  @Configuration(proxyBeanMethods = false)
  @ConditionalOnMissingClass({BOOT_3_SESSIONS, BOOT_4_SESSIONS})
  static class WithoutBootsModule {
    private static final String REMEMBER_ME = "org.springframework.session.security.web."
        + "authentication.SpringSessionRememberMeServicesREMEMBER_ME_LOGIN_ATTR";

    record Cookie(
        String name, String domain, String path, Boolean httpOnly, Boolean secure,
        @DurationUnit(ChronoUnit.SECONDS) Duration maxAge, String sameSite, boolean partitioned) {}

    @Bean
    DelegatingFilterProxyRegistrationBean cloakroomSessionFilter(
        @Value(FILTER_ORDER) int order, Environment environment) {
      var registration = new DelegatingFilterProxyRegistrationBean("springSessionRepositoryFilter");
      registration.setDispatcherTypes(Binder.get(environment)
          .bind("spring.session.servlet.filter-dispatcher-types",
              Bindable.setOf(DispatcherType.class))
          .map(types -> types.isEmpty() ? null : EnumSet.copyOf(types)).orElse(DISPATCHES));
      registration.setOrder(order);
      return registration;
    }

    @Bean
    @ConditionalOnMissingBean(CookieSerializer.class)
    DefaultCookieSerializer cookieSerializer(Environment environment) {
      Cookie cookie =
          Binder.get(environment).bindOrCreate("server.servlet.session.cookie", Cookie.class);
      var serializer = new DefaultCookieSerializer();
      Optional.ofNullable(cookie.name()).ifPresent(serializer::setCookieName);
      Optional.ofNullable(cookie.httpOnly()).ifPresent(serializer::setUseHttpOnlyCookie);
      Optional.ofNullable(cookie.secure()).ifPresent(serializer::setUseSecureCookie);
      Optional.ofNullable(cookie.maxAge())
          .ifPresent(age -> serializer.setCookieMaxAge((int) age.getSeconds()));
      Optional.ofNullable(cookie.sameSite())
          .map(site -> StringUtils.capitalize(site.toLowerCase(Locale.ROOT)))
          .ifPresent(site -> serializer.setSameSite(site.equals("Omitted") ? null : site));
      serializer.setDomainName(cookie.domain());
      serializer.setCookiePath(cookie.path());
      serializer.setPartitioned(cookie.partitioned());
      serializer.setRememberMeRequestAttribute(REMEMBER_ME);
      return serializer;
    }
  }
}
