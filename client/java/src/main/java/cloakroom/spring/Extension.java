package cloakroom.spring;

import cloakroom.spring.link.Commands;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.dao.DataAccessException;

/**
 * The extension that was due when a request read its session. As with Spring's repositories, it is
 * sent when Spring saves the session, so a request that only looks up its id extends nothing. A
 * timer sends it earlier if the request is slow.
 */
final class Extension {
  private static final Log LOG = LogFactory.getLog(Extension.class);

  private final Records records;
  private final String id;
  private final long ttlMs;

  /** Completes with true when it fires, and with false when it is stopped. Null until then. */
  private CompletableFuture<Boolean> timer;

  Extension(Records records, String id, long ttlMs) {
    this.records = records;
    this.id = id;
    this.ttlMs = ttlMs;
  }

  /**
   * Follows the first use of the HttpSession. The timer fires at half of the time that is left.
   *
   * @param isStillUse asked on another thread when the timer fires
   */
  void startTimer(BooleanSupplier isStillUse) {
    if (timer != null) {
      return;
    }
    timer = new CompletableFuture<Boolean>()
        .completeOnTimeout(true, ttlMs / 2, TimeUnit.MILLISECONDS);
    timer.thenAccept(hasFired -> {
      if (hasFired && isStillUse.getAsBoolean()) {
        CompletableFuture.runAsync(this::send);
      }
    });
  }

  void stopTimer() {
    if (timer != null) {
      timer.complete(false);
    }
  }

  boolean wasSessionUsed() {
    return timer != null;
  }

  /** An error fails no page, because the next request tries again. */
  void send() {
    try {
      records.extend(id);
    } catch (DataAccessException error) {
      LOG.warn("Cannot extend a session: " + Commands.messageOf(error));
    }
  }
}
