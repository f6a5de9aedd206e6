package cloakroom.spring;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.SmartLifecycle;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.MapSession;
import org.springframework.session.Session;
import org.springframework.session.events.AbstractSessionEvent;
import org.springframework.session.events.SessionDeletedEvent;
import org.springframework.session.events.SessionDestroyedEvent;
import org.springframework.session.events.SessionExpiredEvent;

/**
 * Publishes Spring Session's events. It learns of the end of a watched session from the session
 * channel, or else from a periodic check. One thread handles both, in order.
 */
public class SessionWatcher implements SmartLifecycle {
  private static final Log LOG = LogFactory.getLog(SessionWatcher.class);
  private static final int CHECKS_MAX = 1000;
  private static final SimpleAsyncTaskExecutor THREADS = new SimpleAsyncTaskExecutor("cloakroom-");

  static {
    THREADS.setDaemon(true);
  }

  /** Quotes in a user's name are escaped, so the name cannot imitate a member. */
  private static final Pattern END =
      Pattern.compile("\"event\":\"end\".*\"handle\":\"([\\w-]+)\".*\"reason\":\"(\\w+)\"",
          Pattern.DOTALL);

  /** The sockets of one id. A session keeps its handle when it gets another id. */
  private static final class Watch {
    final Set<BooleanSupplier> sockets = ConcurrentHashMap.newKeySet();
    String user = "";
    String handle;
  }

  private final Records records;
  private final ApplicationEventPublisher publisher;
  private final Duration checkEvery;
  private final Map<String, Watch> watches = new ConcurrentHashMap<>();
  private volatile CompletableFuture<Void> channelClosed = CompletableFuture.completedFuture(null);
  private volatile ScheduledThreadPoolExecutor thread = newThread();
  private volatile boolean isRunning;

  SessionWatcher(Records records, ApplicationEventPublisher publisher, Duration checkEvery) {
    this.records = records;
    this.publisher = publisher;
    this.checkEvery = checkEvery;
  }

  /**
   * Has this process publish a {@code SessionDestroyedEvent} with this id when the session ends,
   * unless {@code isOpen} has become false. Spring Session's WebSockets are watched anyway.
   */
  public void watch(String sessionId, BooleanSupplier isOpen) {
    thread.execute(() -> {
      Watch watch = watches.computeIfAbsent(sessionId, id -> new Watch());
      watch.sockets.add(isOpen);
      attempt(() -> lookUp(sessionId, watch));
      subscribe();
    });
  }

  /** Runs a command that deletes the session, and publishes the event if its count is positive. */
  void deleting(Session session, LongSupplier command) {
    Watch watch = watches.remove(session.getId()); // or the channel would cause a second event
    long count;
    try {
      count = command.getAsLong();
    } catch (RuntimeException error) {
      if (watch != null) {
        watch.sockets.forEach(isOpen -> watch(session.getId(), isOpen));
      }
      throw error;
    }
    if (count > 0 || watch != null) {
      publish(new SessionDeletedEvent(this, session));
    }
  }

  void publish(AbstractSessionEvent event) {
    try {
      publisher.publishEvent(event);
    } catch (RuntimeException error) {
      LOG.error("A listener of " + event.getClass().getSimpleName() + " has failed", error);
    }
  }

  private void end(String id, Watch watch, BiFunction<Object, Session, AbstractSessionEvent> kind) {
    if (watches.remove(id, watch)) {
      Session stub = new MapSession(id);
      stub.setAttribute(FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME,
          watch.user.isEmpty() ? null : watch.user);
      publish(kind.apply(this, stub));
    }
  }

  /** Until a session has a user, it can only be looked up by its id. */
  private void lookUp(String id, Watch watch) {
    if (watch.user.isEmpty()) {
      Stored stored = records.peek(id);
      if (stored == null) {
        end(id, watch, SessionDestroyedEvent::new);
      } else {
        watch.user = stored.user();
        watch.handle = stored.handle();
      }
    }
  }

  private void checkAll() {
    watches.values().forEach(watch -> watch.sockets.removeIf(isOpen -> !isOpen.getAsBoolean()));
    watches.values().removeIf(watch -> watch.sockets.isEmpty());
    if (watches.isEmpty()) {
      return;
    }
    List<Map.Entry<String, Watch>> known = new ArrayList<>(watches.entrySet());
    known.removeIf(each -> each.getValue().user.isEmpty());
    for (int at = 0; at < known.size(); at += CHECKS_MAX) {
      var batch = known.subList(at, Math.min(at + CHECKS_MAX, known.size()));
      attempt(() -> check(batch));
    }
    attempt(() -> watches.forEach(this::lookUp));
    subscribe();
  }

  private void check(List<Map.Entry<String, Watch>> batch) {
    var pairs = batch.stream().map(each -> List.of(each.getValue().user, each.getValue().handle));
    List<Reply> marks = records.commands()
        .inNamespace("CHECK", "PARTIAL", "USERS", batch.size(), pairs.toList()).list();
    for (int at = 0; at < batch.size(); at++) {
      if (marks.get(at).isNil()) {
        end(batch.get(at).getKey(), batch.get(at).getValue(), SessionDestroyedEvent::new);
      }
    }
  }

  /** A subscription that has failed is made again by the next check. */
  private void subscribe() {
    if (channelClosed.isDone()) {
      var channel = new SessionChannel(records.commands(),
          () -> thread.execute(() -> attempt(this::checkAll)),
          message -> thread.execute(() -> receive(message)), new CompletableFuture<>());
      channelClosed = channel.closed();
      THREADS.execute(() -> {
        attempt(channel::listen);
        channel.closed().complete(null);
      });
    }
  }

  /** An error never means that a session has ended. The next check makes up for it. */
  private void attempt(Runnable step) {
    try {
      step.run();
    } catch (RuntimeException error) {
      if (isRunning) {
        LOG.warn("Cannot watch the sessions of sockets: " + Commands.messageOf(error));
      }
    }
  }

  private void receive(String message) {
    Matcher end = END.matcher(message);
    if (end.find()) {
      String handle = end.group(1);
      boolean hasExpired = Set.of("idle", "absolute").contains(end.group(2));
      for (Map.Entry<String, Watch> each : watches.entrySet()) {
        if (handle.equals(each.getValue().handle)) {
          end(each.getKey(), each.getValue(),
              hasExpired ? SessionExpiredEvent::new : SessionDeletedEvent::new);
        }
      }
    } else if (message.contains("\"event\":\"check\"")) {
      attempt(this::checkAll);
    }
  }

  private static ScheduledThreadPoolExecutor newThread() {
    return new ScheduledThreadPoolExecutor(
        1, THREADS::createThread, new ThreadPoolExecutor.DiscardPolicy());
  }

  @Override
  public void start() {
    long ms = checkEvery.toMillis();
    thread.scheduleWithFixedDelay(() -> attempt(this::checkAll), ms, ms, TimeUnit.MILLISECONDS);
    isRunning = true;
  }

  @Override
  public void stop() {
    isRunning = false;
    thread.shutdownNow();
    channelClosed.complete(null);
    thread = newThread();
  }

  @Override
  public boolean isRunning() {
    return isRunning;
  }
}
