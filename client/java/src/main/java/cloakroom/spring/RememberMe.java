package cloakroom.spring;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.core.Authentication;
import org.springframework.security.core.context.SecurityContextImpl;
import org.springframework.security.web.authentication.RememberMeServices;
import org.springframework.security.web.authentication.rememberme.AbstractRememberMeServices;
import org.springframework.session.MapSession;

/**
 * Makes Spring Security's remember cookies end with their devices. It wraps the application's
 * services, which still issue and verify each cookie.
 *
 * <p>A <em>linked</em> cookie contains a secret that the server keeps with the device. {@link
 * CookieLinker} adds it to each cookie that Spring writes. {@link #autoLogin} refuses the cookie
 * once the server no longer knows the secret. An <em>unlinked</em> cookie, such as one from before
 * the switch to Cloakroom, logs in as a new device, and is then linked to that.
 */
final class RememberMe implements RememberMeServices {
  static final Log LOG = LogFactory.getLog(RememberMe.class);

  private final Backend backend;
  private final CookieFormat format;
  private final CookieLinker linker;

  RememberMe(Backend backend, CookieFormat format) {
    this.backend = backend;
    this.format = format;
    linker = new CookieLinker(backend.rememberedDevices(), format);
  }

  /** The application's services. */
  AbstractRememberMeServices services() {
    return format.services;
  }

  CookieLinker linker() {
    return linker;
  }

  static void warnOfUnlinkedCookies(String reason) {
    LOG.warn("A \"remember me\" cookie can log an ended device in again. Cloakroom cannot tie it "
        + "to its device, because " + reason);
  }

  /**
   * Checks the cookie of a request that is not logged in. This opens no session: {@link
   * RememberedLogin} does that when Spring goes on to store the login.
   */
  @Override
  public Authentication autoLogin(HttpServletRequest request, HttpServletResponse response) {
    RequestState requestState = RequestState.current();
    if (requestState.rememberedLogin != null) {
      // Spring asks again for the error page. Its first check has replaced a persistent token, so
      // it would now take the request's cookie for a stolen one, and delete the user's tokens.
      return null;
    }
    RememberCookie cookie = format.read(request);
    if (cookie == null) {
      return services().autoLogin(request, response); // Spring deletes a malformed cookie.
    }
    request.getSession(false); // This finds out whether the request is late.
    var context = new RememberedLogin.Context(backend, format, request, response);
    RememberedLogin login = prepareLogin(context, cookie);
    if (login == null) {
      refuseCookie(request, response);
      return null;
    }
    requestState.rememberedLogin = login;
    Authentication verified;
    try {
      verified = services().autoLogin(request, response);
    } finally {
      login.close(); // It stays closed if Spring has rejected the cookie.
    }
    if (verified != null) {
      accept(login, verified);
    }
    return verified;
  }

  /** Returns the login that the cookie may make, or null if its device has ended. */
  private RememberedLogin prepareLogin(RememberedLogin.Context context, RememberCookie cookie) {
    if (!cookie.isLinked()) {
      return RememberedLogin.unlinked(context, cookie);
    }
    return Compat.ifAvailable(
        () -> prepareLinkedLogin(context, cookie), () -> RememberedLogin.unlinked(context, cookie));
  }

  private RememberedLogin prepareLinkedLogin(
      RememberedLogin.Context context, RememberCookie cookie) {
    ListedId device = backend.rememberedDevices().find(cookie.secret());
    if (device == null) {
      return null;
    }
    boolean wasLoggedOut = hasPendingLogout(device);
    if (wasLoggedOut) {
      backend.rememberedDevices().endDevice(cookie.secret());
      return null;
    }
    return RememberedLogin.linked(context, cookie, device);
  }

  /** Whether a device's login was removed through a listing, which its browser has yet to see. */
  private boolean hasPendingLogout(ListedId device) {
    Stored stored = Compat.ifAvailable(() -> backend.records().read(device, device.toString()));
    return stored != null && CloakroomSession.forInspection(backend, stored).hasPendingLogout();
  }

  /**
   * Deletes the cookie of an ended device, unless the request is late. Then a login in another tab
   * may have ended that device, and have given the browser a new remember cookie.
   */
  private void refuseCookie(HttpServletRequest request, HttpServletResponse response) {
    if (!RequestState.current().cookieWasReplaced()) {
      format.cancel(request, response);
    }
  }

  private void accept(RememberedLogin login, Authentication verified) {
    String user = login.isLinked() ? login.device().user() : userOf(verified);
    if (user.isEmpty() || login.isInOwnSession()) {
      return; // There is no device to resume.
    }
    login.accept(user);
    sendAgainAfterUserSwitch(verified, login::sendCookie);
  }

  /** Returns the user of a session that has only this login. */
  private String userOf(Authentication login) {
    MapSession session = new MapSession("");
    session.setAttribute(Security.CONTEXT, new SecurityContextImpl(login));
    return Records.userOf(backend.settings().nameOf(session));
  }

  /**
   * A success handler may give the session another principal name after the cookie was sent. To the
   * server, that is another user's login on a new device, which needs a new secret in the cookie.
   */
  private static void sendAgainAfterUserSwitch(Authentication login, Runnable sendCookie) {
    RequestState requestState = RequestState.current();
    requestState.onUserSwitch = () -> {
      if (Security.isLoggedInAs(requestState.ownSession, login.getName())) {
        sendCookie.run();
      }
    };
  }

  /** Follows a login with a credential. Spring sets a cookie if the user has asked for one. */
  @Override
  public void loginSuccess(
      HttpServletRequest request, HttpServletResponse response, Authentication login) {
    RequestState requestState = RequestState.current();
    requestState.hasCheckedCredential = true;
    if (requestState.ownSession != null) {
      saveLogin(requestState.ownSession, login);
    }
    Runnable sendCookie = () -> services().loginSuccess(request, response, login);
    sendCookie.run();
    sendAgainAfterUserSwitch(login, sendCookie);
  }

  private void saveLogin(CloakroomSession own, Authentication login) {
    boolean wasLoggedIn = own.stored().hasUser();
    // Save before Spring writes the cookie, because its persistent services swallow a refusal.
    own.saveEarly();
    // A password login ends the device's earlier cookie. A second factor, such as a one-time token,
    // keeps the cookie that the password's login has just set.
    if (wasLoggedIn && login instanceof UsernamePasswordAuthenticationToken) {
      linker.endSecret(own);
    }
  }

  /** Follows a failed login, after which Spring deletes the browser's remember cookie. */
  @Override
  public void loginFail(HttpServletRequest request, HttpServletResponse response) {
    RememberedLogin login = RequestState.current().rememberedLogin;
    if (login == null) {
      linker.unlinkCookie(request);
    } else {
      login.close(); // The cookie's own login has failed, which leaves its device as it is.
    }
    services().loginFail(request, response);
  }
}
