package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import jakarta.servlet.http.Cookie;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.lang.reflect.Method;
import java.security.MessageDigest;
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
 * still accept that cookie.
 */
abstract sealed class CookieFormat permits SignedCookies, PersistentCookies {
  // The server's secret is Base64 of a head and the user, followed by a suffix. The head consists
  // of the device's handle and random bytes.
  private static final int HEAD_BYTES = 28;
  private static final int SUFFIX_CHARS = 3;

  private static final int UNTIL_BROWSER_CLOSES = -1;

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
    CookieFormat format;
    if (services instanceof TokenBasedRememberMeServices signed) {
      format = new SignedCookies(signed);
    } else if (services instanceof PersistentTokenBasedRememberMeServices persistent) {
      format = new PersistentCookies(persistent);
    } else {
      return null;
    }
    boolean writesOwnCookies = format.overrides("onLoginSuccess") || format.overrides("setCookie");
    return writesOwnCookies ? null : format;
  }

  /** Returns null if Spring rejects these tokens. */
  abstract RememberCookie parse(String[] tokens);

  /** Returns the secret in the tokens, even if Spring rejects them, or null. */
  abstract String uncheckedSecretIn(String[] tokens);

  /** Returns for how many seconds Spring will accept the cookie. It is 0 or less if it does not. */
  abstract long secondsLeft(RememberCookie cookie);

  /** Returns tokens that Spring will accept, and that carry the cookie's secret if it has one. */
  abstract String[] issueTokens(RememberCookie cookie);

  /** Lets Spring verify the request's cookie, and set a new one if it is valid. */
  abstract void renew(HttpServletRequest request, HttpServletResponse response);

  /** Adjusts the services, once, before they issue linked cookies. */
  void prepareServices() {}

  /** Whether the secret of a session with this user fits into the cookie. */
  boolean canCarrySecretOf(String user, RememberCookie cookie) {
    return true;
  }

  /** Whether another browser has evidently logged in with a copy of the cookie. */
  boolean wasUsedElsewhere(RememberCookie cookie) {
    return false;
  }

  /** Invalidates a cookie that Spring has just issued for a login that is refused. */
  void withdraw(RememberCookie cookie) {}

  /** Returns the request's cookie, or null if it has none that Spring could accept. */
  final RememberCookie read(HttpServletRequest request) {
    String value = call("extractRememberMeCookie", request);
    return value == null ? null : decode(value);
  }

  /**
   * Returns the secret in the request's cookie, or null. The cookie may be invalid, so the secret
   * serves only to end its device. The server checks it, and a name or a handle is not enough.
   */
  final String secretOf(HttpServletRequest request) {
    String value = call("extractRememberMeCookie", request);
    try {
      return value == null ? null : uncheckedSecretIn(call("decodeCookie", value));
    } catch (InvalidCookieException | IllegalArgumentException malformed) {
      return null;
    }
  }

  /** Returns null if the value is empty or malformed. */
  final RememberCookie decode(String value) {
    try {
      return parse(call("decodeCookie", value));
    } catch (InvalidCookieException | IllegalArgumentException malformed) {
      return null;
    }
  }

  /** Makes {@code outgoing} carry the cookie's secret, and returns the cookie with its tokens. */
  final RememberCookie rewrite(Cookie outgoing, RememberCookie cookie) {
    String[] tokens = issueTokens(cookie);
    outgoing.setValue(call("encodeCookie", (Object) tokens));
    return cookie.withTokens(tokens);
  }

  /** Lets Spring set the cookie with its usual attributes. */
  final void send(RememberCookie cookie, HttpServletRequest request, HttpServletResponse response) {
    int maxAge = validity() < 0 ? UNTIL_BROWSER_CLOSES : cookie.seconds();
    call("setCookie", cookie.tokens(), maxAge, request, response);
  }

  /** Lets Spring delete the browser's cookie. */
  final void cancel(HttpServletRequest request, HttpServletResponse response) {
    call("cancelCookie", request, response);
  }

  /** The lifetime of new cookies in seconds. It is negative if they end with the browser. */
  final int validity() {
    return call("getTokenValiditySeconds");
  }

  /** Calls a protected method of the services. */
  @SuppressWarnings("unchecked")
  final <T> T call(String name, Object... args) {
    return (T) ReflectionUtils.invokeMethod(METHODS.get(name), services, args);
  }

  /** Whether a class of the application overrides this method of Spring's classes. */
  final boolean overrides(String name) {
    Class<?>[] parameters = METHODS.get(name).getParameterTypes();
    Method method = ReflectionUtils.findMethod(services.getClass(), name, parameters);
    String springsPackage = AbstractRememberMeServices.class.getPackageName();
    return !method.getDeclaringClass().getPackageName().equals(springsPackage);
  }

  /** Returns the secret as bytes. To save space, they omit its user if the cookie has that name. */
  static byte[] packSecret(RememberCookie cookie) {
    assert cookie.isLinked() : "there is a secret to pack";
    int suffixAt = cookie.secret().length() - SUFFIX_CHARS;
    String suffix = cookie.secret().substring(suffixAt);
    byte[] body = Base64.getUrlDecoder().decode(cookie.secret().substring(0, suffixAt));
    byte[] head = Arrays.copyOf(body, HEAD_BYTES);
    boolean hasCookiesUser = Arrays.equals(body, join(head, Records.userOf(cookie.username())));
    return join(hasCookiesUser ? head : body, suffix);
  }

  static String unpackSecret(byte[] packed, String username) {
    int suffixAt = Math.max(packed.length - SUFFIX_CHARS, 0);
    String suffix = new String(packed, suffixAt, packed.length - suffixAt, UTF_8);
    byte[] body = Arrays.copyOf(packed, suffixAt);
    boolean omitsUser = body.length == HEAD_BYTES;
    if (omitsUser) {
      body = join(body, Records.userOf(username));
    }
    return Base64.getUrlEncoder().withoutPadding().encodeToString(body) + suffix;
  }

  /** Compares in constant time. */
  static boolean isEqual(String one, String other) {
    return MessageDigest.isEqual(one.getBytes(UTF_8), other.getBytes(UTF_8));
  }

  private static byte[] join(byte[] bytes, String text) {
    byte[] more = text.getBytes(UTF_8);
    byte[] joined = Arrays.copyOf(bytes, bytes.length + more.length);
    System.arraycopy(more, 0, joined, bytes.length, more.length);
    return joined;
  }
}
