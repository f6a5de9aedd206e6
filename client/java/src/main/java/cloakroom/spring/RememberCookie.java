package cloakroom.spring;

/**
 * A remember cookie of Spring Security. Spring may not have verified it yet.
 *
 * @param tokens the parts of its value, as Spring decodes them
 * @param username the name by which Spring loads its user
 * @param secret the secret of its device, or null if the cookie is unlinked
 * @param issuedMs when it was issued, or an earlier time, in Unix milliseconds
 * @param seconds how long it lasts if it is sent now
 */
record RememberCookie(String[] tokens, String username, String secret, long issuedMs, int seconds) {
  boolean isLinked() {
    return secret != null;
  }

  RememberCookie withTokens(String[] tokens) {
    return new RememberCookie(tokens, username, secret, issuedMs, seconds);
  }

  /** Changes the secret, but not the tokens. {@link CookieFormat#rewrite} puts it into those. */
  RememberCookie withSecret(String secret) {
    return new RememberCookie(tokens, username, secret, issuedMs, seconds);
  }

  RememberCookie withoutSecret() {
    return withSecret(null);
  }

  RememberCookie issuedAt(long issuedMs) {
    return new RememberCookie(tokens, username, secret, issuedMs, seconds);
  }

  /** Shortens the lifetime to these seconds, if it is longer. */
  RememberCookie lastingAtMost(long limit) {
    return new RememberCookie(tokens, username, secret, issuedMs, (int) Math.min(seconds, limit));
  }

  RememberCookie issuedNow() {
    return issuedAt(System.currentTimeMillis());
  }

  /** Omits the tokens and the secret, which must not reach a log. */
  @Override
  public String toString() {
    return "the cookie of " + username;
  }
}
