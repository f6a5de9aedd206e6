package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Base64;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The id of a listed session. The server has no real ids, so it names the user and the handle. */
record ListedId(String user, String handle) {
  private static final Pattern FORM =
      Pattern.compile("listed-([\\w-]{16})((?:[\\w-]{4})*+(?:[\\w-]{2,3})?)");

  /** Null for any other id. */
  static ListedId parse(String id) {
    Matcher parts = FORM.matcher(id);
    if (!parts.matches() || parts.group(2).isEmpty()) {
      return null;
    }
    return new ListedId(new String(Base64.getUrlDecoder().decode(parts.group(2)), UTF_8),
        parts.group(1));
  }

  @Override
  public String toString() {
    return "listed-" + handle
        + Base64.getUrlEncoder().withoutPadding().encodeToString(user.getBytes(UTF_8));
  }
}
