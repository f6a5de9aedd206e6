package shop;

import cloakroom.spring.CloakroomSessionRepository;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpSession;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.context.event.EventListener;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.authentication.event.AuthenticationSuccessEvent;
import org.springframework.security.crypto.password.PasswordEncoder;
import org.springframework.security.web.csrf.CsrfToken;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RequestMapping;
import org.springframework.web.bind.annotation.RestController;

/** The pages of {@link Accounts}. */
@RestController
class AccountPages {
  private final ObjectProvider<CloakroomSessionRepository> sessions;
  private final PasswordEncoder passwords;
  private final String folder;
  private final HttpServletRequest request; // stands for the current thread's

  AccountPages(ObjectProvider<CloakroomSessionRepository> sessions, PasswordEncoder passwords,
      @Value("${USERS}") String folder, HttpServletRequest request) {
    this.sessions = sessions;
    this.passwords = passwords;
    this.folder = folder;
    this.request = request;
  }

  @EventListener
  void afterPasswordCheck(AuthenticationSuccessEvent event) {
    if (event.getAuthentication() instanceof UsernamePasswordAuthenticationToken) {
      Accounts.waitAtGate(request);
    }
  }

  @RequestMapping({"/signup", "/rehash"})
  Object savePassword(String username, String password) throws IOException {
    Files.writeString(Path.of(folder, username), passwords.encode(password));
    return Map.of("user", username);
  }

  @RequestMapping("/update")
  Object update(String username) {
    sessions.getObject().updateAllDevices(username, Map.of("profile", newProfile()), List.of());
    return Map.of();
  }

  @RequestMapping("/form")
  Object form(CsrfToken token) {
    Accounts.waitAtGate(request);
    Map<String, Object> shown = show(request.getRemoteUser());
    shown.put("csrf", token.getToken());
    return shown;
  }

  @RequestMapping("/reset")
  Object reset(String username) {
    Accounts.waitAtGate(request);
    sessions.ifAvailable(Pages::beginLogin);
    Pages.logIn(request, username);
    return show(username);
  }

  @RequestMapping("/{page:view|private|save|renew|factor|relogin|password|end-others|end-all}")
  Object act(@PathVariable String page, String password) throws IOException {
    String user = request.getRemoteUser();
    Map<Object, Object> profile = attribute("profile") instanceof Map<?, ?> stored
        ? new HashMap<>(stored) : newProfile();
    Accounts.waitAtGate(request);
    switch (page) {
      case "save" -> {
        profile.put("seen", request.getIntHeader("X-Time"));
        request.getSession().setAttribute("profile", profile);
      }
      case "renew" -> request.changeSessionId();
      case "factor" -> {
        request.changeSessionId();
        request.getSession().setAttribute("factor", true);
      }
      case "relogin" -> Pages.logIn(request, user);
      case "password" -> {
        savePassword(user, password);
        sessions.ifAvailable(store -> store.endOtherDevices(user));
      }
      case "end-others" -> sessions.ifAvailable(store -> store.endOtherDevices(user));
      case "end-all" -> sessions.ifAvailable(store -> store.endAllDevices(user));
      default -> {}
    }
    return show(user);
  }

  private Map<Object, Object> newProfile() {
    return new HashMap<>(Map.of("since", request.getIntHeader("X-Time")));
  }

  private Object attribute(String name) {
    HttpSession session = request.getSession(false);
    return session == null ? null : session.getAttribute(name);
  }

  private Map<String, Object> show(String user) {
    Map<String, Object> shown = new HashMap<>();
    shown.put("user", user);
    List.of("factor", "profile").forEach(name -> shown.put(name, attribute(name)));
    return shown;
  }
}
