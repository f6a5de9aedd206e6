package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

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
 *
 * <p>The token has no room for the user's name, which is part of the secret. Spring's database has
 * it, but a logout on another device deletes all of her rows. So that the rejected cookie can still
 * end its device, the series ends with a dot and the name, if that fits.
 */
final class PersistentCookies extends CookieFormat {
  // The positions of the cookie's parts.
  private static final int SERIES = 0;
  private static final int TOKEN = 1;

  private static final int SECRET_CHARS = 42;
  private static final Pattern LINKED_TOKEN =
      Pattern.compile("(?<secret>[\\w-]{" + SECRET_CHARS + "})\\.(?<random>.*)");

  /** The width of the column in Spring's schema. The random token is cut to fit. */
  private static final int TOKEN_CHARS_MAX = 64;

  private static final int SERIES_BYTES_MAX = 64;

  /** How much of Spring's random series stays at least, beside the user's name: 96 bits. */
  private static final int RANDOM_SERIES_CHARS_MIN = 16;

  /** A series as Spring generates it. One of another form may have a column of another type. */
  private static final Pattern USUAL_SERIES = Pattern.compile("[A-Za-z0-9+/]{22}==");

  private final PersistentTokenRepository repository;

  PersistentCookies(PersistentTokenBasedRememberMeServices services) {
    super(services);
    repository = (PersistentTokenRepository)
        new DirectFieldAccessor(services).getPropertyValue("tokenRepository");
  }

  @Override
  void prepareServices() {
    new DirectFieldAccessor(services).setPropertyValue("tokenRepository", new NamingRepository());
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

  @Override
  String uncheckedSecretIn(String[] tokens) {
    if (tokens.length != 2) {
      return null;
    }
    RememberCookie known = parse(tokens);
    if (known != null) {
      return known.secret();
    }
    int dotAt = tokens[SERIES].indexOf('.');
    return dotAt < 0 ? null : secretIn(tokens[TOKEN], tokens[SERIES].substring(dotAt + 1));
  }

  /** Ignores the secret, which the first request of a double click may have replaced. */
  @Override
  long secondsLeft(RememberCookie cookie) {
    PersistentRememberMeToken row = repository.getTokenForSeries(cookie.tokens()[SERIES]);
    if (row == null || !isEqual(stableRandomPartOf(row.getTokenValue()),
        stableRandomPartOf(cookie.tokens()[TOKEN]))) {
      return 0;
    }
    return validity() - (System.currentTimeMillis() - row.getDate().getTime()) / 1000;
  }

  /**
   * Spring replaces the token at each use. If it has only just done so, this may be the second tab
   * of a browser that restores several at once, which must not log the first one out.
   */
  @Override
  boolean wasUsedElsewhere(RememberCookie cookie) {
    PersistentRememberMeToken row = repository.getTokenForSeries(cookie.tokens()[SERIES]);
    if (row == null || isEqual(row.getTokenValue(), cookie.tokens()[TOKEN])) {
      return false;
    }
    long usedAgoMs = System.currentTimeMillis() - row.getDate().getTime();
    return usedAgoMs >= BrowserSessions.LATE_FOR.toMillis();
  }

  /** Returns as much of the random part as a linked token has room for. */
  private static String stableRandomPartOf(String token) {
    String random = randomPartOf(token);
    return random.substring(0, Math.min(random.length(), TOKEN_CHARS_MAX - SECRET_CHARS - 1));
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

  /** The application's repository, but a new series gets its user's name. */
  private final class NamingRepository implements PersistentTokenRepository {
    @Override
    public void createNewToken(PersistentRememberMeToken row) {
      String series = row.getSeries();
      String suffix = "." + row.getUsername();
      int room = SERIES_BYTES_MAX - suffix.getBytes(UTF_8).length;
      if (room >= RANDOM_SERIES_CHARS_MIN && USUAL_SERIES.matcher(series).matches()) {
        String named = series.substring(0, Math.min(series.length(), room)) + suffix;
        // Spring makes the cookie from this same object.
        new DirectFieldAccessor(row).setPropertyValue("series", named);
      }
      repository.createNewToken(row);
    }

    @Override
    public void updateToken(String series, String token, Date used) {
      repository.updateToken(series, token, used);
    }

    @Override
    public PersistentRememberMeToken getTokenForSeries(String series) {
      return repository.getTokenForSeries(series);
    }

    @Override
    public void removeUserTokens(String username) {
      repository.removeUserTokens(username);
    }
  }
}
