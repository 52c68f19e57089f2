import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import whale.Client;
import whale.ClientOptions;
import whale.Entry;
import whale.ReadOption;
import whale.UnknownOutcomeException;
import whale.WhaleException;
import whale.WhaleException.Code;
import whale.WriteOutcome;

/** ClientChecks ACCESS_DIRECTORY: each call of the client, on an empty cluster with TLS. */
final class ClientChecks {
  private static final byte[] KEY = {'k', 0, -1};
  private static final byte[] NONE = Check.EMPTY;
  private static Client client;

  public static void main(String[] arguments) throws Exception {
    Path access = Path.of(arguments[0]);
    ClientOptions options = Check.options()
        .tls(access.resolve("ca.pem"), access.resolve("cert.pem"), access.resolve("key.pem"));
    Check.fails(Code.UNAUTHENTICATED, () -> Client.connect(options.token("wrong")));
    options.token(Files.readString(access.resolve("read-only.token")).trim());
    try (Client reader = Client.connect(options)) {
      Check.fails(Code.PERMISSION_DENIED, () -> reader.put(KEY, KEY));
    }
    options.token(Files.readString(access.resolve("read-write.token")).trim());
    client = Client.connect(options);
    badArguments();
    writes();
    ttls();
    timeouts();
    sessions();
    increments();
    manyKeys();
    largeValues();
    manyWrites();
    Check.equal(new ProcessBuilder("true").start().waitFor(), 0);
    for (int round = 0; round < 5; round++) {
      closeDuringCalls(Client.connect(options));
    }
    // The JVM must exit cleanly with calls under way.
    keepCalling(client);
  }

  private static void timeouts() {
    byte[] key = Check.bytes("timed");
    Client late = client.withTimeout(Duration.ofSeconds(-1));
    for (Check.Call call : Arrays.<Check.Call>asList(() -> late.put(key, key), () -> late.get(key),
        () -> late.getMany(Arrays.asList(key, KEY)), () -> late.scan(NONE, NONE, 1))) {
      Check.fails(Code.UNAVAILABLE, call);
    }
    Check.equal(client.get(key), null);
    client.withTimeout(Check.PATIENCE).put(key, key);
    Check.that(client.withTimeout(Duration.ofSeconds(Long.MAX_VALUE)).delete(key));
  }

  private static void badArguments() {
    Check.allFail(NullPointerException.class,
        () -> client.get(null), () -> client.get(KEY, (ReadOption) null),
        () -> client.put(null, KEY), () -> client.put(KEY, null), () -> client.put(KEY, KEY, null),
        () -> client.compareAndPut(KEY, 0, null), () -> client.delete(null),
        () -> client.increment(null, 1), () -> client.getMany(null),
        () -> client.getMany(Arrays.asList(KEY, null)), () -> client.scan(null, NONE, 1),
        () -> client.scan(NONE, null, 1), () -> client.scan(NONE, NONE, null, 1),
        () -> Client.connect((String) null), () -> Client.connect((ClientOptions) null));
    byte[] longKey = new byte[Client.MAX_KEY_BYTES + 1];
    Check.allFail(IllegalArgumentException.class,
        () -> client.get(NONE), () -> client.put(longKey, KEY),
        () -> client.put(KEY, new byte[Client.MAX_VALUE_BYTES + 1]),
        () -> client.getMany(List.of(KEY, longKey)), () -> client.scan(longKey, NONE, 1),
        () -> client.scan(NONE, NONE, -1), () -> client.put(KEY, KEY, Duration.ZERO),
        () -> client.put(KEY, KEY, Duration.ofDays(3650).plusNanos(1)),
        () -> client.put(KEY, KEY, Duration.ofMillis(Long.MAX_VALUE)),
        () -> client.put(KEY, KEY, Duration.ofSeconds(Long.MAX_VALUE)),
        () -> client.get(KEY, ReadOption.SESSION, ReadOption.STALE),
        () -> Check.options().set("shared", "false"), () -> Check.options().token("a\0b"));
    String beyondJniStrings = Character.toString(0x1f433);
    Check.that(Check.fails(IllegalArgumentException.class,
        () -> Client.connect(Check.options().set(beyondJniStrings, "")))
        .getMessage().contains(beyondJniStrings));
    Check.equal(client.get(KEY), null);
  }

  private static void writes() {
    Check.equal(client.compareAndPut(KEY, 7, KEY), 0L);
    long first = client.compareAndPut(KEY, 0, NONE);
    Check.equal(client.get(KEY).version(), first);
    Check.equal(client.get(KEY).value(), NONE);
    Check.equal(client.compareAndPut(KEY, 0, KEY), 0L);
    Check.that(client.compareAndPut(KEY, first, KEY) > first);
    Check.equal(client.compareAndPut(KEY, first, NONE), 0L);
    Check.equal(client.get(KEY, ReadOption.ANY_REPLICA, ReadOption.SESSION).value(), KEY);
    Thread.currentThread().interrupt();
    Check.that(client.delete(KEY) && !client.delete(KEY) && Thread.interrupted());
  }

  private static void ttls() {
    long version = client.put(KEY, KEY, Duration.ofMinutes(90));
    Check.equal(client.get(KEY).ttl().get().toHours(), 1L);
    Check.equal(client.head(KEY).ttl().get().toHours(), 1L);
    Check.equal(client.scan(KEY, NONE, 1).get(0).ttl().get().toHours(), 1L);
    Check.equal(client.head(KEY).version(), version);
    Check.equal(client.head(KEY, ReadOption.ANY_REPLICA).valueBytes(), KEY.length);
    Check.that(!client.head(KEY).isTyped() && client.head(Check.bytes("never written")) == null);
    client.compareAndPut(KEY, version, KEY, Duration.ofMinutes(150));
    Check.equal(client.getMany(List.of(KEY)).get(0).ttl().get().toHours(), 2L);
    client.put(KEY, KEY);
    Check.that(client.get(KEY).ttl().isEmpty());
    client.put(KEY, KEY, Duration.ofNanos(1));
    while (client.get(KEY) != null) {
      Thread.yield();
    }
  }

  private static void sessions() {
    Duration ttl = Duration.ofMinutes(90);
    Check.that(client.setTtl(KEY, ttl) == 0 && client.removeTtl(KEY) == 0);
    Check.that(!client.deleteIf(KEY, 7) && !client.deleteIf(KEY, 0));
    long first = client.put(KEY, KEY);
    Check.equal(client.setTtl(KEY, ttl), client.get(KEY).version());
    Check.allFail(IllegalArgumentException.class,
        () -> client.setTtl(KEY, Duration.ZERO), () -> client.waitReplicated(Duration.ZERO));
    Check.equal(client.get(KEY).ttl().get().toHours(), 1L);
    long last = client.removeTtl(KEY);
    Check.that(client.get(KEY).ttl().isEmpty());
    Check.that(!client.deleteIf(KEY, first) && !client.deleteIf(KEY, 0));
    Check.equal(client.get(KEY).value(), KEY);
    Check.that(client.deleteIf(KEY, last) && client.get(KEY) == null);
  }

  private static void increments() {
    Check.inThreads(8, thread -> {
      for (int i = 0; i < 25; i++) {
        client.increment(KEY, 1);
      }
    }).join();
    Check.equal(client.increment(KEY, -200), 0L);
    Check.equal(client.increment(KEY, Long.MIN_VALUE), Long.MIN_VALUE);
    Check.fails(Code.OUT_OF_RANGE, () -> client.increment(KEY, -1));
    client.put(KEY, KEY);
    Check.fails(Code.FAILED_PRECONDITION, () -> client.increment(KEY, 1));
  }

  private static void manyKeys() {
    List<byte[]> keys = new ArrayList<>();
    for (int i = 0; i < 2100; i++) {
      keys.add(Check.bytes("many/" + (1000 + i)));
      if (i % 10 == 0) {
        client.put(keys.get(i), Check.bytes(i));
      }
    }
    List<Entry> found = client.getMany(keys);
    for (int i = 0; i < keys.size(); i++) {
      Entry entry = found.get(i);
      Check.equal(entry == null ? null : entry.value(), i % 10 == 0 ? Check.bytes(i) : null);
    }
    Check.equal(client.getMany(List.of()), List.of());

    List<Entry> scanned = client.scan(Check.bytes("many/"), keys.get(95), Integer.MAX_VALUE);
    Check.equal(scanned.size(), 200);
    for (int i = 0; i < 200; i++) {
      Check.equal(scanned.get(i).key(), found.get(100 + 10 * i).key());
      Check.equal(scanned.get(i).value(), Check.bytes(100 + 10 * i));
      Check.that(scanned.get(i).isTtlKnown() && scanned.get(i).ttl().isEmpty());
    }
    Check.equal(client.scan(NONE, keys.get(0), keys.get(30), 9).size(), 3);
    Check.equal(client.scan(NONE, NONE, 7).size(), 7);
    Check.equal(client.scan(NONE, NONE, 0).size(), 0);
    byte[] longest = Check.bytes("l".repeat(Client.MAX_KEY_BYTES));
    client.put(longest, KEY);
    Check.equal(client.scan(NONE, longest, 1).get(0).key(), longest);
  }

  // Together they are more than one result of the C library holds.
  private static void largeValues() {
    byte[] large = new byte[Client.MAX_VALUE_BYTES];
    new Random(1).nextBytes(large);
    for (int i = 0; i < 6; i++) {
      client.put(Check.bytes("large/" + i), large);
    }
    List<Entry> entries = client.scan(Check.bytes("large/"), NONE, 10);
    entries.addAll(client.getMany(Collections.nCopies(6, Check.bytes("large/0"))));
    Check.equal(entries.size(), 12);
    entries.forEach(entry -> Check.equal(entry.value(), large));
  }

  private static void manyWrites() {
    List<byte[]> keys = new ArrayList<>();
    for (int i = 0; i < 20000; i++) {
      keys.add(Check.bytes("bulk/" + i));
    }
    List<byte[]> twice = new ArrayList<>(keys);
    twice.add(Check.bytes("bulk/0"));
    Check.allFail(IllegalArgumentException.class,
        () -> client.putMany(twice, twice), () -> client.putMany(keys, twice),
        () -> client.deleteMany(List.of(KEY, KEY)), () -> client.deleteMany(List.of(NONE)));
    WhaleException late = Check.fails(
        WhaleException.class, () -> client.withTimeout(Duration.ZERO).putMany(keys, keys));
    Check.that(late.outcomes().equals(Collections.nCopies(20000, WriteOutcome.NOT_APPLIED)));
    Check.equal(client.deleteMany(keys), 0);

    long[] versions = client.putMany(keys, keys, Duration.ofHours(1));
    Entry last = client.get(keys.get(19999));
    Check.equal(last.value(), keys.get(19999));
    Check.equal(last.version(), versions[19999]);
    Check.equal(client.deleteMany(keys), 20000);
    Check.equal(client.putMany(List.of(), List.of()).length, 0);

    // These exceed the pool.
    List<byte[]> some = keys.subList(0, 200);
    WhaleException full = Check.fails(UnknownOutcomeException.class,
        () -> client.putMany(some, Collections.nCopies(200, new byte[Client.MAX_VALUE_BYTES])));
    Check.equal(full.code(), Code.RESOURCE_EXHAUSTED);
    Check.equal(
        client.deleteMany(some), Collections.frequency(full.outcomes(), WriteOutcome.APPLIED));
  }

  private static void closeDuringCalls(Client closing) {
    CompletableFuture<Void> callers = keepCalling(closing);
    Check.inThreads(2, thread -> closing.close()).join();
    callers.join();
    Check.allFail(IllegalStateException.class,
        () -> closing.get(KEY), () -> closing.getMany(List.of()), () -> closing.put(KEY, KEY),
        () -> closing.delete(KEY), () -> closing.scan(NONE, NONE, 1));
  }

  /** Returns once calls are under way. They end with the client. */
  private static CompletableFuture<Void> keepCalling(Client used) {
    Semaphore calls = new Semaphore(0);
    CompletableFuture<Void> callers = Check.inThreads(8, thread -> {
      try {
        while (true) {
          used.put(KEY, used.getMany(List.of(KEY)).get(0).value());
          calls.release();
        }
      } catch (WhaleException failure) {
        Check.equal(failure.code(), Code.CANCELLED);
      } catch (IllegalStateException failure) {
        Check.equal(failure.getMessage(), "the client is closed");
      }
    });
    calls.acquireUninterruptibly(20);
    return callers;
  }
}
