package shop;

import static org.springframework.security.web.context.HttpSessionSecurityContextRepository.SPRING_SECURITY_CONTEXT_KEY;

import cloakroom.spring.CloakroomSessionRepository;
import cloakroom.spring.EndedDevice;
import cloakroom.spring.LoginRefusedException;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpSession;
import java.io.IOException;
import java.lang.reflect.Method;
import java.net.Socket;
import java.security.Principal;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.http.ResponseEntity;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.core.context.SecurityContextImpl;
import org.springframework.util.ReflectionUtils;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.ModelAttribute;
import org.springframework.web.bind.annotation.RestController;

/** The paths of ../../PROTOCOL.md, but for those in Options.java. */
@RestController
class Pages {
  static final String IMPERSONATOR = "impersonator";

  private final ObjectProvider<CloakroomSessionRepository> sessions;

  Pages(ObjectProvider<CloakroomSessionRepository> sessions) {
    this.sessions = sessions;
  }

  static void logIn(HttpServletRequest request, String user) {
    if (request.getSession(false) != null) {
      request.changeSessionId();
    }
    setUser(request, user);
  }

  static void setUser(HttpServletRequest request, String user) {
    request.getSession().setAttribute(SPRING_SECURITY_CONTEXT_KEY, new SecurityContextImpl(
        UsernamePasswordAuthenticationToken.authenticated(user, null, List.of())));
  }

  /** The walks also compile this application with a package that lacks the call. */
  static void beginLogin(CloakroomSessionRepository sessions) {
    Method begin = ReflectionUtils.findMethod(sessions.getClass(), "beginLogin");
    if (begin != null) {
      ReflectionUtils.invokeMethod(begin, sessions);
    }
  }

  static void waitAt(HttpServletRequest request, Integer gate) throws IOException {
    if (gate != null) {
      request.getUserPrincipal();
      waitAt(gate);
    }
  }

  static void waitAt(int port) throws IOException {
    try (Socket socket = new Socket("127.0.0.1", port)) {
      socket.getInputStream().readAllBytes();
    }
  }

  @ModelAttribute
  void gate(HttpServletRequest request, Integer early, Integer gate) throws IOException {
    if (early != null) {
      waitAt(early);
    }
    waitAt(request, gate);
    renewIfAsked(request);
  }

  static void renewIfAsked(HttpServletRequest request) {
    if (request.getParameter("renewed") != null) {
      request.changeSessionId();
    }
  }

  @ExceptionHandler
  ResponseEntity<Object> refused(LoginRefusedException error, HttpServletRequest request) {
    if (request.getParameter("uncaught") != null) {
      throw error;
    }
    LogFactory.getLog(getClass()).warn(error);
    return ResponseEntity.status(409).body(Map.of("error", error.getClass().getSimpleName()));
  }

  @GetMapping("/me")
  Object me(HttpServletRequest request, Principal user) {
    Map<String, Object> me = new HashMap<>();
    me.put("user", user == null ? null : user.getName());
    HttpSession session = request.getSession(false);
    for (String key : List.of("cart", "lang", "flash", "count", "role", "factor", "sudo")) {
      me.put(key, session == null ? null : session.getAttribute(key));
    }
    return me;
  }

  @GetMapping("/unset")
  Object unset(HttpServletRequest request, String key) {
    return set(request, key, null);
  }

  @GetMapping("/set")
  Object set(HttpServletRequest request, String key, String value) {
    request.getSession().setAttribute(key, value);
    return Map.of();
  }

  @GetMapping("/login")
  Object login(HttpServletRequest request, String user, Integer remember, Integer begin) {
    if (begin != null) {
      sessions.ifAvailable(Pages::beginLogin);
    }
    logIn(request, user);
    if (remember != null) {
      request.getSession().setMaxInactiveInterval(remember);
    }
    return Map.of();
  }

  @GetMapping("/renew")
  Object renew(HttpServletRequest request, String key, String value) {
    request.changeSessionId();
    return key == null ? Map.of() : set(request, key, value);
  }

  @GetMapping("/reset")
  Object reset(HttpServletRequest request, String user) {
    sessions.getObject().endAllDevices(user);
    return login(request, user, null, null);
  }

  @GetMapping("/update-all")
  Object updateAll(String user, String key, String value) {
    sessions.getObject().updateAllDevices(user, Collections.singletonMap(key, value), List.of());
    return Map.of();
  }

  @GetMapping("/logout")
  Object logout(HttpServletRequest request) {
    request.getSession().invalidate();
    return Map.of();
  }

  @GetMapping("/guarded-logout")
  Object guardedLogout(HttpServletRequest request, Principal user) {
    return user == null ? Map.of() : logout(request);
  }

  @GetMapping("/leave")
  Object leave(HttpServletRequest request) {
    request.getSession().removeAttribute(SPRING_SECURITY_CONTEXT_KEY);
    return set(request, "flash", "bye");
  }

  @GetMapping("/impersonate")
  Object impersonate(HttpServletRequest request, Principal employee, String user) {
    request.getSession().setAttribute(IMPERSONATOR, employee.getName());
    logIn(request, user);
    return Map.of();
  }

  @GetMapping("/unimpersonate")
  Object unimpersonate(HttpServletRequest request) {
    HttpSession session = request.getSession(false);
    if (session != null && session.getAttribute(IMPERSONATOR) instanceof String employee) {
      session.removeAttribute(IMPERSONATOR);
      logIn(request, employee);
    }
    return Map.of();
  }

  @GetMapping("/ended-of")
  List<EndedDevice> ended(String user) {
    return sessions.getObject().endedDevices(user);
  }
}
