package cloakroom.spring;

import static java.nio.charset.StandardCharsets.US_ASCII;

import cloakroom.spring.Commands.AuthAge;
import io.lettuce.core.LettuceFutures;
import io.lettuce.core.api.async.BaseRedisAsyncCommands;
import io.lettuce.core.codec.ByteArrayCodec;
import io.lettuce.core.output.CommandOutput;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.ProtocolKeyword;
import io.netty.buffer.ByteBuf;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

/**
 * A command that Lettuce does not know. Spring's {@code execute} would route it by its first
 * argument, and reduce the reply to one string.
 */
record LettuceCommand(String name) implements ProtocolKeyword {
  private static final long DEFAULT_TIMEOUT_MS = 60_000;

  @Override
  public byte[] getBytes() {
    return name.getBytes(US_ASCII);
  }

  @Override
  public String toString() {
    return name;
  }

  @SuppressWarnings("unchecked")
  Object send(
      RedisConnectionFactory factory, RedisConnection connection, List<Object> args, int keyIndex) {
    boolean hasAuthAge = AuthAge.indexIn(args) >= 0;
    Args encoded = hasAuthAge ? new ArgsWithAuthAge(args, keyIndex) : new Args(args, keyIndex);
    var commands = (BaseRedisAsyncCommands<byte[], byte[]>) connection.getNativeConnection();
    long timeoutMs = factory instanceof LettuceConnectionFactory lettuce
        ? lettuce.getTimeout() : DEFAULT_TIMEOUT_MS;
    var reply = commands.dispatch(this, new Output(), encoded);
    return LettuceFutures.awaitOrCancel(reply, timeoutMs, TimeUnit.MILLISECONDS);
  }

  /** A command's arguments, one of which is the key by which Lettuce routes it. */
  private static class Args extends CommandArgs<byte[], byte[]> {
    Args(List<Object> args, int keyIndex) {
      super(ByteArrayCodec.INSTANCE);
      byte[][] encoded = Commands.encode(args);
      for (int at = 0; at < encoded.length; at++) {
        if (at == keyIndex) {
          addKey(encoded[at]);
        } else {
          add(encoded[at]);
        }
      }
    }
  }

  /** Arguments that recompute AUTHAGE on each send, as Lettuce resends after a reconnect. */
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

  /**
   * Collects a reply of any shape, using a stack for nested lists. If the connection breaks during
   * a reply, Lettuce resends the command and reuses this object, so unfinished lists may remain at
   * the bottom of the stack.
   */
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
