package cloakroom.spring;

import cloakroom.spring.config.ImpersonatorId;
import cloakroom.spring.config.SessionLabel;
import java.security.Principal;
import java.util.UUID;
import java.util.function.Supplier;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.session.MapSession;
import org.springframework.session.Session;

/**
 * Reads from a session's attributes whose it is. {@link Ownership} also considers what is stored.
 *
 * @param impersonatorAttribute the property {@code impersonator}, or null
 * @param impersonatorId the application's bean, or null
 * @param labels supplies the application's bean, or null
 */
record Users(Settings settings, String impersonatorAttribute, ImpersonatorId impersonatorId,
    Supplier<SessionLabel> labels) {
  private static final Log LOG = LogFactory.getLog(Users.class);

  /**
   * Whose device a session is.
   *
   * @param user the session's user on the server, or an empty string
   * @param actingAs the user whom he impersonates, or an empty string
   */
  record Owner(String user, String actingAs) {
    Owner {
      actingAs = actingAs.equals(user) ? "" : actingAs;
    }

    static Owner of(String user) {
      return new Owner(user, "");
    }

    boolean isImpersonating() {
      return !actingAs.isEmpty();
    }

    String shownUser() {
      return isImpersonating() ? actingAs : user;
    }
  }

  /** Returns the user whom the application sees, or an empty string. */
  String shownUserOf(Session session) {
    return Records.userOf(settings.nameOf(session));
  }

  Owner ownerOf(Session session) {
    return ownerOf(session, "");
  }

  /** Also takes the employee whom the attribute is known to name, or an empty string. */
  Owner ownerOf(Session session, String knownImpersonator) {
    String shown = shownUserOf(session);
    if (shown.isEmpty()) {
      return Owner.of(shown);
    }
    Object context = contextOf(session);
    if (context != null && Security.isSwitched(context)) {
      String customer = userOfContext(context);
      // A principal name that the application has set at his login does not change with the switch.
      String employee =
          shown.equals(customer) ? userOfContext(Security.contextBeforeSwitch(context)) : shown;
      return new Owner(employee, customer);
    }
    String impersonator = knownImpersonator.isEmpty() ? impersonatorOf(session) : knownImpersonator;
    return impersonator.isEmpty() ? Owner.of(shown) : new Owner(impersonator, shown);
  }

  /** Returns the user in the attribute for the impersonator, or an empty string if it has none. */
  String impersonatorOf(Session session) {
    Object value = impersonatorValueOf(session);
    if (value != null && impersonatorId != null) {
      return askForImpersonator(value);
    }
    if (value instanceof Principal principal) {
      return Records.userOf(principal.getName());
    }
    boolean isId = value instanceof String || value instanceof Number || value instanceof UUID;
    return isId ? Records.userOf(value.toString()) : "";
  }

  /** Returns the impersonator's attribute, or null. This is no read by the application. */
  Object impersonatorValueOf(Session session) {
    if (impersonatorAttribute == null) {
      return null;
    }
    return session instanceof CloakroomSession own
        ? own.attributes().get(own.stored(), impersonatorAttribute)
        : session.getAttribute(impersonatorAttribute);
  }

  private String askForImpersonator(Object value) {
    try {
      String name = impersonatorId.of(value);
      return name == null ? "" : Records.userOf(name);
    } catch (RuntimeException error) {
      LOG.error("The ImpersonatorId bean has failed", error);
      return "";
    }
  }

  /** Returns the owner's label, or an empty string. */
  String labelOf(Session session, Owner owner) {
    try {
      SessionLabel source = labels.get();
      String label = source == null ? null : source.of(owner.user(), principalOf(session, owner));
      return label == null ? "" : Records.shortened(label);
    } catch (RuntimeException error) {
      LOG.error("A login has no label, because the SessionLabel bean has failed", error);
      return "";
    }
  }

  /** The application's own impersonation keeps only the customer's principal. */
  private static Object principalOf(Session session, Owner owner) {
    Object context = contextOf(session);
    if (context == null || (owner.isImpersonating() && !Security.isSwitched(context))) {
      return null;
    }
    return Security.principalOf(context);
  }

  private static Object contextOf(Session session) {
    return Backend.HAS_SECURITY ? session.getAttribute(Security.CONTEXT) : null;
  }

  /** Returns the user of a session that has only this security context. */
  private String userOfContext(Object context) {
    Session session = new MapSession("");
    session.setAttribute(Security.CONTEXT, context);
    String user = shownUserOf(session);
    // The application's index resolver may need other attributes.
    return user.isEmpty() ? Records.userOf(Security.nameOf(context)) : user;
  }
}
