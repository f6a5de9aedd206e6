package cloakroom.spring;

import jakarta.servlet.http.Cookie;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Links the cookies of one {@code RememberMeServices} to their devices when Spring writes them, and
 * unlinks them when Spring deletes them.
 */
final class CookieLinker implements RememberedDevices.CookieSource {
  private final RememberedDevices devices;
  private final CookieFormat format;
  private final Set<String> loggedWarnings = ConcurrentHashMap.newKeySet();

  CookieLinker(RememberedDevices devices, CookieFormat format) {
    this.devices = devices;
    this.format = format;
  }

  /** Edits each cookie that the services are about to set, also if the application calls them. */
  void beforeCookieIsSet(Cookie outgoing) {
    RememberCookie cookie = format.decode(outgoing.getValue());
    if (cookie == null) {
      return; // Spring is deleting the cookie.
    }
    RequestState requestState = RequestState.current();
    requestState.hasSetRememberCookie = true;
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
    RememberCookie linked = Compat.ifAvailable(() -> withDeviceSecret(cookie, own), () -> {
      warnOnce(Compat.NEEDS_REMEMBER);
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
   * Ends the secret of the request's cookie, which Spring is about to delete, so that no copy of
   * the cookie works. Its device ends too, unless that is the request's own session. Whether that
   * one ends is up to Spring.
   */
  void unlinkCookie(HttpServletRequest request) {
    String secret = secretOf(request);
    if (secret == null) {
      return;
    }
    ListedId device = Compat.ifAvailable(() -> devices.find(secret));
    if (device == null) {
      return;
    }
    request.getSession(false); // This reads the request's own session, if nothing else has.
    RequestState requestState = RequestState.current();
    if (requestState.isOwnDevice(device)) {
      endSecret(requestState.ownSession);
    } else {
      devices.endDevice(secret);
    }
  }

  /** Ends the secret of the request's own session, which goes on. */
  void endSecret(CloakroomSession own) {
    if (own.isLive()) {
      devices.endSecret(own.stored().id());
    }
  }

  @Override
  public String secretOf(HttpServletRequest request) {
    RememberCookie cookie = format.read(request);
    return cookie == null ? null : cookie.secret();
  }

  @Override
  public void renewIfUnlinked(HttpServletRequest request, HttpServletResponse response) {
    RememberCookie cookie = format.read(request);
    if (cookie == null || cookie.isLinked()) {
      return;
    }
    if (Security.isLoggedInAs(RequestState.current().ownSession, cookie.username())) {
      format.renew(request, response);
    }
  }

  private void warnOnce(String reason) {
    boolean isFirst = loggedWarnings.add(reason);
    if (isFirst) {
      RememberMe.warnOfUnlinkedCookies(reason);
    }
  }
}
