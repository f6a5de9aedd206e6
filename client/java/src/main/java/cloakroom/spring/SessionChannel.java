package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import cloakroom.spring.link.Commands;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.springframework.data.redis.connection.Message;
import org.springframework.data.redis.connection.MessageListener;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.connection.SubscriptionListener;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.JedisPubSub;
import redis.clients.jedis.UnifiedJedis;

/**
 * One subscription to the session channel. Its callbacks must neither block nor throw.
 *
 * @param onSubscribed called after subscribing, and again after a Lettuce reconnect, during which
 *     messages may have been lost
 * @param closed a future that the caller completes to end the subscription
 */
record SessionChannel(
    Commands commands, Runnable onSubscribed, Consumer<String> onText,
    CompletableFuture<Void> closed) implements MessageListener, SubscriptionListener {
  private static final Pattern NEW_MARK = Pattern.compile(
      "\"event\":\"(?:reauth|impersonation)\".*\"handle\":\"([\\w-]+)\"", Pattern.DOTALL);

  /** The JSON message that reports an ended login. The application need not have a JSON library. */
  record End(String escapedUser, String handle, String reason) {
    /** Quotes in a user name are escaped, so a name cannot be mistaken for a JSON key. */
    private static final Pattern MESSAGE = Pattern.compile(
        "\"event\":\"end\".*?\"user\":\"((?:[^\"\\\\]++|\\\\.)*+)\""
        + ".*\"handle\":\"([\\w-]+)\".*\"reason\":\"(\\w+)\"", Pattern.DOTALL);

    private static final Pattern ESCAPE = Pattern.compile("\\\\(?:u(....)|(.))");

    /** Returns null for any other message. */
    static End parse(String message) {
      Matcher parts = MESSAGE.matcher(message);
      if (!parts.find()) {
        return null;
      }
      return new End(parts.group(1), parts.group(2), parts.group(3));
    }

    String user() {
      return ESCAPE.matcher(escapedUser)
          .replaceAll(escape -> Matcher.quoteReplacement(unescape(escape)));
    }

    private static String unescape(MatchResult escape) {
      String hexCode = escape.group(1);
      if (hexCode == null) {
        return escape.group().translateEscapes();
      }
      return Character.toString(Integer.parseInt(hexCode, 16));
    }

    boolean isExpiry() {
      return reason.equals("idle") || reason.equals("absolute");
    }

    boolean isLogout() {
      return reason.equals("logout");
    }
  }

  /** Whether the server asks subscribers to check their sessions, as after REVOKEALL. */
  static boolean asksForCheck(String message) {
    return message.contains("\"event\":\"check\"");
  }

  /** Returns the session's handle, if the message reports an event that changes its mark. */
  static Optional<String> handleWithNewMark(String message) {
    return NEW_MARK.matcher(message).results().findFirst().map(parts -> parts.group(1));
  }

  /** Blocks until the subscription is closed or has failed. */
  void listen() {
    String name = "__sessions__:" + commands.namespace();
    try (RedisConnection connection = commands.factory().getConnection()) {
      if (Commands.isJedis(connection)) {
        WithJedis.listen(this, connection.getNativeConnection(), name);
      } else {
        connection.subscribe(this, name.getBytes(UTF_8));
        closed.join();
      }
    }
  }

  @Override
  public void onMessage(Message message, byte[] pattern) {
    onText.accept(new String(message.getBody(), UTF_8));
  }

  @Override
  public void onChannelSubscribed(byte[] name, long count) {
    onSubscribed.run();
  }

  /**
   * Subscribes with Jedis directly. After a rejected SUBSCRIBE, Spring's wrapper sends UNSUBSCRIBE
   * and leaves the reply unread on the pooled connection. Each later command would then receive the
   * previous command's reply.
   */
  private static final class WithJedis extends JedisPubSub {
    private final SessionChannel channel;
    private boolean isListening;

    private WithJedis(SessionChannel channel) {
      this.channel = channel;
    }

    static void listen(SessionChannel channel, Object client, String name) {
      WithJedis listener = new WithJedis(channel);
      try {
        if (client instanceof UnifiedJedis unified) {
          unified.subscribe(listener, name);
        } else {
          ((Jedis) client).subscribe(listener, name);
        }
      } finally {
        listener.markStopped();
      }
    }

    private synchronized void markListening() {
      isListening = true;
    }

    private synchronized void markStopped() {
      isListening = false;
    }

    private synchronized void close() {
      if (isListening) {
        unsubscribe();
      }
    }

    @Override
    public void onSubscribe(String name, int count) {
      markListening();
      channel.closed().thenRun(this::close);
      channel.onSubscribed().run();
    }

    @Override
    public void onMessage(String name, String message) {
      channel.onText().accept(message);
    }
  }
}
