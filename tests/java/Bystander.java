import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Semaphore;
import whale.Client;
import whale.Records;
import whale.WhaleException;

/**
 * Prints "ready", and expects a stalled cluster at the end of its input. Then each kind of call
 * waits, while another thread must still run, and close the client.
 */
final class Bystander {
  private static final byte[] KEY = Check.bytes("key");
  private static final Duration HOUR = Duration.ofHours(1);

  public static void main(String[] arguments) throws IOException {
    Client client = Client.connect(Check.options().timeout(HOUR));
    client.put(KEY, KEY);
    System.out.println("ready");
    System.in.read();
    List<Check.Call> calls = new ArrayList<>(Arrays.asList(
        () -> client.put(KEY, KEY), () -> client.getMany(Arrays.asList(KEY, KEY)),
        () -> client.scan(KEY, KEY, 1), () -> client.newLock(KEY).acquire(),
        () -> new Records(client).update(KEY, Collections.singletonMap("field", KEY))));
    // With more calls than the pool has threads, close() must not queue behind them.
    calls.addAll(Collections.nCopies(Caller.IS_VIRTUAL ? 1100 : 1, () -> client.get(KEY)));
    new Caller(() -> Client.connect(Check.options().timeout(HOUR)));
    Semaphore begun = new Semaphore(0);
    List<Caller> callers = new ArrayList<>();
    calls.forEach(call -> callers.add(new Caller(() -> {
      begun.release();
      try {
        call.run();
        throw new AssertionError("the cluster has replied");
      } catch (WhaleException failure) {
        Check.equal(failure.code(), WhaleException.Code.CANCELLED);
        Check.that(Arrays.toString(failure.getStackTrace()).contains("Bystander"));
      } catch (IllegalStateException failure) {
        Check.that(failure.getMessage().startsWith("the client is closed"));
      }
    })));
    begun.acquireUninterruptibly(calls.size());
    new Caller(() -> {
      synchronized (calls) { // it keeps the only carrier, so no caller can run meanwhile
        client.close();
      }
    }).join();
    callers.forEach(Caller::join);
  }
}
