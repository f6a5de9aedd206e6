package cloakroom.spring;

import cloakroom.spring.Stored.Reread;
import cloakroom.spring.Users.Owner;
import cloakroom.spring.link.Commands;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import org.springframework.dao.DataAccessException;
import org.springframework.session.SaveMode;
import org.springframework.util.Assert;

/**
 * The commands that store one session's changes. {@link #plan} decides the {@link SaveKind}, and
 * {@link #send} runs the one step for that kind. {@link Saver} handles the outcome.
 *
 * <p>Each step returns the session's handle, or null if the session has ended or another request
 * has replaced its id. The server finds that out: a SAVE of a stored session carries IFHANDLE, and
 * a ROTATE fails with NOSESSION. So a save never brings back a session that was logged out.
 *
 * <p>The session takes over the result of a command only when its reply has arrived. After an
 * error, it still has its changes and its new id, and the next save sends the command again.
 */
final class Write {
  /** What a save does to the session. A change of its user may come with a new id. */
  private enum SaveKind {
    /** The first save of an anonymous session. */
    CREATE,

    /** The first save of a session that has a user. */
    CREATE_WITH_LOGIN,

    /** A stored session keeps its id and its user, if it has one. */
    MERGE,

    /** A stored session gets a new id, and keeps its user, if it has one. */
    RENEW,

    /** A stored anonymous session gets a user. */
    LOG_IN,

    /** A user's session passes to another user. */
    SWITCH_USER,

    /** A user's session goes on anonymously. */
    REMOVE_USER
  }

  private static final String REPLACED_BY_LOGIN = "replaced by a login";

  private final Backend backend;
  private final CloakroomSession session;
  private final RequestState requestState;

  /** The session before this save. */
  private final Stored read;

  /** The fields to change. A null value deletes its field. */
  private final Map<String, byte[]> changes;

  /** The owner after this save. */
  private final Owner owner;

  /** The owner's user, or an empty string. */
  private final String user;

  /** What the server has about the login after this save. It is null until {@link #send}. */
  private Stored.Login login;

  private final SaveKind kind;

  /** Whether the application has called {@code changeSessionId} on a stored session. */
  private final boolean hasNewId;

  private Write(Backend backend, CloakroomSession session, Stored read,
      Map<String, byte[]> changes, Owner owner) {
    this.backend = backend;
    this.session = session;
    this.read = read;
    this.changes = changes;
    this.owner = owner;
    user = owner.user();
    requestState = session.requestState();
    hasNewId = read.isSaved() && !session.getId().equals(read.id());
    kind = classifySave();
  }

  /** Works out what a save must send. */
  static Write plan(Backend backend, CloakroomSession session, Saver.Timing timing) {
    session.ownership().settleImpersonator();
    Stored read = session.stored();
    Map<String, byte[]> changes = changedFields(backend.settings(), session, timing);
    Owner owner = session.ownership().ownerAfter(changes.keySet());
    if (!owner.user().isEmpty() && read.isExpiredLogin() && !session.hasFreshId()) {
      session.changeSessionId(); // An id that expireNow has ended must not be reused for a login.
    }
    return new Write(backend, session, read, changes, owner);
  }

  private SaveKind classifySave() {
    if (!read.isSaved()) {
      return user.isEmpty() ? SaveKind.CREATE : SaveKind.CREATE_WITH_LOGIN;
    }
    if (user.equals(read.user())) {
      return hasNewId ? SaveKind.RENEW : SaveKind.MERGE;
    }
    if (!read.hasUser()) {
      return SaveKind.LOG_IN;
    }
    return user.isEmpty() ? SaveKind.REMOVE_USER : SaveKind.SWITCH_USER;
  }

  /** Returns the changed attributes, and the private fields that change with them. */
  private static Map<String, byte[]> changedFields(
      Settings settings, CloakroomSession session, Saver.Timing timing) {
    Stored read = session.stored();
    Attributes attributes = session.attributes();
    boolean isNew = !read.isSaved();
    boolean savesReads = isNew || settings.saveMode() != SaveMode.ON_SET_ATTRIBUTE;
    Set<String> names = savesReads ? attributes.readOrAssigned() : attributes.assigned();
    Map<String, byte[]> changes = attributes.changes(names, read, timing);

    boolean appliesPendingChange = read.hasPendingChange() && !session.isListed();
    if (appliesPendingChange) {
      changes.put(Stored.PENDING, null);
    }
    if (isNew) {
      changes.put(Stored.CREATED, Stored.digits(session.getCreationTime().toEpochMilli()));
    }
    long seconds = session.getMaxInactiveInterval().getSeconds();
    long storedSeconds = read.interval(settings.timeout()).getSeconds();
    if (isNew || appliesPendingChange || seconds != storedSeconds) {
      changes.put(Stored.INTERVAL, Stored.digits(seconds));
    }
    return changes;
  }

  boolean isLogin() {
    return kind == SaveKind.CREATE_WITH_LOGIN || kind == SaveKind.LOG_IN || switchesUser();
  }

  boolean logsInAnonymousSession() {
    return kind == SaveKind.LOG_IN;
  }

  boolean switchesUser() {
    return kind == SaveKind.SWITCH_USER;
  }

  boolean removesUser() {
    return kind == SaveKind.REMOVE_USER;
  }

  boolean createsAnonymousSession() {
    return kind == SaveKind.CREATE;
  }

  /** Whether the save passes a customer's session to the employee who was acting as her. */
  boolean returnsToImpersonator() {
    return switchesUser() && session.ownership().returnsToImpersonator(owner);
  }

  /** Whether the save has nothing that the application has changed. */
  boolean isOnlyBookkeeping() {
    boolean keepsIdAndOwner = (kind == SaveKind.MERGE || kind == SaveKind.CREATE)
        && !session.needsExtending() && !session.isListed();
    return keepsIdAndOwner && !changesInterval() && changes.keySet().stream()
        .allMatch(field -> session.attributes().isBookkeeping(field, read));
  }

  /** Names what the application has changed, except at a login, logout or renewal. */
  Set<String> changesOfApplication() {
    Set<String> names = new TreeSet<>();
    boolean hasEndedLogin =
        requestState.previousSession != null || requestState.loginEndedElsewhere;
    if ((kind != SaveKind.MERGE && kind != SaveKind.CREATE) || session.isListed() || hasEndedLogin
        || requestState.hasCheckedCredential || !owner.equals(read.owner())) {
      return names;
    }
    changes.keySet().stream()
        .filter(field -> !session.attributes().isBookkeeping(field, read))
        .filter(field -> !Attributes.isSpringsOwn(field, read))
        .map(Stored::attributeOf).filter(Objects::nonNull).forEach(names::add);
    if (changesInterval()) {
      names.add("maxInactiveInterval");
    }
    return names;
  }

  private boolean changesInterval() {
    Duration interval = read.interval(backend.settings().timeout());
    return session.getMaxInactiveInterval().getSeconds() != interval.getSeconds();
  }

  /** Sends the commands. Returns false if the session has ended, or its id was replaced. */
  boolean send() {
    login = new Stored.Login(owner.actingAs(), label(), isLogin() ? 0 : read.login().authAtMs());
    if (session.isListed()) {
      return updateListedSession();
    }
    if (hasNothingToSend()) {
      extendIfDue();
      return true;
    }
    String handle;
    try {
      handle = runStep();
    } catch (DataAccessException error) {
      if (!Commands.isDiskFull(error) || !onlyExtends()) {
        throw error;
      }
      return true;
    }
    if (handle == null) {
      return false;
    }
    if (read.isSaved() && !handle.equals(read.handle())) {
      // Publish no end event for the old handle: to Spring, this is still the same session.
      backend.events().known().markEnded(read.handle());
    }
    backend.records().noteUser(user);
    setStored(new Stored(session.getId(), handle, user, read.version(),
        session.getLastAccessedTime(), read.fieldsAfter(changes), login));
    if (session.isOwn()) {
      requestState.markActive();
    }
    explainEndOfEarlierLogin();
    return true;
  }

  private void extendIfDue() {
    if (session.isOwn() && requestState.extension != null) {
      requestState.extendIfDue();
      setStored(session.stored());
    }
  }

  /** The history would otherwise show that the user has logged out. */
  private void explainEndOfEarlierLogin() {
    Reread previous = session.previousSession();
    if (switchesUser()) {
      backend.records().explain(session.getId(), REPLACED_BY_LOGIN);
    } else if (kind == SaveKind.CREATE_WITH_LOGIN && previous != null) {
      boolean isSameUser = previous.read().user().equals(user);
      backend.records().explain(
          previous.read().id(), isSameUser ? "session id replaced" : REPLACED_BY_LOGIN);
    }
  }

  private String runStep() {
    return switch (kind) {
      case CREATE -> create();
      case CREATE_WITH_LOGIN -> startNewSession();
      case MERGE -> merge();
      case RENEW -> renew();
      case LOG_IN -> logIn();
      case SWITCH_USER -> switchUser();
      case REMOVE_USER -> removeUser();
    };
  }

  private boolean hasNothingToSend() {
    return onlyExtends() && !session.needsExtending();
  }

  private boolean onlyExtends() {
    return kind == SaveKind.MERGE && changes.isEmpty() && metaChanges().isEmpty();
  }

  /** Stores a new anonymous session. */
  private String create() {
    applyConcurrentChanges(session.previousSession());
    return save(allFields(), idleTimeout(), "LOGOUT", "REPLACE");
  }

  /** Stores a login in a new session. */
  private String startNewSession() {
    endDevicesOfRememberCookies();
    applyConcurrentChanges(session.previousSession());
    addLoginFields();
    return save(allFields(), idleTimeout(), loginOptions(), "REPLACE");
  }

  /** Sends only what this request has changed, by the rule "saves merge". */
  private String merge() {
    applyConcurrentChanges(session.previousSession());
    skipFieldsUpdatedElsewhere();
    List<Object> options = mergeOptions();
    if (user.isEmpty()) {
      return save(options, ifHandle());
    }
    // SEEN upholds the rule "an update of all sessions stays". Only a user's sessions get updates.
    return save(options, ifHandle(), Records.seen(read));
  }

  /** Merges the changes, and gives the session its new id in the same command. */
  private String renew() {
    backend.oldKeys().delete(read.id());
    applyConcurrentChanges(session.previousSession());
    skipFieldsUpdatedElsewhere();
    if (user.isEmpty()) {
      return rotateSession(mergeOptions(), noAbsoluteTimeout());
    }
    changes.putAll(backend.expired().fieldsFor(session.getId()));
    List<Object> options = mergeOptions();
    return rotateSession(options, noAbsoluteTimeout(), Records.seen(read));
  }

  /** Gives an anonymous session its user. Spring Security has usually changed the id too. */
  private String logIn() {
    endDevicesOfRememberCookies();
    if (hasNewId) {
      backend.oldKeys().delete(read.id());
    }
    applyConcurrentChanges(session.previousSession());
    addLoginFields();
    List<Object> options = List.of(Records.changing(changes), idleTimeout(), loginOptions());
    if (hasNewId) {
      return rotateSession(options, noAbsoluteTimeout());
    }
    return save(options, ifHandle(), restartIfIdIsFresh());
  }

  private String switchUser() {
    backend.oldKeys().delete(read.id());
    Reread reread = backend.records().reread(read);
    applyConcurrentChanges(reread);
    addLoginFields();
    return endLogin(loginOptions());
  }

  private String removeUser() {
    backend.oldKeys().delete(read.id());
    Reread reread = backend.records().reread(read);
    applyConcurrentChanges(reread);
    return endLogin(List.of("LOGOUT"));
  }

  /**
   * Ends the session's login, and continues under a new handle. All fields are replaced, so that
   * the data of two users never merge. SESSION.ROTATE cannot end a login, so a new id takes a
   * command of its own.
   */
  private String endLogin(List<Object> userOptions) {
    assert read.hasUser() : "there is a login to end";
    if (hasNewId) {
      String handle = rotateSession();
      if (handle == null) {
        return null;
      }
    }
    return save(
        allFields(), idleTimeout(), userOptions, ifHandle(), "REPLACE", restartIfIdIsFresh());
  }

  /** Moves the session to its new id. The old id stops working at once. */
  private String rotateSession(Object... options) {
    assert hasNewId : "a rotation needs a new id";
    boolean isRotated = backend.records().rotate(read, session.getId(), options);
    if (!isRotated) {
      return null;
    }
    requestState.idsWithoutSession.add(read.id());
    // If a second command follows and fails, the next save must start from the new id.
    setStored(read.withId(session.getId()));
    return read.handle();
  }

  private String save(Object... options) {
    return backend.records().save(session.getId(), options);
  }

  /**
   * Changes a session by its handle, because a listing does not know its id. A logout or a new
   * timeout needs that id, so it is stored as a {@linkplain Stored#PENDING pending change}.
   */
  private boolean updateListedSession() {
    Assert.isTrue(!isLogin(),
        "A listed session cannot get another principal name: delete the session instead");
    addPendingChange();
    Records records = backend.records();
    if (!changes.isEmpty()) {
      List<Object> meta = Records.counted(
          "META", user.isEmpty() ? List.of(Records.logoutMeta(read.handle())) : metaChanges());
      long count = records.update(read.user(), List.of("HANDLE", read.handle(), meta), changes);
      if (count == 0) {
        return false;
      }
      if (read.handle().equals(requestState.ownHandleOf(read.user()))) {
        requestState.applyOwnUpdate(records, changes);
      }
    }
    if (session.needsExtending()) {
      records.extend(read.user(), read.handle());
    }
    session.setStored(read.withChanges(changes).withLogin(login));
    return true;
  }

  private void addPendingChange() {
    if (changes.containsKey(Stored.INTERVAL)) {
      // Start the new timeout now, as the user may have been active since the session was read.
      long seconds = Records.secondsOf(session.getMaxInactiveInterval());
      changes.put(Stored.PENDING, Stored.digits(Instant.now().plusSeconds(seconds).toEpochMilli()));
    } else if (user.isEmpty() && !read.hasPendingChange()) {
      changes.put(Stored.PENDING, Stored.digits(Stored.NO_DEADLINE));
    }
  }

  private void setStored(Stored stored) {
    session.setStored(stored);
    backend.events().known().track(stored);
  }

  /** Ends the browser's earlier device first, so that it does not count toward a session limit. */
  private void endDevicesOfRememberCookies() {
    if (session.isOwn()) {
      backend.rememberedDevices().endDevicesOfCookies(requestState);
    }
  }

  /**
   * Brings copied data up to date. Suppose that this request reads a session, another request takes
   * a role away, and this request then stores all that it has read. The role would be back, and
   * SEEN cannot prevent that, because the copy is a new session to the server.
   *
   * @param source the session from which the data come, or null to do nothing
   */
  private void applyConcurrentChanges(Reread source) {
    if (source == null) {
      return;
    }
    Map<String, byte[]> concurrent =
        source.concurrentChanges(read.fieldsAfter(changes), user, session.attributes());
    changes.putAll(concurrent);
    concurrent.keySet().forEach(session.attributes()::forget);
  }

  private void skipFieldsUpdatedElsewhere() {
    if (session.isOwn()) {
      changes.keySet().removeAll(requestState.updatedElsewhere);
    }
  }

  /** Prepares the login for {@link ExpiredSessions}, and clears the traces of an expired one. */
  private void addLoginFields() {
    changes.putAll(backend.expired().fieldsFor(session.getId()));
    if (session.getAttribute(ExpiredSessions.ATTRIBUTE) != null) {
      session.attributes().forget(ExpiredSessions.ATTRIBUTE);
      changes.put(ExpiredSessions.ATTRIBUTE, null);
      changes.put(Stored.LOST_USER, null);
      changes.put(Stored.LOST_CONTEXT, null);
    }
  }

  private List<Object> allFields() {
    return Records.changing(read.fieldsAfter(changes));
  }

  private List<Object> mergeOptions() {
    List<Object> options = new ArrayList<>(Records.changing(changes));
    if (changes.containsKey(Stored.INTERVAL)) {
      options.add(idleTimeout());
    }
    options.add(Records.counted("META", metaChanges()));
    return options;
  }

  private List<Object> loginOptions() {
    assert !user.isEmpty() : "a login has a user";
    List<Object> meta = new ArrayList<>(login.replacing(earlierLogin()));
    if (session.isOwn()) {
      meta.addAll(requestState.meta());
    }
    // The employee was last known to be logged in when the impersonation began.
    List<Object> age = returnsToImpersonator()
        ? List.of("AUTHAT", read.login().authAtMs()) : requestState.authAgeOption(user);
    return List.of("USER", user, age, Records.counted("META", meta));
  }

  /** The customer's login goes with its meta, as another tab may have left the impersonation. */
  private List<Object> metaChanges() {
    boolean storesCustomer = owner.isImpersonating() && Attributes.namesUser(changes.keySet());
    Stored.Login old = read.login();
    return login.changesFrom(storesCustomer ? new Stored.Login("", old.label(), 0) : old);
  }

  /** Returns the stored login. For a new session, it is the user's login that this one copies. */
  private Stored.Login earlierLogin() {
    Reread previous = session.previousSession();
    boolean isCopy = !read.isSaved() && previous != null && previous.read().user().equals(user);
    return isCopy ? previous.read().login() : read.login();
  }

  /** Asks the application for the label at each login, also by the same user or by her cookie. */
  private String label() {
    if (user.isEmpty()) {
      return "";
    }
    String earlier = switchesUser() ? "" : earlierLogin().label();
    boolean logsInAgain = changes.containsKey(Security.CONTEXT) && !read.owner().isImpersonating()
        && (hasNewId || requestState.rememberedLogin != null);
    boolean asks =
        owner.isImpersonating() ? isLogin() && earlier.isEmpty() : isLogin() || logsInAgain;
    String label = asks ? backend.users().labelOf(session, owner) : "";
    return label.isEmpty() ? earlier : label;
  }

  private List<Object> idleTimeout() {
    return List.of("IDLE", Records.secondsOf(session.getMaxInactiveInterval()));
  }

  /** Spring's sessions end only when they are idle. */
  private static List<Object> noAbsoluteTimeout() {
    return List.of("ABS", Records.SECONDS_MAX);
  }

  /** Makes a SAVE do nothing unless the id still opens the very session that was read. */
  private List<Object> ifHandle() {
    assert read.isSaved() : "only a stored session has a handle";
    return List.of("IFHANDLE", read.handle());
  }

  /**
   * The policy strict-login refuses a login that keeps its id, because an attacker may have chosen
   * that id. RESTART lifts this check, which is safe if this request has generated the id.
   */
  private List<Object> restartIfIdIsFresh() {
    return session.hasFreshId() ? List.of("RESTART") : List.of();
  }
}
