package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.springframework.dao.DataAccessException;
import org.springframework.dao.InvalidDataAccessApiUsageException;

/** The sessions of one namespace on the server. It keeps no per-request state. */
record Records(Commands commands) {
  /** The longest timeout that the server accepts: ten years. */
  static final long SECONDS_MAX = 315_360_000;

  /** The prefix that pads a short session id to the minimum token length. */
  private static final String PADDING = "short-spring-session-id:";

  static final int TOKEN_LENGTH_MIN = 22;
  private static final int ROTATIONS_MAX = 50;
  private static final int USER_BYTES_MAX = 1024;

  static final String NEEDS_UPDATE =
      "needs Cloakroom 0.5.0 or later, and an account with +session.read +session.update";

  /** Whether the server is too old for the command, or the account may not run it. */
  static boolean isUnavailable(DataAccessException error) {
    return Commands.messageOf(error)
        .matches("(?s)NOPERM .*|.*(unknown command|has no SESSION|needs version).*");
  }

  static byte[] sha256(String text) {
    try {
      return MessageDigest.getInstance("SHA-256").digest(text.getBytes(UTF_8));
    } catch (NoSuchAlgorithmException impossible) {
      throw new IllegalStateException(impossible);
    }
  }

  /**
   * Converts a principal name to a user id. Long names are hashed, because a name can be the result
   * of any object's {@code toString}.
   */
  static String userOf(String name) {
    return name.getBytes(UTF_8).length <= USER_BYTES_MAX
        ? name : "sha256:" + HexFormat.of().formatHex(sha256(name));
  }

  /** Returns the id of an internal record. It is shorter than a token, so no cookie matches it. */
  static String privateId(String name) {
    return Base64.getUrlEncoder().encodeToString(sha256(name)).substring(0, TOKEN_LENGTH_MIN - 1);
  }

  static String tokenOf(String id) {
    return id.length() < TOKEN_LENGTH_MIN ? PADDING + id : id;
  }

  /** Converts an interval to an idle timeout. In Spring, a negative interval never expires. */
  static long secondsOf(Duration interval) {
    return interval.isNegative() ? SECONDS_MAX : Math.min(interval.getSeconds(), SECONDS_MAX);
  }

  /** Builds the options that set fields, and delete those whose value is null. */
  static List<Object> changing(Map<String, byte[]> fields) {
    List<Object> deleted = new ArrayList<>();
    List<Object> pairs = new ArrayList<>();
    fields.forEach(
        (name, value) ->
            (value == null ? deleted : pairs).add(value == null ? name : List.of(name, value)));
    return List.of(counted("DEL", deleted), counted("FIELDS", pairs));
  }

  static List<Object> counted(String option, List<Object> items) {
    return items.isEmpty() ? List.of() : List.of(option, items.size(), items);
  }

  /** Reads the session that a browser presents, and extends it. Null if there is none. */
  Stored use(String id) {
    return parse(id, commands.onToken("GET", tokenOf(id)));
  }

  /** Reads a session without extending it. Null if there is none. */
  Stored peek(String id) {
    return peek(id, null);
  }

  /** Reads a session without extending it. Returns {@code ifRenewed} if its id was replaced. */
  Stored peek(String id, Stored ifRenewed) {
    try {
      return parse(id, commands.onToken("GET", tokenOf(id), "NOTOUCH", "NOREUSE"));
    } catch (DataAccessException error) {
      if (Commands.codeOf(error).equals("REPLACED")) {
        return ifRenewed;
      }
      throw error;
    }
  }

  /** Reads a session by its handle, and returns it under the given id, or null if not found. */
  Stored read(ListedId listed, String id) {
    return parse(id, commands.inNamespace("READ", listed.user(), listed.handle()));
  }

  /** Updates the user's sessions that match the {@code which} options, and returns the count. */
  long update(String user, List<String> which, Map<String, byte[]> changes) {
    try {
      return commands.inNamespace("UPDATE", user, which, changing(changes)).number();
    } catch (DataAccessException error) {
      throw isUnavailable(error) ? new InvalidDataAccessApiUsageException(
          "Changing a user's other sessions " + NEEDS_UPDATE, error) : error;
    }
  }

  private Stored parse(String id, Reply reply) {
    if (reply.isNil()) {
      return null;
    }
    Map<String, Reply> named = reply.map();
    Map<String, byte[]> fields = new HashMap<>();
    named.get("fields").map().forEach((name, value) -> fields.put(name, value.bytes()));
    var stored = new Stored(id, named.get("handle").text(), named.get("user").text(),
        named.get("version").number(), named.get("seen").time(), fields);
    if (stored.isOverdue()) {
      if (stored.user().isEmpty()) {
        destroy(id);
      } else {
        revoke(stored.user(), "HANDLE", 1, stored.handle());
      }
      return null;
    }
    return stored;
  }

  /** Reads a session again. Returns null if it has ended, or if its id or user has changed. */
  Stored reread(Stored read) {
    Stored now = peek(read.id());
    return now != null && now.handle().equals(read.handle()) && now.user().equals(read.user())
        ? now : null;
  }

  /** Saves a session. Returns its handle, or null if a condition in the options fails. */
  String save(String id, Object... options) {
    Reply reply = commands.inNamespace("SAVE", tokenOf(id), options);
    return reply.isNil() ? null : reply.list().get(1).text();
  }

  /**
   * Gives a session a new id, and returns false if it has ended. A newer session that reuses the
   * old id must not be affected. SESSION.ROTATE can check only the version, so after each version
   * conflict the session is read again and its handle is compared.
   */
  boolean rotate(Stored read, String id, List<Object> options) {
    for (int attempt = 1; read != null; attempt++) {
      try {
        commands.onToken("ROTATE", tokenOf(read.id()), "TO", tokenOf(id), "GRACE", 0,
            "IFVER", read.version(), options);
        return true;
      } catch (DataAccessException error) {
        String code = Commands.codeOf(error);
        if (code.equals("NOSESSION")) {
          return false;
        }
        if (!code.equals("VERCONFLICT") || attempt == ROTATIONS_MAX) {
          throw error;
        }
        read = reread(read);
      }
    }
    return false;
  }

  long destroy(String id) {
    return commands.onToken("DESTROY", tokenOf(id)).number();
  }

  long revoke(String user, Object... options) {
    return commands.inNamespace("REVOKE", user, options).number();
  }

  /** The user's sessions, most recently used first. */
  List<Device> list(String user, String currentHandle) {
    // Deduplicate by handle, because a listing restarts when slots migrate.
    Map<String, Device> devices = new HashMap<>();
    String cursor = "0";
    do {
      List<Reply> page = commands.inNamespace("LIST", user, "CURSOR", cursor).list();
      cursor = page.get(0).text();
      for (Reply each : page.get(1).list()) {
        Device device = Device.of(each.map(), currentHandle);
        devices.put(device.handle(), device);
      }
    } while (!cursor.equals("0"));
    return devices.values().stream().sorted(Comparator.comparing(Device::seen).reversed()).toList();
  }
}
