package driver;

import jakarta.servlet.Filter;
import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpSession;
import java.io.IOException;
import java.net.URI;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.core.Ordered;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.core.userdetails.User;
import org.springframework.security.core.userdetails.UserDetailsService;
import org.springframework.security.crypto.bcrypt.BCryptPasswordEncoder;
import org.springframework.security.crypto.password.PasswordEncoder;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.PrincipalNameIndexResolver;
import org.springframework.session.events.AbstractSessionEvent;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.util.ContentCachingResponseWrapper;

/** A Spring Boot application with Spring Security's form login, and Spring Session in Redis. */
@SpringBootConfiguration(proxyBeanMethods = false)
@EnableAutoConfiguration
@RestController
class SpringSite {
  private final List<String> events = new CopyOnWriteArrayList<>();
  private final ObjectProvider<FindByIndexNameSessionRepository<?>> index;

  SpringSite(ObjectProvider<FindByIndexNameSessionRepository<?>> index) {
    this.index = index;
  }

  /** Starts the application "spring-REPOSITORY-CLIENT", and returns its port. */
  static int open(String library, boolean isCluster, List<URI> urls) {
    String[] names = library.split("-");
    Map<String, Object> settings = new HashMap<>(Map.of(
        "server.address", "127.0.0.1",
        "server.port", 0,
        "spring.main.banner-mode", "off",
        "spring.session.data.redis.repository-type", names[1],
        "spring.session.data.redis.namespace", library + (isCluster ? "-cluster" : ""),
        "spring.data.redis.client-type", names[2],
        "spring.data.redis.host", urls.get(0).getHost(),
        "spring.data.redis.port", urls.get(0).getPort(),
        "spring.data.redis.ssl.enabled", urls.get(0).getScheme().equals("rediss")));
    if (isCluster) {
      settings.put("spring.data.redis.cluster.nodes", urls.stream()
          .map(url -> url.getHost() + ":" + url.getPort()).collect(Collectors.joining(",")));
    }
    if (urls.get(0).getUserInfo() != null) {
      String[] account = urls.get(0).getUserInfo().split(":");
      settings.put("spring.data.redis.username", account[0]);
      settings.put("spring.data.redis.password", account[1]);
      // The account may not run CONFIG.
      settings.put("spring.session.data.redis.configure-action", "none");
    }
    return new SpringApplicationBuilder(SpringSite.class).properties(settings).run()
        .getEnvironment().getRequiredProperty("local.server.port", Integer.class);
  }

  /**
   * By default, Spring starts a thread for each keyspace event, including those of all other sites.
   * On a busy machine, that keeps Lettuce's event loop from reading replies.
   */
  @Bean
  Executor springSessionRedisTaskExecutor() {
    return Executors.newCachedThreadPool();
  }

  @Bean
  PasswordEncoder cheapHashes() {
    return new BCryptPasswordEncoder(4);
  }

  /** Every user exists, with the same password. */
  @Bean
  UserDetailsService users(PasswordEncoder encoder) {
    String hash = encoder.encode("secret");
    return name -> User.withUsername(name).password(hash).build();
  }

  @Bean
  SecurityFilterChain security(HttpSecurity http) {
    return http.csrf(csrf -> csrf.disable())
        .formLogin(form -> form.successHandler((request, response, user) -> succeed(response)))
        .logout(out -> out.logoutSuccessHandler((request, response, user) -> succeed(response)))
        .build();
  }

  private static void succeed(HttpServletResponse response) throws IOException {
    response.getWriter().write("\"\"");
  }

  /** Holds the response until Spring has saved the session, and reports the store's errors. */
  @Bean
  FilterRegistrationBean<Filter> outermost() {
    FilterRegistrationBean<Filter> filter = new FilterRegistrationBean<>((request, out, chain) -> {
      var response = new ContentCachingResponseWrapper((HttpServletResponse) out);
      try {
        chain.doFilter(request, response);
      } catch (RuntimeException | ServletException error) {
        response.reset();
        response.setStatus(503);
        response.getWriter().print(NestedExceptionUtils.getMostSpecificCause(error));
      }
      response.copyBodyToResponse();
    });
    filter.setOrder(Ordered.HIGHEST_PRECEDENCE);
    return filter;
  }

  @PostMapping("/visit")
  String visit(HttpServletRequest request) {
    request.getSession();
    return '"' + Objects.toString(request.getRemoteUser(), "") + '"';
  }

  @PostMapping("/expire")
  int expire(HttpSession session) {
    session.setMaxInactiveInterval(1);
    return session.getMaxInactiveInterval();
  }

  @PostMapping("/sessions")
  int sessions(@RequestParam("username") String user) {
    return index.getObject().findByPrincipalName(user).size();
  }

  @PostMapping("/events")
  List<String> events() {
    return events;
  }

  @EventListener
  void hear(AbstractSessionEvent event) {
    events.add(event.getClass().getSimpleName() + " "
        + new PrincipalNameIndexResolver<>().resolveIndexValueFor(event.getSession()));
  }
}
