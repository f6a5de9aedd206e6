package cloakroom.spring;

import cloakroom.spring.link.Reply;
import java.time.Instant;
import java.util.Map;

/**
 * An ended session in the namespace's history. See {@link Device} for the shared components.
 *
 * @param reason logout, revoked, blocked, cap, reuse, idle or absolute
 * @param by the account that has revoked the session or blocked its user, or empty
 * @param detail the reason that the revocation or the store has given, or null
 */
public record EndedDevice(
    String user, String handle, String agent, String ip, Instant created, Instant seen,
    Instant ended, String reason, String by, String detail, String actingAs, String name) {
  /** Creates a record with an empty name. */
  public EndedDevice(String user, String handle, String agent, String ip, Instant created,
      Instant seen, Instant ended, String reason, String by, String detail, String actingAs) {
    this(user, handle, agent, ip, created, seen, ended, reason, by, detail, actingAs, "");
  }

  /** Creates a record without a detail, of a session that has impersonated nobody. */
  public EndedDevice(String user, String handle, String agent, String ip, Instant created,
      Instant seen, Instant ended, String reason, String by) {
    this(user, handle, agent, ip, created, seen, ended, reason, by, null, null);
  }

  static EndedDevice of(Reply reply) {
    Map<String, Reply> named = reply.map();
    return new EndedDevice(named.get("user").text(), named.get("handle").text(),
        Device.meta(named, "agent"), Device.meta(named, "ip"), named.get("created").time(),
        named.get("seen").time(), named.get("ended").time(), named.get("reason").text(),
        named.get("by").text(), named.containsKey("detail") ? named.get("detail").text() : null,
        Device.actingAs(named), Device.nameOf(named));
  }
}
