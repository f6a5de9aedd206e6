package cloakroom.spring.link;

import static java.nio.charset.StandardCharsets.US_ASCII;

import cloakroom.spring.link.Commands.AuthAge;
import cloakroom.spring.link.Retries.Effect;
import cloakroom.spring.link.Retries.NotSentException;
import io.lettuce.core.RedisCommandInterruptedException;
import io.lettuce.core.RedisCommandTimeoutException;
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.RedisException;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.async.RedisAsyncCommands;
import io.lettuce.core.cluster.api.async.RedisAdvancedClusterAsyncCommands;
import io.lettuce.core.codec.ByteArrayCodec;
import io.lettuce.core.output.CommandOutput;
import io.lettuce.core.protocol.AsyncCommand;
import io.lettuce.core.protocol.Command;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.ProtocolKeyword;
import io.netty.buffer.ByteBuf;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

/**
 * One attempt to run a command that Lettuce does not know. Spring's {@code execute} would route it
 * by its first argument, and reduce the reply to one string.
 *
 * <p>When a connection breaks, Lettuce holds its commands back until the timeout, and resends them
 * if it reconnects. This class fails the attempt instead, so that {@link Retries} can decide.
 */
final class LettuceCommand {
  private static final long DEFAULT_TIMEOUT_MS = 60_000;
  private static final long CHECK_EVERY_MS = 50;

  private final RedisConnectionFactory factory;
  private final String name;
  private final List<Object> args;
  private final int keyIndex;
  private final Effect effect;
  private final long beganNanos = System.nanoTime();

  /** Null outside a cluster. */
  private LettuceRoute route;

  /** The command that is sent right before this one, or null. */
  private LettuceCommand first;

  LettuceCommand(
      RedisConnectionFactory factory, String name, List<Object> args, int keyIndex, Effect effect) {
    this.factory = factory;
    this.name = name;
    this.args = args;
    this.keyIndex = keyIndex;
    this.effect = effect;
  }

  /** Sends a command of the same slot first, without waiting for its reply, which is ignored. */
  LettuceCommand after(LettuceCommand first) {
    this.first = first;
    return this;
  }

  // Spring gives no other access to the connection than the deprecated getStatefulConnection.
  @SuppressWarnings({"unchecked", "deprecation"})
  Object send(RedisConnection connection) {
    Object commands = connection.getNativeConnection();
    if (!(commands instanceof RedisAdvancedClusterAsyncCommands)) {
      return sendOn(((RedisAsyncCommands<byte[], byte[]>) commands).getStatefulConnection());
    }
    var inCluster = (RedisAdvancedClusterAsyncCommands<byte[], byte[]>) commands;
    byte[] key = Commands.encode(args.get(keyIndex));
    route = new LettuceRoute(factory, inCluster.getStatefulConnection(), key);
    try {
      return sendOn(Retries.connecting(() -> await(route.connect(), null)));
    } catch (RuntimeException error) {
      if (Retries.isUnanswered(error)) {
        route.suspect();
      }
      throw error;
    }
  }

  private Object sendOn(StatefulRedisConnection<byte[], byte[]> connection) {
    if (!connection.isOpen()) {
      throw new NotSentException(new RedisConnectionException(Retries.RECONNECTING));
    }
    SentOnce ignored = first == null ? null : first.dispatchOn(connection);
    SentOnce reply = dispatchOn(connection);
    try {
      return await(reply, connection);
    } catch (RuntimeException error) {
      if (ignored != null) {
        ignored.withdraw();
      }
      boolean wasSent = reply.withdraw();
      throw wasSent || !Retries.isUnanswered(error) ? error : new NotSentException(error);
    }
  }

  private SentOnce dispatchOn(StatefulRedisConnection<byte[], byte[]> connection) {
    boolean hasAuthAge = AuthAge.indexIn(args) >= 0;
    var reply = new SentOnce(
        name, hasAuthAge ? new ArgsWithAuthAge(args, keyIndex) : new Args(args, keyIndex));
    connection.dispatch(reply);
    return reply;
  }

  /** Waits for the reply on a connection, or for the connection itself if that is null. */
  private <T> T await(Future<T> result, StatefulRedisConnection<byte[], byte[]> connection) {
    while (true) {
      try {
        return result.get(CHECK_EVERY_MS, TimeUnit.MILLISECONDS);
      } catch (TimeoutException _) {
        checkStillWorthWaiting(connection);
      } catch (CancellationException _) {
        throw closed();
      } catch (ExecutionException error) {
        throw error.getCause() instanceof RuntimeException cause
            ? cause : new RedisException(error.getCause());
      } catch (InterruptedException error) {
        Thread.currentThread().interrupt();
        throw new RedisCommandInterruptedException(error);
      }
    }
  }

  private void checkStillWorthWaiting(StatefulRedisConnection<byte[], byte[]> connection) {
    if (connection != null && !connection.isOpen()) {
      throw closed();
    }
    long waitedMs = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beganNanos);
    long timeoutMs = factory instanceof LettuceConnectionFactory lettuce
        ? lettuce.getTimeout() : DEFAULT_TIMEOUT_MS;
    if (timeoutMs > 0 && waitedMs >= timeoutMs) {
      throw new RedisCommandTimeoutException(name + " timed out after " + timeoutMs + " ms");
    }
    if (route != null && waitedMs >= Suspects.SUSPECT_AFTER.toMillis() && route.hasDetour()) {
      route.suspect();
      // A primary that is only busy would still run a write, perhaps after the request's next one.
      if (connection == null || effect == Effect.READ) {
        throw new RedisConnectionException("The primary has not answered " + name);
      }
    }
  }

  private static RedisConnectionException closed() {
    return new RedisConnectionException("The connection has closed without a reply");
  }

  private record Keyword(String name) implements ProtocolKeyword {
    @Override
    public byte[] getBytes() {
      return name.getBytes(US_ASCII);
    }

    @Override
    public String toString() {
      return name;
    }
  }

  /** Lettuce expects a reply to all that it writes, so a second write becomes a PING. */
  private static final class SentOnce extends AsyncCommand<byte[], byte[], Object> {
    private static final byte[] PING = "*1\r\n$4\r\nPING\r\n".getBytes(US_ASCII);

    private final AtomicBoolean mayWrite = new AtomicBoolean(true);

    SentOnce(String name, Args args) {
      super(new Command<>(new Keyword(name), new Output(), args));
    }

    @Override
    public void encode(ByteBuf buffer) {
      if (mayWrite.getAndSet(false)) {
        super.encode(buffer);
      } else {
        buffer.writeBytes(PING);
        cancel(true);
      }
    }

    /** Keeps Lettuce from sending the command later, and returns whether it has sent it. */
    boolean withdraw() {
      boolean wasSent = !mayWrite.getAndSet(false);
      cancel(true);
      return wasSent;
    }
  }

  /** A command's arguments, one of which is the key by which Lettuce routes it. */
  private static class Args extends CommandArgs<byte[], byte[]> {
    Args(List<Object> args, int keyIndex) {
      super(ByteArrayCodec.INSTANCE);
      byte[][] encoded = Commands.encodeAll(args);
      for (int at = 0; at < encoded.length; at++) {
        if (at == keyIndex) {
          addKey(encoded[at]);
        } else {
          add(encoded[at]);
        }
      }
    }
  }

  /** Arguments that recompute AUTHAGE when they are written, as Lettuce may queue them. */
  private static final class ArgsWithAuthAge extends Args {
    private final List<Object> args;
    private final int keyIndex;

    ArgsWithAuthAge(List<Object> args, int keyIndex) {
      super(args, keyIndex);
      this.args = args;
      this.keyIndex = keyIndex;
    }

    @Override
    public void encode(ByteBuf buffer) {
      new Args(args, keyIndex).encode(buffer);
    }
  }

  /** Collects a reply of any shape, using a stack for nested lists. */
  private static final class Output extends CommandOutput<byte[], byte[], Object> {
    private final Deque<List<Object>> lists = new ArrayDeque<>();
    private boolean isScalar;

    Output() {
      super(ByteArrayCodec.INSTANCE, null);
    }

    @Override
    public void set(ByteBuffer bytes) {
      output = bytes == null ? null : codec.decodeValue(bytes);
      isScalar = true;
    }

    @Override
    public void set(long number) {
      output = number;
      isScalar = true;
    }

    @Override
    public void multi(int count) {
      lists.push(new ArrayList<>());
    }

    @Override
    public void complete(int depth) {
      if (!isScalar) {
        output = lists.poll();
      }
      isScalar = false;
      if (depth > 0) {
        lists.element().add(output);
      }
    }
  }
}
