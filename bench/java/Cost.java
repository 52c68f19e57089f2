import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Arrays;
import java.util.List;
import java.util.Scanner;
import java.util.stream.IntStream;
import whale.Client;
import whale.WhaleException;

/** Cost CLUSTER: for each line "get|put|mix CALLS", prints a call's median ns. */
final class Cost {
  private static final byte[] KEY = "cost".getBytes(UTF_8);
  private static final byte[] ABSENT = "absent".getBytes(UTF_8);
  private static final byte[] VALUE = new byte[1000];

  public static void main(String[] arguments) {
    try (Client client = Client.connect(arguments[0]); Scanner input = new Scanner(System.in)) {
      while (input.hasNext()) {
        String kind = input.next();
        long[] times = new long[input.nextInt()];
        IntStream calls = IntStream.range(0, times.length);
        (kind.equals("mix") ? calls.parallel() : calls).forEach(i -> {
          long begin = System.nanoTime();
          call(client, kind.equals("mix") ? i % 16 : kind.equals("put") ? 0 : -1);
          times[i] = System.nanoTime() - begin;
        });
        Arrays.sort(times);
        System.out.println(times[times.length / 2]);
      }
    }
  }

  // The mix takes each path of jni.cc that allocates.
  private static Object call(Client client, int kind) {
    switch (kind) {
      case 0: return client.put(KEY, VALUE);
      case 1: return client.compareAndPut(KEY, 0, new byte[3000]);
      case 2: return client.delete(ABSENT);
      case 3: return client.get(ABSENT);
      case 4: return client.getMany(List.of(KEY, ABSENT));
      case 5: return client.scan(KEY, KEY, 1);
      case 6:
        try {
          return client.increment(KEY, 1);
        } catch (WhaleException noNumber) {
          return noNumber;
        }
      default: return client.get(KEY);
    }
  }
}
