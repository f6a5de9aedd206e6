package cloakroom.spring;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.springframework.session.SaveMode;
import org.springframework.util.Assert;

/** One save of a session's changes. It is safe to repeat after an error. */
final class Write {
  /** What the save does to the session's user. */
  private enum Step { CREATE, KEEP_USER, LOG_IN, END_LOGIN }

  private final CloakroomSession session;
  private final Backend backend;
  private final Visit visit;
  private final Stored read;
  private final Map<String, byte[]> changes;
  private final String user;
  private final Step step;
  private final boolean renews;

  /**
   * Plans a save.
   *
   * @param isEarly true before Spring's own save, when attributes may not be serializable yet
   */
  Write(Backend backend, CloakroomSession session, boolean isEarly) {
    this.backend = backend;
    this.session = session;
    visit = session.visit();
    read = session.stored();
    changes = changes(isEarly);
    user = userAfter(backend, session, changes.keySet());
    if (!user.isEmpty() && read.isExpiredLogin() && !session.hasFreshId()) {
      session.changeSessionId(); // An id that expireNow has ended must not be reused for a login.
    }
    renews = read.handle() != null && !session.getId().equals(read.id());
    if (read.handle() == null) {
      step = Step.CREATE;
    } else if (user.equals(read.user())) {
      step = Step.KEEP_USER;
    } else {
      step = read.user().isEmpty() ? Step.LOG_IN : Step.END_LOGIN;
    }
  }

  /** Returns the unsaved changes by field name. A null value deletes its field. */
  private Map<String, byte[]> changes(boolean isEarly) {
    boolean isNew = read.handle() == null;
    boolean savesReads = isNew || backend.settings().saveMode() != SaveMode.ON_SET_ATTRIBUTE;
    Map<String, byte[]> changed = session.attributes().changes(read, savesReads, isEarly);
    boolean appliesPending = read.fields().containsKey(Stored.PENDING) && !session.isListed();
    if (appliesPending) {
      changed.put(Stored.PENDING, null);
    }
    if (isNew) {
      changed.put(Stored.CREATED, Stored.digits(session.getCreationTime().toEpochMilli()));
    }
    long seconds = session.getMaxInactiveInterval().getSeconds();
    long storedSeconds = read.interval(backend.settings().timeout()).getSeconds();
    if (isNew || appliesPending || seconds != storedSeconds) {
      changed.put(Stored.INTERVAL, Stored.digits(seconds));
    }
    return changed;
  }

  /** Returns a session's user after the given fields change. */
  static String userAfter(Backend backend, CloakroomSession session, Set<String> changed) {
    Stored read = session.stored();
    boolean mayDiffer = read.handle() == null || changed.contains(Stored.PENDING)
        || Attributes.namesUser(changed) || Attributes.namesUser(session.attributes().assigned);
    String user = mayDiffer ? session.resolveUser() : read.user();
    boolean onlyNameDiffers = !user.equals(read.user()) && !user.isEmpty()
        && !read.user().isEmpty() && !changed.contains(PRINCIPAL_NAME_INDEX_NAME)
        && (!changed.contains(Security.CONTEXT) || session.attributes().hasSamePrincipal());
    return onlyNameDiffers && hasUnstableName(backend, read) ? read.user() : user;
  }

  /** Whether the principal's name differs on each read, as it does with {@code Object.toString}. */
  private static boolean hasUnstableName(Backend backend, Stored stored) {
    Supplier<String> read = () -> CloakroomSession.named(backend, stored, "").resolveUser();
    return !read.get().equals(read.get());
  }

  boolean isLogin() {
    return step != Step.KEEP_USER && !user.isEmpty();
  }

  /** Whether this is a visitor's new session, whose cookie could replace a newer one. */
  boolean isWithheld() {
    return step == Step.CREATE && user.isEmpty() && session.isOwn() && visit.isLate();
  }

  /** Whether this may just move a login to a new id, although that login has ended elsewhere. */
  boolean isCopyOfLostLogin() {
    return isLogin() && visit.hasLostLogin && !visit.hasCredential && !session.isListed();
  }

  /** Sends the commands that are needed, and returns false if the session has ended. */
  boolean send(boolean touches) {
    if (step == Step.KEEP_USER && !renews && !touches && changes.isEmpty()) {
      return true;
    }
    if (isLogin() && read.user().isEmpty() && session.isOwn()) {
      // The browser's earlier device ends first, so that it does not count toward a session limit.
      backend.remembered().forgetCookies(visit);
    }
    if (renews || step == Step.END_LOGIN) {
      backend.oldKeys().delete(read.id());
    }
    keepConcurrentChanges();
    prepareExpiry();
    String handle = renews ? renewAndSave() : save();
    if (handle == null) {
      return false;
    }
    if (step != Step.CREATE && !handle.equals(read.handle())) {
      // Publish no end event for the old handle: to Spring, this is still the same session.
      backend.events().known().end(read.handle());
    }
    store(new Stored(session.getId(), handle, user, read.version(),
        session.getLastAccessedTime(), read.fieldsAfter(changes)));
    return true;
  }

  /** Updates a listed session, and returns false if it has ended. */
  boolean sendByHandle(boolean touches) {
    Assert.isTrue(!isLogin(),
        "A listed session cannot get another principal name: delete the session instead");
    if (changes.containsKey(Stored.INTERVAL)) {
      // Start the new timeout now, as the user may have been active since the session was read.
      long seconds = Records.secondsOf(session.getMaxInactiveInterval());
      changes.put(Stored.PENDING, Stored.digits(Instant.now().plusSeconds(seconds).toEpochMilli()));
    } else if (user.isEmpty() && !read.fields().containsKey(Stored.PENDING)) {
      changes.put(Stored.PENDING, Stored.digits(Long.MAX_VALUE));
    }
    Records records = backend.records();
    if (!changes.isEmpty()) {
      long count = records.update(read.user(), List.of("HANDLE", read.handle()), changes);
      if (count == 0) {
        return false;
      }
      if (read.handle().equals(visit.handleOf(read.user()))) {
        visit.acceptUpdate(records, changes);
      }
    }
    if (touches) {
      records.commands().inNamespace("CHECK", "TOUCH", "USERS", 1, read.user(), read.handle());
    }
    session.setStored(read.withChanges(changes));
    return true;
  }

  private void store(Stored stored) {
    session.setStored(stored);
    backend.events().known().remember(stored);
  }

  /** Covers the saves that SEEN cannot protect, because they copy a session. */
  private void keepConcurrentChanges() {
    Reread source = session.isOwn() ? visit.ended : null;
    if (step == Step.END_LOGIN) {
      source = backend.records().reread(read);
    }
    if (source != null) {
      Map<String, byte[]> newer =
          source.concurrentChanges(read.fieldsAfter(changes), user, session.attributes());
      changes.putAll(newer);
      newer.keySet().forEach(session.attributes()::forget);
    }
    if (step == Step.KEEP_USER && session.isOwn()) {
      changes.keySet().removeAll(visit.updatedElsewhere);
    }
  }

  /** Writes the fields of {@link ExpiredSessions}. */
  private void prepareExpiry() {
    if (isLogin() || (renews && !user.isEmpty())) {
      changes.putAll(backend.expired().fieldsFor(session.getId()));
    }
    if (isLogin() && session.getAttribute(ExpiredSessions.ATTRIBUTE) != null) {
      session.attributes().forget(ExpiredSessions.ATTRIBUTE);
      Stream.of(ExpiredSessions.ATTRIBUTE, Stored.LOST_USER, Stored.LOST_CONTEXT)
          .forEach(field -> changes.put(field, null));
    }
  }

  /** SESSION.ROTATE also saves the changes, but it cannot end a login. */
  private String renewAndSave() {
    boolean endsLogin = step == Step.END_LOGIN;
    List<Object> options = endsLogin ? List.of() : List.of(options(), "ABS", Records.SECONDS_MAX);
    boolean isRenewed = keepingUpdates(
        seen -> backend.records().rotate(read, session.getId(), options, seen));
    if (!isRenewed) {
      return null;
    }
    visit.deadIds.add(read.id());
    store(read.withId(session.getId()));
    return endsLogin ? save() : read.handle();
  }

  private String save() {
    List<Object> options = options();
    if (step != Step.CREATE) {
      options.add(List.of("IFHANDLE", read.handle()));
    }
    if (replaces()) {
      options.add("REPLACE");
    }
    if ((step == Step.LOG_IN || step == Step.END_LOGIN) && session.hasFreshId()) {
      // RESTART lets the strict-login policy accept a login to a stored session. That is safe here,
      // because this request generated the session id.
      options.add("RESTART");
    }
    return keepingUpdates(
        seen -> backend.records().save(session.getId(), options, seen));
  }

  /** Whether all fields are sent, so that the data of two users never merge. */
  private boolean replaces() {
    return step == Step.CREATE || step == Step.END_LOGIN;
  }

  /** Adds SEEN if an update can conflict with the save. */
  private <T> T keepingUpdates(java.util.function.Function<List<Object>, T> command) {
    return step == Step.KEEP_USER && !user.isEmpty()
        ? backend.records().withSeen(read.version(), command) : command.apply(List.of());
  }

  private List<Object> options() {
    List<Object> options =
        new ArrayList<>(Records.changing(replaces() ? read.fieldsAfter(changes) : changes));
    if (step != Step.KEEP_USER || changes.containsKey(Stored.INTERVAL)) {
      options.add(List.of("IDLE", Records.secondsOf(session.getMaxInactiveInterval())));
    }
    if (isLogin()) {
      options.add(List.of("USER", user, visit.authAge(user)));
      options.add(session.isOwn() ? visit.meta() : List.of());
    } else if (step != Step.KEEP_USER) {
      options.add("LOGOUT");
    }
    return options;
  }
}
