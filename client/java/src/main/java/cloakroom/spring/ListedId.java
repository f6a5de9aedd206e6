package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Base64;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The id of a session in a listing. It encodes the user and the handle, because the server does not
 * store real ids. Applications often display an id's suffix, so the suffix is unique and the id is
 * at least as long as a UUID.
 */
record ListedId(String user, String handle) {
  private static final String PREFIX = "listed-session-of-";
  private static final Pattern FORM =
      Pattern.compile(PREFIX + "(?<user>[\\w-]+)(?<handle>[\\w-]{16})");

  /** Parses an id from a listing. Returns null for any other id. */
  static ListedId parse(String id) {
    Matcher parts = FORM.matcher(id);
    if (!parts.matches() || !hasBase64Length(parts.group("user"))) {
      return null;
    }
    String user = new String(Base64.getUrlDecoder().decode(parts.group("user")), UTF_8);
    return new ListedId(Records.userOf(user), parts.group("handle"));
  }

  private static boolean hasBase64Length(String text) {
    return text.length() % 4 != 1;
  }

  @Override
  public String toString() {
    return PREFIX + Base64.getUrlEncoder().withoutPadding().encodeToString(user.getBytes(UTF_8))
        + handle;
  }
}
