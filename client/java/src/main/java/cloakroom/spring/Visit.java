package cloakroom.spring;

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
import java.util.function.LongSupplier;
import org.springframework.dao.DataAccessException;

/** The store's state for one request, shared by all of its servlet dispatches. */
final class Visit {
  private static final ThreadLocal<Visit> CURRENT = new ThreadLocal<>();
  private static final int AGENT_LENGTH_MAX = 256;

  /** The session behind the request's HttpSession, or null. */
  CloakroomSession own;

  /** Ids that are known to have no session, including those this request renewed or deleted. */
  final Set<String> deadIds = new HashSet<>();

  /** The users whose sessions this request has revoked with "log out everywhere". */
  final Set<String> revokedUsers = new HashSet<>();

  /** The users whose sessions this request has listed. */
  final Set<String> listedUsers = new HashSet<>();

  /** The fields that others have updated before this request's own update. It leaves them alone. */
  final Set<String> updatedElsewhere = new HashSet<>();

  /** The login that this request ended, or null. Its data may be copied into a new session. */
  Reread ended;

  /** Whether the session was already logged out elsewhere when this request tried to end it. */
  boolean hasLostLogin;

  /**
   * What is known of the id that the browser has sent, if any. A DEAD id had no session when the
   * request read it. A LATE id was replaced a moment ago, or ended before this request's logout.
   */
  enum SentId { USABLE, DEAD, LATE }

  SentId sentId = SentId.USABLE;

  /** Whether the request has checked a credential, so that its login is no copy of an ended one. */
  boolean hasCredential;

  /** The login by a "remember me" cookie that the request has attempted, or null. */
  RememberedLogin remembered;

  boolean hasSetRememberCookie;

  /** Runs after the request's session has passed from one user to another. */
  Runnable onRename = () -> {};

  /** Whether the request is still in the servlet filters, such as Spring Security's. */
  boolean isInFilters;

  private HttpServletRequest request;
  private HttpServletResponse response;
  private AuthAge age;

  /** The age of the latest password check, and by user, that of the latest successful one. */
  private AuthAge checkAge;

  private final Map<String, AuthAge> passedAges = new HashMap<>();
  private final List<Object> meta = new ArrayList<>();

  /** Returns the state of this thread's request, or a fresh state outside of a request. */
  static Visit current() {
    Visit visit = CURRENT.get();
    return visit == null ? new Visit() : visit;
  }

  /** The servlet filter that sets up the request's state before Spring Session's filter runs. */
  static void enter(ServletRequest request, ServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    Visit visit = (Visit) request.getAttribute(Visit.class.getName());
    if (visit == null) {
      visit = new Visit();
      visit.begin((HttpServletRequest) request, (HttpServletResponse) response);
      request.setAttribute(Visit.class.getName(), visit);
    }
    Visit outer = CURRENT.get();
    CURRENT.set(visit);
    try {
      chain.doFilter(request, response);
    } finally {
      CURRENT.set(outer);
    }
  }

  /**
   * The last servlet filter. It saves a login made by a filter, such as "remember me", so that no
   * controller runs if the login is rejected.
   */
  static void handOver(ServletRequest request, ServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    Visit visit = current();
    visit.isInFilters = false;
    try {
      visit.saveLogin();
    } catch (LoginRefusedException refused) {
      ((HttpServletResponse) response).setStatus(HttpServletResponse.SC_FORBIDDEN);
      return;
    }
    chain.doFilter(request, response);
  }

  /** Saves the request's session now if its user has changed. */
  void saveLogin() {
    if (own != null) {
      own.saveLogin();
    }
  }

  private void begin(HttpServletRequest request, HttpServletResponse response) {
    this.request = request;
    this.response = response;
    age = AuthAge.fromNow();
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

  /** Whether the browser has probably got a newer cookie than it has sent. */
  boolean isLate() {
    return sentId == SentId.LATE;
  }

  void beginLogin() {
    age = AuthAge.fromNow();
    passedAges.clear();
    hasCredential = true;
  }

  void beginPasswordCheck() {
    checkAge = AuthAge.fromNow();
  }

  void passPasswordCheck(String username) {
    passedAges.put(username, checkAge);
    hasCredential = true;
  }

  /** The device of an accepted "remember me" cookie that has no session yet, or null. */
  ListedId awaitedDevice() {
    return remembered != null && remembered.stage == RememberedLogin.Stage.ACCEPTED
        ? remembered.device : null;
  }

  /** Returns the META option that describes the device. */
  List<Object> meta() {
    return Records.counted("META", meta);
  }

  /** Returns the AUTHAGE option, which lets a concurrent "log out everywhere" reject a login. */
  List<Object> authAge(String user) {
    return age == null || revokedUsers.contains(user)
        ? List.of() : List.of("AUTHAGE", passedAges.getOrDefault(user, age));
  }

  /** Returns the handle of the request's session, or null unless it belongs to the user. */
  String handleOf(String user) {
    return own != null && own.stored().user().equals(user) ? own.stored().handle() : null;
  }

  /** Applies an update that this request has made on the server to its own session. */
  void acceptUpdate(Records records, Map<String, byte[]> changes) {
    own.setStored(own.stored().withChanges(changes));
    changes.keySet().forEach(own.attributes()::forget);
    // Later saves pass the version after this update, which no longer protects earlier updates.
    Reread now = records.reread(own.stored());
    if (now != null) {
      updatedElsewhere.addAll(now.updated());
      updatedElsewhere.removeAll(changes.keySet());
      own.setStored(own.stored().withVersion(now.latest().version()));
    }
  }

  /** Runs a command that ends the request's own session. Returns how many sessions it ended. */
  long endOwn(Records records, LongSupplier command) {
    boolean hasLogin = !own.stored().user().isEmpty() && !own.wasEndedByItsRequest();
    Reread last = null;
    try {
      last = hasLogin ? records.reread(own.stored()) : null;
    } catch (DataAccessException unknown) {
      // Attempt the logout despite the error, because the browser is about to lose its cookie.
    }
    if (last != null) {
      last.updated().addAll(updatedElsewhere);
      ended = last;
    }
    long count = command.getAsLong();
    hasLostLogin |= hasLogin && (last == null || count == 0);
    return count;
  }
}
