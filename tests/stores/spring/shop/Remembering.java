package shop;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.util.Date;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.event.EventListener;
import org.springframework.security.authentication.event.InteractiveAuthenticationSuccessEvent;
import org.springframework.security.core.Authentication;
import org.springframework.security.core.context.SecurityContextHolder;
import org.springframework.security.core.userdetails.UserDetailsService;
import org.springframework.security.web.authentication.RememberMeServices;
import org.springframework.security.web.authentication.rememberme.InMemoryTokenRepositoryImpl;
import org.springframework.security.web.authentication.rememberme.PersistentTokenBasedRememberMeServices;
import org.springframework.security.web.authentication.rememberme.PersistentTokenRepository;
import org.springframework.security.web.authentication.rememberme.TokenBasedRememberMeServices;
import org.springframework.util.Assert;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** The application's own services for "remember me". */
@Configuration(proxyBeanMethods = false)
class Remembering {
  static final String KEY = "only for tests";

  /** The database of all instances. Its column is as wide as in Spring's schema. */
  private static final PersistentTokenRepository TOKENS = new InMemoryTokenRepositoryImpl() {
    @Override
    public synchronized void updateToken(String series, String token, Date used) {
      Assert.isTrue(token.length() <= 64, "the token is too long");
      Assert.isTrue(series.length() <= 64, "the series is too long");
      super.updateToken(series, token, used);
    }
  };

  private static final Map<String, String> PASSWORDS = new ConcurrentHashMap<>();

  /** An empty password stands for an outage of the users' database. */
  static String passwordOf(String user) {
    String password = PASSWORDS.getOrDefault(user, "secret");
    Assert.state(!password.isEmpty(), "the database is down");
    return password;
  }

  /** Changes the database without telling the session store. */
  @RestController
  static class Database {
    @GetMapping("/set-password")
    Object setPassword(String user, String password) {
      PASSWORDS.put(user, password);
      return Map.of();
    }

    @GetMapping("/age-token")
    Object ageToken(String series) {
      TOKENS.getTokenForSeries(series).getDate().setTime(System.currentTimeMillis() - 60_000);
      return Map.of();
    }
  }

  @Bean
  @ConditionalOnProperty("shop.signed")
  RememberMeServices signed(UserDetailsService users, @Value("${shop.domain:}") String domain) {
    var services = new TokenBasedRememberMeServices(KEY, users) {};
    if (!domain.isEmpty()) {
      services.setCookieDomain(domain);
    }
    services.setCookieCustomizer(cookie -> cookie.setAttribute("SameSite", "Strict"));
    return services;
  }

  @Bean
  @ConditionalOnProperty("shop.persistent")
  RememberMeServices persistent(UserDetailsService users, @Value("${shop.domain:}") String domain) {
    var services = new PersistentTokenBasedRememberMeServices(KEY, users, TOKENS);
    if (!domain.isEmpty()) {
      services.setCookieCustomizer(cookie -> cookie.setDomain(domain));
    }
    return services;
  }

  @Bean
  @ConditionalOnProperty("shop.custom-cookie")
  RememberMeServices custom(UserDetailsService users) {
    return new TokenBasedRememberMeServices(KEY, users) {
      @Override
      public void onLoginSuccess(
          HttpServletRequest request, HttpServletResponse response, Authentication login) {
        setCookie(new String[] {login.getName()}, 60, request, response);
      }
    };
  }

  /** A login page that calls the services itself. */
  @RestController
  @ConditionalOnProperty("shop.own-login")
  record OwnLogin(RememberMeServices services) {
    @GetMapping("/own-login")
    Object logIn(HttpServletRequest request, HttpServletResponse response, String user)
        throws Exception {
      request.login(user, "secret");
      services.loginSuccess(
          request, response, SecurityContextHolder.getContext().getAuthentication());
      return Map.of();
    }
  }

  /** Gives each session another principal name, after Spring has set the cookie. */
  @RestController
  @ConditionalOnProperty("shop.renaming")
  record Renaming(HttpServletRequest request) {
    @EventListener
    void rename(InteractiveAuthenticationSuccessEvent event) {
      String name = "id-of-" + event.getAuthentication().getName();
      request.getSession().setAttribute(PRINCIPAL_NAME_INDEX_NAME, name);
    }
  }
}
