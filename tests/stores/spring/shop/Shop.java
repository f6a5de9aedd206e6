package shop;

import static org.springframework.security.config.http.SessionCreationPolicy.STATELESS;

import cloakroom.spring.CloakroomSessionRepository;
import io.lettuce.core.ClientOptions;
import io.lettuce.core.protocol.ProtocolVersion;
import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.Base64;
import java.util.UUID;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.core.env.Environment;
import org.springframework.data.redis.connection.RedisStandaloneConfiguration;
import org.springframework.data.redis.connection.jedis.JedisClientConfiguration;
import org.springframework.data.redis.connection.jedis.JedisConnectionFactory;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.listener.RedisMessageListenerContainer;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.core.userdetails.User;
import org.springframework.security.core.userdetails.UserDetailsService;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.security.web.access.intercept.AuthorizationFilter;
import org.springframework.security.web.authentication.RememberMeServices;
import org.springframework.security.web.authentication.switchuser.SwitchUserFilter;
import org.springframework.security.web.session.HttpSessionEventPublisher;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.SaveMode;
import org.springframework.session.Session;
import org.springframework.session.SessionIdGenerator;
import org.springframework.session.config.SessionRepositoryCustomizer;
import org.springframework.session.data.redis.RedisIndexedSessionRepository;
import org.springframework.session.data.redis.RedisSessionMapper;
import org.springframework.session.data.redis.RedisSessionRepository;
import org.springframework.session.data.redis.config.annotation.web.http.EnableRedisHttpSession;
import org.springframework.session.security.SpringSessionBackedSessionRegistry;
import org.springframework.session.web.http.SessionRepositoryFilter;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.context.request.ServletRequestAttributes;

/** The application. Each property {@code shop.*} turns on something that a real one may have. */
@SpringBootConfiguration(proxyBeanMethods = false)
@EnableAutoConfiguration
@Import({Pages.class, Calls.class, Events.class, Remembering.class, Sockets.class})
class Shop {
  @Bean
  UserDetailsService users() {
    return name -> User.withUsername(name).password("{noop}" + Remembering.passwordOf(name))
        .roles("USER").build();
  }

  @Bean
  SecurityFilterChain security(HttpSecurity http, Environment settings,
      ObjectProvider<FindByIndexNameSessionRepository<? extends Session>> repository,
      ObjectProvider<RememberMeServices> services) throws Exception {
    if (settings.containsProperty("shop.csrf")) {
      http.csrf(csrf -> csrf.requireCsrfProtectionMatcher(
          request -> request.getParameter("_csrf") != null));
    } else {
      http.csrf(csrf -> csrf.disable());
    }
    http.logout(logout -> logout.logoutUrl("/sign-out"))
        .formLogin(form -> form.loginPage("/sign-in"))
        .rememberMe(cookie -> cookie.key(Remembering.KEY));
    http.rememberMe(cookie -> services.ifAvailable(cookie::rememberMeServices));
    if (settings.containsProperty("shop.stateless")) {
      http.sessionManagement(sessions -> sessions.sessionCreationPolicy(STATELESS));
    }
    if (settings.containsProperty("shop.migrating")) {
      http.sessionManagement(sessions -> sessions.sessionFixation(way -> way.migrateSession()));
    }
    if (settings.containsProperty("shop.fixed-id")) {
      http.sessionManagement(sessions -> sessions.sessionFixation(way -> way.none()));
    }
    if (settings.containsProperty("shop.limit")) {
      http.sessionManagement(sessions -> sessions
          .maximumSessions(settings.containsProperty("shop.single") ? 1 : 2)
          .maxSessionsPreventsLogin(settings.containsProperty("shop.prevent"))
          .sessionRegistry(new SpringSessionBackedSessionRegistry<>(repository.getObject())));
    }
    if (settings.containsProperty("shop.local-limit")) {
      http.sessionManagement(
          sessions -> sessions.maximumSessions(1).maxSessionsPreventsLogin(true));
    }
    if (settings.containsProperty("shop.switching")) {
      http.addFilterAfter(switchUserFilter(), AuthorizationFilter.class);
    }
    if (settings.containsProperty("shop.private")) {
      http.authorizeHttpRequests(
          pages -> pages.requestMatchers("/private").authenticated().anyRequest().permitAll());
    }
    return http.build();
  }

  /** Spring's filter at /switch and /switch-back. It waits at the gate before it switches. */
  private SwitchUserFilter switchUserFilter() {
    var filter = new SwitchUserFilter();
    filter.setUserDetailsService(users());
    filter.setSwitchUserMatcher(request -> request.getRequestURI().equals("/switch"));
    filter.setExitUserMatcher(request -> request.getRequestURI().equals("/switch-back"));
    filter.setTargetUrl("/me");
    filter.setApplicationEventPublisher(event -> {
      var current = (ServletRequestAttributes) RequestContextHolder.currentRequestAttributes();
      HttpServletRequest request = current.getRequest();
      if (request.getParameter("gate") == null || request.getAttribute("waited") != null) {
        return;
      }
      request.setAttribute("waited", true); // A nested switch publishes two events.
      try {
        Pages.waitAt(Integer.parseInt(request.getParameter("gate")));
      } catch (IOException error) {
        throw new UncheckedIOException(error);
      }
    });
    filter.afterPropertiesSet();
    return filter;
  }

  @Bean
  @ConditionalOnProperty("shop.local-limit")
  HttpSessionEventPublisher publisher() {
    return new HttpSessionEventPublisher();
  }

  @Bean
  @ConditionalOnProperty("shop.resp2")
  LettuceConnectionFactory redisConnectionFactory(@Value("${STORE_PORT}") int port) {
    var options = ClientOptions.builder().protocolVersion(ProtocolVersion.RESP2).build();
    return new LettuceConnectionFactory(new RedisStandaloneConfiguration("127.0.0.1", port),
        LettuceClientConfiguration.builder().clientOptions(options).build());
  }

  @Bean
  @ConditionalOnProperty("shop.resp3")
  @SuppressWarnings({"deprecation", "removal"}) // Boot 3 has no other call
  JedisConnectionFactory jedisConnectionFactory(@Value("${STORE_PORT}") int port) {
    return new JedisConnectionFactory(new RedisStandaloneConfiguration("127.0.0.1", port),
        JedisClientConfiguration.builder().readTimeout(Duration.ofMinutes(1))
            .customize(config -> config.resp3()).usePooling().build());
  }

  /** The indexed repository's start must not depend on the speed of the machine. */
  @Bean
  static BeanPostProcessor patience() {
    return new BeanPostProcessor() {
      @Override
      public Object postProcessBeforeInitialization(Object bean, String name) {
        if (bean instanceof RedisMessageListenerContainer container) {
          container.setMaxSubscriptionRegistrationWaitingTime(60_000);
        }
        return bean;
      }
    };
  }

  @Bean(defaultCandidate = false)
  @ConditionalOnProperty("shop.old-port")
  LettuceConnectionFactory oldSessionsConnectionFactory(@Value("${shop.old-port}") int port) {
    return new LettuceConnectionFactory("127.0.0.1", port);
  }

  @Bean
  @ConditionalOnProperty("shop.customized")
  SessionRepositoryCustomizer<RedisIndexedSessionRepository> customizer() {
    return sessions -> {
      sessions.setDefaultMaxInactiveInterval(Duration.ofMinutes(50));
      sessions.setSaveMode(SaveMode.ON_GET_ATTRIBUTE);
      sessions.setSessionIdGenerator(() -> "custom-" + UUID.randomUUID());
      sessions.setRedisSessionMapper(new RedisSessionMapper());
    };
  }

  @Bean
  @ConditionalOnProperty("shop.customized")
  SessionRepositoryCustomizer<RedisSessionRepository> unindexedCustomizer() {
    return sessions -> sessions.setDefaultMaxInactiveInterval(Duration.ofMinutes(70));
  }

  @Bean
  @ConditionalOnProperty("shop.own-filter")
  SessionRepositoryFilter<Session> springSessionRepositoryFilter(
      CloakroomSessionRepository sessions) {
    return new SessionRepositoryFilter<>(sessions);
  }

  @Bean
  @ConditionalOnProperty("shop.short-ids")
  SessionIdGenerator ids() {
    return () -> UUID.randomUUID().toString().substring(0, 8);
  }

  @Bean
  @ConditionalOnProperty("shop.base64")
  RedisSerializer<Object> springSessionDefaultRedisSerializer() {
    return new RedisSerializer<>() {
      @Override
      public byte[] serialize(Object value) {
        return Base64.getEncoder().encode(RedisSerializer.java().serialize(value));
      }

      @Override
      public Object deserialize(byte[] bytes) {
        return RedisSerializer.java().deserialize(Base64.getDecoder().decode(bytes));
      }
    };
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnProperty("shop.annotated")
  @EnableRedisHttpSession
  static class Annotated {}
}
