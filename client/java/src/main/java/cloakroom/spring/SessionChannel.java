package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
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
        listener.setListening(false);
      }
    }

    private synchronized void setListening(boolean isListening) {
      this.isListening = isListening;
    }

    private synchronized void close() {
      if (isListening) {
        unsubscribe();
      }
    }

    @Override
    public void onSubscribe(String name, int count) {
      setListening(true);
      channel.closed().thenRun(this::close);
      channel.onSubscribed().run();
    }

    @Override
    public void onMessage(String name, String message) {
      channel.onText().accept(message);
    }
  }
}
