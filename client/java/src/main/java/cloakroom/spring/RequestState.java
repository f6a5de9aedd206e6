package cloakroom.spring;

import cloakroom.spring.Stored.Reread;
import cloakroom.spring.config.PassiveRequests;
import cloakroom.spring.link.Commands.AuthAge;
import cloakroom.spring.link.Retries;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.springframework.session.web.http.SessionRepositoryFilter;

/**
 * What the store remembers about one request, beside the session's data. All of the request's
 * servlet dispatches share it, and no other request sees it: "requests are isolated".
 */
final class RequestState {
  /** What is known about the cookie id, which is the id with which the request arrived. */
  enum CookieId {
    /** The id opened a session, or the request has looked up no id. */
    USABLE,

    /** The id had no session when the request looked it up. */
    WITHOUT_SESSION,

    /**
     * Another request replaced the id a moment before this one arrived. This is also assumed when
     * the request's logout finds nothing left to end.
     */
    REPLACED
  }

  private static final ThreadLocal<RequestState> CURRENT = new ThreadLocal<>();
  private static final int AGENT_LENGTH_MAX = 256;

  /** The request attribute with the session that Spring will save. */
  private static final String CURRENT_SESSION =
      SessionRepositoryFilter.SESSION_REPOSITORY_ATTR + ".CURRENT_SESSION";

  /** The request's own session, which is the one behind its HttpSession, or null. */
  CloakroomSession ownSession;

  CookieId cookieId = CookieId.USABLE;

  /** The cookie id if it opened an anonymous session, or else null. */
  String anonymousCookieId;

  /** The cookie id if it had just been replaced when the request looked it up, or else null. */
  String replacedCookieId;

  /** Ids that are known to have no session, including those this request renewed or deleted. */
  final Set<String> idsWithoutSession = new HashSet<>();

  /** The users whose sessions this request has revoked with "log out everywhere". */
  final Set<String> revokedUsers = new HashSet<>();

  /** The users whose sessions this request has listed. */
  final Set<String> listedUsers = new HashSet<>();

  /** The fields that others have updated before this request's own update. Its saves skip them. */
  final Set<String> updatedElsewhere = new HashSet<>();

  /**
   * The user's session that this request has ended, or null. The request may copy its data into a
   * new session, as one of Spring's strategies against session fixation does.
   */
  Reread previousSession;

  /** Whether the request tried to end its login, and found that it had already ended. */
  boolean loginEndedElsewhere;

  /** Whether the request has checked a credential, so that its login is no copy of an ended one. */
  boolean hasCheckedCredential;

  /** The login by a remember cookie that the request has attempted, or null. */
  RememberedLogin rememberedLogin;

  /** The values that the response gives the remember cookies. An empty one deletes its cookie. */
  final Map<RememberedDevices.CookieSource, String> sentCookies = new HashMap<>();

  /**
   * The remember cookies whose secret or device this request ends, although Spring leaves them in
   * the browser. If their user is logged in afterwards, they get the secret of her device.
   */
  final Map<RememberedDevices.CookieSource, RememberCookie> keptCookies = new HashMap<>();

  /** Whether the remember cookie that Spring is setting is a kept one, which has its secret. */
  boolean isSendingKeptCookie;

  /** Runs after the request's session has passed from one user to another. */
  Runnable onUserSwitch = () -> {};

  /** Whether the request is still in the servlet filters, such as Spring Security's. */
  boolean isInFilters;

  /** Whether the request is marked as passive, and the application has changed nothing so far. */
  boolean isPassive;

  /** Keeps the waits of the request's commands from adding up during an outage. */
  final Retries.Waits waits = new Retries.Waits();

  /** The extension that is due for the request's own session, or null. */
  Extension extension;

  /** Whether the application has put the session's last access back to the stored time. */
  private volatile boolean isUseWithdrawn;

  // These three are null outside of a request.
  private HttpServletRequest request;
  private HttpServletResponse response;

  /** Counts from the start of the request, or from its call of {@code beginLogin}. */
  private AuthAge loginAge;

  /** Counts from the start of the latest password check. */
  private AuthAge passwordCheckAge;

  /** By user, counts from the start of the latest password check that has passed. */
  private final Map<String, AuthAge> passedCheckAges = new HashMap<>();

  /** The pairs of a name and a value that describe the request's device. */
  private final List<Object> meta = new ArrayList<>();

  /** Returns the state of this thread's request, or a fresh state outside of a request. */
  static RequestState current() {
    RequestState state = CURRENT.get();
    return state == null ? new RequestState() : state;
  }

  /** The servlet filter that sets up the request's state before Spring Session's filter runs. */
  static void firstFilter(ServletRequest request, ServletResponse response, FilterChain chain,
      PassiveRequests passive) throws IOException, ServletException {
    RequestState state = (RequestState) request.getAttribute(RequestState.class.getName());
    if (state == null) {
      state = new RequestState();
      state.begin((HttpServletRequest) request, (HttpServletResponse) response);
      state.isPassive = passive.matches(state.request);
      request.setAttribute(RequestState.class.getName(), state);
    }
    RequestState outer = CURRENT.get();
    CURRENT.set(state);
    try {
      chain.doFilter(request, response);
    } catch (RuntimeException | ServletException error) {
      // Neither a controller nor Spring Security has seen a refusal of the request's last save.
      if (response.isCommitted() || !LoginRefusedException.hasCaused(error)) {
        throw error;
      }
      response.resetBuffer();
      response.setContentLength(0);
      ((HttpServletResponse) response).setStatus(HttpServletResponse.SC_FORBIDDEN);
    } finally {
      CURRENT.set(outer);
      if (state.extension != null) {
        state.extension.stopTimer();
      }
    }
  }

  /**
   * The last servlet filter. It saves a login made by a filter, such as "remember me", so that no
   * controller runs if the login is rejected.
   */
  static void lastFilter(ServletRequest request, ServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    RequestState state = current();
    state.isInFilters = false;
    try {
      state.saveIfLoginIsComplete();
    } catch (LoginRefusedException refused) {
      ((HttpServletResponse) response).setStatus(HttpServletResponse.SC_FORBIDDEN);
      return;
    }
    chain.doFilter(request, response);
  }

  private void begin(HttpServletRequest request, HttpServletResponse response) {
    this.request = request;
    this.response = response;
    loginAge = AuthAge.fromNow();
    isInFilters = true;
    String agent = request.getHeader("User-Agent");
    if (agent != null) {
      meta.add(List.of("agent", agent.substring(0, Math.min(agent.length(), AGENT_LENGTH_MAX))));
    }
    if (request.getRemoteAddr() != null) {
      meta.add(List.of("ip", request.getRemoteAddr()));
    }
  }

  HttpServletRequest request() {
    return request;
  }

  HttpServletResponse response() {
    return response;
  }

  /** Whether the request is late: its browser has probably got a newer cookie than it has sent. */
  boolean cookieWasReplaced() {
    return cookieId == CookieId.REPLACED;
  }

  /** Whether the request's own session was last read or saved under this id. */
  boolean ownsId(String id) {
    return ownSession != null && ownSession.stored().id().equals(id);
  }

  /** Returns the handle of the request's own session, or null unless it belongs to the user. */
  String ownHandleOf(String user) {
    if (ownSession == null || !ownSession.stored().user().equals(user)) {
      return null;
    }
    return ownSession.stored().handle();
  }

  boolean isOwnDevice(ListedId device) {
    return device.handle().equals(ownHandleOf(device.user()));
  }

  /** Whether this is a secret, valid or not, of the request's own device. */
  boolean ownsSecret(String secret) {
    return ownSession != null && ownSession.stored().isSaved()
        && RememberedDevices.isSecretOf(secret, ownSession.stored().handle());
  }

  /** Saves the request's own session now if its user has changed, or whom he acts as. */
  void saveIfOwnerChanged() {
    if (ownSession != null) {
      ownSession.saveIfOwnerChanged();
    }
  }

  /** Saves a new login now, unless it may yet turn into an impersonation. */
  void saveIfLoginIsComplete() {
    if (ownSession != null) {
      ownSession.saveIfLoginIsComplete();
    }
  }

  /** Notes that the last access of the request's own session was set, to a new time or the old. */
  void noteUse(boolean isUse) {
    isUseWithdrawn = !isUse;
    if (extension != null) {
      extension.startTimer(this::isStillUse);
    }
  }

  /** Whether Spring's repositories would extend the session if the request ended now. */
  private boolean isStillUse() {
    return !isUseWithdrawn && (request == null || request.getAttribute(CURRENT_SESSION) != null);
  }

  /** Sends the extension if it is due, and the request has used its HttpSession. */
  void extendIfDue() {
    if (extension != null && extension.wasSessionUsed() && !isUseWithdrawn) {
      extension.send();
      ownSession.setStored(ownSession.stored().withSeen(ownSession.getLastAccessedTime()));
      markActive();
    }
  }

  /** Follows a command that has extended the request's session. */
  void markActive() {
    isPassive = false;
    if (extension != null) {
      extension.stopTimer();
      extension = null;
    }
  }

  void beginLogin() {
    loginAge = AuthAge.fromNow();
    passedCheckAges.clear();
    hasCheckedCredential = true;
  }

  void beginPasswordCheck() {
    passwordCheckAge = AuthAge.fromNow();
  }

  void passPasswordCheck(String username) {
    passedCheckAges.put(username, passwordCheckAge);
    hasCheckedCredential = true;
  }

  /** Whether Spring has accepted a remember cookie, whose device has no session yet. */
  boolean hasDeviceToResume() {
    return rememberedLogin != null && rememberedLogin.isAccepted();
  }

  /** Whether this is the device that the request's remember cookie is about to resume. */
  boolean isAboutToResume(ListedId device) {
    return hasDeviceToResume() && device.equals(rememberedLogin.device());
  }

  /** Returns the pairs of meta that describe the device. */
  List<Object> meta() {
    return meta;
  }

  /**
   * Returns the AUTHAGE option for a login. With it, the server upholds the rule "a revocation
   * refuses earlier logins". A request that has itself logged the user out everywhere, as a
   * password reset does, sends none, because that revocation would refuse its login.
   */
  List<Object> authAgeOption(String user) {
    if (loginAge == null || revokedUsers.contains(user)) {
      return List.of();
    }
    return List.of("AUTHAGE", passedCheckAges.getOrDefault(user, loginAge));
  }

  /**
   * Applies to the request's own session what this request has just changed with SESSION.UPDATE.
   *
   * <p>The request may change these fields again, so its later saves must pass the version after
   * its update as SEEN. But another request may have updated other fields before that version, and
   * SEEN would no longer protect them. They are kept in {@link #updatedElsewhere} instead.
   */
  void applyOwnUpdate(Records records, Map<String, byte[]> changes) {
    assert ownSession != null : "the update has reached the request's own session";
    ownSession.setStored(ownSession.stored().withChanges(changes));
    changes.keySet().forEach(ownSession.attributes()::forget);
    Reread reread = records.reread(ownSession.stored());
    if (reread == null) {
      return;
    }
    updatedElsewhere.addAll(reread.updated());
    updatedElsewhere.removeAll(changes.keySet());
    ownSession.setStored(ownSession.stored().withVersion(reread.latest().version()));
  }
}
