import java.io.IOException;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import whale.Client;
import whale.Records;

/**
 * Counter NAME update|put: three threads count, each in its own field of the record "counts", until
 * the input ends. Then they print their fields and counts. It exits with 3 if an update is lost.
 */
final class Counter {
  private static final byte[] KEY = Check.bytes("counts");
  private static volatile boolean isOver;

  public static void main(String[] arguments) throws IOException {
    try (Client client = Client.connect(Check.options())) {
      Records records = new Records(client, Check.PATIENCE);
      CompletableFuture<Void> threads = Check.inThreads(3,
          thread -> count(records, arguments[0] + thread, arguments[1].equals("put")));
      System.in.read();
      isOver = true;
      threads.join();
    }
  }

  private static void count(Records records, String field, boolean isBlind) {
    int count = 0;
    while (!isOver) {
      Map<String, byte[]> fields = records.get(KEY);
      if (Integer.parseInt(Check.text(fields.getOrDefault(field, Check.bytes(0)))) != count) {
        System.err.println("an update of " + field + " is lost");
        System.exit(3);
      }
      fields.put(field, Check.bytes(++count));
      if (isBlind) {
        records.put(KEY, fields);
      } else {
        Check.that(records.update(KEY, Map.of(field, fields.get(field))));
      }
    }
    System.out.println(field + " " + count);
  }
}
