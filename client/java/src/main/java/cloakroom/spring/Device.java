package cloakroom.spring;

import cloakroom.spring.link.Reply;
import java.time.Instant;
import java.util.Map;
import java.util.Objects;

/**
 * One of a user's sessions. The client chooses {@code agent} and {@code name}: escape them in HTML.
 *
 * @param handle the session's public name, which stays the same when its id changes
 * @param current whether this is the current request's session
 * @param agent the User-Agent header of the login, or null
 * @param ip the address of the login, or null
 * @param created when the session was first stored
 * @param seen when the session was last used
 * @param deadline when the session expires if it stays idle
 * @param actingAs the user whom this session impersonates, or null
 * @param name such as "Chrome on macOS"
 */
public record Device(
    String handle, boolean current, String agent, String ip, Instant created, Instant seen,
    Instant deadline, String actingAs, String name) {
  /** Creates a device with an empty name. */
  public Device(String handle, boolean current, String agent, String ip, Instant created,
      Instant seen, Instant deadline, String actingAs) {
    this(handle, current, agent, ip, created, seen, deadline, actingAs, "");
  }

  /** Creates a device that impersonates nobody. */
  public Device(String handle, boolean current, String agent, String ip, Instant created,
      Instant seen, Instant deadline) {
    this(handle, current, agent, ip, created, seen, deadline, null);
  }

  static Device of(Map<String, Reply> named, String currentHandle) {
    String handle = named.get("handle").text();
    return new Device(handle, handle.equals(currentHandle), meta(named, "agent"), meta(named, "ip"),
        named.get("created").time(), named.get("seen").time(), named.get("deadline").time(),
        actingAs(named), nameOf(named));
  }

  /** A node of 0.7.0 sends no name. */
  static String nameOf(Map<String, Reply> named) {
    Reply name = named.get("name");
    return name != null ? name.text() : Objects.requireNonNullElse(meta(named, "agent"), "");
  }

  static String actingAs(Map<String, Reply> named) {
    String customer = meta(named, Stored.Login.ACTING_AS);
    return customer == null || customer.isEmpty() ? null : customer;
  }

  static String meta(Map<String, Reply> named, String name) {
    Reply value = named.get("meta").map().get(name);
    return value == null ? null : value.text();
  }
}
