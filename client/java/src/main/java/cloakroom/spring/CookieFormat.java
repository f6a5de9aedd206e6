package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import jakarta.servlet.http.Cookie;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.Stream;
import org.springframework.security.web.authentication.RememberMeServices;
import org.springframework.security.web.authentication.rememberme.AbstractRememberMeServices;
import org.springframework.security.web.authentication.rememberme.InvalidCookieException;
import org.springframework.security.web.authentication.rememberme.PersistentTokenBasedRememberMeServices;
import org.springframework.security.web.authentication.rememberme.TokenBasedRememberMeServices;
import org.springframework.util.ReflectionUtils;

/**
 * Puts a device's secret into the cookie of one {@code RememberMeServices}. Spring's own classes
 * still accept that cookie, and so do workers with older versions of this package.
 */
abstract sealed class CookieFormat permits SignedCookies, PersistentCookies {
  /** The server's secret is Base64 of a handle, random bytes and the user, and then a suffix. */
  private static final int HEAD_BYTES = 28;

  private static final int SUFFIX_CHARS = 3;

  /** The protected methods of Spring's classes, by name. Of overloads, the longest counts. */
  private static final Map<String, Method> METHODS = new HashMap<>();

  static {
    Stream.of(AbstractRememberMeServices.class, TokenBasedRememberMeServices.class)
        .flatMap(type -> Stream.of(type.getDeclaredMethods()))
        .forEach(method -> METHODS.merge(method.getName(), method,
            (one, other) -> one.getParameterCount() > other.getParameterCount() ? one : other));
    METHODS.values().forEach(ReflectionUtils::makeAccessible);
  }

  final AbstractRememberMeServices services;

  CookieFormat(AbstractRememberMeServices services) {
    this.services = services;
  }

  /** Returns null unless the services issue one of Spring's two kinds of cookie. */
  static CookieFormat of(RememberMeServices services) {
    CookieFormat format = null;
    if (services instanceof TokenBasedRememberMeServices signed) {
      format = new SignedCookies(signed);
    } else if (services instanceof PersistentTokenBasedRememberMeServices persistent) {
      format = new PersistentCookies(persistent);
    }
    return format == null || format.overrides("onLoginSuccess") || format.overrides("setCookie")
        ? null : format;
  }

  /** Returns null if Spring rejects these tokens. */
  abstract RememberCookie parse(String[] tokens);

  /** Returns tokens that carry the cookie's secret, if it has one. */
  abstract String[] tokensOf(RememberCookie cookie);

  /** Lets Spring verify the request's cookie, and set a new one if it is valid. */
  abstract void renew(HttpServletRequest request, HttpServletResponse response);

  /** Whether the cookie has room for the secret of a session with this user. */
  boolean hasRoom(RememberCookie cookie, String user) {
    return true;
  }

  /** Invalidates a cookie that Spring has just issued for a login that is refused. */
  void withdraw(RememberCookie cookie) {}

  /** Returns the request's cookie, or null if it has none that Spring could accept. */
  final RememberCookie read(HttpServletRequest request) {
    String value = call("extractRememberMeCookie", request);
    return value == null ? null : decode(value);
  }

  final RememberCookie decode(String value) {
    try {
      return parse(call("decodeCookie", value));
    } catch (InvalidCookieException | IllegalArgumentException malformed) {
      return null;
    }
  }

  /** Makes {@code written} carry the cookie's secret, and returns the cookie with those tokens. */
  final RememberCookie rewrite(Cookie written, RememberCookie cookie) {
    String[] tokens = tokensOf(cookie);
    written.setValue(call("encodeCookie", (Object) tokens));
    return new RememberCookie(
        tokens, cookie.username(), cookie.secret(), cookie.issuedMs(), cookie.seconds());
  }

  /** Lets Spring set the cookie with its usual attributes. */
  final void send(RememberCookie cookie, HttpServletRequest request, HttpServletResponse response) {
    call("setCookie", cookie.tokens(), validity() < 0 ? -1 : cookie.seconds(), request, response);
  }

  final void cancel(HttpServletRequest request, HttpServletResponse response) {
    call("cancelCookie", request, response);
  }

  /** The lifetime of new cookies in seconds. It is negative if they end with the browser. */
  final int validity() {
    return call("getTokenValiditySeconds");
  }

  @SuppressWarnings("unchecked")
  final <T> T call(String name, Object... args) {
    return (T) ReflectionUtils.invokeMethod(METHODS.get(name), services, args);
  }

  /** Whether a class of the application overrides this method of Spring's classes. */
  final boolean overrides(String name) {
    return !ReflectionUtils.findMethod(services.getClass(), name,
        METHODS.get(name).getParameterTypes()).getDeclaringClass().getPackageName()
        .equals(AbstractRememberMeServices.class.getPackageName());
  }

  /** Returns the secret as bytes. Room is scarce, so they omit a user that the cookie names. */
  static byte[] pack(RememberCookie cookie) {
    int end = cookie.secret().length() - SUFFIX_CHARS;
    byte[] body = Base64.getUrlDecoder().decode(cookie.secret().substring(0, end));
    byte[] head = Arrays.copyOf(body, HEAD_BYTES);
    boolean namesUser = Arrays.equals(body, join(head, Records.userOf(cookie.username())));
    return join(namesUser ? head : body, cookie.secret().substring(end));
  }

  static String unpack(byte[] packed, String username) {
    int end = Math.max(packed.length - SUFFIX_CHARS, 0);
    byte[] body = Arrays.copyOf(packed, end);
    return Base64.getUrlEncoder().withoutPadding()
        .encodeToString(end == HEAD_BYTES ? join(body, Records.userOf(username)) : body)
        + new String(packed, end, packed.length - end, UTF_8);
  }

  private static byte[] join(byte[] bytes, String text) {
    byte[] more = text.getBytes(UTF_8);
    byte[] joined = Arrays.copyOf(bytes, bytes.length + more.length);
    System.arraycopy(more, 0, joined, bytes.length, more.length);
    return joined;
  }
}
