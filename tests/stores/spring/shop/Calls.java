package shop;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.springframework.security.web.context.HttpSessionSecurityContextRepository.SPRING_SECURITY_CONTEXT_KEY;

import cloakroom.spring.CloakroomSessionRepository;
import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.io.Serializable;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.json.JsonParserFactory;
import org.springframework.dao.InvalidDataAccessApiUsageException;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.core.Authentication;
import org.springframework.security.core.authority.AuthorityUtils;
import org.springframework.security.core.context.SecurityContext;
import org.springframework.security.core.context.SecurityContextImpl;
import org.springframework.security.web.authentication.session.SessionFixationProtectionStrategy;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.Session;
import org.springframework.session.security.SpringSessionBackedSessionRegistry;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.servlet.ModelAndView;

/** Makes the calls of the servlet API and of the repository that a request names. */
@RestController
class Calls {
  private final ObjectProvider<FindByIndexNameSessionRepository<? extends Session>> repositories;

  Calls(ObjectProvider<FindByIndexNameSessionRepository<? extends Session>> repositories) {
    this.repositories = repositories;
  }

  /** A principal whose name is the {@code toString} of Object. */
  static class Customer implements Serializable {
    private static final long serialVersionUID = 1;
  }

  @GetMapping("/calls")
  Object calls(HttpServletRequest request, HttpServletResponse response, String calls)
      throws IOException, ServletException {
    List<Object> results = new ArrayList<>();
    response.setContentType("application/json");
    for (Object each : JsonParserFactory.getJsonParser().parseList(calls)) {
      List<?> call = (List<?>) each;
      String name = call.get(0).toString();
      String first = call.size() > 1 ? call.get(1).toString() : null;
      Object second = call.size() > 2 ? call.get(2) : null;
      try {
        results.add(Character.isUpperCase(name.charAt(0))
            ? onRepository(repositories.getObject(), request, name, first, second)
            : onRequest(request, response, name, first, second));
      } catch (IllegalStateException | IllegalArgumentException
          | InvalidDataAccessApiUsageException error) {
        results.add(error.getMessage());
      }
    }
    return results;
  }

  /** Logs in, and fills the cart only while the view is rendered. */
  @GetMapping("/login-with-view")
  ModelAndView loginWithView(HttpServletRequest request, String user) {
    List<Object> cart = new ArrayList<>();
    Pages.logIn(request, user);
    request.getSession().setAttribute("cart", cart);
    request.getSession().setAttribute("unserializable", new Object());
    return new ModelAndView((model, same, response) -> {
      cart.add("gift");
      request.getSession().removeAttribute("unserializable");
    });
  }

  /** An id as the cookie has it. */
  private static String marked(String id) {
    return "<id>" + (id == null ? "" : Base64.getEncoder().encodeToString(id.getBytes(UTF_8)))
        + "</id>";
  }

  private static SecurityContext contextOf(Object principal, String role) {
    return new SecurityContextImpl(UsernamePasswordAuthenticationToken.authenticated(
        principal, null, AuthorityUtils.createAuthorityList("ROLE_" + role)));
  }

  private static SecurityContext withRole(Object old, Object role) {
    return old instanceof SecurityContext context
        ? contextOf(context.getAuthentication().getPrincipal(), role.toString()) : null;
  }

  private static Object onRequest(HttpServletRequest request, HttpServletResponse response,
      String name, String first, Object second) throws IOException, ServletException {
    switch (name) {
      case "set" -> request.getSession().setAttribute(first, second);
      case "remove" -> request.getSession().removeAttribute(first);
      case "shrink" -> {
        if (request.getSession().getAttribute(first) instanceof List<?> list && !list.isEmpty()) {
          list.remove(0);
        }
      }
      case "setInterval" -> request.getSession().setMaxInactiveInterval(Integer.parseInt(first));
      case "login" -> Pages.logIn(request, first);
      case "authenticate" -> {
        request.logout();
        request.login(first, "secret");
      }
      case "loginCustomer" -> request.getSession().setAttribute(SPRING_SECURITY_CONTEXT_KEY,
          contextOf(new Customer(), "USER"));
      case "rename" ->
          request.getSession().setAttribute(SPRING_SECURITY_CONTEXT_KEY, contextOf(first, "USER"));
      case "role" -> request.getSession().setAttribute(SPRING_SECURITY_CONTEXT_KEY,
          withRole(request.getSession().getAttribute(SPRING_SECURITY_CONTEXT_KEY), first));
      case "setMap" -> {
        Map<String, Object> oversized = new HashMap<>(1000);
        oversized.put("item", second);
        request.getSession().setAttribute(first, oversized);
      }
      case "assignAgain" ->
          request.getSession().setAttribute(first, request.getSession().getAttribute(first));
      case "migrate" -> new SessionFixationProtectionStrategy()
          .onAuthentication((Authentication) request.getUserPrincipal(), request, response);
      case "invalidate" -> request.getSession().invalidate();
      case "flush" -> response.flushBuffer();
      case "wait" -> Pages.waitAt(request, Integer.valueOf(request.getParameter("gate")));
      default -> {
        return ask(request, name, first);
      }
    }
    return null;
  }

  private static Object ask(HttpServletRequest request, String name, String first) {
    return switch (name) {
      case "get" -> String.valueOf(request.getSession().getAttribute(first));
      case "names" -> new TreeSet<>(Collections.list(request.getSession().getAttributeNames()));
      case "id" -> marked(request.getSession().getId());
      case "renew" -> marked(request.changeSessionId());
      case "requested" ->
          List.of(marked(request.getRequestedSessionId()), request.isRequestedSessionIdValid());
      case "exists" -> request.getSession(false) != null;
      case "hasRole" -> request.isUserInRole(first);
      case "isNew" -> request.getSession().isNew();
      case "interval" -> request.getSession().getMaxInactiveInterval();
      case "created" -> request.getSession().getCreationTime();
      default -> throw new UnsupportedOperationException(name);
    };
  }

  private static <S extends Session> Object onRepository(
      FindByIndexNameSessionRepository<S> sessions, HttpServletRequest request, String name,
      String first, Object second) {
    Consumer<Consumer<S>> changeOthers = step -> {
      for (S session : sessions.findByPrincipalName(first).values()) {
        if (!session.getId().equals(request.getRequestedSessionId())) {
          step.accept(session);
          sessions.save(session);
        }
      }
    };
    Consumer<Consumer<S>> change = step -> {
      S session = sessions.findById(first);
      step.accept(session);
      sessions.save(session);
    };
    switch (name) {
      case "Delete" -> sessions.deleteById(first);
      case "Expire" -> new SpringSessionBackedSessionRegistry<>(sessions)
          .getSessionInformation(first).expireNow();
      case "SetCart" -> change.accept(session -> session.setAttribute("cart", second));
      case "Touch" -> change.accept(session -> session.setLastAccessedTime(Instant.now()));
      case "Backdate" -> change.accept(session -> session.setLastAccessedTime(Instant.EPOCH));
      case "EndAll" -> ((CloakroomSessionRepository) sessions).endAllDevices(first);
      case "Renew" -> change.accept(Session::changeSessionId);
      case "SetOthers" -> changeOthers.accept(session ->
          ((Map<?, ?>) second).forEach((key, value) -> session.setAttribute((String) key, value)));
      case "RoleOfOthers" -> changeOthers.accept(session -> session.setAttribute(
          SPRING_SECURITY_CONTEXT_KEY,
          withRole(session.getAttribute(SPRING_SECURITY_CONTEXT_KEY), second)));
      case "IntervalOfOthers" -> changeOthers.accept(
          session -> session.setMaxInactiveInterval(Duration.ofSeconds((Integer) second)));
      case "ExpireAll" -> new SpringSessionBackedSessionRegistry<>(sessions)
          .getAllSessions(first, false).forEach(each -> each.expireNow());
      case "UpdateAll" -> {
        Map<String, Object> set = new HashMap<>();
        ((Map<?, ?>) second).forEach((key, value) -> set.put((String) key, value));
        List<String> remove = set.keySet().stream().filter(key -> set.get(key) == null).toList();
        remove.forEach(set::remove);
        return ((CloakroomSessionRepository) sessions).updateAllDevices(first, set, remove);
      }
      case "ShowTimedOut" -> {
        return sessions.findByPrincipalName(first).values().stream().filter(Session::isExpired)
            .map(session -> session.<SecurityContextImpl>getAttribute(SPRING_SECURITY_CONTEXT_KEY))
            .map(context -> context.getAuthentication().getName()).toList();
      }
      case "Show" -> {
        return sessions.findByPrincipalName(first).values().stream()
            .map(each -> new TreeSet<>(each.getAttributeNames()) + " " + each.getAttribute("cart")
                + " " + each.getMaxInactiveInterval()).sorted().toList();
      }
      case "Find" -> {
        S session = sessions.findById(first);
        return session == null ? null : new TreeSet<>(session.getAttributeNames());
      }
      case "Count" -> {
        return sessions.findByPrincipalName(first).size();
      }
      case "List" -> {
        var listed = new TreeMap<String, Object>();
        sessions.findByPrincipalName(first)
            .forEach((id, session) -> listed.put(id, new TreeSet<>(session.getAttributeNames())));
        return listed;
      }
      default -> throw new UnsupportedOperationException(name);
    }
    return null;
  }
}
