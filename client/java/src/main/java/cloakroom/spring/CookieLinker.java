package cloakroom.spring;

import cloakroom.spring.link.Commands;
import jakarta.servlet.http.Cookie;
import jakarta.servlet.http.HttpServletRequest;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.dao.DataAccessException;

/**
 * Links the cookies of one {@code RememberMeServices} to their devices when Spring writes them, and
 * unlinks them when Spring deletes them.
 */
final class CookieLinker implements RememberedDevices.CookieSource {
  private final RememberedDevices devices;
  private final CookieFormat format;
  private final SharedHosts hosts;
  private final Set<String> loggedWarnings = ConcurrentHashMap.newKeySet();

  CookieLinker(RememberedDevices devices, CookieFormat format, SharedHosts hosts) {
    this.devices = devices;
    this.format = format;
    this.hosts = hosts;
  }

  /** Edits each cookie that the services are about to set, also if the application calls them. */
  void beforeCookieIsSet(Cookie outgoing) {
    RequestState requestState = RequestState.current();
    RememberCookie cookie = format.decode(outgoing.getValue());
    if (cookie != null && !requestState.isSendingKeptCookie) {
      edit(outgoing, cookie, requestState);
    }
    noteSent(requestState, outgoing.getValue());
  }

  /** The response's cookie takes the place of the request's, which is no longer to be kept. */
  private void noteSent(RequestState requestState, String value) {
    requestState.sentCookies.put(this, value);
    requestState.keptCookies.remove(this);
  }

  private void edit(Cookie outgoing, RememberCookie cookie, RequestState requestState) {
    requestState.keptCookies.remove(this);
    RememberedLogin login = requestState.rememberedLogin;
    boolean isFromRememberedLogin = login != null && cookie.username().equals(login.username());
    if (isFromRememberedLogin && login.isBeingVerified()) {
      login.replaceCookie(outgoing, cookie);
      return;
    }
    CloakroomSession own = requestState.ownSession;
    boolean belongsToSession =
        own != null && (isFromRememberedLogin || Security.isLoggedInAs(own, cookie.username()));
    if (!belongsToSession) {
      warnOnce("the session has no security context yet when loginSuccess is called");
      return;
    }
    linkCookie(outgoing, cookie, own);
  }

  /** Gives the outgoing cookie the secret of the session's device. */
  private void linkCookie(Cookie outgoing, RememberCookie cookie, CloakroomSession own) {
    own.saveEarly(); // Only a stored login can have a secret.
    if (!own.isLive()) {
      turnIntoDeletion(outgoing);
      return;
    }
    String user = own.stored().user();
    if (user.isEmpty() || !format.canCarrySecretOf(user, cookie)) {
      warnOnce("the session's principal name is not the name of the cookie's user");
      format.rewrite(outgoing, cookie.withoutSecret().issuedNow());
      return;
    }
    if (hosts.shareCookieOf(own.requestState())) {
      warnOfSharedCookie();
      endSecretOf(own.requestState().request(), () -> {});
      format.rewrite(outgoing, cookie.withoutSecret().issuedNow());
      return;
    }
    RememberCookie linked = Permissions.ifAllowed(() -> withDeviceSecret(cookie, own), () -> {
      warnOnce(Permissions.NEEDS_REMEMBER);
      return cookie;
    });
    if (linked == null) {
      turnIntoDeletion(outgoing);
      return;
    }
    format.rewrite(outgoing, linked.issuedNow());
  }

  /**
   * Gets a secret for an unlinked cookie, or extends that of a linked one. Returns null if there is
   * none, because the session has just ended.
   */
  private RememberCookie withDeviceSecret(RememberCookie cookie, CloakroomSession own) {
    String secret = devices.remember(own.stored().id(), cookie.seconds(), cookie.secret());
    if (secret != null) {
      return cookie.withSecret(secret);
    }
    // A linked cookie is safe to send in any case, because it stops working with its device.
    return cookie.isLinked() ? cookie : null;
  }

  /** Replaces the cookie of a login that has ended. Unlinked, it would log the browser in again. */
  private static void turnIntoDeletion(Cookie outgoing) {
    outgoing.setValue("");
    outgoing.setMaxAge(0);
  }

  /**
   * Ends the device of the request's cookie at a logout. If that is the request's own session, only
   * its secret ends, because whether the session ends is up to Spring.
   */
  void logOut(HttpServletRequest request) {
    RequestState requestState = RequestState.current();
    noteSent(requestState, "");
    String secret = format.secretOf(request);
    if (secret == null) {
      return;
    }
    request.getSession(false); // This reads the request's own session, if nothing else has.
    if (requestState.ownsSecret(secret)) {
      devices.endSecret(secret, () -> endOwnSecretIfPossible(requestState));
    } else {
      endEarlierDevice(requestState);
    }
  }

  /** A full server refuses this. The logout must go on, and usually ends the device. */
  private void endOwnSecretIfPossible(RequestState requestState) {
    try {
      devices.endOwnSecret(requestState);
    } catch (DataAccessException error) {
      if (!RememberedDevices.isFull(error)) {
        throw error;
      }
    }
  }

  @Override
  public void endEarlierDevice(RequestState requestState) {
    String secret = format.secretOf(requestState.request());
    if (secret == null || requestState.ownsSecret(secret)) {
      return;
    }
    if (hosts.shareCookieOf(requestState)) {
      devices.endSecret(secret, () -> {}); // Its session may be that of another host.
    } else {
      devices.endDevice(secret);
    }
  }

  /** Follows a failed login with a credential, after which Spring deletes the cookie. */
  void unlinkAfterFailedLogin(HttpServletRequest request) {
    RequestState requestState = RequestState.current();
    noteSent(requestState, "");
    endSecretOf(request, () -> {
      request.getSession(false); // This reads the request's own session, if nothing else has.
      if (!hosts.shareCookieOf(requestState) && requestState.ownsSecret(format.secretOf(request))) {
        devices.endOwnSecret(requestState);
      }
    });
  }

  /** Follows the rejection of the cookie itself, after which its device cannot come back. */
  void unlinkCookie(HttpServletRequest request) {
    noteSent(RequestState.current(), "");
    endSecretOf(request, () -> {});
  }

  /** Ends the secret of a cookie that the browser loses without a logout. It fails no request. */
  private void endSecretOf(HttpServletRequest request, Runnable ifDenied) {
    try {
      String secret = format.secretOf(request);
      if (secret != null) {
        devices.endSecret(secret, ifDenied);
      }
    } catch (DataAccessException error) {
      RememberMe.LOG.warn("Cannot end the secret of a deleted \"remember me\" cookie: "
          + Commands.messageOf(error));
    }
  }

  @Override
  public RememberCookie currentCookie(RequestState requestState) {
    String sent = requestState.sentCookies.get(this);
    return sent == null ? format.read(requestState.request()) : format.decode(sent);
  }

  @Override
  public boolean relink(RequestState requestState, RememberCookie kept) {
    CloakroomSession own = requestState.ownSession;
    if (!Security.isLoggedInAs(own, kept.username())) {
      return false;
    }
    RememberCookie cookie = kept.lastingAtMost(format.secondsLeft(kept));
    if (cookie.seconds() <= 0) {
      return false; // Spring no longer accepts it, as a signed one after a password change.
    }
    if (!format.canCarrySecretOf(own.stored().user(), cookie)
        || hosts.shareCookieOf(requestState)) {
      return renewUnlinked(requestState);
    }
    return Permissions.ifAllowed(
        () -> sendWithNewSecret(requestState, cookie), () -> renewUnlinked(requestState));
  }

  private boolean sendWithNewSecret(RequestState requestState, RememberCookie cookie) {
    String id = requestState.ownSession.stored().id();
    String secret = devices.rememberAnew(id, cookie.seconds(), cookie.secret());
    if (secret == null) {
      return false;
    }
    RememberCookie linked = cookie.withTokens(format.issueTokens(cookie.withSecret(secret)));
    requestState.isSendingKeptCookie = true;
    try {
      format.send(linked, requestState.request(), requestState.response());
    } finally {
      requestState.isSendingKeptCookie = false;
    }
    return true;
  }

  /**
   * Lets Spring replace a cookie that cannot be linked, because only one with a new date passes the
   * revocation. Returns false, as the device gets no new secret.
   */
  private boolean renewUnlinked(RequestState requestState) {
    if (!requestState.sentCookies.containsKey(this)) {
      format.renew(requestState.request(), requestState.response());
    }
    return false;
  }

  void warnOfSharedCookie() {
    warnOnce("hosts share it, but have a session each. Give the session's cookie the same domain "
        + "and one name on all hosts, or the \"remember me\" cookie no domain");
  }

  private void warnOnce(String reason) {
    boolean isFirst = loggedWarnings.add(reason);
    if (isFirst) {
      RememberMe.warnOfUnlinkedCookies(reason);
    }
  }
}
