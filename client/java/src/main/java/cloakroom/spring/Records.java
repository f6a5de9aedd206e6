package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Supplier;
import org.springframework.dao.DataAccessException;
import org.springframework.dao.InvalidDataAccessApiUsageException;

/** The sessions of one namespace on the server. It keeps no per-request state. */
final class Records {
  /** The longest timeout that the server accepts: ten years. */
  static final long SECONDS_MAX = 315_360_000;

  /** The prefix that pads a short session id to the minimum token length. */
  private static final String PADDING = "short-spring-session-id:";

  static final int TOKEN_LENGTH_MIN = 22;
  private static final int ROTATIONS_MAX = 50;
  private static final int USER_BYTES_MAX = 1024;

  static final String NEEDS_UPDATE =
      "needs Cloakroom 0.5.0 or later, and an account with +session.read +session.update";

  /** For how long a server that has rejected SEEN does not get that option. */
  private static final Duration SEEN_PAUSE = Duration.ofSeconds(1);

  private final Commands commands;
  private volatile long seenFromNanos = System.nanoTime();

  Records(Commands commands) {
    this.commands = commands;
  }

  Commands commands() {
    return commands;
  }

  /** Runs a command, or the fallback if the server or the account lacks that command. */
  static <T> T ifAvailable(Supplier<T> command, Supplier<T> fallback) {
    try {
      return command.get();
    } catch (DataAccessException error) {
      if (!isUnavailable(error)) {
        throw error;
      }
      return fallback.get();
    }
  }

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

  static String idOf(String token) {
    return token.startsWith(PADDING) ? token.substring(PADDING.length()) : token;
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

  /**
   * The session of an id.
   *
   * @param stored the session, or null if the id has none
   * @param replacedAgo when the id was replaced, or null unless its session has a newer id
   */
  record Lookup(Stored stored, Duration replacedAgo) {}

  /** Reads a session, and extends it. A replaced id does not count as reuse. */
  Lookup use(String id) {
    return lookUp(id, List.of());
  }

  /** Lets the policy's {@code on-reuse} see that a browser has sent a replaced id. */
  void reportReuse(String id) {
    commands.onToken("GET", tokenOf(id), "NODATA");
  }

  /** Reads a session without extending it. Null if there is none. */
  Stored peek(String id) {
    return peek(id, null);
  }

  /** Reads a session without extending it. Returns {@code ifRenewed} if its id was replaced. */
  Stored peek(String id, Stored ifRenewed) {
    Lookup found = lookUp(id, List.of("NOTOUCH"));
    return found.replacedAgo() == null ? found.stored() : ifRenewed;
  }

  private Lookup lookUp(String id, List<Object> options) {
    try {
      return new Lookup(parse(id, commands.onToken("GET", tokenOf(id), options, "NOREUSE")), null);
    } catch (DataAccessException error) {
      if (!Commands.codeOf(error).equals("REPLACED")) {
        throw error;
      }
      long millis = Long.parseLong(Commands.messageOf(error).split(" ")[1]);
      return new Lookup(null, Duration.ofMillis(millis));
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
  Reread reread(Stored read) {
    Reply reply;
    try {
      reply = keepingUpdates(read.version(),
          seen -> commands.onToken("GET", tokenOf(read.id()), "NOTOUCH", "NOREUSE", seen));
    } catch (DataAccessException error) {
      if (Commands.codeOf(error).equals("REPLACED")) {
        return null;
      }
      throw error;
    }
    Stored last = parse(read.id(), reply);
    if (last == null || !last.handle().equals(read.handle()) || !last.user().equals(read.user())) {
      return null;
    }
    Reply updated = reply.map().getOrDefault("updated", new Reply(List.of()));
    Set<String> names = new HashSet<>(updated.list().stream().map(Reply::text).toList());
    return new Reread(read, last, names);
  }

  /**
   * Gives a command the SEEN option, which protects the updates after that version. It gets no
   * option if the version is null, or the server is older than 0.6.0.
   */
  <T> T keepingUpdates(Long version, Function<List<Object>, T> command) {
    if (version != null && System.nanoTime() - seenFromNanos >= 0) {
      try {
        return command.apply(List.of("SEEN", version));
      } catch (DataAccessException error) {
        if (!Commands.messageOf(error).startsWith("ERR unknown option")) {
          throw error;
        }
        seenFromNanos = System.nanoTime() + SEEN_PAUSE.toNanos();
      }
    }
    return command.apply(List.of());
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
  boolean rotate(Stored read, String id, Object... options) {
    for (int attempt = 1; read != null; attempt++) {
      try {
        commands.onToken("ROTATE", tokenOf(read.id()), "TO", tokenOf(id), "GRACE", 0,
            "IFVER", read.version(), List.of(options));
        return true;
      } catch (DataAccessException error) {
        String code = Commands.codeOf(error);
        if (code.equals("NOSESSION")) {
          return false;
        }
        if (!code.equals("VERCONFLICT") || attempt == ROTATIONS_MAX) {
          throw error;
        }
        Reread again = reread(read);
        read = again == null ? null : again.last();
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

  /** Returns the mark of each pair of a user and a handle, which is nil unless it is live. */
  List<Reply> marks(List<List<String>> pairs) {
    return commands.inNamespace("CHECK", "PARTIAL", "USERS", pairs.size(), pairs).list();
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
