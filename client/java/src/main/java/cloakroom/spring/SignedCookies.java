package cloakroom.spring;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.util.HexFormat;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.security.core.Authentication;
import org.springframework.security.core.userdetails.UserDetails;
import org.springframework.security.core.userdetails.UserDetailsService;
import org.springframework.security.core.userdetails.UsernameNotFoundException;
import org.springframework.security.web.authentication.rememberme.TokenBasedRememberMeServices;
import org.springframework.security.web.authentication.rememberme.TokenBasedRememberMeServices.RememberMeTokenAlgorithm;

/**
 * The cookies of {@code TokenBasedRememberMeServices}: {@code user:expiry:algorithm:signature}.
 * Spring rejects a fifth part, and ignores only the expiry's leading zeros. It accepts the zero of
 * any script there, so sixteen different zeros serve as the hexadecimal digits of the secret.
 *
 * <p>Two things bind the secret to the signature. The expiry's last digits mark the cookie as
 * linked, so it does not pass for an unlinked one if the zeros are removed. And the zeros end with
 * a second signature, so they cannot be moved to another cookie.
 */
final class SignedCookies extends CookieFormat {
  private static final String ZEROS = new String(new int[] {0x30, 0x660, 0x6f0, 0x7c0, 0x966, 0x9e6,
      0xa66, 0xae6, 0xb66, 0xbe6, 0xc66, 0xce6, 0xd66, 0xe50, 0xed0, 0xf20}, 0, 16);

  // The positions of the cookie's parts. The algorithm is optional, and the signature comes last.
  private static final int USERNAME = 0;
  private static final int EXPIRY = 1;
  private static final int ALGORITHM = 2;

  /**
   * The expiry of a linked cookie is rounded up to end in these digits. One unlinked cookie in a
   * million has them by chance.
   */
  private static final long LINKED_MARK = 602_214;

  private static final long MARK_EVERY_MS = 1_000_000;

  /** The length of the second signature, in hexadecimal digits. */
  private static final int CHECK_DIGITS = 8;

  /** The secret of a linked cookie whose own is missing or forged. No device has it. */
  private static final String INVALID_SECRET = "invalid";

  /** The issue time of a cookie whose age is unknown, so that any revocation refuses it. */
  private static final long EARLIEST_MS = 1;

  SignedCookies(TokenBasedRememberMeServices services) {
    super(services);
  }

  @Override
  RememberCookie parse(String[] tokens) {
    if (tokens.length != 3 && tokens.length != 4) {
      return null;
    }
    String username = tokens[USERNAME];
    long expiry = Long.parseLong(tokens[EXPIRY]);
    long nowMs = System.currentTimeMillis();
    int seconds = (int) Math.min((expiry - nowMs) / 1000 + 1, Integer.MAX_VALUE);
    boolean isLinked = expiry % MARK_EVERY_MS == LINKED_MARK;
    if (!isLinked) {
      return new RememberCookie(tokens, username, null, issueTime(expiry, nowMs), seconds);
    }
    long issuedMs = issueTime(expiry - MARK_EVERY_MS, nowMs); // The expiry was rounded up.
    return new RememberCookie(tokens, username, secretIn(tokens, expiry), issuedMs, seconds);
  }

  /** Works out when a cookie was issued, which is possible only if it has the usual lifetime. */
  private long issueTime(long expiry, long nowMs) {
    long seconds = validity() < 0 ? TokenBasedRememberMeServices.TWO_WEEKS_S : validity();
    long issuedMs = expiry - 1000 * seconds;
    boolean hasOtherLifetime = issuedMs > nowMs || overrides("calculateLoginLifetime");
    return hasOtherLifetime ? EARLIEST_MS : Math.max(issuedMs, EARLIEST_MS);
  }

  private String secretIn(String[] tokens, long expiry) {
    String digits = hiddenDigits(tokens);
    String secretHex = withoutCheckDigits(digits);
    if (!isEqual(digits, secretHex + checkDigits(tokens, expiry, secretHex))) {
      return INVALID_SECRET;
    }
    return unpackSecret(HexFormat.of().parseHex(secretHex), tokens[USERNAME]);
  }

  /** Ignores the second signature, which fails after the application's key has changed. */
  @Override
  String uncheckedSecretIn(String[] tokens) {
    String secretHex = tokens.length > EXPIRY ? withoutCheckDigits(hiddenDigits(tokens)) : "";
    if (secretHex.isEmpty()) {
      return null;
    }
    return unpackSecret(HexFormat.of().parseHex(secretHex), tokens[USERNAME]);
  }

  /** Returns the hexadecimal digits for which the expiry's leading zeros stand. */
  private static String hiddenDigits(String[] tokens) {
    String expiry = Long.toString(Long.parseLong(tokens[EXPIRY]));
    return hexOfZeros(tokens[EXPIRY].substring(0, tokens[EXPIRY].length() - expiry.length()));
  }

  private static String withoutCheckDigits(String digits) {
    return digits.substring(0, Math.max(digits.length() - CHECK_DIGITS, 0));
  }

  @Override
  long secondsLeft(RememberCookie cookie) {
    String[] tokens = cookie.tokens();
    try {
      boolean isValid = isSignedFor(userOf(tokens), tokens, Long.parseLong(tokens[EXPIRY]));
      return isValid ? cookie.seconds() : 0;
    } catch (UsernameNotFoundException | IllegalArgumentException rejected) {
      return 0;
    }
  }

  @Override
  String[] issueTokens(RememberCookie cookie) {
    if (!cookie.isLinked()) {
      return cookie.tokens();
    }
    String[] tokens = cookie.tokens().clone();
    long expiry = Long.parseLong(tokens[EXPIRY]);
    long markedExpiry = expiry + Math.floorMod(LINKED_MARK - expiry, MARK_EVERY_MS);
    tokens[tokens.length - 1] = signAgain(tokens, expiry, markedExpiry);
    String secretHex = HexFormat.of().formatHex(packSecret(cookie));
    String digits = secretHex + checkDigits(tokens, markedExpiry, secretHex);
    tokens[EXPIRY] = zerosOfHex(digits) + markedExpiry;
    return tokens;
  }

  /**
   * Returns Spring's signature for another expiry. It covers the user's password, which another
   * request may have changed since Spring signed or verified this cookie. A new signature would
   * then make the cookie outlive that change, so it keeps the old one, which no longer matches.
   */
  private String signAgain(String[] tokens, long oldExpiry, long newExpiry) {
    UserDetails user = userOf(tokens);
    if (!isSignedFor(user, tokens, oldExpiry)) {
      return signatureIn(tokens);
    }
    return sign(tokens, newExpiry, user.getUsername(), user.getPassword());
  }

  private UserDetails userOf(String[] tokens) {
    UserDetailsService users = call("getUserDetailsService");
    return users.loadUserByUsername(tokens[USERNAME]);
  }

  private boolean isSignedFor(UserDetails user, String[] tokens, long expiry) {
    String expected = sign(tokens, expiry, user.getUsername(), user.getPassword());
    return isEqual(signatureIn(tokens), expected);
  }

  @Override
  void renew(HttpServletRequest request, HttpServletResponse response) {
    Authentication verified = services.autoLogin(request, response);
    if (verified != null) {
      call("onLoginSuccess", request, response, verified);
    }
  }

  /** Returns the second signature, which covers the first one and the secret. */
  private String checkDigits(String[] tokens, long expiry, String secretHex) {
    String covered = signatureIn(tokens) + ":" + secretHex;
    String signature = sign(tokens, expiry, tokens[USERNAME], covered);
    return HexFormat.of().formatHex(Records.sha256(signature)).substring(0, CHECK_DIGITS);
  }

  private String sign(String[] tokens, long expiry, String username, String password) {
    return call("makeTokenSignature", expiry, username, password, algorithmOf(tokens));
  }

  private Object algorithmOf(String[] tokens) {
    if (tokens.length == 4) {
      return RememberMeTokenAlgorithm.valueOf(tokens[ALGORITHM]);
    }
    return new DirectFieldAccessor(services).getPropertyValue("matchingAlgorithm");
  }

  private static String signatureIn(String[] tokens) {
    return tokens[tokens.length - 1];
  }

  private static String zerosOfHex(String hex) {
    StringBuilder zeros = new StringBuilder();
    for (char digit : hex.toCharArray()) {
      zeros.append(ZEROS.charAt(Character.digit(digit, 16)));
    }
    return zeros.toString();
  }

  private static String hexOfZeros(String zeros) {
    StringBuilder hex = new StringBuilder();
    for (char zero : zeros.toCharArray()) {
      hex.append(Character.forDigit(ZEROS.indexOf(zero), 16));
    }
    return hex.toString();
  }
}
