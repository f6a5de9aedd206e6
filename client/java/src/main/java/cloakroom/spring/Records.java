package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import cloakroom.spring.Stored.Reread;
import cloakroom.spring.link.Commands;
import cloakroom.spring.link.Reply;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CodingErrorAction;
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
import org.springframework.dao.DataAccessException;

/** The sessions of one namespace on the server. It keeps no per-request state. */
final class Records {
  /** The longest timeout that the server accepts: ten years. */
  static final long SECONDS_MAX = 315_360_000;

  /** The prefix that pads a short session id to the minimum token length. */
  private static final String PADDING = "short-spring-session-id:";

  /** The name of the meta value that {@link #logoutMeta} sets. */
  private static final String LOGGED_OUT = "logged-out";

  private static final int ROTATE_ATTEMPTS_MAX = 50;
  private static final int USER_BYTES_MAX = 1024;
  private static final int TEXT_BYTES_MAX = 200;

  private final Commands commands;
  private final Permissions.BestEffort explanations = new Permissions.BestEffort();
  private volatile boolean hasSeenUser;

  Records(Commands commands) {
    this.commands = commands;
  }

  Commands commands() {
    return commands;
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

  /** Cuts a label or a reason to the server's limit, between two characters. */
  static String shortened(String text) {
    ByteBuffer bytes = ByteBuffer.allocate(TEXT_BYTES_MAX);
    UTF_8.newEncoder().onMalformedInput(CodingErrorAction.REPLACE)
        .encode(CharBuffer.wrap(text), bytes, true);
    return new String(bytes.array(), 0, bytes.position(), UTF_8);
  }

  /** Returns the id of an internal record. It is shorter than a token, so no cookie matches it. */
  static String privateId(String name) {
    return Base64.getUrlEncoder().encodeToString(sha256(name))
        .substring(0, Commands.TOKEN_LENGTH_MIN - 1);
  }

  static String tokenOf(String id) {
    return id.length() < Commands.TOKEN_LENGTH_MIN ? PADDING + id : id;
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
    fields.forEach((name, value) -> {
      if (value == null) {
        deleted.add(name);
      } else {
        pairs.add(List.of(name, value));
      }
    });
    return List.of(counted("DEL", deleted), counted("FIELDS", pairs));
  }

  /** Builds an option of the form {@code OPTION n item...}, or nothing if there are no items. */
  static List<Object> counted(String option, List<Object> items) {
    return items.isEmpty() ? List.of() : List.of(option, items.size(), items);
  }

  /**
   * Builds the pair that notes a pending logout in the meta too. If the session times out before
   * its browser returns, it loses its fields, and its remember cookie must still not resume it.
   */
  static List<Object> logoutMeta(String handle) {
    return List.of(LOGGED_OUT, handle);
  }

  /**
   * What the server knows about an id.
   *
   * @param stored the session, or null if the id opens none
   * @param replacedAgo how long ago a login or renewal replaced the id, or null if none did
   * @param extension the extension that is due and that the lookup has left out, or null
   */
  record Lookup(Stored stored, Duration replacedAgo, Extension extension) {
    boolean wasReplaced() {
      return replacedAgo != null;
    }
  }

  /**
   * Looks up an id as a use of its session, but leaves the extension to the caller. A replaced id
   * does not count as reuse.
   */
  Lookup lookUpForUse(String id) {
    return get(id, List.of("NOEXTEND", "WITHTTL"));
  }

  /** Looks up an id without extending its session. */
  Lookup lookUp(String id) {
    return get(id, List.of("NOTOUCH"));
  }

  /** Reads a session without extending it. Returns null if the id opens none. */
  Stored peek(String id) {
    return lookUp(id).stored();
  }

  private Lookup get(String id, List<Object> options) {
    try {
      Reply reply = commands.onToken("GET", tokenOf(id), options, "NOREUSE");
      Map<String, Reply> named = reply.isNil() ? Map.of() : reply.map();
      boolean isDue = named.containsKey("quiet") && named.get("quiet").number() == 0;
      return new Lookup(liveSessionOf(id, named), null,
          isDue ? new Extension(this, id, named.get("ttl").number()) : null);
    } catch (DataAccessException error) {
      if (!Commands.codeOf(error).equals("REPLACED")) {
        throw error;
      }
      long millis = Long.parseLong(Commands.messageOf(error).split(" ")[1]);
      return new Lookup(null, Duration.ofMillis(millis), null);
    }
  }

  /** Returns the time until the session of an id ends, or null. This extends nothing. */
  Duration timeLeft(String id) {
    Map<String, Reply> named =
        getUnlessReplaced(id, "NOTOUCH", "FIELDS", 1, Stored.PENDING, "WITHTTL");
    if (named.isEmpty()) {
      return null;
    }
    long nowMs = System.currentTimeMillis();
    long ttlMs = named.get("ttl").number();
    Reply pending = named.get("fields").map().get(Stored.PENDING);
    long pendingMs = pending == null ? ttlMs : Long.parseLong(pending.text()) - nowMs;
    return pendingMs <= 0 ? null : Duration.ofMillis(Math.min(ttlMs, pendingMs));
  }

  /** Returns the reply of SESSION.GET, which is empty if the id opens no session. */
  private Map<String, Reply> getUnlessReplaced(String id, Object... options) {
    try {
      Reply reply = commands.onToken("GET", tokenOf(id), "NOREUSE", List.of(options));
      return reply.isNil() ? Map.of() : reply.map();
    } catch (DataAccessException error) {
      if (Commands.codeOf(error).equals("REPLACED")) {
        return Map.of();
      }
      throw error;
    }
  }

  /** Lets the policy's {@code on-reuse} see that a browser has sent a replaced id. */
  void reportReuse(String id) {
    commands.onToken("GET", tokenOf(id), "NODATA");
  }

  /** Reads a session by its handle, and returns it under the given id, or null if not found. */
  Stored read(ListedId listed, String id) {
    Reply reply = commands.inNamespace("READ", listed.user(), listed.handle());
    Stored stored = reply.isNil() ? null : liveSessionOf(id, reply.map());
    if (stored == null || !stored.fields().isEmpty()) {
      return stored;
    }
    return timedOutDevice(stored, reply.map());
  }

  /**
   * A timed-out device has no fields. This gives it those for its times, so that Spring sees an
   * expired session. If it has a pending logout, this ends it and returns null.
   */
  private Stored timedOutDevice(Stored stored, Map<String, Reply> named) {
    if (stored.handle().equals(Device.meta(named, LOGGED_OUT))) {
      revoke(stored.user(), "HANDLE", 1, stored.handle());
      return null;
    }
    long seconds = Duration.between(stored.seen(), named.get("deadline").time()).toSeconds();
    return stored.withFields(Map.of(
        Stored.CREATED, Stored.digits(named.get("created").number()),
        Stored.INTERVAL, Stored.digits(Math.max(seconds, 1))));
  }

  /** Reads a session again. Returns null if it has ended, or if its id or user has changed. */
  Reread reread(Stored read) {
    Map<String, Reply> named = getUnlessReplaced(read.id(), "NOTOUCH", seen(read));
    Stored latest = liveSessionOf(read.id(), named);
    boolean isSameSession = latest != null
        && latest.handle().equals(read.handle()) && latest.user().equals(read.user());
    if (!isSameSession) {
      return null;
    }
    Reply updated = named.getOrDefault("updated", new Reply(List.of()));
    Set<String> names = new HashSet<>(updated.list().stream().map(Reply::text).toList());
    return new Reread(read, latest, names);
  }

  /**
   * Returns the session in a reply, or null if there is none. A session that is past the deadline
   * in {@link Stored#PENDING} has timed out without the server's knowledge, so this ends it.
   */
  private Stored liveSessionOf(String id, Map<String, Reply> named) {
    if (named.isEmpty()) {
      return null;
    }
    Stored stored = parse(id, named);
    if (!stored.isOverdue()) {
      return stored;
    }
    if (stored.hasUser()) {
      revoke(stored.user(), "HANDLE", 1, stored.handle());
    } else {
      destroy(id);
    }
    return null;
  }

  /** Whether a user's session has been met, which shows that the site records its logins. */
  boolean hasSeenUser() {
    return hasSeenUser;
  }

  void noteUser(String user) {
    if (!hasSeenUser && !user.isEmpty()) {
      hasSeenUser = true;
    }
  }

  private Stored parse(String id, Map<String, Reply> named) {
    noteUser(named.get("user").text());
    Map<String, byte[]> fields = new HashMap<>();
    named.get("fields").map().forEach((name, value) -> fields.put(name, value.bytes()));
    return new Stored(id, named.get("handle").text(), named.get("user").text(),
        named.get("version").number(), named.get("seen").time(), fields, Stored.Login.of(named));
  }

  /**
   * Builds the option SEEN. With it, a write skips the fields that SESSION.UPDATE has changed since
   * the session was read, and a read names them.
   */
  static List<Object> seen(Stored read) {
    return List.of("SEEN", read.version());
  }

  /** Saves a session. Returns its handle, or null if a condition in the options fails. */
  String save(String id, Object... options) {
    Reply reply = commands.inNamespace("SAVE", tokenOf(id), options);
    return reply.isNil() ? null : reply.list().get(1).text();
  }

  /**
   * Gives a session a new id. Returns false if it has ended, or another request has given it
   * another id.
   *
   * <p>After a lost reply, a second call with the same two ids succeeds too. Its IFVER may be stale
   * by then, because the first call has raised the version. But the server first looks whether the
   * old id was already rotated to this very new id. If so, it answers as before, and neither
   * compares the version nor applies the options again.
   *
   * <p>The session may have ended since it was read, and a newer one may have the same id. That one
   * must not be rotated. SESSION.ROTATE can check only the version, so after each version conflict
   * the session is read again and its handle is compared.
   */
  boolean rotate(Stored read, String newId, Object... options) {
    assert read.isSaved() : "only a stored session can be rotated";
    Stored latest = read;
    for (int attempt = 1; ; attempt++) {
      try {
        commands.onToken("ROTATE", tokenOf(latest.id()), "TO", tokenOf(newId), "GRACE", 0,
            "IFVER", latest.version(), List.of(options));
        return true;
      } catch (DataAccessException error) {
        String code = Commands.codeOf(error);
        if (code.equals("NOSESSION")) {
          return false;
        }
        if (!code.equals("VERCONFLICT") || attempt == ROTATE_ATTEMPTS_MAX) {
          throw error;
        }
      }
      Reread again = reread(latest);
      if (again == null) {
        return false;
      }
      latest = again.latest();
    }
  }

  /** Updates the user's sessions that the options name, and returns the count. */
  long update(String user, List<Object> options, Map<String, byte[]> changes) {
    try {
      return commands.inNamespace("UPDATE", user, options, changing(changes)).number();
    } catch (DataAccessException error) {
      throw Permissions.explainUpdateError(error);
    }
  }

  /** Extends the session of an id, if there is one. Unlike a save, a read never waits for that. */
  void extend(String id) {
    getUnlessReplaced(id, "NODATA");
  }

  /** Extends a user's session by its handle. */
  void extend(String user, String handle) {
    commands.inNamespace("CHECK", "TOUCH", "USERS", 1, user, handle);
  }

  /** Ends the session of an id, and returns how many sessions it has ended. */
  long destroy(String id) {
    return commands.onToken("DESTROY", tokenOf(id)).number();
  }

  /** Ends the user's sessions that the options name, and returns how many. */
  long revoke(String user, Object... options) {
    return commands.inNamespace("REVOKE", user, options).number();
  }

  /** Revokes with a reason for the history. */
  long revokeFor(String reason, String user, Object... options) {
    return revoke(user, List.of(options), "REASON", shortened(reason));
  }

  /** Tells the history why the store has just logged out the session of an id. */
  void explain(String id, String detail) {
    explanations.send(() -> commands.onToken("EXPLAIN", tokenOf(id), detail));
  }

  /** Ends a user's session under whichever id it has now, and returns how many that has ended. */
  long destroyByHandle(Stored stored) {
    assert stored.isSaved() && stored.hasUser() : "only a user's session is found by its handle";
    return revoke(stored.user(), "HANDLE", 1, stored.handle());
  }

  /**
   * Returns the mark of each pair of a user and a handle. A mark is nil unless the session is live,
   * and changes when a remember cookie resumes the session.
   */
  List<Reply> marks(List<List<String>> pairs) {
    return commands.inNamespace("CHECK", "PARTIAL", "USERS", pairs.size(), pairs).list();
  }

  Reply markOf(String user, String handle) {
    return marks(List.of(List.of(user, handle))).getFirst();
  }

  /** The user's sessions, most recently used first. */
  List<Device> list(String user, String currentHandle) {
    return listByHandle(user).values().stream().map(named -> Device.of(named, currentHandle))
        .sorted(Comparator.comparing(Device::seen).reversed()).toList();
  }

  /** Returns the entries of SESSION.LIST. It may repeat one, as it restarts when slots migrate. */
  Map<String, Map<String, Reply>> listByHandle(String user) {
    Map<String, Map<String, Reply>> entries = new HashMap<>();
    String cursor = "0";
    do {
      List<Reply> page = commands.inNamespace("LIST", user, "CURSOR", cursor).list();
      cursor = page.get(0).text();
      for (Reply each : page.get(1).list()) {
        Map<String, Reply> named = each.map();
        entries.put(named.get("handle").text(), named);
      }
    } while (!cursor.equals("0"));
    return entries;
  }
}
