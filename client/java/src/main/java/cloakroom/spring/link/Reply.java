package cloakroom.spring.link;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Instant;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;

/** A reply from Lettuce or Jedis, in RESP2 or RESP3: null, bytes, a Long, or a list of these. */
public record Reply(Object value) {
  public boolean isNil() {
    return value == null;
  }

  /** The bytes of a string. */
  public byte[] bytes() {
    return (byte[]) value;
  }

  /** A string, decoded from UTF-8. */
  public String text() {
    return new String(bytes(), UTF_8);
  }

  /** An integer. */
  public long number() {
    return (Long) value;
  }

  /** A time in Unix milliseconds. */
  public Instant time() {
    return Instant.ofEpochMilli(number());
  }

  /** The elements of an array. */
  public List<Reply> list() {
    return ((List<?>) value).stream().map(Reply::new).toList();
  }

  /** Converts alternating names and values, or Jedis's list of RESP3 entries, to a map. */
  public Map<String, Reply> map() {
    Map<String, Reply> map = new HashMap<>();
    for (Iterator<?> items = ((List<?>) value).iterator(); items.hasNext(); ) {
      Object item = items.next();
      if (item instanceof Map.Entry<?, ?> entry) {
        map.put(new Reply(entry.getKey()).text(), new Reply(entry.getValue()));
      } else {
        map.put(new Reply(item).text(), new Reply(items.next()));
      }
    }
    return map;
  }
}
