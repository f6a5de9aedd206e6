package cloakroom.spring;

import jakarta.servlet.http.Cookie;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.core.Authentication;
import org.springframework.security.core.context.SecurityContextImpl;
import org.springframework.security.web.authentication.RememberMeServices;
import org.springframework.security.web.authentication.rememberme.AbstractRememberMeServices;
import org.springframework.session.MapSession;

/**
 * Ties the cookies of Spring Security's "remember me" to their devices. It wraps the application's
 * services, which still issue and verify each cookie.
 */
final class RememberMe implements RememberMeServices, RememberedDevices.Source {
  static final Log LOG = LogFactory.getLog(RememberMe.class);

  private final Backend backend;
  private final RememberedDevices devices;
  private final CookieFormat format;
  private final Set<String> warnings = ConcurrentHashMap.newKeySet();

  RememberMe(Backend backend, CookieFormat format) {
    this.backend = backend;
    this.format = format;
    devices = backend.remembered();
  }

  AbstractRememberMeServices services() {
    return format.services;
  }

  static void warnOfUntiedCookies(String reason) {
    LOG.warn("A \"remember me\" cookie can log an ended device in again. Cloakroom cannot tie it "
        + "to its device, because " + reason);
  }

  private void warnOnce(String reason) {
    boolean isFirst = warnings.add(reason);
    if (isFirst) {
      warnOfUntiedCookies(reason);
    }
  }

  @Override
  public String secretOf(HttpServletRequest request) {
    RememberCookie cookie = format.read(request);
    return cookie == null ? null : cookie.secret();
  }

  @Override
  public void renewIfUntied(HttpServletRequest request, HttpServletResponse response) {
    RememberCookie cookie = format.read(request);
    if (cookie != null && cookie.secret() == null
        && hasLogin(RequestState.current().ownSession, cookie.username())) {
      format.renew(request, response);
    }
  }

  @Override
  public Authentication autoLogin(HttpServletRequest request, HttpServletResponse response) {
    RequestState visit = RequestState.current();
    if (visit.rememberedLogin != null) {
      return null; // On an error page, Spring would take the token that it has replaced for theft.
    }
    RememberCookie cookie = format.read(request);
    if (cookie == null) {
      return format.services.autoLogin(request, response);
    }
    request.getSession(false); // Finds out whether the request's id was just replaced.
    RememberedLogin login = find(cookie);
    if (login == null) {
      if (!visit.cookieWasReplaced()) {
        format.cancel(request, response);
      }
      return null;
    }
    visit.rememberedLogin = login;
    login.sendCookie = () -> format.send(login.cookie, request, response);
    Authentication verified;
    try {
      verified = format.services.autoLogin(request, response);
    } finally {
      login.stage = RememberedLogin.Stage.OVER;
    }
    if (verified != null) {
      accept(login, verified);
    }
    return verified;
  }

  /** Returns null if the cookie's device has ended. */
  private RememberedLogin find(RememberCookie cookie) {
    var untied = new RememberedLogin(backend, format, cookie.with(null, cookie.issuedMs()), null);
    if (cookie.secret() == null) {
      return untied;
    }
    return Compat.ifAvailable(() -> {
      ListedId device = devices.find(cookie.secret());
      if (device != null && backend.hasPendingLogout(device)) {
        devices.forget(cookie.secret());
        return null;
      }
      return device == null ? null : new RememberedLogin(backend, format, cookie, device);
    }, () -> untied);
  }

  /** Lets the request's next session continue the cookie's device. */
  private void accept(RememberedLogin login, Authentication verified) {
    if (login.device == null) {
      login.device = new ListedId(userOf(verified), null);
    }
    String ownHandle = RequestState.current().ownHandleOf(login.device.user());
    boolean isOpen = ownHandle != null && ownHandle.equals(login.device.handle());
    if (!isOpen && !login.device.user().isEmpty()) {
      login.stage = RememberedLogin.Stage.ACCEPTED;
      tieAgainIfRenamed(verified, login.sendCookie);
    }
  }

  private String userOf(Authentication login) {
    MapSession session = new MapSession("");
    session.setAttribute(Security.CONTEXT, new SecurityContextImpl(login));
    return Records.userOf(backend.settings().nameOf(session));
  }

  /** A success handler may give the session another principal name, which makes a new device. */
  private static void tieAgainIfRenamed(Authentication login, Runnable sendCookie) {
    RequestState visit = RequestState.current();
    visit.onUserSwitch = () -> {
      if (hasLogin(visit.ownSession, login.getName())) {
        sendCookie.run();
      }
    };
  }

  private static boolean hasLogin(CloakroomSession session, String name) {
    Authentication login = Security.loginOf(session.getAttribute(Security.CONTEXT));
    return login != null && name.equals(login.getName());
  }

  @Override
  public void loginSuccess(
      HttpServletRequest request, HttpServletResponse response, Authentication login) {
    RequestState visit = RequestState.current();
    visit.hasCheckedCredential = true;
    CloakroomSession own = visit.ownSession;
    if (own != null) {
      boolean hadUser = !own.stored().user().isEmpty();
      own.saveEarly(); // Spring's persistent services would swallow a refusal.
      // A second factor, such as a one-time token, keeps the cookie of the password's login.
      if (hadUser && login instanceof UsernamePasswordAuthenticationToken) {
        endSecret(own);
      }
    }
    Runnable sendCookie = () -> format.services.loginSuccess(request, response, login);
    sendCookie.run();
    tieAgainIfRenamed(login, sendCookie);
  }

  @Override
  public void loginFail(HttpServletRequest request, HttpServletResponse response) {
    RememberedLogin login = RequestState.current().rememberedLogin;
    if (login == null) {
      release(request);
    } else {
      login.stage = RememberedLogin.Stage.OVER;
    }
    format.services.loginFail(request, response);
  }

  /**
   * Ends the secret of a cookie that Spring is about to delete. Its device ends too, unless that is
   * the request's own session, whose fate Spring decides.
   */
  void release(HttpServletRequest request) {
    String secret = secretOf(request);
    ListedId device =
        secret == null ? null : Compat.ifAvailable(() -> devices.find(secret), () -> null);
    if (device == null) {
      return;
    }
    request.getSession(false);
    RequestState visit = RequestState.current();
    if (device.handle().equals(visit.ownHandleOf(device.user()))) {
      endSecret(visit.ownSession);
    } else {
      devices.forget(secret);
    }
  }

  private void endSecret(CloakroomSession own) {
    if (own.isLive()) {
      Compat.ifAvailable(() -> devices.remember(own.stored().id(), 0, null), () -> null);
    }
  }

  /** Adds the secret to each cookie that the services set, also if the application calls them. */
  void customize(Cookie written) {
    RememberCookie cookie = format.decode(written.getValue());
    if (cookie == null) {
      return;
    }
    RequestState visit = RequestState.current();
    visit.hasSetRememberCookie = true;
    RememberedLogin login = visit.rememberedLogin;
    boolean isSameUser = login != null && cookie.username().equals(login.cookie.username());
    if (isSameUser && login.stage == RememberedLogin.Stage.CHECKING) {
      // The new token keeps the old time until its login is stored, or it would escape a refusal.
      login.cookie =
          format.rewrite(written, cookie.with(login.cookie.secret(), login.cookie.issuedMs()));
    } else if (visit.ownSession != null && (isSameUser || hasLogin(visit.ownSession, cookie.username()))) {
      tie(written, cookie, visit.ownSession);
    } else {
      warnOnce("the session has no security context yet when loginSuccess is called");
    }
  }

  private void tie(Cookie written, RememberCookie cookie, CloakroomSession own) {
    own.saveEarly();
    String user = own.stored().user();
    RememberCookie tied;
    if (!own.isLive()) {
      tied = null;
    } else if (user.isEmpty() || !format.hasRoom(cookie, user)) {
      warnOnce("the session's principal name is not the name of the cookie's user");
      tied = cookie.with(null, System.currentTimeMillis());
    } else {
      tied = Compat.ifAvailable(() -> remember(cookie, own), () -> {
        warnOnce(Compat.NEEDS_REMEMBER);
        return cookie.with(cookie.secret(), System.currentTimeMillis());
      });
    }
    if (tied == null) {
      written.setValue("");
      written.setMaxAge(0);
    } else {
      format.rewrite(written, tied);
    }
  }

  /** Returns null if a new cookie's login has ended already. */
  private RememberCookie remember(RememberCookie cookie, CloakroomSession own) {
    String issued = devices.remember(own.stored().id(), cookie.seconds(), cookie.secret());
    String secret = issued == null ? cookie.secret() : issued;
    return secret == null ? null : cookie.with(secret, System.currentTimeMillis());
  }
}
