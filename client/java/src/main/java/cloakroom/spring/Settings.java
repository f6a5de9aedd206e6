package cloakroom.spring;

import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.HashSet;
import java.util.Objects;
import java.util.Set;
import org.springframework.session.FlushMode;
import org.springframework.session.IndexResolver;
import org.springframework.session.MapSession;
import org.springframework.session.SaveMode;
import org.springframework.session.Session;
import org.springframework.session.SessionIdGenerator;

/**
 * The settings that the store shares with Spring's Redis repositories.
 *
 * @param keyPrefix the prefix of the repositories' Redis keys, including the trailing colon
 */
record Settings(
    Duration timeout, FlushMode flushMode, SaveMode saveMode, String keyPrefix,
    SessionIdGenerator ids, IndexResolver<Session> indexes) {
  /** The principal name, which is empty for an anonymous session. */
  String nameOf(Session session) {
    return Objects.toString(indexes.resolveIndexesFor(session).get(PRINCIPAL_NAME_INDEX_NAME), "");
  }

  /**
   * Returns the attributes that identify the user: the security context, the principal name, and
   * any that the index resolver reads.
   */
  Set<Object> userAttributes() {
    Set<Object> names = new HashSet<>(Set.of(Security.CONTEXT, PRINCIPAL_NAME_INDEX_NAME));
    Session empty = new MapSession();
    InvocationHandler recordName = (proxy, method, args) -> {
      if (args != null) {
        names.add(args[0]);
      }
      return method.invoke(empty, args);
    };
    // Let the resolver look at an empty session, and record which attributes it asks for.
    nameOf((Session) Proxy.newProxyInstance(
        Session.class.getClassLoader(), new Class<?>[] {Session.class}, recordName));
    return names;
  }
}
