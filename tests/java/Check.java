import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntConsumer;
import java.util.stream.IntStream;
import whale.ClientOptions;
import whale.WhaleException;

/** What the programs of tests/process/java_test.py share. */
final class Check {
  static final Duration PATIENCE = Duration.ofSeconds(100);
  static final byte[] EMPTY = {};

  private Check() {}

  static ClientOptions options() {
    return new ClientOptions().cluster(System.getProperty("cluster")).timeout(PATIENCE);
  }

  static byte[] bytes(Object text) {
    return text.toString().getBytes(ISO_8859_1);
  }

  static String text(byte[] bytes) {
    return new String(bytes, ISO_8859_1);
  }

  static void that(boolean holds) {
    equal(holds, true);
  }

  static void equal(Object found, Object expected) {
    if (!Objects.deepEquals(found, expected)) {
      throw new AssertionError("expected " + expected + ", but found " + found);
    }
  }

  static <T extends Exception> T fails(Class<T> type, Runnable call) {
    try {
      call.run();
    } catch (RuntimeException failure) {
      if (failure.getClass() != type) {
        throw failure;
      }
      return type.cast(failure);
    }
    throw new AssertionError("there was no " + type);
  }

  static void fails(WhaleException.Code code, Runnable call) {
    equal(fails(WhaleException.class, call).code(), code);
  }

  static void allFail(Class<? extends Exception> type, Runnable... calls) {
    List.of(calls).forEach(call -> fails(type, call));
  }

  /** Starts daemon threads with small stacks, as servers with many threads have them. */
  static CompletableFuture<Void> inThreads(int count, IntConsumer body) {
    return CompletableFuture.allOf(IntStream.range(0, count)
        .mapToObj(i -> CompletableFuture.runAsync(() -> body.accept(i), task -> {
          Thread thread = new Thread(null, task, "caller", 256 << 10);
          thread.setDaemon(true);
          thread.start();
        })).toArray(CompletableFuture<?>[]::new));
  }
}
