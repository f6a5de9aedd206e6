package cloakroom.spring;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import cloakroom.spring.Users.Owner;
import cloakroom.spring.link.Commands;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import org.springframework.dao.DataAccessException;
import org.springframework.session.FlushMode;
import org.springframework.session.Session;
import org.springframework.util.Assert;

/**
 * A session as the application sees it: what is {@link Stored}, and the unsaved changes. A new id
 * is such a change, and so is a login, which only sets the attribute that names the user. {@link
 * Saver} stores them.
 */
final class CloakroomSession implements Session {
  private enum State {
    /** No end is known. Only in this state are changes stored. */
    LIVE,

    /** The session has ended, or lost its id, through someone else. Or its login was dropped. */
    ENDED_ELSEWHERE,

    /** This request has invalidated or deleted the session. */
    DELETED,

    /** This request has ended the session by a revocation. A new id starts it again. */
    REVOKED
  }

  private final Backend backend;
  private final RequestState requestState;
  private final Instant created;
  private Stored stored;

  /** The session before this request saved it. */
  private Stored firstRead;

  private Attributes attributes;
  private State state = State.LIVE;

  /** The current id. It differs from the stored one between {@code changeSessionId} and a save. */
  private String id;

  /** Whether this request has generated the id, which rules out session fixation. */
  private boolean hasFreshId;

  private Duration interval;
  private Instant accessed;

  /**
   * The user name to report if the attribute {@code PRINCIPAL_NAME_INDEX_NAME} is missing, as it is
   * when a listing cannot read attributes.
   */
  private String shownName;

  /** Whether the next save must extend the session, even if nothing else has changed. */
  private boolean needsExtending;

  /** Whether the application has set the last access so far back that the session is expired. */
  private boolean isBackdated;

  /** Whether a controller has read the impersonator's attribute. A filter's read does not count. */
  private boolean hasReadImpersonator;

  CloakroomSession(Backend backend, RequestState requestState, Stored stored) {
    this.backend = backend;
    this.requestState = requestState;
    this.stored = stored;
    firstRead = stored;
    accessed = stored.seen();
    created = Instant.ofEpochMilli(stored.number(Stored.CREATED, accessed.toEpochMilli()));
    hasFreshId = !stored.isSaved();
    discardChanges();
  }

  /** Creates a session for a listing or an event, which reports this principal name. */
  static CloakroomSession named(Backend backend, Stored stored, String name) {
    var session = new CloakroomSession(backend, RequestState.current(), stored);
    session.shownName = name.isEmpty() ? null : name;
    return session;
  }

  /** Creates a session only to look at the attributes of a stored one. */
  static CloakroomSession forInspection(Backend backend, Stored stored) {
    return new CloakroomSession(backend, RequestState.current(), stored);
  }

  @Override
  public String getId() {
    return id;
  }

  @Override
  public String changeSessionId() {
    Assert.state(!isListed(), "A listed session cannot get a new id: only its browser can");
    if (hasDeviceToResume()) {
      resumeDevice();
      return id;
    }
    id = backend.settings().ids().generate();
    hasFreshId = true;
    if (state == State.REVOKED) {
      // The request has revoked its own session, as after a password change, and stays logged in.
      restartWith(stored.fields());
    }
    return id;
  }

  @Override
  @SuppressWarnings("unchecked")
  public <T> T getAttribute(String name) {
    if (name != null && name.equals(backend.users().impersonatorAttribute())) {
      hasReadImpersonator |= isOwn() && !requestState.isInFilters;
    }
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
    if (isOwn() && requestState.rememberedLogin != null && Security.CONTEXT.equals(name)) {
      requestState.rememberedLogin.store(this);
    }
    saveIfImmediate();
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
    // An application may put the stored time back, so that its request does not count.
    boolean isUse = !time.equals(firstRead.seen());
    if (isOwn()) {
      requestState.noteUse(isUse);
    } else {
      needsExtending = isUse && (isListed() || !requestState.isPassive);
    }
    saveIfImmediate();
  }

  @Override
  public Duration getMaxInactiveInterval() {
    return interval;
  }

  @Override
  public void setMaxInactiveInterval(Duration interval) {
    this.interval = interval;
    saveIfImmediate();
  }

  @Override
  public boolean isExpired() {
    return !interval.isNegative() && !accessed.plus(interval).isAfter(Instant.now());
  }

  // Saving.

  void save() {
    new Saver(backend, this, Saver.Timing.REGULAR).save();
  }

  void saveEarly() {
    new Saver(backend, this, Saver.Timing.EARLY).save();
  }

  /** Saves if the application has set {@code flush-mode=immediate}. */
  void saveIfImmediate() {
    if (backend.settings().flushMode() != FlushMode.IMMEDIATE || interval.getSeconds() == 0
        || ownership().awaitsImpersonator()) {
      return;
    }
    try {
      save();
    } catch (DataAccessException error) {
      // A logout first removes the CSRF token. If none follows, the request's last save fails.
      if (!isOwn() || !stored.hasUser() || !Commands.isDiskFull(error)) {
        throw error;
      }
    }
  }

  void saveIfOwnerChanged() {
    if (ownership().changesOwner()) {
      saveEarly();
    }
  }

  /** Stores a login before the request goes on, unless it may yet turn into an impersonation. */
  void saveIfLoginIsComplete() {
    if (ownership().changesOwner() && !ownership().awaitsImpersonator()) {
      saveEarly();
    }
  }

  /** Whether Spring has accepted a remember cookie, whose device this session is to continue. */
  boolean hasDeviceToResume() {
    return isOwn() && requestState.hasDeviceToResume() && !wasEndedByItsRequest();
  }

  void resumeDevice() {
    requestState.rememberedLogin.resumeDevice(this);
  }

  // The user.

  Ownership ownership() {
    return new Ownership(backend, this);
  }

  Owner ownerInAttributes() {
    String known = ownership().runningImpersonator();
    return withoutShownName(session -> backend.users().ownerOf(session, known));
  }

  /** Returns the user whom the application sees. In an impersonation, that is the customer. */
  String userInAttributes() {
    return withoutShownName(backend.users()::shownUserOf);
  }

  /** Reads the session's own attributes, whatever name it shows. */
  private <T> T withoutShownName(Function<Session, T> read) {
    String shown = shownName;
    shownName = null;
    try {
      return read.apply(this);
    } finally {
      shownName = shown;
    }
  }

  /**
   * Whether a logout was saved through a session listing and has not been applied yet. Until it is,
   * the server still lists the session under its user.
   */
  boolean hasPendingLogout() {
    return stored.hasPendingChange() && userInAttributes().isEmpty();
  }

  // What the store asks about a session.

  Stored stored() {
    return stored;
  }

  Stored firstRead() {
    return firstRead;
  }

  /** Returns the ended session whose data this one may have copied, or null. */
  Stored.Reread previousSession() {
    return isOwn() ? requestState.previousSession : null;
  }

  RequestState requestState() {
    return requestState;
  }

  Attributes attributes() {
    return attributes;
  }

  boolean hasFreshId() {
    return hasFreshId;
  }

  boolean hasReadImpersonator() {
    return hasReadImpersonator;
  }

  boolean needsExtending() {
    return needsExtending;
  }

  /** Whether this is the session behind its request's HttpSession. */
  boolean isOwn() {
    return requestState.ownSession == this;
  }

  /** Whether the session comes from a listing, and has a {@link ListedId} for its id. */
  boolean isListed() {
    return !isOwn() && ListedId.parse(stored.id()) != null;
  }

  boolean isLive() {
    return state == State.LIVE;
  }

  boolean hasEndedElsewhere() {
    return state == State.ENDED_ELSEWHERE;
  }

  boolean wasEndedByItsRequest() {
    return state == State.DELETED || state == State.REVOKED;
  }

  /** Whether the last save has stored nothing, so that the session's id may open nothing. */
  boolean wasSaveDropped() {
    return hasEndedElsewhere() || (isLive() && !stored.isSaved());
  }

  /** Whether the application has set the timeout to zero, or the last access too far back. */
  boolean wasTimedOutByApplication() {
    return interval.getSeconds() == 0 || isBackdated;
  }

  /** Whether {@code expireNow} of Spring Security's session registry has just marked the login. */
  boolean wasExpiredByRegistry() {
    return stored.hasUser() && attributes.assigned().contains(ExpiredSessions.ATTRIBUTE)
        && Boolean.TRUE.equals(getAttribute(ExpiredSessions.ATTRIBUTE));
  }

  // How the store changes a session.

  void setStored(Stored stored) {
    this.stored = stored;
  }

  void markSaved(Saver.Timing timing) {
    needsExtending = false;
    // After an early save, the application may still change an assigned object in place.
    if (timing == Saver.Timing.REGULAR) {
      attributes.clearAssigned();
    }
  }

  /** Makes the next save send a command even without changes, and so notice an ended session. */
  void extendAtNextSave() {
    needsExtending = true;
  }

  void markEndedElsewhere() {
    state = State.ENDED_ELSEWHERE;
  }

  void markDeleted() {
    state = State.DELETED;
  }

  void markRevoked() {
    if (state != State.DELETED) {
      state = State.REVOKED;
    }
  }

  /** Gives up the unsaved login. Without a fresh id, no later save attempts it again. */
  void dropLogin() {
    state = State.ENDED_ELSEWHERE;
    hasFreshId = false;
  }

  /** Turns this into a new session with these fields, which the next save creates. */
  void restartWith(Map<String, byte[]> fields) {
    stored = Stored.unsaved(id, fields);
    state = State.LIVE;
  }

  /** Turns this into another session, under that one's id. The unsaved changes stay. */
  void continueAs(Stored other) {
    stored = other;
    firstRead = other;
    id = other.id();
    hasFreshId = false;
    state = State.LIVE;
  }

  void discardNewId() {
    id = stored.id();
  }

  void discardChanges() {
    discardNewId();
    interval = stored.interval(backend.settings().timeout());
    attributes = new Attributes(backend.serializer());
  }
}
