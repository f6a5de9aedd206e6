package shop;

import static java.nio.charset.StandardCharsets.UTF_8;

import cloakroom.spring.CloakroomSessionRepository;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.List;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.json.JsonParserFactory;
import org.springframework.context.event.EventListener;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.Session;
import org.springframework.session.events.AbstractSessionEvent;
import org.springframework.session.security.SpringSessionBackedSessionRegistry;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** Makes the calls of the servlet API and of the repository that a request names. */
@RestController
class Calls {
  private final ObjectProvider<FindByIndexNameSessionRepository<? extends Session>> repositories;
  private final List<List<String>> events = new CopyOnWriteArrayList<>();

  Calls(ObjectProvider<FindByIndexNameSessionRepository<? extends Session>> repositories) {
    this.repositories = repositories;
  }

  @EventListener
  void note(AbstractSessionEvent event) {
    events.add(List.of(event.getSessionId(), event.getClass().getSimpleName(),
        String.valueOf(event.getSession().<Object>getAttribute("cart"))));
  }

  /** The kind of each event of this id, and the cart that it had. */
  @GetMapping("/events")
  Object events(String id) {
    return events.stream().filter(each -> each.get(0).equals(id)).map(each -> each.subList(1, 3))
        .toList();
  }

  @GetMapping("/calls")
  Object calls(HttpServletRequest request, HttpServletResponse response, String calls)
      throws IOException {
    List<Object> results = new ArrayList<>();
    response.setContentType("application/json");
    for (Object each : JsonParserFactory.getJsonParser().parseList(calls)) {
      List<?> call = (List<?>) each;
      String name = call.get(0).toString();
      String first = call.size() > 1 ? call.get(1).toString() : null;
      Object second = call.size() > 2 ? call.get(2) : null;
      try {
        results.add(Character.isUpperCase(name.charAt(0))
            ? onRepository(repositories.getObject(), name, first, second)
            : onRequest(request, response, name, first, second));
      } catch (IllegalStateException | IllegalArgumentException error) {
        results.add(error.getMessage());
      }
    }
    return results;
  }

  /** An id as the cookie has it. */
  private static String marked(String id) {
    return "<id>" + (id == null ? "" : Base64.getEncoder().encodeToString(id.getBytes(UTF_8)))
        + "</id>";
  }

  private static Object onRequest(HttpServletRequest request, HttpServletResponse response,
      String name, String first, Object second) throws IOException {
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
      case "isNew" -> request.getSession().isNew();
      case "interval" -> request.getSession().getMaxInactiveInterval();
      case "created" -> request.getSession().getCreationTime();
      default -> throw new UnsupportedOperationException(name);
    };
  }

  private static <S extends Session> Object onRepository(
      FindByIndexNameSessionRepository<S> sessions, String name, String first, Object second) {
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
            .forEach((id, session) -> listed.put(id, session.getAttributeNames()));
        return listed;
      }
      default -> throw new UnsupportedOperationException(name);
    }
    return null;
  }
}
