package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The id of a session in a listing. It encodes the user and the handle, because the server does not
 * store real ids. Applications often display an id's suffix, so the suffix is unique and the id is
 * at least as long as a UUID.
 */
record ListedId(String user, String handle) {
  private static final String PREFIX = "listed-session-of-";
  private static final String USER = "(?<user>[\\w-]+)";
  private static final String HANDLE = "(?<handle>[\\w-]{16})";

  /** The accepted id formats: the current one, and the one from version 0.4.0. */
  private static final List<Pattern> FORMS =
      List.of(Pattern.compile(PREFIX + USER + HANDLE), Pattern.compile("listed-" + HANDLE + USER));

  /** Parses an id from a listing. Returns null for any other id. */
  static ListedId parse(String id) {
    for (Pattern form : FORMS) {
      Matcher parts = form.matcher(id);
      if (parts.matches() && parts.group("user").length() % 4 != 1) {
        String user = new String(Base64.getUrlDecoder().decode(parts.group("user")), UTF_8);
        return new ListedId(Records.userOf(user), parts.group("handle"));
      }
    }
    return null;
  }

  @Override
  public String toString() {
    return PREFIX + Base64.getUrlEncoder().withoutPadding().encodeToString(user.getBytes(UTF_8))
        + handle;
  }
}
