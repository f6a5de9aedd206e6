package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import cloakroom.spring.link.Reply;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.Session;
import org.springframework.util.Assert;
import org.springframework.util.StringUtils;

/**
 * Keeps Spring's sessions in Cloakroom, and manages the devices of users. A user is a principal
 * name. An error of the server or the connection is a {@code DataAccessException}.
 */
public class CloakroomSessionRepository implements FindByIndexNameSessionRepository<Session> {
  private final Backend backend;
  private final Records records;
  private final Listings listings;

  CloakroomSessionRepository(Backend backend, BooleanSupplier hasStableIds) {
    this.backend = backend;
    records = backend.records();
    listings = new Listings(backend, hasStableIds);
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
    if (session instanceof CloakroomSession ours) {
      ours.save();
    } else {
      saveStub(session);
    }
  }

  private void saveStub(Session stub) {
    boolean isExpired =
        Boolean.TRUE.equals(stub.getAttribute(ExpiredSessions.ATTRIBUTE)) || stub.isExpired();
    if (isExpired) {
      deleteById(stub.getId());
      return;
    }
    Assert.isTrue(stub.getAttributeNames().equals(Set.of(PRINCIPAL_NAME_INDEX_NAME)),
        "A stub can only be expired or deleted. Saving it " + Permissions.NEEDS_UPDATE);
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
    if (listed != null) {
      return listings.find(listed, id);
    }
    RequestState requestState = RequestState.current();
    if (isOwnSessionInFilters(requestState, id)) {
      return copyOfOwnSession(requestState);
    }
    Stored stored = records.peek(id);
    if (stored == null) {
      stored = backend.oldKeys().migrate(records, id, new RequestState());
    }
    return stored == null ? null : new CloakroomSession(backend, requestState, stored);
  }

  /**
   * Spring Security's ConcurrentSessionFilter looks up the session that the request has just read.
   * That needs no second command.
   */
  private static boolean isOwnSessionInFilters(RequestState requestState, String id) {
    return requestState.isInFilters && requestState.ownsId(id)
        && requestState.ownSession.stored().isSaved()
        && !requestState.idsWithoutSession.contains(id);
  }

  private Session copyOfOwnSession(RequestState requestState) {
    Stored stored = requestState.ownSession.stored();
    if (!stored.isExpiredLogin()) {
      return new CloakroomSession(backend, requestState, stored);
    }
    String formerUser = new String(stored.fields().get(Stored.LOST_USER), UTF_8);
    return CloakroomSession.named(backend, stored, formerUser);
  }

  @Override
  public void deleteById(String id) {
    CloakroomSession own = RequestState.current().ownSession;
    boolean isOwn = own != null && (own.getId().equals(id) || own.stored().id().equals(id));
    if (isOwn) {
      backend.logouts().delete(own);
      return;
    }
    Session session = findById(id);
    if (session instanceof CloakroomSession ours) {
      backend.logouts().delete(ours);
    } else if (session != null) {
      backend.logouts().deleteListed(session, ListedId.parse(id));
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
    RequestState.current().listedUsers.add(userOf(name));
    List<Device> devices = devices(name);
    return listings.sessionsOf(name, devices);
  }

  /**
   * Begins this request's login now, so that only a later "log out everywhere" refuses it. Call it
   * after another service has reset the password, or just before you check one yourself. The
   * request can then log in even if its own session has ended.
   */
  public void beginLogin() {
    RequestState.current().beginLogin();
  }

  /**
   * Returns the seconds until a session ends, or nothing if there is none. It extends nothing, but
   * in an ordinary request it counts the extension that this request brings.
   *
   * @param id usually {@code request.getRequestedSessionId()}, which may be null
   */
  public OptionalLong endsIn(String id) {
    if (id == null) {
      return OptionalLong.empty();
    }
    RequestState requestState = RequestState.current();
    CloakroomSession own = requestState.ownSession;
    boolean isOwn = own != null && (own.getId().equals(id) || own.firstRead().id().equals(id));
    requestState.extendIfDue();
    Duration left = records.timeLeft(isOwn ? own.stored().id() : id);
    return left == null ? OptionalLong.empty() : OptionalLong.of(left.toSeconds());
  }

  /** Lists the user's sessions, most recently used first. */
  public List<Device> devices(String user) {
    RequestState.current().extendIfDue();
    String handle = RequestState.current().ownHandleOf(userOf(user));
    migrateSessionsOf(user);
    return records.list(userOf(user), handle);
  }

  /**
   * Sets and removes attributes in all of the user's sessions, and returns how many sessions have
   * the change. A null value removes its attribute. After an error, repeat the call. A session in
   * which the user acts as somebody else loses the attributes that the others get.
   *
   * @throws IllegalArgumentException for an attribute that names the user or belongs to the store
   */
  public long updateAllDevices(String user, Map<String, ?> set, Collection<String> remove) {
    Assert.isTrue(set != null && remove != null, "The attributes must not be null");
    RequestState requestState = RequestState.current();
    requestState.saveIfOwnerChanged(); // The update must reach a login of this request.
    final boolean includesOwn = requestState.ownHandleOf(userOf(user)) != null;
    Map<String, byte[]> changes = fieldsToUpdate(set, remove);
    migrateSessionsOf(user);
    long count = update(userOf(user), changes);
    if (includesOwn) {
      boolean isImpersonating = requestState.ownSession.stored().owner().isImpersonating();
      requestState.applyOwnUpdate(records, isImpersonating ? removalOf(changes) : changes);
    }
    return count;
  }

  private long update(String user, Map<String, byte[]> changes) {
    boolean setsNothing = changes.values().stream().allMatch(Objects::isNull);
    List<Device> devices = setsNothing ? List.of() : records.list(user, null);
    if (devices.stream().allMatch(device -> device.actingAs() == null)) {
      return records.update(user, List.of("ALL"), changes);
    }
    long count = 0;
    for (Device device : devices) {
      count += records.update(user, List.of("HANDLE", device.handle()),
          device.actingAs() == null ? changes : removalOf(changes));
    }
    return count;
  }

  private static Map<String, byte[]> removalOf(Map<String, byte[]> changes) {
    Map<String, byte[]> removal = new HashMap<>();
    changes.keySet().forEach(field -> removal.put(field, null));
    return removal;
  }

  /** Checks and serializes the attributes of an update. A null value deletes its field. */
  private Map<String, byte[]> fieldsToUpdate(Map<String, ?> set, Collection<String> remove) {
    Map<String, Object> values = new HashMap<>(set);
    for (String name : remove) {
      Assert.isNull(values.get(name), name + " is set and removed");
      values.put(name, null);
    }
    Assert.notEmpty(values, "updateAllDevices needs an attribute to set or remove");
    Set<Object> userAttributes = backend.settings().userAttributes();
    userAttributes.add(backend.users().impersonatorAttribute());
    Map<String, byte[]> changes = new HashMap<>();
    values.forEach((name, value) -> {
      checkUpdatable(name, userAttributes);
      byte[] bytes = value == null ? null : backend.serializer().serialize(value);
      changes.put(Stored.fieldOf(name), bytes);
    });
    return changes;
  }

  private static void checkUpdatable(String name, Set<Object> userAttributes) {
    Assert.notNull(name, "An attribute needs a name");
    Assert.isTrue(!userAttributes.contains(name), "updateAllDevices cannot change " + name
        + ", which names the user: change and save each session of findByPrincipalName");
    Assert.isTrue(!Stored.PRIVATE_FIELDS.contains(name) && !name.equals(ExpiredSessions.ATTRIBUTE),
        "updateAllDevices cannot change " + name + ", which belongs to the store");
  }

  /** Migrates the user's sessions that Spring's old index knows. Reading a session migrates it. */
  private void migrateSessionsOf(String user) {
    for (String id : backend.oldKeys().idsOf(user)) {
      findById(id);
    }
  }

  /** Logs out one device of the user, and returns whether it was logged in. */
  public boolean endDevice(String user, String handle) {
    return endDevice(user, handle, null);
  }

  /** Logs out one device, with a reason for the history. It is cut to 200 bytes, or may be null. */
  public boolean endDevice(String user, String handle, String reason) {
    Assert.notNull(handle, "The handle must not be null");
    long count = backend.logouts().revokeDevice(
        new ListedId(userOf(user), handle), orElse(reason, Logouts.DEVICE_LOGGED_OUT));
    return count > 0;
  }

  /**
   * Logs out the user's devices except that of this request, and returns how many. Copies of this
   * browser's remember cookie end too, so the response sets a new one.
   *
   * @throws IllegalStateException if the request's stored session has attributes but no user
   */
  public long endOtherDevices(String user) {
    return endOtherDevices(user, null);
  }

  /** Logs out the other devices, with a reason for the history, such as "password changed". */
  public long endOtherDevices(String user, String reason) {
    String detail = orElse(reason, "other devices logged out");
    RequestState requestState = RequestState.current();
    Assert.state(requestState.ownSession != null,
        "endOtherDevices needs a request that has used its session");
    String ownHandle = requestState.ownHandleOf(userOf(user));
    if (ownHandle == null) {
      long count = endAllDevices(user, detail);
      checkLoginIsKnown(requestState.ownSession, _ -> true);
      return count;
    }
    backend.rememberedDevices().keepCookiesAtRevocation(requestState);
    long count = records.revokeFor(detail, userOf(user), "ALL", "EXCEPTHANDLE", ownHandle);
    finishRevocation(user);
    backend.rememberedDevices().replaceOwnSecret(requestState);
    return count;
  }

  /**
   * Logs the user out everywhere, and returns how many sessions have ended. To keep this request's
   * browser logged in, call {@code changeSessionId} afterwards.
   *
   * @throws IllegalStateException if nothing has ended, the store has never seen a login, and the
   *     request's anonymous session has the user's name as an attribute
   */
  public long endAllDevices(String user) {
    return endAllDevices(user, null);
  }

  /** Logs the user out everywhere, with a reason for the history. */
  public long endAllDevices(String user, String reason) {
    long count = backend.logouts().revokeAll(userOf(user), orElse(reason, "logged out everywhere"));
    finishRevocation(user);
    CloakroomSession own = RequestState.current().ownSession;
    if (count == 0 && own != null && !records.hasSeenUser()) {
      checkLoginIsKnown(own, name -> user.equals(String.valueOf(own.<Object>getAttribute(name))));
    }
    return count;
  }

  private static void checkLoginIsKnown(CloakroomSession session, Predicate<String> mayNameUser) {
    Assert.state(!session.ownership().mayHideLogin(mayNameUser),
        "This session has data but no user, so the store cannot log out its devices. In place of "
        + "the option `user` of other stores, log in with Spring Security, or set the attribute "
        + "FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME");
  }

  private static String orElse(String reason, String usual) {
    return StringUtils.hasLength(reason) ? reason : usual;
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
    if (id == null) {
      return Optional.empty();
    }
    Reply reply = records.commands().onToken("WHY", Records.tokenOf(id));
    return reply.isNil() ? Optional.empty() : Optional.of(EndedDevice.of(reply));
  }

  private static String userOf(String name) {
    Assert.hasLength(name, "The user must not be null or empty");
    return Records.userOf(name);
  }
}
