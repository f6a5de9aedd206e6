package cloakroom.spring;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import org.springframework.dao.DataAccessException;

/** The server's commands for the secrets of "remember me" cookies. */
final class RememberedDevices {
  /** One of the application's cookies. This type needs none of Spring Security's classes. */
  interface Source {
    /** Returns the secret in the request's cookie, or null. */
    String secretOf(HttpServletRequest request);

    /** Replaces the request's cookie if it belongs to the session's user, and has no secret. */
    void renewIfUntied(HttpServletRequest request, HttpServletResponse response);
  }

  private final Records records;
  private final List<Source> cookies = new CopyOnWriteArrayList<>();

  RememberedDevices(Records records) {
    this.records = records;
  }

  void addCookie(Source cookie) {
    cookies.add(cookie);
  }

  boolean isUsed() {
    return !cookies.isEmpty();
  }

  /**
   * Gives a user's session a secret, and returns it. Returns null if the session has ended.
   *
   * @param seconds the secret's lifetime. Zero only ends the present secret
   * @param known the present secret if it is to stay, or null
   */
  String remember(String id, long seconds, String known) {
    try {
      Reply reply = records.commands().onToken("REMEMBER", Records.tokenOf(id),
          Math.min(seconds, Records.SECONDS_MAX),
          known == null ? List.of() : List.of("SECRET", known));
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
    return reply.isNil() ? null
        : new ListedId(reply.map().get("user").text(), reply.map().get("handle").text());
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
  void forget(String secret) {
    Compat.ifAvailable(() -> records.commands().inNamespace("FORGET", secret), () -> null);
  }

  /** Ends the devices of the request's "remember me" cookies. */
  void forgetCookies(RequestState visit) {
    for (Source cookie : cookies) {
      String secret = cookie.secretOf(visit.request());
      if (secret != null) {
        forget(secret);
      }
    }
  }

  /** Keeps the request's cookies valid after a revocation that has spared its device. */
  void spareCookies(RequestState visit) {
    if (!visit.hasSetRememberCookie && !visit.response().isCommitted()) {
      cookies.forEach(cookie -> cookie.renewIfUntied(visit.request(), visit.response()));
    }
  }
}
