package cloakroom.spring;

import cloakroom.spring.link.Commands;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.dao.DataAccessException;

/**
 * The exception to the rule "a replaced id starts no session". A visitor double-clicks the login
 * form. Her browser drops the first reply, which has the new id, and the second request fails its
 * CSRF check. The form that she gets next needs a session for its token, or it fails too.
 *
 * <p>So a visitor's login leaves a <em>login marker</em>: a tombstone whose id is derived from her
 * cookie id. A page with that cookie id may then start a session. A tombstone is in no count of
 * sessions, and no cookie can open it.
 */
record LoginMarkers(Commands commands) {
  /** The values of Sec-Fetch-Dest whose reply the browser shows. */
  private static final Set<String> PAGE_DESTINATIONS = Set.of("document", "frame", "iframe");

  /** Follows a stored login that was not automatic. */
  void markAnonymousLogin(RequestState requestState) {
    String cookieId = requestState.anonymousCookieId;
    if (cookieId == null || requestState.ownsId(cookieId)) {
      return;
    }
    try {
      commands.leaveTombstone(idOf(cookieId), BrowserSessions.LATE_FOR);
    } catch (DataAccessException _) {
      // The login has succeeded. Without a marker, the rule merely has no exception.
    }
  }

  /** Whether a late request may start a session after all. */
  boolean allowsNewSession(RequestState requestState) {
    String cookieId = requestState.replacedCookieId;
    if (cookieId == null || isBackgroundRequest(requestState.request())
        || isRefusedForm(requestState)) {
      return false;
    }
    try {
      // This PUT creates nothing, and only a tombstone makes it fail with NOSESSION.
      commands.inNamespace("PUT", idOf(cookieId), "", "XX");
      return false;
    } catch (DataAccessException error) {
      return Commands.codeOf(error).equals("NOSESSION");
    }
  }

  /**
   * Whether a filter, such as Spring's CSRF check, has refused a form without showing another one.
   * If the browser takes both replies of a double click, this one's cookie would replace the
   * login's. Spring saves the session just before {@code sendError} sets the status, so a reply
   * without content counts too.
   */
  private static boolean isRefusedForm(RequestState requestState) {
    if (!requestState.isInFilters || requestState.request().getMethod().equals("GET")) {
      return false;
    }
    HttpServletResponse response = requestState.response();
    return response.getStatus() >= HttpServletResponse.SC_BAD_REQUEST
        || response.getContentType() == null;
  }

  /** The hash tag keeps the marker in the visitor's shard, because any other may be down. */
  private String idOf(String cookieId) {
    byte[] hash = Records.sha256(commands.namespace() + "\0" + cookieId);
    return "~login:" + HexFormat.of().formatHex(hash) + "{" + cookieId + "}";
  }

  /**
   * Whether the user evidently will not see the reply as a page. Turbo sends forms with
   * {@code fetch} but accepts HTML, and some clients send no Sec-Fetch headers.
   */
  private static boolean isBackgroundRequest(HttpServletRequest request) {
    boolean isPrefetch = Stream.of("Sec-Purpose", "Purpose", "X-Sec-Purpose")
        .anyMatch(name -> header(request, name).contains("prefetch"));
    if (isPrefetch || header(request, "Upgrade").equals("websocket")) {
      return true;
    }
    String accept = header(request, "Accept");
    if (accept.contains("html")) {
      return false;
    }
    String destination = header(request, "Sec-Fetch-Dest");
    if (!destination.isEmpty() && !PAGE_DESTINATIONS.contains(destination)) {
      return true;
    }
    boolean acceptsAnything = accept.isEmpty() || accept.equals("*/*");
    return header(request, "X-Requested-With").equals("xmlhttprequest") || !acceptsAnything;
  }

  private static String header(HttpServletRequest request, String name) {
    return Objects.toString(request.getHeader(name), "").toLowerCase(Locale.ROOT);
  }
}
