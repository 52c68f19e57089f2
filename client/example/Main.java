import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.Collections;
import whale.Client;
import whale.Entry;
import whale.Records;
import whale.UnknownOutcomeException;

/** A tour of the Java client: java -cp /usr/share/java/whale.jar Main.java [HOST:PORT]. */
public final class Main {
  private Main() {}

  /** Runs on the cluster of the first argument, or else that of whale dev. */
  public static void main(String[] arguments) {
    try (Client client = Client.connect(arguments.length > 0 ? arguments[0] : "127.0.0.1:7400")) {
      byte[] key = bytes("tour/greeting");
      client.put(key, bytes("hello"), Duration.ofHours(1));

      // The write fails, and returns 0, if another client has written since the get.
      Entry read = client.get(key);
      if (client.compareAndPut(key, read.version(), bytes(text(read.value()) + ", Java")) == 0) {
        System.out.println("another client was faster");
      }

      try {
        client.increment(bytes("tour/visits"), 1);
      } catch (UnknownOutcomeException failure) {
        System.out.println("a second try might count twice: " + failure.getMessage());
      }
      for (Entry entry : client.scan(bytes("tour/"), new byte[0], 10)) {
        System.out.println(text(entry.key()) + " = " + text(entry.value()));
      }

      // Redis clients see this record as a hash.
      Records records = new Records(client);
      byte[] user = bytes("tour-user");
      records.put(user, Collections.singletonMap("name", bytes("Ada")));
      records.update(user, Collections.singletonMap("city", bytes("London")));
      System.out.println("fields: " + records.get(user).keySet());
      client.delete(user);
    }
  }

  private static byte[] bytes(String text) {
    return text.getBytes(UTF_8);
  }

  private static String text(byte[] bytes) {
    return new String(bytes, UTF_8);
  }
}
