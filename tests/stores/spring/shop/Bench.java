package shop;

import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpSession;
import java.io.Serializable;
import java.security.Principal;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.annotation.Bean;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.core.userdetails.User;
import org.springframework.security.core.userdetails.UserDetailsService;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.security.web.csrf.CsrfToken;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** The site of the row spring-page. bench/rows/pages/README.md describes its routes. */
@SpringBootConfiguration(proxyBeanMethods = false)
@EnableAutoConfiguration
@RestController
public class Bench {
  private static final String PASSWORD = "example";

  private record Item(int id, String name, int count, double price) implements Serializable {}

  /** The usual store is Boot's default, RedisSessionRepository, which keeps no index of users. */
  public static void main(String[] args) {
    Map<String, Object> all = new HashMap<>(Map.of(
        "spring.main.banner-mode", "off",
        "logging.level.root", "warn",
        "server.address", "127.0.0.1",
        "server.port", "${PORT}",
        "server.tomcat.max-keep-alive-requests", -1,
        "server.servlet.session.cookie.max-age", "14d",
        "spring.session.timeout", "14d",
        "spring.data.redis.url", "redis://127.0.0.1:${STORE_PORT}",
        "spring.data.redis.timeout", "5s",
        "spring.data.redis.connect-timeout", "5s"));
    if (System.getenv("STORE_MODE").equals("cloakroom")) {
      all.put("cloakroom.session.namespace", "${STORE_NAMESPACE}");
    }
    new SpringApplicationBuilder(Bench.class).properties(all).run();
  }

  @Bean
  UserDetailsService users() {
    return name -> User.withUsername(name).password("{noop}" + PASSWORD).roles("USER").build();
  }

  @Bean
  SecurityFilterChain security(HttpSecurity http) throws Exception {
    return http.build();
  }

  @GetMapping("/read")
  String read(HttpServletRequest request) {
    Principal user = request.getUserPrincipal();
    return user == null ? "nobody" : user.getName();
  }

  @GetMapping("/write")
  String write(HttpServletRequest request) {
    request.getSession().setAttribute("a", System.nanoTime());
    return read(request);
  }

  @GetMapping("/form")
  String form(HttpServletRequest request, CsrfToken csrf) {
    csrf.getToken();
    return read(request);
  }

  @GetMapping("/login")
  String login(HttpServletRequest request, String user) throws ServletException {
    if (request.getSession(false) != null) {
      request.changeSessionId();
    }
    request.login(user, PASSWORD);
    return read(request);
  }

  @GetMapping("/logout")
  String logout(HttpServletRequest request) throws ServletException {
    request.logout();
    return read(request);
  }

  @GetMapping("/fill")
  String fill(HttpServletRequest request, HttpSession session, String shape) {
    boolean hasManyKeys = shape.equals("keys");
    for (int at = 0; at < (hasManyKeys ? 300 : 9); at++) {
      session.setAttribute(hasManyKeys ? "key" + at : Character.toString('a' + at), text(30));
    }
    if (shape.equals("cart")) {
      var cart = new ArrayList<Item>();
      for (int id = 0; id < 600; id++) {
        cart.add(new Item(id, text(20), 2, id + 0.99));
      }
      session.setAttribute("cart", cart);
    }
    return read(request);
  }

  private static String text(int length) {
    return UUID.randomUUID().toString().substring(0, length);
  }
}
