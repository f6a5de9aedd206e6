package shop;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.HashMap;
import java.util.Map;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.json.JsonParserFactory;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.NestedExceptionUtils;

/** Starts and stops applications as its input asks. ../../PROTOCOL.md describes both. */
public final class Host {
  private Host() {}

  /** Ends with its input. */
  public static void main(String[] args) throws IOException {
    PrintStream answers = System.out;
    System.setOut(System.err);
    Map<Object, ConfigurableApplicationContext> running = new HashMap<>();
    var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line; (line = input.readLine()) != null; ) {
      Map<String, Object> request = JsonParserFactory.getJsonParser().parseMap(line);
      try {
        if (request.get("start") instanceof Map<?, ?> variables) {
          Class<?> site = variables.containsKey("USERS") ? Accounts.class : Options.class;
          running.put(variables.get("PORT"), new SpringApplicationBuilder(site)
              .properties(properties(variables)).registerShutdownHook(false).run());
        } else {
          running.remove(request.get("stop")).close();
        }
        answers.println("ok");
      } catch (RuntimeException error) {
        answers.println(NestedExceptionUtils.getMostSpecificCause(error).toString()
            .replace('\n', ' '));
      }
    }
    Runtime.getRuntime().halt(0);
  }

  /** Variables are properties too, and override the others. */
  private static Map<String, Object> properties(Map<?, ?> variables) {
    Map<String, Object> all = new HashMap<>();
    all.put("spring.main.banner-mode", "off");
    all.put("logging.level.root", "warn");
    all.put("server.address", "127.0.0.1");
    all.put("server.port", "${PORT}");
    all.put("server.shutdown", "immediate");
    all.put("server.servlet.session.timeout", "14d");
    all.put("server.servlet.session.cookie.max-age", "14d");
    all.put("spring.data.redis.host", "127.0.0.1");
    all.put("spring.data.redis.port", "${STORE_PORT}");
    all.put("spring.data.redis.timeout", "${STORE_TIMEOUT_MS}ms");
    String sessions = Host.class.getResource("/org/springframework/boot/session") == null
        ? "spring.session.redis." : "spring.session.data.redis.";
    all.put(sessions + "repository-type", "indexed");
    for (String option : variables.get("STORE_CLIENT").toString().split("\\+")) {
      switch (option) {
        case "lettuce", "jedis" -> all.put("spring.data.redis.client-type", option);
        case "immediate" -> all.put(sessions + "flush-mode", option);
        case "always", "on_get_attribute" -> all.put(sessions + "save-mode", option);
        case "unindexed" -> all.put(sessions + "repository-type", "default");
        default -> all.put("shop." + option, true);
      }
    }
    Object mode = variables.get("STORE_MODE");
    if (!mode.equals("plain") && !mode.equals("usual")) {
      all.put("cloakroom.session.namespace", "${STORE_NAMESPACE}");
      all.put("cloakroom.session.take-over", mode.equals("cloakroom") ? "off" : mode);
    }
    if (!variables.containsKey("USERS") && !all.containsKey("shop.switching")) {
      all.put("cloakroom.session.impersonator", Pages.IMPERSONATOR);
    }
    variables.forEach((name, value) -> all.put(name.toString(), value));
    return all;
  }
}
