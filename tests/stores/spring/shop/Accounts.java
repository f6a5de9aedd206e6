package shop;

import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.core.userdetails.User;
import org.springframework.security.core.userdetails.UserDetailsService;
import org.springframework.security.crypto.bcrypt.BCryptPasswordEncoder;
import org.springframework.security.crypto.password.PasswordEncoder;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.security.web.csrf.HttpSessionCsrfTokenRepository;

/** The site of ../../walks/README.md, with Spring Security's form, logout and "remember me". */
@SpringBootConfiguration(proxyBeanMethods = false)
@EnableAutoConfiguration
@Import(AccountPages.class)
class Accounts {
  static void waitAtGate(HttpServletRequest request) {
    try {
      Pages.waitAt(request.getIntHeader("X-Gate"));
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  @Bean
  static BeanPostProcessor patience() {
    return Shop.patience();
  }

  @Bean
  PasswordEncoder passwords() {
    return new BCryptPasswordEncoder(4);
  }

  @Bean
  UserDetailsService users(@Value("${USERS}") String folder) {
    return name -> {
      try {
        return User.withUsername(name).password(Files.readString(Path.of(folder, name))).build();
      } catch (IOException error) {
        throw new UncheckedIOException(error);
      }
    };
  }

  @Bean
  SecurityFilterChain security(HttpSecurity http, @Value("${SECRET_KEYS}") String keys)
      throws Exception {
    String key = keys.split(",")[0];
    var tokens = new HttpSessionCsrfTokenRepository();
    tokens.setParameterName("csrf");
    return http
        .csrf(csrf -> csrf.csrfTokenRepository(tokens)
            .requireCsrfProtectionMatcher(request -> request.getParameter("csrf") != null))
        .authorizeHttpRequests(pages -> pages
            .requestMatchers("/view", "/form", "/save", "/reset", "/error").permitAll()
            .requestMatchers("/signup", "/rehash", "/update").permitAll()
            .anyRequest().authenticated())
        .formLogin(form -> form
            .successHandler((request, response, user) ->
                response.getWriter().write("{\"user\": \"" + user.getName() + "\"}"))
            .failureHandler((request, response, error) -> response.setStatus(409)))
        .logout(logout -> logout.addLogoutHandler((request, response, user) -> waitAtGate(request)))
        .rememberMe(cookie -> cookie.key(key).rememberMeParameter("remember"))
        .build();
  }
}
