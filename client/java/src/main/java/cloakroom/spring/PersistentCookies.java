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
  private static final Pattern TIED = Pattern.compile("(?<secret>[\\w-]{42})\\.(?<random>.*)");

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
    PersistentRememberMeToken row =
        tokens.length == 2 ? repository.getTokenForSeries(tokens[0]) : null;
    if (row == null) {
      return null;
    }
    Matcher tied = TIED.matcher(tokens[1]);
    String secret = tied.matches()
        ? unpack(Base64.getUrlDecoder().decode(tied.group("secret")), row.getUsername()) : null;
    return new RememberCookie(
        tokens, row.getUsername(), secret, row.getDate().getTime(), validity());
  }

  /** Also writes the token and its time to Spring's database. */
  @Override
  String[] tokensOf(RememberCookie cookie) {
    Matcher tied = TIED.matcher(cookie.tokens()[1]);
    String token = tied.matches() ? tied.group("random") : cookie.tokens()[1];
    if (cookie.secret() != null) {
      token = Base64.getUrlEncoder().withoutPadding().encodeToString(pack(cookie)) + "." + token;
      token = token.substring(0, Math.min(token.length(), TOKEN_CHARS_MAX));
    }
    repository.updateToken(cookie.tokens()[0], token, new Date(cookie.issuedMs()));
    return new String[] {cookie.tokens()[0], token};
  }

  @Override
  void renew(HttpServletRequest request, HttpServletResponse response) {
    try {
      services.autoLogin(request, response);
    } catch (CookieTheftException theft) {
      RememberMe.LOG.warn(theft.getMessage()); // Spring has deleted the user's tokens.
    }
  }

  @Override
  void withdraw(RememberCookie cookie) {
    repository.updateToken(cookie.tokens()[0], UUID.randomUUID().toString(), new Date(0));
  }

  @Override
  boolean hasRoom(RememberCookie cookie, String user) {
    return user.equals(Records.userOf(cookie.username()));
  }
}
