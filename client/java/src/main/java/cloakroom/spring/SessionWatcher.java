package cloakroom.spring;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import java.time.Duration;
import java.time.Instant;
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
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.SmartLifecycle;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.session.MapSession;
import org.springframework.session.Session;
import org.springframework.session.events.AbstractSessionEvent;
import org.springframework.session.events.SessionCreatedEvent;
import org.springframework.session.events.SessionDeletedEvent;
import org.springframework.session.events.SessionDestroyedEvent;
import org.springframework.session.events.SessionExpiredEvent;

/**
 * Publishes Spring Session's events. Ended sessions are detected through the session channel, with
 * a periodic check as the fallback. One thread handles both, in order.
 */
public class SessionWatcher implements SmartLifecycle {
  private static final Log LOG = LogFactory.getLog(SessionWatcher.class);
  private static final int CHECKS_MAX = 1000;
  private static final long TICK_MS = 1000;
  private static final SimpleAsyncTaskExecutor THREADS = new SimpleAsyncTaskExecutor("cloakroom-");

  static {
    THREADS.setDaemon(true);
  }

  /**
   * Matches the JSON message that reports an ended session. Quotes in a user name are escaped, so a
   * name cannot be mistaken for a JSON key.
   */
  private static final Pattern END = Pattern.compile(
      "\"event\":\"end\".*?\"user\":\"((?:[^\"\\\\]++|\\\\.)*+)\""
      + ".*\"handle\":\"([\\w-]+)\".*\"reason\":\"(\\w+)\"", Pattern.DOTALL);

  private static final Pattern ESCAPE = Pattern.compile("\\\\(?:u(....)|(.))");

  private interface Kind extends BiFunction<Object, Session, AbstractSessionEvent> {}

  /** The open sockets of one session id, and the session's handle, which survives id changes. */
  private static final class Watch {
    final Set<BooleanSupplier> sockets = ConcurrentHashMap.newKeySet();
    String user = "";
    String handle;

    /** The session's mark, which changes when a "remember me" cookie resumes it, or 0. */
    long mark;
  }

  /** A session to check. The mark 0 is unknown, both here and in the server's reply. */
  private record Watched(String user, String handle, long mark) {
    boolean hasEnded(Reply now) {
      return now.isNil() || (mark != 0 && now.number() != 0 && now.number() != mark);
    }
  }

  private final Records records;
  private final ApplicationEventPublisher publisher;
  private final Duration checkEvery;
  private final Map<String, Watch> watches = new ConcurrentHashMap<>();
  private final KnownSessions known = new KnownSessions();
  private volatile CompletableFuture<Void> channelClosed = CompletableFuture.completedFuture(null);
  private volatile ScheduledThreadPoolExecutor thread = newThread();
  private volatile boolean isRunning;
  private volatile String lastWarning;

  SessionWatcher(Records records, ApplicationEventPublisher publisher, Duration checkEvery) {
    this.records = records;
    this.publisher = publisher;
    this.checkEvery = checkEvery;
  }

  /**
   * Publishes a {@code SessionDestroyedEvent} in this process when the given session ends, unless
   * {@code isOpen} has become false. Spring Session's WebSockets are watched automatically.
   */
  public void watch(String sessionId, BooleanSupplier isOpen) {
    thread.execute(() -> {
      Watch watch = watches.computeIfAbsent(sessionId, id -> new Watch());
      watch.sockets.add(isOpen);
      attempt(() -> lookUp(sessionId, watch));
      subscribe();
    });
  }

  KnownSessions known() {
    return known;
  }

  /** Runs a delete command, and publishes an event if it deleted the session. */
  void deleting(Session given, String handle, LongSupplier command) {
    KnownSessions.Known last = known.get(handle);
    Session session = last == null || ListedId.parse(given.getId()) == null ? given
        : known.ended(given instanceof CloakroomSession read
            ? read.stored().withId(last.stored().id()) : last.stored());
    // Stop tracking the session first, or the channel's message would cause a duplicate event.
    Watch watch = watches.remove(session.getId());
    boolean isFirst = known.end(handle);
    long count;
    try {
      count = command.getAsLong();
    } catch (RuntimeException error) {
      if (isFirst) {
        known.restore(handle, last);
      }
      if (watch != null) {
        watch.sockets.forEach(isOpen -> watch(session.getId(), isOpen));
      }
      throw error;
    }
    if (count > 0 || watch != null) {
      publish(new SessionDeletedEvent(this, session));
    } else if (isFirst) {
      // Keep tracking the session, so that the next check finds out if it ended or was renewed.
      known.restore(handle, last);
    }
  }

  /** Tells listeners that a remembered device has a new session in place of its earlier one. */
  void publishResumed(CloakroomSession session, Stored previous) {
    KnownSessions.Known last = known.get(session.stored().handle());
    boolean isKnown = last != null && last.stored().id().equals(session.getId());
    if (last != null && !isKnown) {
      boolean isFirst = known.end(last.stored().handle());
      if (isFirst) {
        publish(kindOf(last.mayHaveExpired()).apply(this, known.ended(last.stored())));
      }
    }
    known.remember(session.stored());
    if (!previous.isSaved() && !isKnown) {
      publish(new SessionCreatedEvent(this, session));
    }
  }

  void publish(AbstractSessionEvent event) {
    try {
      publisher.publishEvent(event);
    } catch (Throwable error) {
      LOG.error("A listener of " + event.getClass().getSimpleName() + " has failed", error);
    }
  }

  private static Session stub(String id, String user) {
    Session stub = new MapSession(id);
    stub.setAttribute(PRINCIPAL_NAME_INDEX_NAME, user.isEmpty() ? null : user);
    return stub;
  }

  private void end(String id, Watch watch, Kind kind) {
    if (watches.remove(id, watch)) {
      KnownSessions.Known last = known.get(watch.handle);
      boolean isKnown = last != null && last.stored().id().equals(id) && known.end(watch.handle);
      publish(kind.apply(this, isKnown ? known.ended(last.stored()) : stub(id, watch.user)));
    }
  }

  /**
   * Publishes an event for an ended session. No event is published if the session {@code next}
   * continues under the same id, because Spring has no event for a logout that keeps the session.
   */
  private void end(Stored stored, Stored next, boolean hasExpired) {
    if (!known.end(stored.handle())) {
      return;
    }
    if (next != null && !next.isExpiredLogin()) {
      known.remember(next);
    } else {
      watches.remove(stored.id());
      publish(kindOf(hasExpired).apply(this, known.ended(stored)));
    }
  }

  private static Kind kindOf(boolean hasExpired) {
    return hasExpired ? SessionExpiredEvent::new : SessionDeletedEvent::new;
  }

  /** Reads sessions that are about to expire: other processes may have used or changed them. */
  private void refreshDue() {
    long nowMs = System.currentTimeMillis();
    known.all().filter(last -> last.leftMs(nowMs) < 2 * TICK_MS).forEach(this::refresh);
  }

  private void refresh(KnownSessions.Known last) {
    Stored old = last.stored();
    Records.Lookup found = records.lookUp(old.id());
    Stored now = found.stored();
    if (known.get(old.handle()) != last) {
      return; // A request has used the session in the meantime.
    }
    boolean isRenewed = found.wasReplaced();
    if (now != null && !isRenewed && now.handle().equals(old.handle())) {
      known.remember(now);
    } else if (!old.user().isEmpty()
        && !records.marks(List.of(List.of(old.user(), old.handle()))).get(0).isNil()) {
      known.remember(
          new Stored(old.id(), old.handle(), old.user(), 0, Instant.now(), old.fields()));
    } else if (isRenewed) {
      known.forget(old.handle());
    } else {
      end(old, now, last.mayHaveExpired());
    }
  }

  /** Looks up a watched session by its id, which is the only way until its user is known. */
  private void lookUp(String id, Watch watch) {
    if (watch.user.isEmpty()) {
      Stored stored = records.peek(id);
      if (stored == null) {
        end(id, watch, SessionDestroyedEvent::new);
      } else {
        watch.user = stored.user();
        watch.handle = stored.handle();
        watch.mark = stored.user().isEmpty() ? 0 : markOf(stored);
      }
    }
  }

  private long markOf(Stored stored) {
    Reply mark = records.marks(List.of(List.of(stored.user(), stored.handle()))).get(0);
    return mark.isNil() ? 0 : mark.number();
  }

  private void checkAll() {
    watches.values().forEach(watch -> watch.sockets.removeIf(isOpen -> !isOpen.getAsBoolean()));
    watches.values().removeIf(watch -> watch.sockets.isEmpty());
    if (watches.isEmpty() && !known.isEnabled()) {
      return;
    }
    check(watches.entrySet().stream().filter(each -> !each.getValue().user.isEmpty()).toList(),
        each -> new Watched(each.getValue().user, each.getValue().handle, each.getValue().mark),
        each -> end(each.getKey(), each.getValue(), SessionDestroyedEvent::new));
    attempt(() -> watches.forEach(this::lookUp));
    check(known.all().filter(last -> !last.stored().user().isEmpty()).toList(),
        last -> new Watched(last.stored().user(), last.stored().handle(), 0),
        last -> end(last.stored(), records.peek(last.stored().id()), last.mayHaveExpired()));
    subscribe();
  }

  private <T> void check(List<T> all, Function<T, Watched> sessionOf, Consumer<T> onEnd) {
    for (int from = 0; from < all.size(); from += CHECKS_MAX) {
      List<T> batch = all.subList(from, Math.min(from + CHECKS_MAX, all.size()));
      attempt(() -> {
        List<Reply> marks = records.marks(batch.stream().map(sessionOf)
            .map(each -> List.of(each.user(), each.handle())).toList());
        for (int at = 0; at < batch.size(); at++) {
          if (sessionOf.apply(batch.get(at)).hasEnded(marks.get(at))) {
            onEnd.accept(batch.get(at));
          }
        }
      });
    }
  }

  /** Subscribes to the session channel. The periodic check retries a failed subscription. */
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

  /** Runs a step and logs errors. An error never ends a session, and the next check retries. */
  private void attempt(Runnable step) {
    try {
      step.run();
    } catch (RuntimeException error) {
      String warning = "Cannot watch sessions: " + Commands.messageOf(error);
      if (isRunning && !warning.equals(lastWarning)) {
        lastWarning = warning;
        LOG.warn(warning);
      }
    }
  }

  private void receive(String message) {
    Matcher end = END.matcher(message);
    if (end.find()) {
      attempt(() -> receiveEnd(unescape(end.group(1)), end.group(2), end.group(3)));
    } else if (message.contains("\"event\":\"check\"")) {
      attempt(this::checkAll);
      attempt(() -> known.all().forEach(this::refresh));
    }
  }

  private void receiveEnd(String user, String handle, String reason) {
    boolean hasExpired = Set.of("idle", "absolute").contains(reason);
    watches.forEach((id, watch) -> {
      if (handle.equals(watch.handle)) {
        end(id, watch, kindOf(hasExpired));
      }
    });
    KnownSessions.Known last = known.get(handle);
    if (last != null) {
      // Use the event's user, because the session may have logged in at another process.
      Stored old = last.stored();
      end(new Stored(old.id(), handle, user, 0, old.seen(), old.fields()),
          reason.equals("logout") ? records.peek(old.id()) : null, hasExpired);
    } else if (known.isEnabled() && !known.hasEnded(handle)) {
      publish(kindOf(hasExpired).apply(this, stub(new ListedId(user, handle).toString(), user)));
    }
  }

  /** Decodes the inside of a JSON string. The application need not have a JSON library. */
  private static String unescape(String text) {
    return ESCAPE.matcher(text).replaceAll(escape -> Matcher.quoteReplacement(
        escape.group(1) == null ? escape.group().translateEscapes()
            : Character.toString(Integer.parseInt(escape.group(1), 16))));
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
    if (known.isEnabled()) {
      thread.execute(this::subscribe);
      thread.scheduleWithFixedDelay(
          () -> attempt(this::refreshDue), TICK_MS, TICK_MS, TimeUnit.MILLISECONDS);
    }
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
