package cloakroom.spring;

import cloakroom.spring.link.Commands;
import java.util.Map;
import java.util.Set;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.dao.DataAccessException;
import org.springframework.session.events.SessionCreatedEvent;

/**
 * One save of a session, from Spring's call to its outcome. {@link Write} has the commands. This
 * class decides whether they are sent, and what follows if the session has ended ({@link
 * #saveEndedSession}) or a command fails ({@link #handleFailure}).
 */
record Saver(Backend backend, CloakroomSession session, Saver.Timing timing) {
  /** Who has asked for a save. */
  enum Timing {
    /** Spring or the application. */
    REGULAR,

    /**
     * The store, to learn whether a login is refused while the request can still react. Attributes
     * that cannot be serialized yet are left to the regular save, which follows.
     */
    EARLY
  }

  /** What has become of an attempt to store the session's changes. */
  private enum Outcome {
    /** The server has the changes, if there were any. */
    STORED,

    /**
     * Nothing was sent, because the request is passive or may not start a session. The session
     * works until the request ends, and {@link BrowserSessions.GuardedIdResolver} sets no cookie.
     */
    WITHHELD,

    /** The session has ended or lost its id, or its login is dropped. */
    ENDED
  }

  /** What a save does when it finds that its session has ended. */
  private enum AfterEnd {
    /** The request neither logs out, nor logs in under a new id. */
    DROP_CHANGES,

    /** The request has removed the user. */
    LOG_OUT,

    /** The request logs in, and its session was anonymous. */
    LOG_IN_WITH_READ_DATA,

    /** The request logs in after its earlier login has ended, and it has checked a credential. */
    LOG_IN_WITH_NEW_DATA,

    /** The request logs in without a credential, so it may just be storing the ended login. */
    DROP_LOGIN
  }

  private static final Log LOG = LogFactory.getLog(CloakroomSession.class);

  void save() {
    if (session.hasDeviceToResume() && session.ownership().willHaveUser()) {
      session.resumeDevice();
    }
    if (session.isLive()) {
      deleteIfExpired();
    }
    try {
      if (session.isLive()) {
        saveLiveSession();
      }
      // This follows at once if the save above has just found the session ended.
      if (session.hasEndedElsewhere() && session.isOwn()) {
        saveEndedSession();
      }
    } catch (DataAccessException error) {
      handleFailure(error);
    }
    if (!session.isLive()) {
      // Spring sets a cookie when the id has changed. It would replace the cookie that the browser
      // may have got from another request's renewal or login.
      session.discardNewId();
    } else if (timing == Timing.REGULAR && session.isOwn()) {
      backend.rememberedDevices().keepCookiesAfterLostReply(session.requestState());
      backend.rememberedDevices().relinkKeptCookies(session.requestState());
    }
  }

  /** Deletes a session that the application has expired in one of Spring's ways. */
  private void deleteIfExpired() {
    if (session.wasTimedOutByApplication()) {
      backend.logouts().delete(session);
    } else if (session.wasExpiredByRegistry()) {
      backend.logouts().expire(session);
    }
  }

  private void saveLiveSession() {
    Outcome outcome = write();
    if (outcome == Outcome.ENDED) {
      session.markEndedElsewhere();
      LOG.info("A save has found its session ended, or under a new id");
    }
  }

  /** Sends the changes, unless one of the rules below forbids it. */
  private Outcome write() {
    final boolean isNew = !session.stored().isSaved();
    Write write = Write.plan(backend, session, timing);
    boolean isPassive = session.requestState().isPassive;
    if ((isPassive && write.isOnlyBookkeeping()) || wouldReplaceNewerCookie(write)) {
      return Outcome.WITHHELD;
    }
    if (wouldRestoreEndedLogin(write)) {
      dropLogin("its session has ended");
      return Outcome.ENDED;
    }
    final Set<String> passiveChanges = isPassive ? write.changesOfApplication() : Set.of();
    boolean isSaved = write.returnsToImpersonator() ? sendOrEnd(write) : sendOrLogOut(write);
    if (!isSaved) {
      return Outcome.ENDED;
    }
    session.markSaved(timing);
    backend.passiveWarning().warnOf(passiveChanges);
    if (write.logsInAnonymousSession() && session.isOwn() && !hasAutomaticLogin()) {
      backend.loginMarkers().markAnonymousLogin(session.requestState());
    }
    if (isNew) {
      return publishCreation();
    }
    if (write.switchesUser() && session.isOwn()) {
      session.requestState().onUserSwitch.run();
    }
    return Outcome.STORED;
  }

  /**
   * A full disk refuses a logout that also replaces the id, or that changes a listed session. The
   * whole session then ends, and the error reports the loss of its data.
   */
  private boolean sendOrLogOut(Write write) {
    try {
      return write.send();
    } catch (DataAccessException error) {
      if (write.removesUser() && Commands.isDiskFull(error)) {
        backend.records().destroyByHandle(session.stored());
      }
      throw error;
    }
  }

  /** A session that the server refuses to the employee must not go on as the customer's. */
  private boolean sendOrEnd(Write write) {
    try {
      return write.send();
    } catch (DataAccessException error) {
      LoginRefusedException refusal = LoginRefusedException.of(error);
      if (refusal == null) {
        throw error;
      }
      backend.records().destroyByHandle(session.stored());
      session.dropLogin();
      if (timing == Timing.EARLY) {
        throw refuseLogin(refusal);
      }
      return false;
    }
  }

  private boolean hasAutomaticLogin() {
    return session.attributes().hasSecurityContext() && Security.isRemembered(session);
  }

  /**
   * The rule "a replaced id starts no session". A request leaves the browser just before a login's
   * new cookie arrives there. It finds no session under its old id, and the application creates
   * one. The cookie of that anonymous session would replace the login's. {@link LoginMarkers} has
   * the one exception.
   */
  private boolean wouldReplaceNewerCookie(Write write) {
    return write.createsAnonymousSession() && session.isOwn()
        && session.requestState().cookieWasReplaced()
        && !backend.loginMarkers().allowsNewSession(session.requestState());
  }

  /**
   * The rule "what has ended stays ended". A request reads a user's session, and another request
   * logs it out. The first one then invalidates the session and copies its attributes into a new
   * one. The security context is among them, so storing the copy would undo the logout.
   */
  private boolean wouldRestoreEndedLogin(Write write) {
    RequestState requestState = session.requestState();
    return write.isLogin() && !session.isListed()
        && requestState.loginEndedElsewhere && !requestState.hasCheckedCredential;
  }

  /** Tells listeners of a new session. Then it stores what they have changed. */
  private Outcome publishCreation() {
    backend.events().publish(new SessionCreatedEvent(backend.events(), session));
    if (timing == Timing.EARLY) {
      return Outcome.STORED; // The regular save will store what the listeners have changed.
    }
    return write();
  }

  /**
   * Handles a save after another request has ended the session or replaced its id. By the rule
   * "what has ended stays ended", the changes are dropped without an error, and the response sets
   * no cookie. Only a logout or a login still has an effect.
   */
  private void saveEndedSession() {
    AfterEnd action = classifyAfterEnd();
    switch (action) {
      // The session may live on under another request's new id: "a logout ends all ids".
      case LOG_OUT -> backend.records().destroyByHandle(session.stored());
      case LOG_IN_WITH_READ_DATA -> startNewSession(session.stored().fields());
      case LOG_IN_WITH_NEW_DATA -> {
        session.attributes().keepOnlyAssigned();
        startNewSession(Map.of());
      }
      case DROP_LOGIN -> dropLogin("its session has ended");
      default -> {
        assert action == AfterEnd.DROP_CHANGES : action;
      }
    }
  }

  private AfterEnd classifyAfterEnd() {
    Stored read = session.stored();
    if (!session.ownership().willHaveUser()) {
      return read.isSaved() && read.hasUser() ? AfterEnd.LOG_OUT : AfterEnd.DROP_CHANGES;
    }
    if (!session.hasFreshId()) {
      return AfterEnd.DROP_CHANGES;
    }
    if (read.isSaved() && !read.hasUser()) {
      return AfterEnd.LOG_IN_WITH_READ_DATA;
    }
    if (!Attributes.namesUser(session.attributes().assigned())) {
      return AfterEnd.DROP_CHANGES; // The request has only changed the id of the ended login.
    }
    return session.requestState().hasCheckedCredential
        ? AfterEnd.LOG_IN_WITH_NEW_DATA : AfterEnd.DROP_LOGIN;
  }

  /** Stores the login in a new session, which has these fields besides the request's changes. */
  private void startNewSession(Map<String, byte[]> fields) {
    assert session.hasFreshId() : "the new session gets an id that this request has generated";
    Stored previous = session.stored();
    if (session.getId().equals(previous.id())) {
      session.changeSessionId();
    }
    session.restartWith(fields);
    try {
      write();
    } finally {
      if (!session.stored().isSaved()) {
        // The login has failed. Go back to the ended session, from which a repeated save starts.
        session.setStored(previous);
        session.markEndedElsewhere();
      }
    }
  }

  private void dropLogin(String reason) {
    session.dropLogin();
    warnOfLostLogin(reason);
  }

  private static void warnOfLostLogin(String reason) {
    LOG.warn("A login is not saved, because " + reason + " during its request. To log in after "
        + "another service has reset the password, call CloakroomSessionRepository.beginLogin");
  }

  /**
   * Handles a failed command. Spring saves the session again before it shows the error page.
   *
   * <p>If the server has refused the changes, they are discarded, or that second save would fail
   * too. After any other error they stay, along with a login's new id.
   *
   * <p>Suppose that the server has stored a login, but {@link Commands} has given up waiting for
   * the reply. The error fails the request, and the browser does not have the new id yet. Spring's
   * second save sends the same command with the same ids, which takes effect only once. If its
   * reply arrives, the error page sets the new cookie, and the user is logged in.
   *
   * <p>If that reply is lost too, the session is lost: the browser keeps the old id, which the
   * server has replaced. The user must log in again, and her earlier data are gone. So this store
   * falls short of the rule "a lost reply logs nobody out", which would take a cookie with both
   * ids. docs/frameworks/store-rules.md lists this limit as "an unknown outcome can lose the
   * session".
   */
  private void handleFailure(DataAccessException error) {
    String code = Commands.codeOf(error);
    if (code.equals("REVOKED")) {
      warnOfLostLogin("its user was logged out everywhere");
    }
    LoginRefusedException refusal = LoginRefusedException.of(error);
    if (refusal != null) {
      throw refuseLogin(refusal);
    }
    if (code.equals("TOOBIG") || code.equals("QUOTA")) {
      session.discardChanges();
    } else if (Commands.isUnsupported(error)) {
      // No later save of this request is worth sending. The stored session stays as it is.
      session.discardChanges();
      session.dropLogin();
    }
    throw error;
  }

  /** Undoes a refused login, and returns the exception to throw. */
  private RuntimeException refuseLogin(LoginRefusedException refusal) {
    boolean isBySpringSecurity = session.isOwn() && session.attributes().hasSecurityContext();
    session.discardChanges();
    if (!isBySpringSecurity) {
      return refusal;
    }
    return Security.failLogin(refusal, session.requestState());
  }
}
