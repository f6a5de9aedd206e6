package cloakroom.spring;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.springframework.dao.DataAccessException;
import org.springframework.security.authentication.LockedException;
import org.springframework.security.core.context.SecurityContextHolder;
import org.springframework.security.web.authentication.session.SessionAuthenticationException;
import org.springframework.session.FlushMode;
import org.springframework.session.SaveMode;
import org.springframework.session.Session;
import org.springframework.session.events.SessionCreatedEvent;

/** A session with its unsaved changes. They go only to the session that was read. */
final class CloakroomSession implements Session {
  private static final String SECURITY_CONTEXT = "SPRING_SECURITY_CONTEXT";

  /** Only a live session is saved. The last two states result from its own request's calls. */
  enum State { LIVE, ENDED, DELETED, REVOKED }

  private final Backend backend;
  private final Visit visit;
  private final Instant created;
  private Stored stored;
  private State state = State.LIVE;
  private String id;
  private Duration interval;
  private Instant accessed;

  /** The attributes that were deserialized or set, with null for one that was removed. */
  private final Map<String, Object> values = new HashMap<>();

  private final Set<String> assigned = new HashSet<>();

  /** Whether this object has generated the id, so that nobody can have planted it. */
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

  @Override
  public String getId() {
    return id;
  }

  @Override
  public String changeSessionId() {
    id = backend.ids().generate();
    hasFreshId = true;
    if (state == State.REVOKED) { // as after a change of the password
      stored = Stored.unsaved(id, stored.fields());
      state = State.LIVE;
    }
    return id;
  }

  @Override
  @SuppressWarnings("unchecked")
  public <T> T getAttribute(String name) {
    if (name != null && !values.containsKey(name)) {
      byte[] bytes = stored.fields().get(Stored.fieldOf(name));
      if (bytes != null) {
        values.put(name, backend.serializer().deserialize(bytes));
      }
    }
    return (T) values.get(name);
  }

  @Override
  public Set<String> getAttributeNames() {
    Set<String> names = new HashSet<>(values.keySet());
    stored.fields().keySet().forEach(field -> names.add(Stored.attributeOf(field)));
    names.removeIf(name -> name == null || values.getOrDefault(name, name) == null);
    return names;
  }

  @Override
  public void setAttribute(String name, Object value) {
    values.put(Objects.requireNonNull(name, "an attribute needs a name"), value);
    assigned.add(name);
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
    needsTouch = visit.own != this; // the read of a browser's session has extended it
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

  boolean hasUnsavedLogin() {
    return !assigned.isEmpty() && !user(assigned).equals(stored.user());
  }

  void flush() {
    if (backend.flushMode() == FlushMode.IMMEDIATE && interval.getSeconds() != 0) {
      save();
    }
  }

  void save() {
    if (state == State.LIVE && (interval.getSeconds() == 0 || isBackdated)) {
      backend.delete(this);
    }
    try {
      if (state == State.LIVE && !write()) {
        state = State.ENDED;
      }
    } catch (DataAccessException error) {
      handle(error);
    }
    if (state != State.LIVE) {
      id = stored.id(); // the browser keeps its cookie, which another request may have renewed
    }
  }

  /** Spring saves again on its way to the error page, which must not meet a refusal again. */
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
    boolean hasContext = visit.own == this && values.get(SECURITY_CONTEXT) != null;
    discardChanges();
    throw hasContext && refusal != error ? Security.fail(refusal, visit.isInFilters) : refusal;
  }

  private void discardChanges() {
    id = stored.id();
    interval = Duration.ofSeconds(stored.number(Stored.INTERVAL, backend.timeout().getSeconds()));
    values.clear();
    assigned.clear();
  }

  /** Returns false if the write is dropped. After an error, it can be repeated. */
  private boolean write() {
    Map<String, byte[]> changes = changes();
    String user = user(changes.keySet());
    boolean isNew = stored.handle() == null;
    boolean relabels = isNew || !user.equals(stored.user());
    boolean endsLogin = relabels && !stored.user().isEmpty();
    boolean renews = !isNew && !id.equals(stored.id());
    if (!relabels && !renews && !needsTouch && changes.isEmpty()) {
      return true;
    }
    if (relabels && !user.isEmpty() && visit.hasLostLogin) {
      return false;
    }
    if (renews || endsLogin) {
      backend.oldKeys().delete(stored.id());
    }
    Map<String, byte[]> fields = stored.fieldsAfter(changes);
    boolean replaces = isNew || endsLogin; // the data of two users never merge
    List<Object> options = new ArrayList<>(Records.changing(replaces ? fields : changes));
    if (relabels || changes.containsKey(Stored.INTERVAL)) {
      options.add(List.of("IDLE", Records.secondsOf(interval)));
    }
    if (relabels) {
      options.add(user.isEmpty() ? "LOGOUT" : List.of("USER", user, visit.authAt(user)));
      options.add(user.isEmpty() || visit.own != this ? List.of() : visit.meta());
    }
    if (renews && !renew(endsLogin ? List.of() : List.of(options, "ABS", Records.SECONDS_MAX))) {
      return false;
    }
    String handle = stored.handle();
    if (!renews || endsLogin) {
      options.add(isNew ? List.of() : List.of("IFHANDLE", handle));
      options.add(replaces ? "REPLACE" : List.of());
      // A restart lets strict-login accept a login under an id that an earlier flush has stored.
      options.add(relabels && !isNew && hasFreshId ? "RESTART" : List.of());
      handle = backend.records().save(id, options);
    }
    if (handle == null) {
      return false;
    }
    stored = new Stored(id, handle, user, stored.version(), accessed, fields);
    assigned.clear();
    needsTouch = false;
    if (isNew) {
      backend.events().publish(new SessionCreatedEvent(backend.events(), this));
      return write(); // what the listeners have changed
    }
    return true;
  }

  private boolean renew(List<Object> options) {
    if (!backend.records().rotate(stored, id, options)) {
      return false;
    }
    visit.deadIds.add(stored.id());
    stored = new Stored(
        id, stored.handle(), stored.user(), stored.version(), accessed, stored.fields());
    return true;
  }

  /** By field, with null for one to delete. */
  private Map<String, byte[]> changes() {
    Map<String, byte[]> changes = new HashMap<>();
    boolean isNew = stored.handle() == null;
    boolean savesReads = isNew || backend.saveMode() != SaveMode.ON_SET_ATTRIBUTE;
    for (String name : savesReads ? values.keySet() : assigned) {
      Object value = values.get(name);
      byte[] bytes = value == null ? null : backend.serializer().serialize(value);
      String field = Stored.fieldOf(name);
      if (assigned.contains(name) || !Arrays.equals(bytes, stored.fields().get(field))) {
        changes.put(field, bytes);
      }
    }
    if (isNew) {
      changes.put(Stored.CREATED, Stored.digits(created.toEpochMilli()));
    }
    long seconds = interval.getSeconds();
    if (isNew || seconds != stored.number(Stored.INTERVAL, backend.timeout().getSeconds())) {
      changes.put(Stored.INTERVAL, Stored.digits(seconds));
    }
    return changes;
  }

  /** The user after a change of these attributes. Spring updates its index on the same two. */
  private String user(Set<String> changed) {
    boolean mayDiffer = stored.handle() == null
        || changed.contains(SECURITY_CONTEXT) || changed.contains(PRINCIPAL_NAME_INDEX_NAME);
    return mayDiffer ? backend.userOf().apply(this) : stored.user();
  }

  /** Is loaded only if the application has Spring Security. */
  private static final class Security {
    /** Its filters pass an AuthenticationException to their failure handler. */
    static RuntimeException fail(RuntimeException refusal, boolean isInFilters) {
      SecurityContextHolder.clearContext();
      if (!isInFilters) {
        return refusal;
      }
      RuntimeException failure = refusal instanceof UserBlockedException
          ? new LockedException(refusal.getMessage())
          : new SessionAuthenticationException(refusal.getMessage());
      failure.initCause(refusal);
      return failure;
    }
  }
}
