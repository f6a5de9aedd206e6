package cloakroom.spring;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.dao.DataAccessException;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.core.Authentication;
import org.springframework.security.core.context.SecurityContextImpl;
import org.springframework.security.web.authentication.RememberMeServices;
import org.springframework.security.web.authentication.rememberme.AbstractRememberMeServices;
import org.springframework.security.web.authentication.rememberme.CookieTheftException;
import org.springframework.session.MapSession;

/**
 * Makes Spring Security's remember cookies end with their devices. It wraps the application's
 * services, which still issue and verify each cookie.
 *
 * <p>A <em>linked</em> cookie contains a secret that the server keeps with the device. {@link
 * CookieLinker} adds it to each cookie that Spring writes. {@link #autoLogin} refuses the cookie
 * once the server no longer knows the secret. An <em>unlinked</em> cookie, such as one from before
 * the switch to Cloakroom, logs in as a new device, and is then linked to that.
 *
 * <p>Spring decides who is remembered, and for how long. If it deletes a cookie, the secret ends.
 * If it leaves one whose secret a login ends, that is a {@linkplain RequestState#keptCookies kept
 * cookie}, which gets a new secret.
 */
final class RememberMe implements RememberMeServices {
  static final Log LOG = LogFactory.getLog(RememberMe.class);

  private final Backend backend;
  private final CookieFormat format;
  private final SharedHosts hosts;
  private final CookieLinker linker;

  RememberMe(Backend backend, CookieFormat format, SharedHosts hosts) {
    this.backend = backend;
    this.format = format;
    this.hosts = hosts;
    linker = new CookieLinker(backend.rememberedDevices(), format, hosts);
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
    if (requestState.isPassive) {
      return null;
    }
    if (requestState.rememberedLogin != null) {
      // Spring asks again for the error page. Its first check has replaced a persistent token, so
      // it would now take the request's cookie for a stolen one, and delete the user's tokens.
      return null;
    }
    RememberCookie cookie = format.read(request);
    if (cookie == null) {
      return verify(request, response, null); // Spring deletes a malformed or unknown cookie.
    }
    request.getSession(false); // This finds out whether the request is late.
    RememberedLogin login;
    try {
      login = prepareLogin(new RememberedLogin.Context(backend, format, request, response), cookie);
    } catch (DataAccessException error) {
      if (!RememberedDevices.isFull(error)) {
        throw error;
      }
      RememberedLogin.warnOfRefusal(error);
      return null;
    }
    if (login == null) {
      refuseCookie(request, response, cookie);
      return null;
    }
    requestState.rememberedLogin = login;
    Authentication verified;
    try {
      verified = verify(request, response, cookie);
    } finally {
      login.close(); // It stays closed if Spring has rejected the cookie.
    }
    if (verified != null) {
      accept(login, verified);
    }
    return verified;
  }

  /**
   * Lets Spring verify the cookie. It deletes one that it rejects. Any other exception, as in an
   * outage of the users' database, is no rejection, and leaves both the cookie and its device.
   */
  private Authentication verify(
      HttpServletRequest request, HttpServletResponse response, RememberCookie cookie) {
    // This must come first, because Spring deletes the user's tokens when it detects a theft.
    boolean isStolen = cookie != null && cookie.isLinked() && format.wasUsedElsewhere(cookie);
    Authentication verified;
    try {
      verified = services().autoLogin(request, response);
    } catch (CookieTheftException theft) {
      if (isStolen) {
        // Whoever has used the cookie first has the device's session.
        backend.rememberedDevices().endDevice(cookie.secret());
      }
      linker.unlinkCookie(request);
      throw theft;
    }
    if (verified == null) {
      linker.unlinkCookie(request);
    }
    return verified;
  }

  /** Returns the login that the cookie may make, or null if its device has ended. */
  private RememberedLogin prepareLogin(RememberedLogin.Context context, RememberCookie cookie) {
    String namespace = hosts.namespaceOfSharedCookie(RequestState.current());
    if (namespace != null) {
      return prepareSharedLogin(context, cookie, namespace);
    }
    if (!cookie.isLinked()) {
      return RememberedLogin.unlinked(context, cookie);
    }
    return Permissions.ifAllowed(
        () -> prepareLinkedLogin(context, cookie), () -> RememberedLogin.unlinked(context, cookie));
  }

  private RememberedLogin prepareLinkedLogin(
      RememberedLogin.Context context, RememberCookie cookie) {
    ListedId device = backend.rememberedDevices().find(cookie.secret());
    if (device == null) {
      return null;
    }
    if (wasLoggedOut(device)) {
      backend.rememberedDevices().endDevice(cookie.secret());
      return null;
    }
    return RememberedLogin.linked(context, cookie, device);
  }

  /** A cookie that hosts share never resumes its device. If it is linked, it still ends with it. */
  private RememberedLogin prepareSharedLogin(
      RememberedLogin.Context context, RememberCookie cookie, String namespace) {
    linker.warnOfSharedCookie();
    if (!cookie.isLinked()) {
      return RememberedLogin.shared(context, cookie);
    }
    return Permissions.ifAllowed(() -> {
      ListedId device = backend.rememberedDevices().find(namespace, cookie.secret());
      boolean isOurs = namespace.equals(backend.records().commands().namespace());
      if (device == null || (isOurs && wasLoggedOut(device))) {
        return null;
      }
      // Its device has outlived all revocations so far, so none of them may refuse the cookie.
      return RememberedLogin.shared(context, cookie.issuedNow());
    }, () -> RememberedLogin.shared(context, cookie));
  }

  /** Whether a device's login was removed through a listing, which its browser has yet to see. */
  private boolean wasLoggedOut(ListedId device) {
    return Permissions.ifAllowed(() -> {
      Stored stored = backend.records().read(device, device.toString());
      return stored == null || CloakroomSession.forInspection(backend, stored).hasPendingLogout();
    }, () -> false);
  }

  /**
   * Deletes the cookie of an ended device, unless the browser may still need it. If the request is
   * late, a login in another tab may have ended that device, and have set a new remember cookie.
   * A tab without a session's cookie can be late too. And a cookie with a domain may be linked to a
   * device in another host's namespace.
   */
  private void refuseCookie(
      HttpServletRequest request, HttpServletResponse response, RememberCookie cookie) {
    if (RequestState.current().cookieWasReplaced()) {
      return;
    }
    linker.unlinkCookie(request); // The secret is alive if only the application's key has changed.
    if (!hosts.hasDomain() && !backend.rememberedDevices().mayHaveSuccessor(cookie)) {
      format.cancel(request, response);
    }
  }

  private void accept(RememberedLogin login, Authentication verified) {
    String user = login.isLinked() ? login.device().user() : userOf(verified);
    if (user.isEmpty()) {
      return; // There is no device to resume.
    }
    if (login.isInOwnSession()) {
      login.markResumed();
      return;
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
      if (requestState.ownSession.stored().owner().isImpersonating()) {
        return; // The employee keeps his cookie, and gets none for the customer.
      }
    }
    Runnable sendCookie = () -> services().loginSuccess(request, response, login);
    sendCookie.run();
    sendAgainAfterUserSwitch(login, sendCookie);
  }

  private void saveLogin(CloakroomSession own, Authentication login) {
    boolean wasLoggedIn = own.stored().hasUser();
    // Save before Spring writes the cookie, because its persistent services swallow a refusal.
    own.saveEarly();
    // A password login ends the device's earlier secret. A second factor, such as a one-time token,
    // keeps the cookie that the password's login has just set.
    if (wasLoggedIn && login instanceof UsernamePasswordAuthenticationToken
        && !own.stored().owner().isImpersonating()) {
      backend.rememberedDevices().endDevicesOfCookies(own.requestState());
      backend.rememberedDevices().endOwnSecret(own.requestState());
    }
  }

  /** Follows a failed login, after which Spring deletes the browser's remember cookie. */
  @Override
  public void loginFail(HttpServletRequest request, HttpServletResponse response) {
    RememberedLogin login = RequestState.current().rememberedLogin;
    if (login == null) {
      linker.unlinkAfterFailedLogin(request);
    } else if (login.isPostponed()) {
      return; // Only our server has refused it, and only for now, so the cookie stays.
    } else {
      login.close();
      linker.unlinkCookie(request);
    }
    services().loginFail(request, response);
  }
}
