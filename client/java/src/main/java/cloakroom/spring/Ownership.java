package cloakroom.spring;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import cloakroom.spring.Users.Owner;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.springframework.data.redis.serializer.SerializationException;

/**
 * Decides whose device a session is once its changes are saved. It upholds the rule "an
 * impersonated session stays the impersonator's".
 *
 * <p>Spring Security's SwitchUserFilter keeps the employee's login inside the customer's, so any
 * later login ends that impersonation by itself. The application's own code names the employee in
 * an attribute, which outlasts logins and logouts unless {@link #settleImpersonator} removes it.
 */
record Ownership(Backend backend, CloakroomSession session) {
  /** The attributes that Spring keeps for any visitor, such as the CSRF token. */
  private static final Pattern HOUSEKEEPING =
      Pattern.compile("SPRING_SECURITY_|org\\.springframework\\.(security|web)\\.");

  /** Whether the session has a user once its changes are saved. */
  boolean willHaveUser() {
    return !ownerAfter(attributes().assigned()).user().isEmpty();
  }

  /** Whether an anonymous session still exists, with an attribute that may hold a login. */
  boolean mayHideLogin(Predicate<String> mayNameUser) {
    if (!session.isLive() || !stored().isSaved() || stored().hasUser() || willHaveUser()) {
      return false;
    }
    boolean hasData = stored().fields().keySet().stream().map(Stored::attributeOf)
        .filter(name -> name != null && !HOUSEKEEPING.matcher(name).lookingAt())
        .anyMatch(mayNameUser);
    return hasData && backend.records().peek(stored().id()) != null;
  }

  /** Whether the next save changes the session's user, or whom he acts as. */
  boolean changesOwner() {
    settleImpersonator();
    Set<String> assigned = attributes().assigned();
    boolean mayChange = !assigned.isEmpty() || hasSignOfImpersonation();
    return mayChange && !ownerAfter(assigned).equals(stored().owner());
  }

  /** Returns the session's owner once these fields have changed. */
  Owner ownerAfter(Set<String> changed) {
    boolean mayDiffer = !stored().isSaved() || changed.contains(Stored.PENDING)
        || Attributes.namesUser(changed) || Attributes.namesUser(attributes().assigned())
        || hasSignOfImpersonation();
    if (!mayDiffer) {
      return stored().owner();
    }
    Owner named = session.ownerInAttributes();
    if (named.user().isEmpty() || !stored().hasUser()) {
      return named;
    }
    return named.isImpersonating() ? withImpersonator(named) : withoutImpersonator(named, changed);
  }

  /**
   * Whether a save compares the owner even without a new login, because the stored user and meta
   * may not match the impersonation in the attributes. This deserializes no security context.
   */
  private boolean hasSignOfImpersonation() {
    boolean hasSign = stored().owner().isImpersonating() || attributes().hasSwitchedContext()
        || hasImpersonatorAttribute();
    return hasSign && !session.isListed();
  }

  /** If the impersonator has the session's own principal, his name in it does not matter. */
  private Owner withImpersonator(Owner named) {
    if (!attributes().hasSamePrincipal() || wasImpersonatedUnnoticed()) {
      return named;
    }
    String shown = session.userInAttributes();
    return new Owner(stored().user(), shown.equals(stored().user()) ? named.actingAs() : shown);
  }

  /**
   * An application that refreshes the customer's roles or name may lose the way back. That is no
   * login.
   */
  private Owner withoutImpersonator(Owner named, Set<String> changed) {
    if (isStoredUserUnderAnotherName(named.user(), changed)) {
      return Owner.of(stored().user());
    }
    boolean goesOn = stored().owner().isImpersonating() && !isLogin();
    return goesOn ? new Owner(stored().user(), named.user()) : named;
  }

  /**
   * A principal's name may come from {@code Object.toString}, and then differs each time that the
   * principal is deserialized. Such a new name is no login of another user.
   */
  private boolean isStoredUserUnderAnotherName(String user, Set<String> changed) {
    boolean hasNewPrincipal = changed.contains(PRINCIPAL_NAME_INDEX_NAME)
        || (changed.contains(Security.CONTEXT) && !attributes().hasSamePrincipal());
    if (user.equals(stored().user()) || hasNewPrincipal) {
      return false;
    }
    String firstReading = ownerInStoredFields().user();
    return !firstReading.equals(ownerInStoredFields().user());
  }

  /**
   * Whether the session passes from a customer to the employee who was already acting as her. That
   * impersonation was stored as her login.
   */
  boolean returnsToImpersonator(Owner next) {
    try {
      return !session.requestState().hasCheckedCredential && wasImpersonatedUnnoticed()
          && ownerInStoredFields().user().equals(next.user());
    } catch (SerializationException unreadable) {
      return false; // A login may replace a context that the application can no longer read.
    }
  }

  private boolean wasImpersonatedUnnoticed() {
    return ownerInStoredFields().actingAs().equals(stored().user());
  }

  private Owner ownerInStoredFields() {
    return CloakroomSession.forInspection(backend, stored()).ownerInAttributes();
  }

  /** Whether the request has stored a new login, rather than the present one again. */
  private boolean isLogin() {
    if (session.isListed() || !Attributes.namesUser(attributes().everAssigned())) {
      return false;
    }
    boolean hasNewPrincipalAndId =
        session.firstRead().isSaved() && session.hasFreshId() && !attributes().hasSamePrincipal();
    return hasNewPrincipalAndId || session.requestState().hasCheckedCredential
        || showsAnotherUser();
  }

  /** Under the same id, a name other than the employee's may be the customer's new one. */
  private boolean showsAnotherUser() {
    Owner before = origin().owner();
    String shown = session.userInAttributes();
    if (before.isImpersonating() && !session.hasFreshId()) {
      return shown.equals(before.user());
    }
    return !shown.equals(before.shownUser());
  }

  // The attribute in which the application's own code names the impersonator.

  private boolean hasImpersonatorAttribute() {
    return users().impersonatorValueOf(session) != null;
  }

  /**
   * Whether the login waits for Spring's own save. A library logs the customer in, and only then
   * sets the attribute that an ImpersonatorId bean reads.
   */
  boolean awaitsImpersonator() {
    if (users().impersonatorId() == null || !session.isOwn() || !origin().hasUser()) {
      return false;
    }
    settleImpersonator();
    String next = ownerAfter(attributes().assigned()).user();
    return !next.isEmpty() && !next.equals(origin().user()) && !next.equals(stored().user());
  }

  /**
   * Returns the employee of a running impersonation, or an empty string. The ImpersonatorId bean is
   * not asked again, since a token that has expired must not make the session the customer's.
   */
  String runningImpersonator() {
    boolean isRunning = users().impersonatorId() != null && origin().owner().isImpersonating()
        && origin().fields().containsKey(Stored.fieldOf(users().impersonatorAttribute()))
        && hasImpersonatorAttribute();
    return isRunning ? origin().user() : "";
  }

  /**
   * Removes the attribute after a logout or a login, and keeps the first employee in it during a
   * nested impersonation.
   *
   * @throws IllegalStateException if the request has named somebody else than the session's user
   */
  void settleImpersonator() {
    if (!hasImpersonatorAttribute()) {
      return;
    }
    String name = users().impersonatorAttribute();
    byte[] first = origin().fields().get(Stored.fieldOf(name));
    if (!isImpersonatorNew(first != null)) {
      if (session.userInAttributes().isEmpty() || (isLogin() && !goesOnToCustomer())) {
        attributes().set(name, null);
      }
    } else if (first != null && origin().owner().isImpersonating()) {
      attributes().set(name, backend.serializer().deserialize(first));
    } else {
      checkImpersonator(name);
    }
  }

  /**
   * Whether a login that leaves the attribute as it is takes the employee to the next customer. A
   * site must look him up before it lets him switch, and a switch checks no password.
   */
  private boolean goesOnToCustomer() {
    return session.hasReadImpersonator() && !session.requestState().hasCheckedCredential
        && origin().owner().isImpersonating()
        && !session.userInAttributes().equals(origin().user());
  }

  /** A login that copies all attributes into a new session does not name an impersonator anew. */
  private boolean isImpersonatorNew(boolean wasInOrigin) {
    RequestState requestState = session.requestState();
    boolean isCopiedByLogin = wasInOrigin && !session.firstRead().isSaved()
        && (requestState.isInFilters || requestState.hasCheckedCredential);
    return attributes().everAssigned().contains(users().impersonatorAttribute())
        && !isCopiedByLogin;
  }

  private void checkImpersonator(String name) {
    String named = users().impersonatorOf(session);
    boolean hasBean = users().impersonatorId() != null;
    // The bean may find nobody in a value, but the employee must not get the customer's own login.
    String owner = named.isEmpty() && hasBean ? session.userInAttributes() : named;
    boolean isOwner = !origin().hasUser() || owner.equals(origin().user())
        || (!named.isEmpty() && named.equals(stored().user()));
    if (owner.isEmpty() ? !hasBean : !isOwner) {
      session.discardChanges();
      throw new IllegalStateException("The attribute " + name + " of "
          + "cloakroom.session.impersonator must be the principal name of the session's user, "
          + (hasBean ? "as the ImpersonatorId bean reads it"
              : "as a String, Number, UUID or Principal. Others need an ImpersonatorId bean"));
    }
  }

  /** Returns the session with which the request began. This one may be its copy. */
  private Stored origin() {
    Stored.Reread previous = session.previousSession();
    return previous == null || session.firstRead().isSaved()
        ? session.firstRead() : previous.read();
  }

  private Stored stored() {
    return session.stored();
  }

  private Attributes attributes() {
    return session.attributes();
  }

  private Users users() {
    return backend.users();
  }
}
