package shop;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.event.EventListener;
import org.springframework.security.authentication.event.LogoutSuccessEvent;
import org.springframework.session.events.AbstractSessionEvent;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** Records events. A listener makes the store send commands in the background. */
@RestController
@ConditionalOnProperty("shop.events")
class Events {
  private final List<List<String>> events = new CopyOnWriteArrayList<>();

  @EventListener
  void add(AbstractSessionEvent event) {
    events.add(List.of(event.getSessionId(), event.getClass().getSimpleName(),
        String.valueOf(event.getSession().<Object>getAttribute("cart"))));
  }

  @EventListener
  void add(LogoutSuccessEvent event) {
    events.add(List.of(event.getAuthentication().getName(), "LogoutSuccessEvent", ""));
  }

  /** The kind of each event of this id or user, and the cart that it had. */
  @GetMapping("/events")
  Object events(String id) {
    return events.stream().filter(each -> each.get(0).equals(id)).map(each -> each.subList(1, 3))
        .toList();
  }
}
