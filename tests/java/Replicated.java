import java.io.IOException;
import java.time.Duration;
import whale.Client;
import whale.WhaleException;

/** Puts a large value while the tail is stalled, which must continue at the end of the input. */
final class Replicated {
  public static void main(String[] arguments) throws IOException {
    try (Client client = Client.connect(Check.options())) {
      client.put(Check.bytes("large"), new byte[100_000]);
      Check.fails(WhaleException.class, () -> client.waitReplicated(Duration.ofMillis(100)));
      System.out.println("not replicated");
      System.in.read();
      client.waitReplicated(Check.PATIENCE);
      System.out.println("replicated");
    }
  }
}
