package cloakroom.spring;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Set;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.dao.DataAccessException;
import org.springframework.session.FlushMode;
import org.springframework.session.Session;
import org.springframework.session.events.SessionCreatedEvent;
import org.springframework.util.Assert;

/** A session and its unsaved changes. They are never saved to a later session with the same id. */
final class CloakroomSession implements Session {
  /**
   * The session's state. Only LIVE sessions are saved. DELETED and REVOKED mean that the current
   * request ended the session.
   */
  enum State { LIVE, ENDED, DELETED, REVOKED }

  private static final Log LOG = LogFactory.getLog(CloakroomSession.class);

  private final Backend backend;
  private final Visit visit;
  private final Instant created;
  private Stored stored;
  private Attributes attributes;
  private State state = State.LIVE;
  private String id;
  private Duration interval;
  private Instant accessed;

  /**
   * The user name to report if the attribute {@code PRINCIPAL_NAME_INDEX_NAME} is missing, as it is
   * when a listing cannot read attributes.
   */
  private String shownName;

  /** Whether the session id was generated here, which rules out session fixation. */
  private boolean hasFreshId;

  private boolean needsTouch;
  private boolean isBackdated;

  CloakroomSession(Backend backend, Visit visit, Stored stored) {
    this.backend = backend;
    this.visit = visit;
    this.stored = stored;
    accessed = stored.seen();
    created = Instant.ofEpochMilli(stored.number(Stored.CREATED, accessed.toEpochMilli()));
    hasFreshId = stored.handle() == null;
    discardChanges();
  }

  /** Creates a session for a listing or an event. */
  static CloakroomSession named(Backend backend, Stored stored, String name) {
    var session = new CloakroomSession(backend, Visit.current(), stored);
    session.shownName = name.isEmpty() ? null : name;
    return session;
  }

  @Override
  public String getId() {
    return id;
  }

  @Override
  public String changeSessionId() {
    Assert.state(!isListed(), "A listed session cannot get a new id: only its browser can");
    if (isAwaitedByCookie()) {
      openDevice();
      return id;
    }
    id = backend.settings().ids().generate();
    hasFreshId = true;
    // The request revoked its own session, as after a password change, so start a new one.
    if (state == State.REVOKED) {
      stored = Stored.unsaved(id, stored.fields());
      state = State.LIVE;
    }
    return id;
  }

  @Override
  @SuppressWarnings("unchecked")
  public <T> T getAttribute(String name) {
    Object value = attributes.get(stored, name);
    return (T) (value == null && PRINCIPAL_NAME_INDEX_NAME.equals(name) ? shownName : value);
  }

  @Override
  public Set<String> getAttributeNames() {
    return attributes.names(stored);
  }

  @Override
  public void setAttribute(String name, Object value) {
    attributes.set(name, value);
    flush();
  }

  @Override
  public void removeAttribute(String name) {
    setAttribute(name, null);
  }

  @Override
  public Instant getCreationTime() {
    return created;
  }

  @Override
  public Instant getLastAccessedTime() {
    return accessed;
  }

  @Override
  public void setLastAccessedTime(Instant time) {
    accessed = time;
    isBackdated = !interval.isZero() && isExpired();
    // The request's own session needs no touch, because reading it already extended it.
    needsTouch = !isOwn();
    flush();
  }

  @Override
  public Duration getMaxInactiveInterval() {
    return interval;
  }

  @Override
  public void setMaxInactiveInterval(Duration interval) {
    this.interval = interval;
    flush();
  }

  @Override
  public boolean isExpired() {
    return !interval.isNegative() && !accessed.plus(interval).isAfter(Instant.now());
  }

  Stored stored() {
    return stored;
  }

  void setStored(Stored stored) {
    this.stored = stored;
  }

  Visit visit() {
    return visit;
  }

  Attributes attributes() {
    return attributes;
  }

  boolean hasFreshId() {
    return hasFreshId;
  }

  boolean isOwn() {
    return visit.own == this;
  }

  boolean isLive() {
    return state == State.LIVE;
  }

  /** Whether the last save was dropped, so that the session's id may open nothing. */
  boolean wasDropped() {
    return state == State.ENDED || (isLive() && stored.handle() == null);
  }

  void end(State state) {
    this.state = this.state == State.DELETED ? this.state : state;
  }

  boolean wasEndedByItsRequest() {
    return state == State.DELETED || state == State.REVOKED;
  }

  boolean isListed() {
    return !isOwn() && ListedId.parse(stored.id()) != null;
  }

  /**
   * Whether a logout was saved through a session listing and has not been applied yet. Until it is,
   * the server still lists the session under its user.
   */
  boolean hasPendingLogout() {
    return stored.fields().containsKey(Stored.PENDING) && resolveUser().isEmpty();
  }

  /** Returns the user that the session's own attributes name. */
  String resolveUser() {
    String shown = shownName;
    shownName = null;
    try {
      return Records.userOf(backend.settings().nameOf(this));
    } finally {
      shownName = shown;
    }
  }

  void flush() {
    if (backend.settings().flushMode() == FlushMode.IMMEDIATE && interval.getSeconds() != 0) {
      save();
    }
  }

  /** Saves early if the user has changed. */
  void saveLogin() {
    if (!attributes.assigned.isEmpty() && !user().equals(stored.user())) {
      saveEarly();
    }
  }

  /** Saves before Spring does. Spring's own save later serializes the attributes again. */
  void saveEarly() {
    save(true);
  }

  void save() {
    save(false);
  }

  private void save(boolean isEarly) {
    if (isAwaitedByCookie() && !user().isEmpty()) {
      openDevice();
    }
    if (isLive()) {
      deleteIfExpired();
    }
    try {
      if (isLive()) {
        boolean isSaved = write(isEarly);
        if (!isSaved) {
          state = State.ENDED;
          LOG.info("A save has found its session ended, or under a new id");
        }
      }
      if (state == State.ENDED && isOwn()) {
        saveUserOfEnded(isEarly);
      }
    } catch (DataAccessException error) {
      handle(error);
    }
    if (!isLive()) {
      // Leave the browser's cookie alone, because another request may have renewed it.
      id = stored.id();
    }
  }

  private void deleteIfExpired() {
    if (interval.getSeconds() == 0 || isBackdated) {
      backend.delete(this);
    } else if (!stored.user().isEmpty() && attributes.assigned.contains(ExpiredSessions.ATTRIBUTE)
        && Boolean.TRUE.equals(getAttribute(ExpiredSessions.ATTRIBUTE))) {
      backend.expired().leaveNotice(stored, interval);
      backend.delete(this);
    }
  }

  /** Whether Spring Security has accepted a "remember me" cookie, which still needs a session. */
  boolean isAwaitedByCookie() {
    return isOwn() && visit.awaitedDevice() != null && !wasEndedByItsRequest();
  }

  /** Continues this session as that of the cookie's device, under a new id. */
  private void openDevice() {
    final Stored visitor = stored;
    Stored opened;
    try {
      opened = visit.remembered.open(this);
    } catch (LoginRefusedException refusal) {
      discardChanges();
      throw Security.fail(refusal, visit.isInFilters);
    }
    state = opened == null ? State.ENDED : State.LIVE;
    stored = opened == null ? visit.remembered.placeholder() : opened;
    id = stored.id();
    hasFreshId = false;
    if (opened != null) {
      backend.replace(visitor, this);
      visit.remembered.finish();
    }
  }

  /**
   * Saves a login or logout after the session id has become invalid. A logout still ends the
   * session under its new id. A login starts a new session, unless it may just be a copy of the
   * ended one.
   */
  private void saveUserOfEnded(boolean isEarly) {
    boolean hadUser = !stored.user().isEmpty();
    boolean hasUser = !user().isEmpty();
    boolean logsIn = hasUser && hasFreshId && Attributes.namesUser(attributes.assigned);
    if (hadUser && !hasUser && stored.handle() != null) {
      backend.records().revoke(stored.user(), "HANDLE", 1, stored.handle(), "NOSYNC");
    } else if (!hadUser && hasUser && hasFreshId && stored.handle() != null) {
      restart(stored.fields(), isEarly);
    } else if (logsIn && visit.hasCredential) {
      attributes.values.keySet().retainAll(attributes.assigned);
      restart(Map.of(), isEarly);
    } else if (logsIn) {
      dropLogin("its session has ended");
    }
  }

  private void restart(Map<String, byte[]> fields, boolean isEarly) {
    Stored read = stored;
    stored = Stored.unsaved(id.equals(read.id()) ? changeSessionId() : id, fields);
    state = State.LIVE;
    try {
      write(isEarly);
    } finally {
      if (stored.handle() == null) {
        stored = read;
        state = State.ENDED;
      }
    }
  }

  private void dropLogin(String reason) {
    state = State.ENDED;
    hasFreshId = false;
    LOG.warn("A login is dropped, because " + reason + " during its request. To log in after "
        + "another service has reset the password, call CloakroomSessionRepository.beginLogin");
  }

  /**
   * Handles a failed save. Spring saves again before it shows the error page, and that second save
   * must not be rejected too.
   */
  private void handle(DataAccessException error) {
    String code = Commands.codeOf(error);
    if (code.equals("REVOKED")) {
      dropLogin("its user was logged out everywhere");
      return;
    }
    if (code.equals("TOOBIG") || code.equals("QUOTA")) {
      discardChanges();
    }
    LoginRefusedException refusal = LoginRefusedException.of(error);
    if (refusal == null) {
      throw error;
    }
    boolean hasContext = isOwn() && attributes.values.get(Security.CONTEXT) != null;
    discardChanges();
    throw hasContext ? Security.fail(refusal, visit.isInFilters) : refusal;
  }

  private void discardChanges() {
    id = stored.id();
    interval = stored.interval(backend.settings().timeout());
    attributes = new Attributes(backend.serializer());
  }

  /** Writes the changes, and returns false if they are dropped. Safe to retry after an error. */
  private boolean write(boolean isEarly) {
    final Stored read = stored;
    var write = new Write(backend, this, isEarly);
    if (write.isWithheld()) {
      return true;
    }
    if (write.isCopyOfLostLogin()) {
      dropLogin("its session has ended");
      return false;
    }
    boolean isSaved = isListed() ? write.sendByHandle(needsTouch) : write.send(needsTouch);
    if (!isSaved) {
      return false;
    }
    needsTouch = false;
    if (!isEarly) {
      attributes.assigned.clear();
    }
    if (read.handle() == null) {
      backend.events().publish(new SessionCreatedEvent(backend.events(), this));
      return isEarly || write(false); // Save any changes that the event listeners made.
    }
    if (isOwn() && !read.user().isEmpty() && write.isLogin()) {
      visit.onRename.run();
    }
    return true;
  }

  /** Returns the session's user with the unsaved changes. */
  private String user() {
    return Write.userAfter(backend, this, attributes.assigned);
  }
}
