package cloakroom.spring;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.springframework.dao.DataAccessException;
import org.springframework.session.FlushMode;
import org.springframework.session.SaveMode;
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
    needsTouch = visit.own != this;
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

  void end(State state) {
    this.state = this.state == State.DELETED ? this.state : state;
  }

  boolean wasEndedByItsRequest() {
    return state == State.DELETED || state == State.REVOKED;
  }

  private boolean isListed() {
    return visit.own != this && ListedId.parse(stored.id()) != null;
  }

  /**
   * Whether a logout was saved through a session listing and has not been applied yet. Until it is,
   * the server still lists the session under its user.
   */
  boolean hasPendingLogout() {
    return stored.fields().containsKey(Stored.PENDING) && resolveUser().isEmpty();
  }

  /** Applies field changes that were already made on the server. */
  void accept(Map<String, byte[]> changes) {
    stored = stored.with(stored.id(), stored.fieldsAfter(changes));
    changes.keySet().forEach(attributes::forget);
  }

  void flush() {
    if (backend.settings().flushMode() == FlushMode.IMMEDIATE && interval.getSeconds() != 0) {
      save();
    }
  }

  /** Saves a login early. Spring's own save later serializes the attributes again. */
  void saveLogin() {
    if (!attributes.assigned.isEmpty() && !user(attributes.assigned).equals(stored.user())) {
      save(true);
    }
  }

  void save() {
    save(false);
  }

  private void save(boolean isEarly) {
    if (state == State.LIVE && (interval.getSeconds() == 0 || isBackdated)) {
      backend.delete(this);
    }
    if (state == State.LIVE && !stored.user().isEmpty()
        && attributes.assigned.contains(ExpiredSessions.ATTRIBUTE)
        && Boolean.TRUE.equals(getAttribute(ExpiredSessions.ATTRIBUTE))) {
      backend.expired().leaveNotice(stored, interval);
      backend.delete(this);
    }
    try {
      if (state == State.LIVE && !(isListed() ? update() : write(isEarly))) {
        state = State.ENDED;
      }
      if (state == State.ENDED && visit.own == this) {
        saveUserOfEnded(isEarly);
      }
    } catch (DataAccessException error) {
      handle(error);
    }
    if (state != State.LIVE) {
      // Leave the browser's cookie alone, because another request may have renewed it.
      id = stored.id();
    }
  }

  /**
   * Saves a login or logout after the session id has become invalid. A logout still ends the
   * session under its new id, and a login from an anonymous session starts a new session.
   */
  private void saveUserOfEnded(boolean isEarly) {
    Stored read = stored;
    boolean hasUser = !user(attributes.assigned).isEmpty();
    if (!read.user().isEmpty() && !hasUser) {
      backend.records().revoke(read.user(), "HANDLE", 1, read.handle(), "NOSYNC");
    } else if (read.user().isEmpty() && hasUser && hasFreshId && read.handle() != null) {
      stored = Stored.unsaved(id.equals(read.id()) ? changeSessionId() : id, read.fields());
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
  }

  /**
   * Handles a failed save. Spring saves again before it shows the error page, and that second save
   * must not be rejected too.
   */
  private void handle(DataAccessException error) {
    String message = Commands.messageOf(error);
    RuntimeException refusal;
    switch (Commands.codeOf(error)) {
      case "REVOKED" -> {
        state = State.ENDED;
        return;
      }
      case "SESSLIMIT" -> refusal = new SessionLimitException(message);
      case "BLOCKED" -> refusal = new UserBlockedException(message);
      case "USERMISMATCH" -> refusal = new LoginRefusedException(message);
      case "TOOBIG", "QUOTA" -> refusal = error;
      default -> throw error;
    }
    boolean hasContext = visit.own == this && attributes.values.get(Security.CONTEXT) != null;
    discardChanges();
    throw hasContext && refusal != error ? Security.fail(refusal, visit.isInFilters) : refusal;
  }

  private void discardChanges() {
    id = stored.id();
    interval = stored.interval(backend.settings().timeout());
    attributes = new Attributes(backend.serializer());
  }

  /** Saves a listed session by its handle. Returns false if it has ended. */
  private boolean update() {
    Map<String, byte[]> changes = changes(false);
    String user = user(changes.keySet());
    Assert.isTrue(user.isEmpty() || user.equals(stored.user()),
        "A listed session cannot get another principal name: delete the session instead");
    if (changes.containsKey(Stored.INTERVAL)) {
      // Start the new timeout now, as the user may have been active since the session was read.
      Instant deadline = Instant.now().plusSeconds(Records.secondsOf(interval));
      changes.put(Stored.PENDING, Stored.digits(deadline.toEpochMilli()));
    } else if (user.isEmpty() && !stored.fields().containsKey(Stored.PENDING)) {
      changes.put(Stored.PENDING, Stored.digits(Long.MAX_VALUE));
    }
    Records records = backend.records();
    if (!changes.isEmpty()
        && records.update(stored.user(), List.of("HANDLE", stored.handle()), changes) == 0) {
      return false;
    }
    if (needsTouch) {
      records.commands().inNamespace("CHECK", "TOUCH", "USERS", 1, stored.user(), stored.handle());
    }
    stored = stored.with(id, stored.fieldsAfter(changes));
    markSaved(false);
    return true;
  }

  /** Writes the changes, and returns false if they are dropped. Safe to retry after an error. */
  private boolean write(boolean isEarly) {
    Map<String, byte[]> changes = changes(isEarly);
    if (stored.fields().containsKey(Stored.PENDING)) {
      changes.put(Stored.PENDING, null);
      changes.put(Stored.INTERVAL, Stored.digits(interval.getSeconds()));
    }
    String user = user(changes.keySet());
    if (!user.isEmpty() && stored.isExpiredLogin() && !hasFreshId) {
      changeSessionId(); // An id that expireNow has ended must not be reused for a login.
    }
    boolean isNew = stored.handle() == null;
    boolean relabels = isNew || !user.equals(stored.user());
    boolean endsLogin = relabels && !stored.user().isEmpty();
    boolean renews = !isNew && !id.equals(stored.id());
    if (!relabels && !renews && !needsTouch && changes.isEmpty()) {
      markSaved(isEarly);
      return true;
    }
    if (relabels && !user.isEmpty() && visit.hasLostLogin) {
      return false;
    }
    if (renews || endsLogin) {
      backend.oldKeys().delete(stored.id());
    }
    if (endsLogin) {
      catchUp(changes, stored, backend.records().reread(stored), user);
    } else if (visit.own == this && visit.ended != null) {
      catchUp(changes, visit.ended.read(), visit.ended.last(), user);
    }
    if (!user.isEmpty() && (relabels || renews)) {
      changes.putAll(backend.expired().fieldsFor(id));
    }
    if (!user.isEmpty() && relabels && getAttribute(ExpiredSessions.ATTRIBUTE) != null) {
      attributes.forget(ExpiredSessions.ATTRIBUTE);
      Stream.of(ExpiredSessions.ATTRIBUTE, Stored.LOST_USER, Stored.LOST_CONTEXT)
          .forEach(field -> changes.put(field, null));
    }
    if (!send(changes, user, relabels, renews)) {
      return false;
    }
    markSaved(isEarly);
    if (isNew) {
      backend.events().publish(new SessionCreatedEvent(backend.events(), this));
      return isEarly || write(false); // Save any changes that the event listeners made.
    }
    return true;
  }

  private void markSaved(boolean isEarly) {
    needsTouch = false;
    if (!isEarly) {
      attributes.assigned.clear();
    }
  }

  /**
   * Merges concurrent changes into a copy of the session {@code read}, so that saving the copy does
   * not undo them. Newly added fields are merged only if the user is the same.
   */
  private void catchUp(Map<String, byte[]> changes, Stored read, Stored last, String user) {
    if (last == null) {
      return;
    }
    Map<String, byte[]> copy = stored.fieldsAfter(changes);
    for (String field : read.fieldsAfter(last.fields()).keySet()) {
      byte[] old = read.fields().get(field);
      byte[] current = last.fields().get(field);
      if (!Arrays.equals(old, current) && (old != null || user.equals(read.user()))
          && Stored.attributeOf(field) != null && attributes.isSame(copy.get(field), old)) {
        changes.put(field, current);
        attributes.forget(field);
      }
    }
  }

  private boolean send(Map<String, byte[]> changes, String user, boolean relabels, boolean renews) {
    boolean isNew = stored.handle() == null;
    boolean endsLogin = relabels && !stored.user().isEmpty();
    Map<String, byte[]> fields = stored.fieldsAfter(changes);
    boolean replaces = isNew || endsLogin; // Never merge the data of two users.
    List<Object> options = new ArrayList<>(Records.changing(replaces ? fields : changes));
    if (relabels || changes.containsKey(Stored.INTERVAL)) {
      options.add(List.of("IDLE", Records.secondsOf(interval)));
    }
    if (relabels) {
      options.add(user.isEmpty() ? "LOGOUT" : List.of("USER", user, visit.authAge(user)));
      options.add(user.isEmpty() || visit.own != this ? List.of() : visit.meta());
    }
    if (renews && !renew(endsLogin ? List.of() : List.of(options, "ABS", Records.SECONDS_MAX))) {
      return false;
    }
    String handle = stored.handle();
    if (!renews || endsLogin) {
      options.add(isNew ? List.of() : List.of("IFHANDLE", handle));
      options.add(replaces ? "REPLACE" : List.of());
      // RESTART lets the strict-login policy accept a login to a stored session. That is safe here,
      // because this request generated the session id.
      options.add(relabels && !isNew && hasFreshId ? "RESTART" : List.of());
      handle = backend.records().save(id, options);
    }
    if (handle == null) {
      return false;
    }
    if (!isNew && !handle.equals(stored.handle())) {
      // Publish no end event for the old handle: to Spring, this is still the same session.
      backend.events().known().end(stored.handle());
    }
    stored = new Stored(id, handle, user, stored.version(), accessed, fields);
    backend.events().known().remember(stored);
    return true;
  }

  private boolean renew(List<Object> options) {
    if (!backend.records().rotate(stored, id, options)) {
      return false;
    }
    visit.deadIds.add(stored.id());
    stored = stored.with(id, stored.fields());
    backend.events().known().remember(stored);
    return true;
  }

  /** Returns the unsaved changes by field name. A null value deletes its field. */
  private Map<String, byte[]> changes(boolean isEarly) {
    boolean isNew = stored.handle() == null;
    boolean savesReads = isNew || backend.settings().saveMode() != SaveMode.ON_SET_ATTRIBUTE;
    Map<String, byte[]> changes = attributes.changes(stored, savesReads, isEarly);
    if (isNew) {
      changes.put(Stored.CREATED, Stored.digits(created.toEpochMilli()));
    }
    long seconds = interval.getSeconds();
    if (isNew || seconds != stored.interval(backend.settings().timeout()).getSeconds()) {
      changes.put(Stored.INTERVAL, Stored.digits(seconds));
    }
    return changes;
  }

  /**
   * Returns the session's user after the given fields change. Spring updates its principal index
   * for the same attributes.
   */
  private String user(Set<String> changed) {
    boolean mayDiffer = stored.handle() == null || changed.contains(Stored.PENDING);
    for (String name : List.of(Security.CONTEXT, PRINCIPAL_NAME_INDEX_NAME)) {
      mayDiffer |= changed.contains(name) || attributes.assigned.contains(name);
    }
    String user = mayDiffer ? resolveUser() : stored.user();
    boolean onlyNameDiffers = !user.equals(stored.user()) && !user.isEmpty()
        && !stored.user().isEmpty() && !changed.contains(PRINCIPAL_NAME_INDEX_NAME)
        && (!changed.contains(Security.CONTEXT) || attributes.hasSamePrincipal());
    return onlyNameDiffers && hasUnstableName() ? stored.user() : user;
  }

  /** Whether the principal's name differs on each read, as it does with {@code Object.toString}. */
  private boolean hasUnstableName() {
    Supplier<String> read = () -> new CloakroomSession(backend, visit, stored).resolveUser();
    return !read.get().equals(read.get());
  }

  private String resolveUser() {
    String shown = shownName;
    shownName = null;
    try {
      return Records.userOf(backend.settings().nameOf(this));
    } finally {
      shownName = shown;
    }
  }
}
