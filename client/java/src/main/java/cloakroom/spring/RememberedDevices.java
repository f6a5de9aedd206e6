package cloakroom.spring;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import org.springframework.dao.DataAccessException;

/**
 * The server's commands for the secrets of remember cookies. The rest of the store reaches the
 * cookies only through this class, which needs none of Spring Security's classes.
 */
final class RememberedDevices {
  /** One of the application's remember cookies. It has one for each RememberMeServices. */
  interface CookieSource {
    /** Returns the secret in the request's cookie, or null. */
    String secretOf(HttpServletRequest request);

    /** Replaces the request's cookie if it is unlinked, and belongs to the session's user. */
    void renewIfUnlinked(HttpServletRequest request, HttpServletResponse response);
  }

  private final Records records;
  private final List<CookieSource> sources = new CopyOnWriteArrayList<>();

  RememberedDevices(Records records) {
    this.records = records;
  }

  void addSource(CookieSource source) {
    sources.add(source);
  }

  /** Whether the application has remember cookies that the store links. */
  boolean isUsed() {
    return !sources.isEmpty();
  }

  /**
   * Gives a user's session a secret, and returns it. Returns null if the session has ended.
   *
   * @param seconds the secret's lifetime
   * @param secretToKeep the present secret if it is only to be extended, or null for a new one
   */
  String remember(String id, long seconds, String secretToKeep) {
    List<Object> options = secretToKeep == null ? List.of() : List.of("SECRET", secretToKeep);
    return sendRemember(id, Math.min(seconds, Records.SECONDS_MAX), options);
  }

  /** Ends the secret of a session, by giving it no lifetime. The session goes on. */
  void endSecret(String id) {
    Compat.ifAvailable(() -> sendRemember(id, 0, List.of()));
  }

  private String sendRemember(String id, long seconds, List<Object> options) {
    try {
      Reply reply = records.commands().onToken("REMEMBER", Records.tokenOf(id), seconds, options);
      return reply.isNil() ? null : reply.map().get("secret").text();
    } catch (DataAccessException error) {
      if (Commands.codeOf(error).equals("NOSESSION")) {
        return null;
      }
      throw error;
    }
  }

  /** Returns the device of a secret, or null if it has ended. */
  ListedId find(String secret) {
    Reply reply = records.commands().inNamespace("RESUME", secret, "PEEK");
    if (reply.isNil()) {
      return null;
    }
    Map<String, Reply> named = reply.map();
    return new ListedId(named.get("user").text(), named.get("handle").text());
  }

  /**
   * Gives the device an empty session, and returns it, or null if the device has ended. The server
   * may choose another id, such as the one that an earlier tab has got.
   */
  Stored resume(String secret, String id, Duration interval) {
    Reply reply = records.commands().inNamespace("RESUME", secret, "TO", Records.tokenOf(id),
        "IDLE", Records.secondsOf(interval), "ABS", Records.SECONDS_MAX);
    if (reply.isNil()) {
      return null;
    }
    Map<String, Reply> named = reply.map();
    return new Stored(Records.idOf(named.get("token").text()), named.get("handle").text(),
        named.get("user").text(), named.get("version").number(), Instant.now(), Map.of());
  }

  /** Ends the device of a secret, even if its session has timed out. */
  void endDevice(String secret) {
    Compat.ifAvailable(() -> records.commands().inNamespace("FORGET", secret));
  }

  /** Ends the devices of the request's linked cookies. */
  void endDevicesOfCookies(RequestState requestState) {
    for (CookieSource source : sources) {
      String secret = source.secretOf(requestState.request());
      if (secret != null) {
        endDevice(secret);
      }
    }
  }

  /**
   * Follows "log out other devices". From then on, the server refuses all of the user's unlinked
   * cookies, because it cannot tell them apart. So this browser's is replaced by a linked one.
   */
  void renewUnlinkedCookies(RequestState requestState) {
    if (requestState.hasSetRememberCookie || requestState.response().isCommitted()) {
      return;
    }
    for (CookieSource source : sources) {
      source.renewIfUnlinked(requestState.request(), requestState.response());
    }
  }
}
