package driver;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.PrintStream;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Scanner;
import java.util.UUID;
import java.util.concurrent.Executors;

/** The driver for Jedis, Lettuce, Redisson and Spring Session. ../README.md has the protocol. */
public final class Driver {
  private Driver() {}

  /** Opens a site for each line of the input. */
  public static void main(String[] args) throws IOException {
    PrintStream answers = System.out;
    System.setOut(System.err); // the libraries log to System.out, which carries our replies
    Scanner lines = new Scanner(System.in, StandardCharsets.UTF_8);
    while (lines.hasNextLine()) {
      String[] words = lines.nextLine().split(" ");
      List<URI> urls = Arrays.stream(words).skip(2).map(URI::create).toList();
      answers.println(open(words[0], words[1].equals("cluster"), urls));
    }
    System.exit(0);
  }

  private static int open(String library, boolean isCluster, List<URI> urls) throws IOException {
    return switch (library) {
      case "jedis" -> serve(Store.jedis(isCluster, urls));
      case "lettuce" -> serve(Store.lettuce(isCluster, urls));
      case "redisson" -> serve(Store.redisson(isCluster, urls));
      default -> SpringSite.open(library, isCluster, urls);
    };
  }

  private static int serve(Store store) throws IOException {
    HttpServer site = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    site.createContext("/", exchange -> {
      int status = 200;
      String text;
      try {
        text = '"' + page(store, exchange) + '"';
      } catch (RuntimeException error) {
        status = 503;
        text = error.toString();
      }
      try (exchange) {
        exchange.sendResponseHeaders(status, 0);
        exchange.getResponseBody().write(text.getBytes(StandardCharsets.UTF_8));
      }
    });
    site.setExecutor(Executors.newCachedThreadPool());
    site.start();
    return site.getAddress().getPort();
  }

  /** Returns the user to answer with. The cookie holds the session's key. */
  private static String page(Store store, HttpExchange exchange) throws IOException {
    String key = exchange.getRequestHeaders().getFirst("Cookie").replace("id=", "");
    String form = new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
    switch (exchange.getRequestURI().getPath()) {
      case "/login" -> {
        key = UUID.randomUUID().toString();
        store.put().accept(key, form.split("[=&]")[1]);
        exchange.getResponseHeaders().add("Set-Cookie", "id=" + key);
      }
      case "/logout" -> store.remove().accept(key);
      default -> {
        return Objects.toString(store.get().apply(key), "");
      }
    }
    return "";
  }
}
