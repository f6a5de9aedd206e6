package cloakroom.spring;

import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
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

  /** An ended session in two versions: as the request read it, and as the server last had it. */
  record Ended(Stored read, Stored last) {}

  /** The login that this request ended, or null. Its data may be copied into a new session. */
  Ended ended;

  /** Whether the session was already logged out elsewhere when this request tried to end it. */
  boolean hasLostLogin;

  /** Whether the request is still in the servlet filters, such as Spring Security's. */
  boolean isInFilters;

  private AuthAge age;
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
      visit.begin((HttpServletRequest) request);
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

  private void begin(HttpServletRequest request) {
    age = new AuthAge(System.nanoTime());
    isInFilters = true;
    String agent = request.getHeader("User-Agent");
    if (agent != null) {
      meta.add(List.of("agent", agent.substring(0, Math.min(agent.length(), AGENT_LENGTH_MAX))));
    }
    if (request.getRemoteAddr() != null) {
      meta.add(List.of("ip", request.getRemoteAddr()));
    }
  }

  /** Returns the META option that describes the device. */
  List<Object> meta() {
    return Records.counted("META", meta);
  }

  /** Returns the AUTHAGE option, which lets a concurrent "log out everywhere" reject a login. */
  List<Object> authAge(String user) {
    return age == null || revokedUsers.contains(user) ? List.of() : List.of("AUTHAGE", age);
  }

  /** Returns the handle of the request's session, or null unless it belongs to the user. */
  String handleOf(String user) {
    return own != null && own.stored().user().equals(user) ? own.stored().handle() : null;
  }

  /** Runs a command that ends the request's own session. Returns how many sessions it ended. */
  long endOwn(Records records, LongSupplier command) {
    Stored read = own.stored();
    boolean hasLogin = !read.user().isEmpty() && !own.wasEndedByItsRequest();
    boolean wasLive = false;
    try {
      Stored last = hasLogin ? records.reread(read) : null;
      wasLive = last != null;
      ended = wasLive ? new Ended(read, last) : ended;
    } catch (DataAccessException unknown) {
      // Attempt the logout despite the error, because the browser is about to lose its cookie.
    }
    long count = command.getAsLong();
    hasLostLogin |= hasLogin && !(wasLive && count > 0);
    return count;
  }
}
