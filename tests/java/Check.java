import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.time.Duration;
import java.util.Arrays;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.IntConsumer;
import java.util.stream.IntStream;
import whale.ClientOptions;
import whale.WhaleException;

/** What the programs of tests/process/java_test.py share. */
final class Check {
  static final Duration PATIENCE = Duration.ofSeconds(100);
  static final byte[] EMPTY = {};

  interface Call {
    void run() throws Exception;
  }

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

  static <T extends Exception> T fails(Class<T> type, Call call) {
    try {
      call.run();
    } catch (Exception failure) {
      if (failure.getClass() != type) {
        throw new AssertionError("expected " + type, failure);
      }
      return type.cast(failure);
    }
    throw new AssertionError("there was no " + type);
  }

  static void fails(WhaleException.Code code, Call call) {
    equal(fails(WhaleException.class, call).code(), code);
  }

  static void allFail(Class<? extends Exception> type, Call... calls) {
    Arrays.asList(calls).forEach(call -> fails(type, call));
  }

  static CompletableFuture<Void> inThreads(int count, IntConsumer body) {
    return CompletableFuture.allOf(IntStream.range(0, count)
        .mapToObj(i -> new Caller(() -> body.accept(i)).result)
        .toArray(CompletableFuture<?>[]::new));
  }

  /** The deadline is that of the whole program. */
  static void waitFor(BooleanSupplier condition) {
    while (!condition.getAsBoolean()) {
      LockSupport.parkNanos(1_000_000);
    }
  }

  /** Counts the platform threads whose names have this prefix. */
  static long threadsNamed(String prefix) {
    return Thread.getAllStackTraces().keySet().stream()
        .filter(thread -> thread.getName().startsWith(prefix)).count();
  }
}
