package cloakroom.spring;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.util.Base64;
import java.util.Date;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.security.web.authentication.rememberme.CookieTheftException;
import org.springframework.security.web.authentication.rememberme.PersistentRememberMeToken;
import org.springframework.security.web.authentication.rememberme.PersistentTokenBasedRememberMeServices;
import org.springframework.security.web.authentication.rememberme.PersistentTokenRepository;

/**
 * The cookies of {@code PersistentTokenBasedRememberMeServices}: {@code series:token}. The secret
 * and a dot precede Spring's random token. Spring compares the whole token with its database, so
 * the secret can be neither removed nor replaced.
 */
final class PersistentCookies extends CookieFormat {
  // The positions of the cookie's parts.
  private static final int SERIES = 0;
  private static final int TOKEN = 1;

  private static final Pattern LINKED_TOKEN =
      Pattern.compile("(?<secret>[\\w-]{42})\\.(?<random>.*)");

  /** The width of the column in Spring's schema. The random token is cut to fit. */
  private static final int TOKEN_CHARS_MAX = 64;

  private final PersistentTokenRepository repository;

  PersistentCookies(PersistentTokenBasedRememberMeServices services) {
    super(services);
    repository = (PersistentTokenRepository)
        new DirectFieldAccessor(services).getPropertyValue("tokenRepository");
  }

  @Override
  RememberCookie parse(String[] tokens) {
    if (tokens.length != 2) {
      return null;
    }
    PersistentRememberMeToken row = repository.getTokenForSeries(tokens[SERIES]);
    if (row == null) {
      return null;
    }
    String username = row.getUsername();
    String secret = secretIn(tokens[TOKEN], username);
    return new RememberCookie(tokens, username, secret, row.getDate().getTime(), validity());
  }

  /** Returns null if the token is that of an unlinked cookie. */
  private static String secretIn(String token, String username) {
    Matcher linked = LINKED_TOKEN.matcher(token);
    if (!linked.matches()) {
      return null;
    }
    return unpackSecret(Base64.getUrlDecoder().decode(linked.group("secret")), username);
  }

  private static String randomPartOf(String token) {
    Matcher linked = LINKED_TOKEN.matcher(token);
    return linked.matches() ? linked.group("random") : token;
  }

  /** Also writes the token and its time to Spring's database. */
  @Override
  String[] issueTokens(RememberCookie cookie) {
    String series = cookie.tokens()[SERIES];
    String token = randomPartOf(cookie.tokens()[TOKEN]);
    if (cookie.isLinked()) {
      String secret = Base64.getUrlEncoder().withoutPadding().encodeToString(packSecret(cookie));
      token = secret + "." + token;
      token = token.substring(0, Math.min(token.length(), TOKEN_CHARS_MAX));
    }
    repository.updateToken(series, token, new Date(cookie.issuedMs()));
    return new String[] {series, token};
  }

  @Override
  void renew(HttpServletRequest request, HttpServletResponse response) {
    try {
      services.autoLogin(request, response); // Spring replaces the cookie at each use.
    } catch (CookieTheftException theft) {
      RememberMe.LOG.warn(theft.getMessage()); // Spring has deleted the user's tokens.
    }
  }

  @Override
  void withdraw(RememberCookie cookie) {
    repository.updateToken(cookie.tokens()[SERIES], UUID.randomUUID().toString(), new Date(0));
  }

  /** The column is wide enough only for a secret from which the user can be omitted. */
  @Override
  boolean canCarrySecretOf(String user, RememberCookie cookie) {
    return user.equals(Records.userOf(cookie.username()));
  }
}
