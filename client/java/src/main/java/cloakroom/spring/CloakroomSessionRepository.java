package cloakroom.spring;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongSupplier;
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
  /** The attribute by which Spring Security's session registry expires a session. */
  private static final String EXPIRED =
      "org.springframework.session.security.SpringSessionBackedSessionInformation.EXPIRED";

  private final Backend backend;
  private final Records records;

  CloakroomSessionRepository(Backend backend) {
    this.backend = backend;
    records = backend.records();
  }

  @Override
  public Session createSession() {
    Stored unsaved = Stored.unsaved(backend.ids().generate(), Map.of());
    var session = new CloakroomSession(backend, Visit.current(), unsaved);
    session.flush();
    return session;
  }

  /**
   * Stores the changes, and extends the session. They are dropped if the session has ended. A
   * listed session can only be expired, which ends it.
   *
   * @throws LoginRefusedException if the session may not get its new user
   */
  @Override
  public void save(Session session) {
    if (session instanceof CloakroomSession own) {
      own.save();
    } else if (Boolean.TRUE.equals(session.getAttribute(EXPIRED)) || session.isExpired()) {
      deleteById(session.getId());
    } else {
      Assert.isTrue(session.getAttributeNames().equals(Set.of(PRINCIPAL_NAME_INDEX_NAME)),
          "A listed session has no attributes to save: it can only be expired or deleted");
    }
  }

  /** Reads a session without extending it. For a listed id, it returns the stub. */
  @Override
  public Session findById(String id) {
    if (id == null) {
      return null;
    }
    ListedId listed = ListedId.parse(id);
    if (listed != null) {
      return records.list(listed.user(), listed.handle()).stream().filter(Device::current)
          .findAny().map(device -> stub(id, listed.user(), device)).orElse(null);
    }
    Visit visit = Visit.current();
    // Spring Security's filter for concurrent sessions looks up the one that was just read.
    boolean isRead = visit.isInFilters && visit.own != null && !visit.deadIds.contains(id)
        && visit.own.stored().handle() != null && visit.own.stored().id().equals(id);
    Stored stored = isRead ? visit.own.stored() : records.peek(id);
    if (stored == null) {
      stored = backend.oldKeys().move(records, id, List.of());
    }
    return stored == null ? null : new CloakroomSession(backend, visit, stored);
  }

  @Override
  public void deleteById(String id) {
    CloakroomSession own = Visit.current().own;
    boolean isOwn = own != null && (own.getId().equals(id) || own.stored().id().equals(id));
    Session session = isOwn ? own : findById(id);
    if (session instanceof CloakroomSession found) {
      backend.delete(found);
    } else if (session != null) {
      ListedId listed = ListedId.parse(id);
      backend.events().deleting(session, () -> endDevice(listed.user(), listed.handle()) ? 1 : 0);
    }
  }

  /**
   * Lists a user's sessions as stubs, whose only attribute is the principal name. The request's own
   * session has its real id. The others have ids that no browser can use.
   */
  @Override
  public Map<String, Session> findByIndexNameAndIndexValue(String indexName, String user) {
    Map<String, Session> sessions = new LinkedHashMap<>();
    if (PRINCIPAL_NAME_INDEX_NAME.equals(indexName) && StringUtils.hasLength(user)) {
      for (Device device : devices(user)) {
        String id = device.current()
            ? Visit.current().own.stored().id() : new ListedId(user, device.handle()).toString();
        sessions.put(id, stub(id, user, device));
      }
    }
    return sessions;
  }

  private static Session stub(String id, String user, Device device) {
    MapSession stub = new MapSession(id);
    stub.setAttribute(PRINCIPAL_NAME_INDEX_NAME, user);
    stub.setCreationTime(device.created());
    stub.setLastAccessedTime(device.seen());
    stub.setMaxInactiveInterval(Duration.between(device.seen(), device.deadline()));
    return stub;
  }

  /** Lists the user's sessions, the most recently used first. */
  public List<Device> devices(String user) {
    backend.oldKeys().idsOf(checked(user)).forEach(this::findById);
    return records.list(user, Visit.current().handleOf(user));
  }

  /** Logs out one device of the user, and returns whether it was logged in. */
  public boolean endDevice(String user, String handle) {
    Assert.notNull(handle, "The handle must not be null");
    return revoke(handle.equals(Visit.current().handleOf(user)), user, "HANDLE", 1, handle) > 0;
  }

  /** Logs out the user's devices except that of this request, and returns how many. */
  public long endOtherDevices(String user) {
    Visit visit = Visit.current();
    Assert.state(visit.own != null, "endOtherDevices needs a request that has used its session");
    String handle = visit.handleOf(user);
    return revokeAll(false, user, handle == null ? List.of() : List.of("EXCEPTHANDLE", handle));
  }

  /**
   * Logs the user out everywhere, and returns how many sessions have ended. To keep this request's
   * browser logged in, call {@code changeSessionId} afterwards.
   */
  public long endAllDevices(String user) {
    return revokeAll(Visit.current().handleOf(user) != null, user, List.of());
  }

  private long revokeAll(boolean endsOwn, String user, List<String> exception) {
    long count = revoke(endsOwn, user, "ALL", exception);
    Visit.current().revokedUsers.add(user);
    String ownId = Visit.current().own == null ? null : Visit.current().own.stored().id();
    backend.oldKeys().idsOf(user).stream().filter(id -> !id.equals(ownId))
        .forEach(backend.oldKeys()::delete); // for the workers that still read them
    return count;
  }

  private long revoke(boolean endsOwn, String user, Object... options) {
    LongSupplier command = () -> records.revoke(checked(user), options);
    if (!endsOwn) {
      return command.getAsLong();
    }
    Visit visit = Visit.current();
    backend.oldKeys().delete(visit.own.stored().id());
    long count = visit.endOwn(records, command);
    visit.own.end(CloakroomSession.State.REVOKED);
    return count;
  }

  /** Lists the user's ended sessions, the newest first. The namespace needs a history. */
  public List<EndedDevice> endedDevices(String user) {
    Reply reply = records.commands().inNamespace("ENDED", checked(user));
    return reply.list().stream().map(EndedDevice::of).toList();
  }

  /**
   * Tells why a user's session has ended. The namespace needs a history.
   *
   * @param id usually {@code request.getRequestedSessionId()}, which may be null
   */
  public Optional<EndedDevice> whyEnded(String id) {
    return Optional.ofNullable(id)
        .map(known -> records.commands().onToken("WHY", Records.tokenOf(known)))
        .filter(reply -> !reply.isNil()).map(EndedDevice::of);
  }

  private static String checked(String user) {
    Assert.hasLength(user, "The user must not be null or empty");
    return user;
  }
}
