package cloakroom.spring;

import java.time.Instant;
import java.util.Map;

/**
 * An ended session in the namespace's history. See {@link Device} for the shared components.
 *
 * @param reason logout, revoked, blocked, cap, reuse, idle or absolute
 * @param by the account that has revoked the session or blocked its user, or empty
 */
public record EndedDevice(
    String user, String handle, String agent, String ip, Instant created, Instant seen,
    Instant ended, String reason, String by) {
  static EndedDevice of(Reply reply) {
    Map<String, Reply> named = reply.map();
    return new EndedDevice(named.get("user").text(), named.get("handle").text(),
        Device.meta(named, "agent"), Device.meta(named, "ip"), named.get("created").time(),
        named.get("seen").time(), named.get("ended").time(), named.get("reason").text(),
        named.get("by").text());
  }
}
