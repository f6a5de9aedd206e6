package cloakroom.spring;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import cloakroom.spring.link.Commands;
import cloakroom.spring.link.Reply;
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
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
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

  /** The server also reports this mark for the sessions of a shard that does not answer. */
  private static final long UNKNOWN_MARK = 0;

  private static final SimpleAsyncTaskExecutor THREADS = new SimpleAsyncTaskExecutor("cloakroom-");

  static {
    THREADS.setDaemon(true);
  }

  /** The event that reports the end of a session. */
  private enum EndEvent {
    DELETED,
    EXPIRED,

    /** For an end whose reason is unknown. */
    DESTROYED;

    static EndEvent likelyFor(KnownSessions.Known last) {
      return last.mayHaveExpired() ? EXPIRED : DELETED;
    }
  }

  /** The open sockets of one session id, and the session's handle, which survives id changes. */
  private static final class Watch {
    final Set<BooleanSupplier> sockets = ConcurrentHashMap.newKeySet();
    String user = "";
    String handle;

    /** The session's mark, which a resumption or an impersonation changes. */
    long mark = UNKNOWN_MARK;
  }

  /** A user's session to check, and what to do if it has ended. */
  private record Check(String user, String handle, long mark, Runnable onEnd) {
    boolean hasEnded(Reply markNow) {
      if (markNow.isNil()) {
        return true;
      }
      boolean areBothKnown = mark != UNKNOWN_MARK && markNow.number() != UNKNOWN_MARK;
      return areBothKnown && markNow.number() != mark;
    }
  }

  private final Records records;
  private final ApplicationEventPublisher publisher;
  private final Duration checkEvery;

  /** The sessions that have open sockets in this process, by id. */
  private final Map<String, Watch> watches = new ConcurrentHashMap<>();

  /** The sessions whose ends the application's listeners must hear of. */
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
    Session session = withRealId(given, last);
    // Stop tracking the session first, or the channel's message would cause a duplicate event.
    Watch watch = watches.remove(session.getId());
    boolean wasMarkedHere = known.markEnded(handle);
    long count;
    try {
      count = command.getAsLong();
    } catch (RuntimeException error) {
      if (wasMarkedHere) {
        known.restore(handle, last);
      }
      if (watch != null) {
        watch.sockets.forEach(isOpen -> watch(session.getId(), isOpen));
      }
      throw error;
    }
    if (count > 0 || watch != null) {
      publishEnd(EndEvent.DELETED, session);
    } else if (wasMarkedHere) {
      // Keep tracking the session, so that the next check finds out if it ended or was renewed.
      known.restore(handle, last);
    }
  }

  /** Gives a listed session the id under which this process has served it, if it has. */
  private Session withRealId(Session given, KnownSessions.Known last) {
    if (last == null || ListedId.parse(given.getId()) == null) {
      return given;
    }
    if (given instanceof CloakroomSession listed) {
      return known.endedSession(listed.stored().withId(last.stored().id()));
    }
    return known.endedSession(last.stored());
  }

  /** Tells listeners that a remembered device has a new session in place of its earlier one. */
  void publishResumed(CloakroomSession session, Stored previous) {
    KnownSessions.Known last = known.get(session.stored().handle());
    boolean wasResumedByOtherTab = last != null && last.stored().id().equals(session.getId());
    if (last != null && !wasResumedByOtherTab) {
      boolean isFirst = known.markEnded(last.stored().handle());
      if (isFirst) {
        publishEnd(EndEvent.likelyFor(last), known.endedSession(last.stored()));
      }
    }
    known.track(session.stored());
    if (!previous.isSaved() && !wasResumedByOtherTab) {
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

  private void publishEnd(EndEvent kind, Session session) {
    AbstractSessionEvent event = switch (kind) {
      case DELETED -> new SessionDeletedEvent(this, session);
      case EXPIRED -> new SessionExpiredEvent(this, session);
      case DESTROYED -> new SessionDestroyedEvent(this, session);
    };
    publish(event);
  }

  private static Session stubOf(String id, String user) {
    Session stub = new MapSession(id);
    stub.setAttribute(PRINCIPAL_NAME_INDEX_NAME, user.isEmpty() ? null : user);
    return stub;
  }

  /** Publishes the end of a session that has sockets, unless another thread just has. */
  private void endWatched(String id, Watch watch, EndEvent kind) {
    boolean wasWatched = watches.remove(id, watch);
    if (!wasWatched) {
      return;
    }
    Session session = stubOf(id, watch.user);
    KnownSessions.Known last = known.get(watch.handle);
    if (last != null && last.stored().id().equals(id)) {
      boolean isFirst = known.markEnded(watch.handle);
      if (isFirst) {
        session = known.endedSession(last.stored());
      }
    }
    publishEnd(kind, session);
  }

  /**
   * Publishes the end of a known session. No event is published if another session continues under
   * the same id, because Spring has no event for a logout that keeps the session.
   *
   * @param successor the session that the id opens now, or null
   */
  private void endKnown(Stored stored, Stored successor, EndEvent kind) {
    boolean isFirst = known.markEnded(stored.handle());
    if (!isFirst) {
      return;
    }
    if (successor != null && !successor.isExpiredLogin()) {
      known.track(successor);
      return;
    }
    watches.remove(stored.id());
    publishEnd(kind, known.endedSession(stored));
  }

  /** Reads sessions that are about to expire: other processes may have used or changed them. */
  private void refreshDue() {
    long nowMs = System.currentTimeMillis();
    known.all().filter(last -> last.leftMs(nowMs) < 2 * TICK_MS).forEach(this::refresh);
  }

  private void refresh(KnownSessions.Known last) {
    Stored old = last.stored();
    Records.Lookup found = records.lookUp(old.id());
    if (known.get(old.handle()) != last) {
      return; // A request has used the session during the lookup, so the reply may be out of date.
    }
    Stored now = found.stored();
    if (now != null && now.handle().equals(old.handle())) {
      known.track(now);
      return;
    }
    boolean livesUnderOtherId = isLiveLogin(old);
    if (livesUnderOtherId) {
      known.track(old.withSeen(Instant.now()));
    } else if (found.wasReplaced()) {
      known.untrack(old.handle()); // It may go on under an id that this process cannot follow.
    } else {
      endKnown(old, now, EndEvent.likelyFor(last));
    }
  }

  private boolean isLiveLogin(Stored stored) {
    if (!stored.hasUser()) {
      return false;
    }
    Reply mark = records.markOf(stored.user(), stored.handle());
    return !mark.isNil();
  }

  /** Looks up a watched session by its id, which is the only way until its user is known. */
  private void lookUp(String id, Watch watch) {
    if (!watch.user.isEmpty()) {
      return;
    }
    Stored stored = records.peek(id);
    if (stored == null) {
      endWatched(id, watch, EndEvent.DESTROYED);
      return;
    }
    watch.user = stored.user();
    watch.handle = stored.handle();
    if (stored.hasUser()) {
      Reply mark = records.markOf(stored.user(), stored.handle());
      watch.mark = mark.isNil() ? UNKNOWN_MARK : mark.number();
    }
  }

  /** The periodic check. It finds the ends that the session channel has not reported. */
  private void checkAll() {
    watches.values().forEach(watch -> watch.sockets.removeIf(isOpen -> !isOpen.getAsBoolean()));
    watches.values().removeIf(watch -> watch.sockets.isEmpty());
    if (watches.isEmpty() && !known.isEnabled()) {
      return;
    }
    checkWatches(watch -> !watch.user.isEmpty());
    attempt(() -> watches.forEach(this::lookUp));
    checkInBatches(
        known.all().filter(last -> last.stored().hasUser()).map(this::checkOfKnown).toList());
    subscribe();
  }

  private void checkWatches(Predicate<Watch> isDue) {
    checkInBatches(watches.entrySet().stream().filter(each -> isDue.test(each.getValue()))
        .map(each -> checkOfWatched(each.getKey(), each.getValue())).toList());
  }

  private Check checkOfWatched(String id, Watch watch) {
    return new Check(watch.user, watch.handle, watch.mark, () -> closeSockets(id, watch));
  }

  /**
   * Closes the sockets of a session that has ended or has a new mark. If it goes on under its id,
   * as in an impersonation, it stays known, so that listeners also hear of its real end.
   */
  private void closeSockets(String id, Watch watch) {
    Stored now = known.get(watch.handle) == null ? null : records.peek(id);
    if (now == null || !now.handle().equals(watch.handle)) {
      endWatched(id, watch, EndEvent.DESTROYED);
    } else if (watches.remove(id, watch)) {
      publishEnd(EndEvent.DESTROYED, stubOf(id, watch.user));
    }
  }

  private Check checkOfKnown(KnownSessions.Known last) {
    Stored stored = last.stored();
    return new Check(stored.user(), stored.handle(), UNKNOWN_MARK, () -> {
      Stored successor = records.peek(stored.id());
      endKnown(stored, successor, EndEvent.likelyFor(last));
    });
  }

  private void checkInBatches(List<Check> checks) {
    for (int from = 0; from < checks.size(); from += CHECKS_MAX) {
      List<Check> batch = checks.subList(from, Math.min(from + CHECKS_MAX, checks.size()));
      attempt(() -> check(batch));
    }
  }

  private void check(List<Check> batch) {
    List<Reply> marks =
        records.marks(batch.stream().map(each -> List.of(each.user(), each.handle())).toList());
    for (int at = 0; at < batch.size(); at++) {
      if (batch.get(at).hasEnded(marks.get(at))) {
        batch.get(at).onEnd().run();
      }
    }
  }

  /** Subscribes to the session channel. The periodic check retries a failed subscription. */
  private void subscribe() {
    if (!channelClosed.isDone()) {
      return;
    }
    Runnable onSubscribed = () -> thread.execute(() -> attempt(this::checkAll));
    Consumer<String> onText = message -> thread.execute(() -> receive(message));
    var closed = new CompletableFuture<Void>();
    var channel = new SessionChannel(records.commands(), onSubscribed, onText, closed);
    channelClosed = closed;
    THREADS.execute(() -> {
      attempt(channel::listen);
      closed.complete(null);
    });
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
    SessionChannel.End end = SessionChannel.End.parse(message);
    if (end != null) {
      attempt(() -> receiveEnd(end));
    } else if (SessionChannel.asksForCheck(message)) {
      attempt(this::checkAll);
      attempt(() -> known.all().forEach(this::refresh));
    } else {
      SessionChannel.handleWithNewMark(message)
          .ifPresent(handle -> checkWatches(watch -> handle.equals(watch.handle)));
    }
  }

  private void receiveEnd(SessionChannel.End end) {
    String user = end.user();
    String handle = end.handle();
    EndEvent kind = end.isExpiry() ? EndEvent.EXPIRED : EndEvent.DELETED;
    watches.forEach((id, watch) -> {
      if (handle.equals(watch.handle)) {
        endWatched(id, watch, kind);
      }
    });
    KnownSessions.Known last = known.get(handle);
    if (last == null) {
      if (known.isEnabled() && !known.hasEnded(handle)) {
        publishEnd(kind, stubOf(new ListedId(user, handle).toString(), user));
      }
      return;
    }
    Stored old = last.stored();
    Stored successor = null;
    if (end.isLogout()) {
      successor = records.peek(old.id()); // After a logout, the id may go on anonymously.
    }
    // Use the message's user, because the session may have logged in at another process.
    var ended = new Stored(old.id(), handle, user, 0, old.seen(), old.fields(), old.login());
    endKnown(ended, successor, kind);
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
