import java.io.IOException;
import java.time.Duration;
import java.util.List;
import whale.Client;
import whale.WhaleException;

/** Stalled TIMEOUT_MS: prints "ready", and at the end of its input how a write and reads fail. */
final class Stalled {
  private static final byte[] KEY = Check.bytes("stalled");

  public static void main(String[] arguments) throws IOException {
    Duration timeout = Duration.ofMillis(Long.parseLong(arguments[0]));
    try (Client client = Client.connect(Check.options().timeout(timeout))) {
      client.increment(KEY, 1);
      System.out.println("ready");
      System.in.read();
      for (Runnable call : List.<Runnable>of(() -> client.increment(KEY, 1),
          () -> client.get(KEY), () -> client.getMany(List.of(KEY)))) {
        try {
          call.run();
        } catch (WhaleException failure) {
          System.out.println(failure.getClass().getSimpleName());
        }
      }
    }
  }
}
