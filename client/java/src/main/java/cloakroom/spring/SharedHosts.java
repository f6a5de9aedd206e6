package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import cloakroom.spring.link.Commands;
import cloakroom.spring.link.Reply;
import jakarta.servlet.http.Cookie;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletRequestWrapper;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpServletResponseWrapper;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.dao.DataAccessException;
import org.springframework.session.web.http.HttpSessionIdResolver;

/**
 * Recognizes hosts that share a remember cookie, but have a session each. A device has only one
 * session, so each host would end that of the other when it resumes the device. Such a cookie
 * therefore logs in as an unlinked one does.
 *
 * @param customizer the application's own customizer of the remember cookie
 * @param resolver what sets the session's cookie
 */
record SharedHosts(
    Commands commands, CookieFormat format, Consumer<Cookie> customizer,
    HttpSessionIdResolver resolver) {
  private static final Pattern DOMAIN = Pattern.compile("(?i);\\s*Domain=([^;]*)");
  private static final Pattern SESSION_ID = Pattern.compile("[\\w-]{22,128}");

  /** How many of a request's cookies are tried as the session ids of other hosts. */
  private static final int OTHER_IDS_MAX = 8;

  /** Whether browsers send the remember cookie to other hosts too. */
  boolean hasDomain() {
    return !rememberDomain().isEmpty();
  }

  /** Whether the request's remember cookie also serves a host that has another session. */
  boolean shareCookieOf(RequestState requestState) {
    return namespaceOfSharedCookie(requestState) != null;
  }

  /** Returns the namespace in which a shared cookie's device is, or null if it is not shared. */
  String namespaceOfSharedCookie(RequestState requestState) {
    String domain = rememberDomain();
    if (domain.isEmpty() || requestState.request() == null) {
      return null;
    }
    String sessionDomain = sessionDomain(requestState);
    if (sessionDomain == null) {
      return null; // The session's id is in a header.
    }
    boolean isWider = sessionDomain.isEmpty() || sessionDomain.endsWith("." + domain);
    return isWider ? commands.namespace() : namespaceOfOtherSession(requestState);
  }

  /**
   * Hosts may give their session cookies the same domain, but different names. A request then
   * carries the other host's session cookie too, which opens the remember cookie's device.
   */
  private String namespaceOfOtherSession(RequestState requestState) {
    String secret = format.secretOf(requestState.request());
    if (secret == null) {
      return null;
    }
    for (String id : otherIds(requestState.request())) {
      Map<String, Reply> session = peek(id);
      if (!session.isEmpty()
          && RememberedDevices.isSecretOf(secret, session.get("handle").text())) {
        return session.get("ns").text();
      }
    }
    return null;
  }

  /** Returns what looks like a session id in the request's cookies, except for this host's. */
  private List<String> otherIds(HttpServletRequest request) {
    List<String> ownIds = resolver.resolveSessionIds(request);
    return Stream.of(request.getCookies()).map(SharedHosts::decode)
        .filter(id -> SESSION_ID.matcher(id).matches() && !ownIds.contains(id))
        .limit(OTHER_IDS_MAX).toList();
  }

  private static String decode(Cookie cookie) {
    try {
      return new String(Base64.getDecoder().decode(cookie.getValue()), UTF_8);
    } catch (IllegalArgumentException notBase64) {
      return cookie.getValue();
    }
  }

  /** Returns nothing if the id has no session, or none that the account may read. */
  private Map<String, Reply> peek(String id) {
    try {
      Reply reply = commands.onTokenOfAnyNamespace("GET", id, "NOTOUCH", "NOREUSE");
      return reply.isNil() ? Map.of() : reply.map();
    } catch (DataAccessException unknown) {
      return Map.of();
    }
  }

  /** Returns an empty string for a cookie of one host. */
  private String rememberDomain() {
    Cookie probe = new Cookie("probe", "");
    Object domain = new DirectFieldAccessor(format.services).getPropertyValue("cookieDomain");
    if (domain != null) {
      probe.setDomain((String) domain);
    }
    customizer.accept(probe);
    return normalized(probe.getDomain());
  }

  /**
   * Lets the resolver set a cookie that goes nowhere, because its domain may depend on the request.
   * Returns an empty string for a cookie of one host, and null if it sets none.
   */
  private String sessionDomain(RequestState requestState) {
    var request = new HttpServletRequestWrapper(requestState.request()) {
      @Override
      public void setAttribute(String name, Object value) {
        // The resolver must not remember that it has set this cookie.
      }
    };
    var response = new DomainRecorder(requestState.response());
    resolver.setSessionId(request, response, "probe");
    return response.domain;
  }

  private static String normalized(String domain) {
    return Objects.toString(domain, "").strip().toLowerCase(Locale.ROOT).replaceFirst("^\\.", "");
  }

  /** A response that drops its headers, and notes the domain of a cookie among them. */
  private static final class DomainRecorder extends HttpServletResponseWrapper {
    private String domain;

    DomainRecorder(HttpServletResponse response) {
      super(response);
    }

    @Override
    public void addCookie(Cookie cookie) {
      domain = normalized(cookie.getDomain());
    }

    @Override
    public void addHeader(String name, String value) {
      if (name.equalsIgnoreCase("Set-Cookie")) {
        Matcher attribute = DOMAIN.matcher(value);
        domain = attribute.find() ? normalized(attribute.group(1)) : "";
      }
    }

    @Override
    public void setHeader(String name, String value) {
      addHeader(name, value);
    }
  }
}
