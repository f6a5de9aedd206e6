package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiFunction;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.apache.commons.logging.LogFactory;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.MapSession;
import org.springframework.session.Session;
import org.springframework.util.Assert;
import org.springframework.util.StringUtils;

/**
 * Keeps Spring's sessions in Cloakroom, and manages the devices of users. A user is a principal
 * name. An error of the server or the connection is a {@code DataAccessException}.
 */
public class CloakroomSessionRepository implements FindByIndexNameSessionRepository<Session> {
  /**
   * The Spring filter method that looks up a cookie's session. An application may pass this
   * repository directly to that filter.
   */
  private static final String COOKIE_LOOKUP = "org.springframework.session.web.http."
      + "SessionRepositoryFilter$SessionRepositoryRequestWrapper.getRequestedSession";

  /**
   * The Spring Security method that enforces the session limit. It needs the current session's real
   * id to recognize a repeated login from the same browser.
   */
  private static final String SESSION_LIMIT = "org.springframework.security.web.authentication."
      + "session.ConcurrentSessionControlAuthenticationStrategy.onAuthentication";

  private final Backend backend;
  private final Records records;
  private final BooleanSupplier hasStableIds;
  private final AtomicBoolean hasWarned = new AtomicBoolean();

  CloakroomSessionRepository(Backend backend, BooleanSupplier hasStableIds) {
    this.hasStableIds = hasStableIds;
    this.backend = backend;
    records = backend.records();
  }

  @Override
  public Session createSession() {
    Stored unsaved = Stored.unsaved(backend.settings().ids().generate(), Map.of());
    var session = new CloakroomSession(backend, RequestState.current(), unsaved);
    session.saveIfImmediate();
    return session;
  }

  /**
   * Saves the changes, and extends the session unless it came from a listing. Changes to an ended
   * session are dropped. A stub session only supports being expired, which ends it.
   *
   * @throws LoginRefusedException if the server rejects the login
   */
  @Override
  public void save(Session session) {
    if (session instanceof CloakroomSession own) {
      own.save();
    } else if (Boolean.TRUE.equals(session.getAttribute(ExpiredSessions.ATTRIBUTE))
        || session.isExpired()) {
      deleteById(session.getId());
    } else {
      Assert.isTrue(session.getAttributeNames().equals(Set.of(PRINCIPAL_NAME_INDEX_NAME)),
          "A stub can only be expired or deleted. Saving it " + Compat.NEEDS_UPDATE);
    }
  }

  /**
   * Reads a session without extending it. An id from a listing is not secret, so it must not be
   * used for authentication.
   */
  @Override
  public Session findById(String id) {
    if (id == null) {
      return null;
    }
    ListedId listed = ListedId.parse(id);
    RequestState visit = RequestState.current();
    if (listed != null) {
      if (isCalledBy(COOKIE_LOOKUP)) {
        return null;
      }
      Supplier<Session> stub = () -> records.list(listed.user(), listed.handle()).stream()
          .filter(Device::current).findAny().map(device -> stub(id, listed.user(), device))
          .orElse(null);
      // Give servlet filters only a stub session, unless the request has listed this user's
      // sessions: a filter might otherwise authenticate the request by a public id that the client
      // sent.
      return visit.isInFilters && !visit.listedUsers.contains(listed.user())
          ? stub.get() : orStubs(() -> read(listed, id, listed.user()), stub);
    }
    // Spring Security's ConcurrentSessionFilter looks up the session that was just read.
    boolean isRead = visit.isInFilters && visit.ownSession != null && !visit.idsWithoutSession.contains(id)
        && visit.ownSession.stored().handle() != null && visit.ownSession.stored().id().equals(id);
    Stored stored = isRead ? visit.ownSession.stored() : records.peek(id);
    if (stored == null) {
      stored = backend.oldKeys().migrate(records, id, List.of());
    }
    if (stored != null && stored.isExpiredLogin() && isRead) {
      String name = new String(stored.fields().get(Stored.LOST_USER), UTF_8);
      return CloakroomSession.named(backend, stored, name);
    }
    return stored == null ? null : new CloakroomSession(backend, visit, stored);
  }

  @Override
  public void deleteById(String id) {
    CloakroomSession own = RequestState.current().ownSession;
    boolean isOwn = own != null && (own.getId().equals(id) || own.stored().id().equals(id));
    Session session = isOwn ? own : findById(id);
    if (session instanceof CloakroomSession found) {
      backend.logouts().delete(found);
    } else if (session != null) {
      ListedId listed = ListedId.parse(id);
      backend.events().deleting(session, listed.handle(), () -> backend.logouts().revokeDevice(listed));
    }
  }

  /**
   * Lists a user's sessions under public ids that do not work as cookies. The request's own session
   * has its real id, unless {@code cloakroom.session.stable-listed-ids} is on.
   */
  @Override
  public Map<String, Session> findByIndexNameAndIndexValue(String indexName, String name) {
    if (!PRINCIPAL_NAME_INDEX_NAME.equals(indexName) || !StringUtils.hasLength(name)) {
      return new LinkedHashMap<>();
    }
    String user = userOf(name);
    RequestState.current().listedUsers.add(user);
    boolean isForLimit =
        (hasStableIds.getAsBoolean() || backend.rememberedDevices().isUsed()) && isCalledBy(SESSION_LIMIT);
    Map<String, Device> devices = new LinkedHashMap<>();
    for (Device device : devices(name)) {
      var listed = new ListedId(user, device.handle());
      if (device.current() && (isForLimit || !hasStableIds.getAsBoolean())) {
        devices.put(RequestState.current().ownSession.stored().id(), device);
      } else if (!isForLimit || countsTowardLimit(listed)) {
        devices.put(listed.toString(), device);
      }
    }
    return orStubs(
        () -> byId(devices, (id, each) -> read(new ListedId(user, each.handle()), id, name)),
        () -> byId(devices, (id, each) -> stub(id, name, each)));
  }

  /** Spring's limit counts neither a timed-out remembered device nor the one that is logging in. */
  private boolean countsTowardLimit(ListedId device) {
    return !backend.rememberedDevices().isUsed() || (!RequestState.current().isAboutToResume(device)
        && !records.marks(List.of(List.of(device.user(), device.handle()))).get(0).isNil());
  }

  private static Map<String, Session> byId(
      Map<String, Device> devices, BiFunction<String, Device, Session> sessionOf) {
    Map<String, Session> sessions = new LinkedHashMap<>();
    devices.forEach(
        (id, device) -> sessions.computeIfAbsent(id, same -> sessionOf.apply(id, device)));
    return sessions;
  }

  private static boolean isCalledBy(String method) {
    return StackWalker.getInstance().walk(frames -> frames.anyMatch(frame ->
        method.startsWith(frame.getClassName()) && method.endsWith(frame.getMethodName())));
  }

  private Session read(ListedId listed, String id, String name) {
    Stored stored = records.read(listed, id);
    var session = stored == null ? null : CloakroomSession.named(backend, stored, name);
    return session == null || session.hasPendingLogout() ? null : session;
  }

  /**
   * Falls back to stub sessions, which hold only the user name and timestamps, if SESSION.READ is
   * unavailable. Each call tries the command again, so that a server upgrade or a new permission
   * needs no restart.
   */
  private <T> T orStubs(Supplier<T> sessions, Supplier<T> stubs) {
    return Compat.ifAvailable(sessions, () -> {
      boolean isFirst = !hasWarned.getAndSet(true);
      if (isFirst) {
        LogFactory.getLog(getClass())
            .warn("Sessions are listed as stubs. Reading their attributes " + Compat.NEEDS_UPDATE);
      }
      return stubs.get();
    });
  }

  private static Session stub(String id, String user, Device device) {
    MapSession stub = new MapSession(id);
    stub.setAttribute(PRINCIPAL_NAME_INDEX_NAME, user);
    stub.setCreationTime(device.created());
    stub.setLastAccessedTime(device.seen());
    stub.setMaxInactiveInterval(Duration.between(device.seen(), device.deadline()));
    return stub;
  }

  /**
   * Begins this request's login now, so that only a later "log out everywhere" refuses it. Call it
   * after another service has reset the password, or just before you check one yourself. The
   * request can then log in even if its own session has ended.
   */
  public void beginLogin() {
    RequestState.current().beginLogin();
  }

  /** Lists the user's sessions, most recently used first. */
  public List<Device> devices(String user) {
    String handle = RequestState.current().ownHandleOf(userOf(user));
    backend.oldKeys().idsOf(user).forEach(this::findById);
    return records.list(userOf(user), handle);
  }

  /**
   * Sets and removes attributes in all of the user's sessions, and returns how many sessions have
   * the change. A null value removes its attribute. After an error, repeat the call.
   *
   * @throws IllegalArgumentException for an attribute that names the user or belongs to the store
   */
  public long updateAllDevices(String user, Map<String, ?> set, Collection<String> remove) {
    Assert.isTrue(set != null && remove != null, "The attributes must not be null");
    RequestState.current().saveIfUserChanged();
    final boolean changesOwn = RequestState.current().ownHandleOf(userOf(user)) != null;
    Map<String, Object> values = new HashMap<>(set);
    remove.forEach(name -> Assert.isNull(values.put(name, null), name + " is set and removed"));
    Assert.notEmpty(values, "updateAllDevices needs an attribute to set or remove");
    Set<Object> userAttributes = backend.settings().userAttributes();
    Map<String, byte[]> changes = new HashMap<>();
    values.forEach((name, value) -> {
      Assert.notNull(name, "An attribute needs a name");
      Assert.isTrue(!userAttributes.contains(name), "updateAllDevices cannot change " + name
          + ", which names the user: change and save each session of findByPrincipalName");
      Assert.isTrue(!Stored.PRIVATE_FIELDS.contains(name) && !name.equals(ExpiredSessions.ATTRIBUTE),
          "updateAllDevices cannot change " + name + ", which belongs to the store");
      byte[] bytes = value == null ? null : backend.serializer().serialize(value);
      changes.put(Stored.fieldOf(name), bytes);
    });
    backend.oldKeys().idsOf(user).forEach(this::findById);
    long count = records.update(userOf(user), List.of("ALL"), changes);
    if (changesOwn) {
      RequestState.current().applyOwnUpdate(records, changes);
    }
    return count;
  }

  /** Logs out one device of the user, and returns whether it was logged in. */
  public boolean endDevice(String user, String handle) {
    Assert.notNull(handle, "The handle must not be null");
    return backend.logouts().revokeDevice(new ListedId(userOf(user), handle)) > 0;
  }

  /** Logs out the user's devices except that of this request, and returns how many. */
  public long endOtherDevices(String user) {
    RequestState requestState = RequestState.current();
    Assert.state(requestState.ownSession != null,
        "endOtherDevices needs a request that has used its session");
    String ownHandle = requestState.ownHandleOf(userOf(user));
    if (ownHandle == null) {
      return endAllDevices(user);
    }
    long count = records.revoke(userOf(user), "ALL", "EXCEPTHANDLE", ownHandle);
    finishRevocation(user);
    backend.rememberedDevices().renewUnlinkedCookies(requestState);
    return count;
  }

  /**
   * Logs the user out everywhere, and returns how many sessions have ended. To keep this request's
   * browser logged in, call {@code changeSessionId} afterwards.
   */
  public long endAllDevices(String user) {
    long count = backend.logouts().revokeAll(userOf(user));
    finishRevocation(user);
    return count;
  }

  private void finishRevocation(String user) {
    RequestState requestState = RequestState.current();
    requestState.revokedUsers.add(userOf(user));
    // Delete the old Redis keys too, because workers that use Spring's store still read them.
    for (String id : backend.oldKeys().idsOf(user)) {
      if (!requestState.ownsId(id)) {
        backend.oldKeys().delete(id);
      }
    }
  }

  /** Lists the user's ended sessions, newest first. Requires the {@code history} policy. */
  public List<EndedDevice> endedDevices(String user) {
    Reply reply = records.commands().inNamespace("ENDED", userOf(user));
    return reply.list().stream().map(EndedDevice::of).toList();
  }

  /**
   * Returns why a user's session ended. Requires the {@code history} policy.
   *
   * @param id usually {@code request.getRequestedSessionId()}, which may be null
   */
  public Optional<EndedDevice> whyEnded(String id) {
    return Optional.ofNullable(id)
        .map(known -> records.commands().onToken("WHY", Records.tokenOf(known)))
        .filter(reply -> !reply.isNil()).map(EndedDevice::of);
  }

  private static String userOf(String name) {
    Assert.hasLength(name, "The user must not be null or empty");
    return Records.userOf(name);
  }
}
