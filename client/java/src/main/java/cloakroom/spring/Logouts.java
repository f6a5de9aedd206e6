package cloakroom.spring;

import cloakroom.spring.Stored.Reread;
import java.util.function.LongSupplier;
import org.springframework.dao.DataAccessException;
import org.springframework.session.Session;

/**
 * Ends sessions, and records it in the request's state if its own session is among them. A logout
 * that only removes the user from a session is a save, and so belongs to {@link Write}.
 */
record Logouts(Backend backend) {
  static final String DEVICE_LOGGED_OUT = "device logged out";
  private static final String EXPIRED = "expired by Spring Security";

  /** Deletes the session by its stored id, ignoring any new id that has not been saved yet. */
  void delete(CloakroomSession session) {
    Stored stored = session.stored();
    ListedId listed = ListedId.parse(stored.id());
    if (listed != null) {
      deleteListed(session, listed);
    } else if (stored.isSaved()) {
      deleteStored(session);
    }
    session.markDeleted();
    RequestState.current().idsWithoutSession.add(stored.id());
  }

  /** Ends a session that {@code expireNow} has marked, with that reason in the history. */
  void expire(CloakroomSession session) {
    Stored stored = session.stored();
    backend.expired().leaveNotice(stored, session.getMaxInactiveInterval());
    delete(session);
    if (ListedId.parse(stored.id()) == null) {
      backend.records().explain(stored.id(), EXPIRED);
    }
  }

  /** Deletes a session from a listing, which may be a stub. */
  void deleteListed(Session session, ListedId listed) {
    assert listed != null : "the session has a listed id";
    boolean isExpired = Boolean.TRUE.equals(session.getAttribute(ExpiredSessions.ATTRIBUTE));
    String reason = isExpired ? EXPIRED : DEVICE_LOGGED_OUT;
    backend.events().deleting(session, listed.handle(), () -> revokeDevice(listed, reason));
  }

  private void deleteStored(CloakroomSession session) {
    RequestState requestState = RequestState.current();
    Stored stored = session.stored();
    Records records = backend.records();
    backend.oldKeys().delete(stored.id());
    // The application may have read the request's session a second time, into another object.
    boolean isOwn = requestState.ownsId(stored.id());
    if (stored.isExpiredLogin()) {
      records.destroy(stored.id()); // expireNow has already published the session's event.
    } else if (isOwn) {
      backend.events().deleting(session, stored.handle(), () -> endOwnSession(this::logOut));
    } else {
      backend.events().deleting(session, stored.handle(), () -> records.destroy(stored.id()));
    }
    if (isOwn) {
      requestState.ownSession.markDeleted();
    }
  }

  /** Ends the request's own session, and returns how many sessions that has ended. */
  private long logOut() {
    RequestState requestState = RequestState.current();
    Stored stored = requestState.ownSession.stored();
    long count = backend.records().destroy(stored.id());
    if (count > 0 || requestState.ownSession.wasEndedByItsRequest()) {
      return count;
    }
    // The id has ended since this request read it. Another tab may have resumed the device with a
    // remember cookie, which gives it a new id. By the rule "a logout ends all ids", that ends too.
    if (stored.hasUser()) {
      count = backend.records().destroyByHandle(stored);
    }
    if (count == 0) {
      // The browser may have logged in again since, so the response must not delete its cookie.
      requestState.cookieId = RequestState.CookieId.REPLACED;
    }
    return count;
  }

  /** Ends one device, and returns how many sessions that has ended. */
  long revokeDevice(ListedId device, String reason) {
    LongSupplier command =
        () -> backend.records().revokeFor(reason, device.user(), "HANDLE", 1, device.handle());
    if (RequestState.current().isOwnDevice(device)) {
      return revokeOwnSession(command);
    }
    return command.getAsLong();
  }

  /** Logs a user out everywhere, and returns how many sessions that has ended. */
  long revokeAll(String user, String reason) {
    LongSupplier command = () -> backend.records().revokeFor(reason, user, "ALL");
    boolean includesOwn = RequestState.current().ownHandleOf(user) != null;
    if (includesOwn) {
      backend.rememberedDevices().keepCookiesAtRevocation(RequestState.current());
      return revokeOwnSession(command);
    }
    return command.getAsLong();
  }

  private long revokeOwnSession(LongSupplier command) {
    RequestState requestState = RequestState.current();
    backend.oldKeys().delete(requestState.ownSession.stored().id());
    long count = endOwnSession(command);
    requestState.ownSession.markRevoked();
    return count;
  }

  /**
   * Runs a command that ends the request's own session, and returns the command's count.
   *
   * <p>The request may go on to copy the session's data, login included, into a new session. So a
   * user's session is read one last time, and the copy gets its concurrent changes. If the login
   * turns out to have ended already, {@link Saver} drops the copy. The remember cookie, which
   * ends with the session, is kept for the copy too.
   */
  private long endOwnSession(LongSupplier command) {
    RequestState requestState = RequestState.current();
    CloakroomSession own = requestState.ownSession;
    assert own != null : "the request has a session";
    if (!own.stored().hasUser() || own.wasEndedByItsRequest()) {
      return command.getAsLong();
    }
    backend.rememberedDevices().keepCookies(requestState);
    Reread previous = tryReread(own.stored());
    if (previous != null) {
      previous.updated().addAll(requestState.updatedElsewhere);
      requestState.previousSession = previous;
    }
    long count = command.getAsLong();
    if (previous == null || count == 0) {
      requestState.loginEndedElsewhere = true;
    }
    return count;
  }

  /** Returns null if the session has ended, or cannot be read. */
  private Reread tryReread(Stored stored) {
    try {
      return backend.records().reread(stored);
    } catch (DataAccessException unknown) {
      // Attempt the logout despite the error, because the browser is about to lose its cookie.
      return null;
    }
  }
}
