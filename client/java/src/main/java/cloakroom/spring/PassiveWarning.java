package cloakroom.spring;

import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/** Says once what has turned a passive request into an ordinary one. */
final class PassiveWarning {
  private static final Log LOG = LogFactory.getLog(PassiveWarning.class);

  private final AtomicBoolean hasWarned = new AtomicBoolean();

  /** Follows a save, and does nothing if there are no names. */
  void warnOf(Set<String> changedNames) {
    if (!changedNames.isEmpty() && !hasWarned.getAndSet(true)) {
      LOG.warn("A passive request has changed the session, and so counts as activity: "
          + String.join(", ", changedNames));
    }
  }
}
