package cloakroom.spring;

/**
 * A "remember me" cookie of Spring Security. Spring may not have verified it yet.
 *
 * @param tokens the parts of its value, as Spring decodes them
 * @param username the name by which Spring loads its user
 * @param secret the secret of its device, or null if it is not tied to one
 * @param issuedMs when it was issued, or an earlier time, in Unix milliseconds
 * @param seconds how long it lasts if it is sent now
 */
record RememberCookie(String[] tokens, String username, String secret, long issuedMs, int seconds) {
  RememberCookie with(String secret, long issuedMs) {
    return new RememberCookie(tokens, username, secret, issuedMs, seconds);
  }

  @Override
  public String toString() {
    return "the cookie of " + username;
  }
}
