package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.security.MessageDigest;
import java.util.HexFormat;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.security.core.Authentication;
import org.springframework.security.core.userdetails.UserDetails;
import org.springframework.security.core.userdetails.UserDetailsService;
import org.springframework.security.web.authentication.rememberme.TokenBasedRememberMeServices;
import org.springframework.security.web.authentication.rememberme.TokenBasedRememberMeServices.RememberMeTokenAlgorithm;

/**
 * The cookies of {@code TokenBasedRememberMeServices}: {@code user:expiry:algorithm:signature}.
 * Spring rejects a fifth part, and ignores only the expiry's leading zeros. It accepts the zero of
 * any script there, so sixteen different zeros serve as the hexadecimal digits of the secret.
 *
 * <p>Two things bind the secret to the signature. The expiry's last digits mark the cookie as tied,
 * so it does not pass for an older one if the zeros are removed. And the zeros end with a second
 * signature, so they cannot be moved to another cookie.
 */
final class SignedCookies extends CookieFormat {
  private static final String ZEROS = new String(new int[] {0x30, 0x660, 0x6f0, 0x7c0, 0x966, 0x9e6,
      0xa66, 0xae6, 0xb66, 0xbe6, 0xc66, 0xce6, 0xd66, 0xe50, 0xed0, 0xf20}, 0, 16);

  /** The expiry is rounded up to end in the mark. One older cookie in a million has it too. */
  private static final long MARK = 602_214;

  private static final long MARK_EVERY_MS = 1_000_000;
  private static final int CHECK_DIGITS = 8;

  /** Stands for the missing or forged secret of a tied cookie. No device has it. */
  private static final String INVALID_SECRET = "invalid";

  SignedCookies(TokenBasedRememberMeServices services) {
    super(services);
  }

  @Override
  RememberCookie parse(String[] tokens) {
    if (tokens.length != 3 && tokens.length != 4) {
      return null;
    }
    long expiry = Long.parseLong(tokens[1]);
    long nowMs = System.currentTimeMillis();
    int seconds = (int) Math.min((expiry - nowMs) / 1000 + 1, Integer.MAX_VALUE);
    if (expiry % MARK_EVERY_MS == MARK) {
      long issuedMs = issueTime(expiry - MARK_EVERY_MS, nowMs);
      return new RememberCookie(tokens, tokens[0], secretOf(tokens, expiry), issuedMs, seconds);
    }
    return new RememberCookie(tokens, tokens[0], null, issueTime(expiry, nowMs), seconds);
  }

  /** Returns the earliest possible time if the cookie's lifetime is not the configured one. */
  private long issueTime(long expiry, long nowMs) {
    long seconds = validity() < 0 ? TokenBasedRememberMeServices.TWO_WEEKS_S : validity();
    long issuedMs = expiry - 1000 * seconds;
    return issuedMs > nowMs || overrides("calculateLoginLifetime") ? 1 : Math.max(issuedMs, 1);
  }

  private String secretOf(String[] tokens, long expiry) {
    String zeros = tokens[1].substring(0, tokens[1].length() - Long.toString(expiry).length());
    StringBuilder digits = new StringBuilder();
    zeros.chars().forEach(zero -> digits.append(Character.forDigit(ZEROS.indexOf(zero), 16)));
    String hex = digits.substring(0, Math.max(digits.length() - CHECK_DIGITS, 0));
    return isEqual(digits.toString(), hex + checkDigits(tokens, expiry, hex))
        ? unpack(HexFormat.of().parseHex(hex), tokens[0]) : INVALID_SECRET;
  }

  @Override
  String[] tokensOf(RememberCookie cookie) {
    if (cookie.secret() == null) {
      return cookie.tokens();
    }
    String[] tokens = cookie.tokens().clone();
    int last = tokens.length - 1;
    long expiry = Long.parseLong(tokens[1]);
    long marked = expiry + Math.floorMod(MARK - expiry, MARK_EVERY_MS);
    UserDetails user =
        this.<UserDetailsService>call("getUserDetailsService").loadUserByUsername(tokens[0]);
    // If the password has changed meanwhile, the cookie must not become valid for the new one.
    if (isEqual(tokens[last], sign(tokens, expiry, user.getUsername(), user.getPassword()))) {
      tokens[last] = sign(tokens, marked, user.getUsername(), user.getPassword());
    }
    String hex = HexFormat.of().formatHex(pack(cookie));
    StringBuilder zeros = new StringBuilder();
    (hex + checkDigits(tokens, marked, hex)).chars()
        .forEach(digit -> zeros.append(ZEROS.charAt(Character.digit(digit, 16))));
    tokens[1] = zeros.append(marked).toString();
    return tokens;
  }

  @Override
  void renew(HttpServletRequest request, HttpServletResponse response) {
    Authentication verified = services.autoLogin(request, response);
    if (verified != null) {
      call("onLoginSuccess", request, response, verified);
    }
  }

  private String checkDigits(String[] tokens, long expiry, String hex) {
    String signature = sign(tokens, expiry, tokens[0], tokens[tokens.length - 1] + ":" + hex);
    return HexFormat.of().formatHex(Records.sha256(signature)).substring(0, CHECK_DIGITS);
  }

  private String sign(String[] tokens, long expiry, String username, String password) {
    Object algorithm = tokens.length == 4 ? RememberMeTokenAlgorithm.valueOf(tokens[2])
        : new DirectFieldAccessor(services).getPropertyValue("matchingAlgorithm");
    return call("makeTokenSignature", expiry, username, password, algorithm);
  }

  private static boolean isEqual(String one, String other) {
    return MessageDigest.isEqual(one.getBytes(UTF_8), other.getBytes(UTF_8));
  }
}
