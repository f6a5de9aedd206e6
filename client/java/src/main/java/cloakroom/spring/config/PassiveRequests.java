package cloakroom.spring.config;

import jakarta.servlet.http.HttpServletRequest;

/**
 * A bean of this type marks requests as passive. Such a request sees the user, but extends neither
 * the session nor its cookie, unless the application changes the session.
 */
@FunctionalInterface
public interface PassiveRequests {
  /** Whether the request is passive. It is asked once, before the request has a session or user. */
  boolean matches(HttpServletRequest request);
}
