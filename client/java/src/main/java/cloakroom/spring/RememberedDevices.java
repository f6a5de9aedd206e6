package cloakroom.spring;

import cloakroom.spring.link.Commands;
import cloakroom.spring.link.Reply;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.ToLongFunction;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.dao.DataAccessException;

/**
 * The server's commands for the secrets of remember cookies. The rest of the store reaches the
 * cookies only through this class, which needs none of Spring Security's classes.
 */
final class RememberedDevices {
  /** One of the application's remember cookies. It has one for each RememberMeServices. */
  interface CookieSource {
    /** Returns the cookie as the browser will have it after the response, or null. */
    RememberCookie currentCookie(RequestState requestState);

    /** Ends the device of the request's cookie. If that is the request's own, it stays. */
    void endEarlierDevice(RequestState requestState);

    /**
     * Sets a kept cookie again, with a new secret of the request's device and its old end. Returns
     * whether it has done so.
     */
    boolean relink(RequestState requestState, RememberCookie kept);
  }

  private static final Log LOG = LogFactory.getLog(RememberedDevices.class);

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

  /** Whether a secret claims to be that of this device. A secret begins with the handle. */
  static boolean isSecretOf(String secret, String handle) {
    return secret.startsWith(handle);
  }

  /** Whether the server has no room for a write. That may pass. */
  static boolean isFull(DataAccessException error) {
    return Commands.isDiskFull(error) || List.of("OOM", "QUOTA").contains(Commands.codeOf(error));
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

  /**
   * Gives a user's session another secret than {@code old}, and returns it, or null if the session
   * has ended. Both requests of a double click get the same one.
   */
  String rememberAnew(String id, long seconds, String old) {
    String secret = remember(id, seconds, null);
    if (secret == null || !secret.equals(old)) {
      return secret;
    }
    // The old secret is under 10 seconds old, so the server has taken this for a duplicate request.
    sendRemember(id, 0, List.of());
    return remember(id, seconds, null);
  }

  /** Ends the secret of the request's own session, by giving it no lifetime. */
  void endOwnSecret(RequestState requestState) {
    CloakroomSession own = requestState.ownSession;
    if (own.isLive()) {
      Permissions.ifAllowed(() -> sendRemember(own.stored().id(), 0, List.of()));
    }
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
    return find(records.commands().namespace(), secret);
  }

  ListedId find(String namespace, String secret) {
    Commands commands =
        new Commands(records.commands().factory(), namespace, records.commands().waits());
    Reply reply = commands.inNamespace("RESUME", secret, "PEEK");
    if (reply.isNil()) {
      return null;
    }
    Map<String, Reply> named = reply.map();
    return new ListedId(named.get("user").text(), named.get("handle").text());
  }

  /**
   * Whether the browser may have got a newer cookie than this one, whose secret has ended. Either
   * its device has another secret, or a login has just replaced that device with a remembered one.
   */
  boolean mayHaveSuccessor(RememberCookie cookie) {
    long recentMs = System.currentTimeMillis() - BrowserSessions.LATE_FOR.toMillis();
    return records.listByHandle(Records.userOf(cookie.username())).values().stream()
        .filter(device -> device.containsKey("remembered"))
        .anyMatch(device -> isSecretOf(cookie.secret(), device.get("handle").text())
            || device.get("auth_at").number() > recentMs);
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
        named.get("user").text(), named.get("version").number(), Instant.now(), Map.of(),
        Stored.Login.NONE);
  }

  /** Ends the device of a secret, even if its session has timed out. */
  void endDevice(String secret) {
    Permissions.ifAllowed(() -> records.commands().inNamespace("FORGET", secret));
  }

  /**
   * Ends a secret, and its device if that has timed out. A running session stays. This works when
   * the server's memory is full.
   *
   * @param ifDenied what to do instead if the account may not run SESSION.FORGET
   */
  void endSecret(String secret, Runnable ifDenied) {
    try {
      records.commands().inNamespace("FORGET", secret, "KEEP");
    } catch (DataAccessException error) {
      if (!Permissions.isDenied(error)) {
        throw error;
      }
      ifDenied.run();
    }
  }

  /** Precedes a login, which ends the devices that the browser's linked cookies had before. */
  void endDevicesOfCookies(RequestState requestState) {
    keepCookies(requestState);
    sources.forEach(source -> source.endEarlierDevice(requestState));
  }

  /**
   * Notes the browser's linked cookies that still work, just before this request ends their secret.
   * See {@link RequestState#keptCookies}.
   */
  void keepCookies(RequestState requestState) {
    keep(requestState, cookie -> cookie.isLinked() ? secondsLeft(find(cookie.secret())) : 0);
  }

  /**
   * Notes the browser's cookies before it revokes its user's sessions. That also ends all of her
   * unlinked cookies, because the server cannot tell them apart.
   *
   * <p>After a double click, the first request has replaced the secret that the second one carries.
   * So a cookie with an ended secret is kept too, if the request's own device is remembered.
   */
  void keepCookiesAtRevocation(RequestState requestState) {
    Stored own = requestState.ownSession.stored();
    keep(requestState, cookie -> {
      if (!cookie.isLinked()) {
        return cookie.seconds();
      }
      ListedId device = find(cookie.secret());
      return secondsLeft(device == null ? new ListedId(own.user(), own.handle()) : device);
    });
  }

  /** Keeps each cookie for the seconds that it has left, if any. An error must stop no logout. */
  private void keep(RequestState requestState, ToLongFunction<RememberCookie> secondsOf) {
    try {
      for (CookieSource source : sources) {
        RememberCookie cookie = source.currentCookie(requestState);
        long seconds = cookie == null ? 0 : secondsOf.applyAsLong(cookie);
        if (seconds > 0) {
          requestState.keptCookies.putIfAbsent(source, cookie.lastingAtMost(seconds));
        }
      }
    } catch (DataAccessException error) {
      if (!Permissions.isDenied(error)) {
        warnOfLostCookie(error);
      }
    }
  }

  /** Returns how long a device's secret lasts, or 0 if there is no such device or secret. */
  private long secondsLeft(ListedId device) {
    if (device == null) {
      return 0;
    }
    Reply end = records.listByHandle(device.user())
        .getOrDefault(device.handle(), Map.of()).get("remembered");
    return end == null ? 0 : Math.round((end.number() - System.currentTimeMillis()) / 1000.0);
  }

  /** Links the kept cookies to the request's device, if it has one. Returns whether any is set. */
  boolean relinkKeptCookies(RequestState requestState) {
    CloakroomSession own = requestState.ownSession;
    if (requestState.keptCookies.isEmpty() || !own.isLive() || !own.stored().hasUser()) {
      return false;
    }
    Map<CookieSource, RememberCookie> kept = Map.copyOf(requestState.keptCookies);
    requestState.keptCookies.clear();
    if (requestState.response().isCommitted()) {
      return false;
    }
    boolean isAnySet = false;
    try {
      for (Map.Entry<CookieSource, RememberCookie> each : kept.entrySet()) {
        isAnySet |= each.getKey().relink(requestState, each.getValue());
      }
    } catch (RuntimeException error) {
      // The application's database may fail too. The login or revocation has succeeded even so.
      warnOfLostCookie(error);
    }
    return isAnySet;
  }

  /**
   * Follows "log out other devices". A copy of this browser's cookie would resume the very device
   * that was spared, so its secret ends in any case, even if the browser cannot get a new one.
   */
  void replaceOwnSecret(RequestState requestState) {
    if (!isUsed()) {
      return;
    }
    boolean isReplaced = relinkKeptCookies(requestState);
    if (isReplaced) {
      markRelinked(requestState.ownSession.stored());
      return;
    }
    if (!requestState.ownSession.isLive()) {
      // At full memory, a cookie logs in without a session, so only the cookie names the secret.
      endSecretsOfCookies(requestState);
      return;
    }
    try {
      endOwnSecret(requestState);
    } catch (DataAccessException error) {
      if (!isFull(error)) {
        throw error;
      }
      endSecretsOfCookies(requestState);
    }
  }

  private void markRelinked(Stored own) {
    byte[] now = Stored.digits(System.currentTimeMillis());
    try {
      records.save(own.id(), "IFHANDLE", own.handle(),
          Records.changing(Map.of(Stored.RELINKED, now)));
    } catch (DataAccessException _) {
      // The response has the new cookie. Without the mark, only a lost response is not made up for.
    }
  }

  /**
   * A user double-clicks a form that changes her password and ends her other devices. Her browser
   * drops the reply with the new cookie, and the second request fails its password check. For a few
   * seconds, her session's requests still get that cookie. A copy without the session does not.
   */
  void keepCookiesAfterLostReply(RequestState requestState) {
    Stored own = requestState.ownSession.stored();
    long relinkedAgoMs = System.currentTimeMillis() - own.number(Stored.RELINKED, 0);
    if (requestState.isPassive || relinkedAgoMs >= BrowserSessions.LATE_FOR.toMillis()) {
      return;
    }
    keep(requestState, cookie -> {
      boolean isReplaced = cookie.isLinked() && requestState.ownsSecret(cookie.secret())
          && find(cookie.secret()) == null;
      return isReplaced ? secondsLeft(new ListedId(own.user(), own.handle())) : 0;
    });
  }

  private void endSecretsOfCookies(RequestState requestState) {
    for (CookieSource source : sources) {
      RememberCookie cookie = source.currentCookie(requestState);
      if (cookie != null && cookie.isLinked()) {
        endSecret(cookie.secret(), () -> {});
      }
    }
  }

  private static void warnOfLostCookie(RuntimeException error) {
    LOG.warn("A \"remember me\" cookie cannot get a new secret: " + Commands.messageOf(error));
  }
}
