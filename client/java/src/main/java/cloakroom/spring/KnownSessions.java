package cloakroom.spring;

import static cloakroom.spring.CloakroomSessionAutoConfiguration.beanNamesOf;

import jakarta.servlet.http.HttpSessionListener;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.ApplicationListener;
import org.springframework.context.event.ApplicationListenerMethodAdapter;
import org.springframework.context.event.GenericApplicationListenerAdapter;
import org.springframework.context.support.AbstractApplicationContext;
import org.springframework.session.Session;
import org.springframework.session.events.AbstractSessionEvent;
import org.springframework.session.events.SessionDeletedEvent;
import org.springframework.session.events.SessionDestroyedEvent;
import org.springframework.session.events.SessionExpiredEvent;
import org.springframework.session.web.http.SessionEventHttpSessionListenerAdapter;

/**
 * The sessions that this process has used, by handle. The server has neither the id nor the
 * attributes of an ended session, and listeners need both.
 */
final class KnownSessions {
  private static final long BYTES_MAX = Runtime.getRuntime().maxMemory() / 16;
  private static final int ENTRY_BYTES = 400;
  private static final int FIELD_BYTES = 120;
  private static final int ENDED_MAX = 10_000;

  /** A session as it was last seen, with its idle timeout and estimated size. */
  record Known(Stored stored, long idleMs, long bytes) {
    long leftMs(long nowMs) {
      return stored.seen().toEpochMilli() + idleMs - nowMs;
    }

    /** Whether the session may have expired, given that the server can expire it up to 5% early. */
    boolean mayHaveExpired() {
      return leftMs(System.currentTimeMillis()) <= idleMs / 20;
    }
  }

  private final Map<String, Known> byHandle = new ConcurrentHashMap<>();

  /**
   * The handles of recently ended sessions, kept to prevent duplicate events. Each has the
   * session's id, or null if that is unknown. A remembered device can return under another id.
   */
  private final Map<String, String> ended = new LinkedHashMap<>();

  private long bytes;

  /** The backend, which is null unless the application has session listeners. */
  private volatile Backend backend;

  /** Whether the application has listeners for ended sessions. */
  static boolean areNeededBy(AbstractApplicationContext context) {
    return hasListenerBean(context.getBeanFactory())
        || context.getApplicationListeners().stream().anyMatch(KnownSessions::hearsEnds)
        || hasServletListener(context);
  }

  /** The event type of a lambda listener is only available from its bean definition. */
  private static boolean hasListenerBean(ConfigurableListableBeanFactory beans) {
    return Stream.of(beanNamesOf(beans, ApplicationListener.class))
        .filter(beans::containsBeanDefinition)
        .map(name -> beans.getMergedBeanDefinition(name).getResolvableType())
        .filter(type -> type.toClass() != SessionEventHttpSessionListenerAdapter.class)
        .map(type -> type.as(ApplicationListener.class).getGeneric().toClass())
        .anyMatch(event -> event == AbstractSessionEvent.class
            || SessionDestroyedEvent.class.isAssignableFrom(event));
  }

  private static boolean hasServletListener(AbstractApplicationContext context) {
    if (!context.containsBean("sessionEventHttpSessionListenerAdapter")) {
      return false;
    }
    return beanNamesOf(context.getBeanFactory(), HttpSessionListener.class).length > 0;
  }

  /**
   * Whether a listener handles session end events. Spring's built-in listeners are ignored, because
   * many of them accept every event.
   */
  private static boolean hearsEnds(ApplicationListener<?> listener) {
    boolean isApplications = listener instanceof ApplicationListenerMethodAdapter
        || !listener.getClass().getName().matches("(org\\.springframework|cloakroom)\\..*");
    var adapter = new GenericApplicationListenerAdapter(listener);
    return isApplications && (adapter.supportsEventType(SessionExpiredEvent.class)
        || adapter.supportsEventType(SessionDeletedEvent.class));
  }

  void enable(Backend backend) {
    this.backend = backend;
  }

  boolean isEnabled() {
    return backend != null;
  }

  /**
   * Caches a session. Once the cache is full, anonymous sessions are skipped, and logged-in
   * sessions are cached without their attributes.
   */
  void track(Stored stored) {
    if (!isEnabled() || stored.isExpiredLogin()) {
      return;
    }
    long idleMs = 1000 * Records.secondsOf(stored.interval(backend.settings().timeout()));
    long size = ENTRY_BYTES
        + stored.fields().values().stream().mapToLong(value -> FIELD_BYTES + value.length).sum();
    put(new Known(stored, idleMs, size));
  }

  private synchronized void put(Known known) {
    Stored stored = known.stored();
    untrack(stored.handle());
    String endedId = ended.get(stored.handle());
    if (endedId != null && !endedId.equals(stored.id())) {
      ended.remove(stored.handle()); // A remember cookie has resumed the device under a new id.
    }
    if (hasEnded(stored.handle())) {
      return; // A slow request has read the session before its end was published.
    }
    if (bytes + known.bytes() <= BYTES_MAX) {
      add(known);
    } else if (stored.hasUser()) {
      add(new Known(stored.withFields(Map.of()), known.idleMs(), ENTRY_BYTES));
    }
  }

  private void add(Known known) {
    assert Thread.holdsLock(this) : "the map and its size change together";
    byHandle.put(known.stored().handle(), known);
    bytes += known.bytes();
  }

  synchronized Known get(String handle) {
    return handle == null ? null : byHandle.get(handle);
  }

  Stream<Known> all() {
    return byHandle.values().stream();
  }

  synchronized void untrack(String handle) {
    Known known = byHandle.remove(handle);
    if (known != null) {
      bytes -= known.bytes();
    }
  }

  /** Marks a session as ended. Only the first caller gets true, and publishes the event. */
  synchronized boolean markEnded(String handle) {
    final Known last = get(handle);
    untrack(handle);
    if (!isEnabled() || hasEnded(handle)) {
      return false;
    }
    if (ended.size() >= ENDED_MAX) {
      ended.remove(ended.keySet().iterator().next());
    }
    ended.put(handle, last == null ? null : last.stored().id());
    return true;
  }

  synchronized boolean hasEnded(String handle) {
    return ended.containsKey(handle);
  }

  /** Resumes tracking a session that was marked as ended. {@code known} may be null. */
  synchronized void restore(String handle, Known known) {
    ended.remove(handle);
    if (known != null) {
      track(known.stored());
    }
  }

  /** Builds the ended session that an event passes to its listeners. */
  Session endedSession(Stored stored) {
    var session = CloakroomSession.named(backend, stored, stored.user());
    session.markEndedElsewhere();
    return session;
  }
}
