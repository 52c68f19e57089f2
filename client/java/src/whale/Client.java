package whale;

import java.io.ByteArrayOutputStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.locks.StampedLock;
import java.util.function.LongFunction;

/**
 * A client of one Whale cluster.
 *
 * <pre>{@code
 * try (Client client = Client.connect("127.0.0.1:7400")) {
 *   client.put(key, value);
 *   Entry entry = client.get(key);
 * }
 * }</pre>
 *
 * <p>The operations of all clients on one key are linearizable. Each request is retried until the
 * client's timeout or that of {@link #withTimeout}, also across a failover, and a retried write
 * takes effect once. A call that fails throws a {@link WhaleException}, which is an {@link
 * UnknownOutcomeException} if a write may have taken effect.
 *
 * <p>It is thread-safe. Share one client, since calls that wait together share packets. An
 * interrupt does not end a call, but {@link #close} does. The garbage collector does not close a
 * client.
 *
 * <p>A call blocks only its own thread. For virtual threads, a pool of platform threads makes up to
 * 1,024 calls at a time. Further ones queue, and their timeout begins when they start.
 */
public final class Client implements AutoCloseable {
  /** The max length of a key. The min is 1. */
  public static final int MAX_KEY_BYTES = 4096;
  /** The max length of a value. */
  public static final int MAX_VALUE_BYTES = 4 << 20;

  private static final Duration MAX_DURATION = Duration.ofMillis(Long.MAX_VALUE);
  private static final Duration DEFAULT_LOCK_TTL = Duration.ofSeconds(30);
  private static final byte[] EMPTY = {};

  /** What a client shares with those that {@link #withTimeout} returns. */
  private static final class Connection {
    // Calls share it and close() takes it alone, so that no call uses a freed client.
    final StampedLock life = new StampedLock();
    final Object closing = new Object();
    final PlatformThreads platformThreads = new PlatformThreads();
    final LockCalls lockCalls;
    volatile long handle; // 0 once close() has begun

    Connection(ClientOptions options) {
      handle = Native.connect(options.toWords());
      lockCalls = new LockCalls(handle);
    }
  }

  private final Connection connection;
  private final long timeoutMs; // as in Native

  private Client(Connection connection, long timeoutMs) {
    this.connection = connection;
    this.timeoutMs = timeoutMs;
  }

  /** Connects without TLS to the coordinators, given as HOST:PORT and separated by commas. */
  public static Client connect(String cluster) {
    return connect(new ClientOptions().cluster(cluster));
  }

  /** Connects, and returns once a coordinator has named the cluster's servers. */
  public static Client connect(ClientOptions options) {
    return PlatformThreads.callUnpooled(() -> new Client(new Connection(options), 0));
  }

  /**
   * Returns a view of this client whose requests have this timeout in place of the client's. It
   * costs one small object, so make one for each call that needs it:
   *
   * <pre>{@code
   * client.withTimeout(Duration.ofMillis(200)).get(key);
   * }</pre>
   *
   * <p>With zero or less, as when a deadline has passed, a request times out at once and is not
   * sent. Locks keep the client's timeout. The view needs no {@link #close}, which would close
   * this client too.
   */
  public Client withTimeout(Duration timeout) {
    if (timeout.isNegative() || timeout.isZero()) {
      return new Client(connection, -1);
    }
    return new Client(connection,
        timeout.compareTo(MAX_DURATION) > 0 ? Long.MAX_VALUE : millisOf("timeout", timeout));
  }

  /**
   * Returns the key's version, length and TTL, or null if the key is absent. It has the guarantees
   * of {@link #get}, but does not fetch the value.
   */
  public Head head(byte[] key, ReadOption... options) {
    checkKey(key);
    long[] facts = call(client -> Native.head(client, ReadOption.flagsOf(options), key, timeoutMs));
    return facts == null ? null : new Head(facts[0], (int) facts[1], facts[2], facts[3] != 0);
  }

  /** Returns the key's entry, or null if the key is absent. */
  public Entry get(byte[] key, ReadOption... options) {
    checkKey(key);
    return call(client -> Native.getWithin(client, ReadOption.flagsOf(options), key, timeoutMs));
  }

  /**
   * Gets any number of keys, at less cost than one by one. It is not a snapshot. It throws if one
   * of the gets fails.
   *
   * @return the entries in the order of the keys, with null for each absent key
   */
  public List<Entry> getMany(List<byte[]> keys, ReadOption... options) {
    byte[][] all = keys.toArray(new byte[0][]);
    int flags = ReadOption.flagsOf(options);
    return call(client -> {
      List<Entry> entries = new ArrayList<>(all.length);
      for (int first = 0; first < all.length; first += Native.MAX_GETS) {
        int end = Math.min(first + Native.MAX_GETS, all.length);
        Collections.addAll(entries, getPart(client, flags, Arrays.copyOfRange(all, first, end)));
      }
      return entries;
    });
  }

  /** Stores the value without a TTL, and returns the key's new version. */
  public long put(byte[] key, byte[] value) {
    return write(Native.PUT, 0, key, value, 0, 0);
  }

  /** Stores the value for the TTL, at most 10 years, and returns the key's new version. */
  public long put(byte[] key, byte[] value, Duration ttl) {
    return write(Native.PUT, 0, key, value, 0, millisOf("TTL", ttl));
  }

  /**
   * Stores each value under the key with the same index, without a TTL, at far less cost than one
   * by one. The keys may be of any groups, and the writes are not atomic. Nothing is written if a
   * key occurs twice.
   *
   * <p>The timeout applies to each write from its start, so a large call may take longer. The first
   * failure stops the call, and {@link WhaleException#outcomes} tells which keys are written.
   *
   * @return the new versions in the order of the keys
   */
  public long[] putMany(List<byte[]> keys, List<byte[]> values) {
    return writeMany(new ManyWrites(keys, Objects.requireNonNull(values, "values")), 0);
  }

  /** As {@link #putMany(List, List)}, and each key expires after the TTL. */
  public long[] putMany(List<byte[]> keys, List<byte[]> values, Duration ttl) {
    return writeMany(
        new ManyWrites(keys, Objects.requireNonNull(values, "values")), millisOf("TTL", ttl));
  }

  /** Deletes keys as {@link #putMany(List, List)} writes them. Returns how many existed. */
  public int deleteMany(List<byte[]> keys) {
    long[] versions = writeMany(new ManyWrites(keys, null), 0);
    return (int) Arrays.stream(versions).filter(version -> version != 0).count();
  }

  /**
   * Stores the value without a TTL, but only if the key has this version.
   *
   * @param version that of an entry or an earlier write, or 0 if the key must be absent
   * @return the new version, or 0 if the key has another version and nothing was written
   */
  public long compareAndPut(byte[] key, long version, byte[] value) {
    return write(Native.COMPARE_AND_PUT, 0, key, value, version, 0);
  }

  /** As {@link #compareAndPut(byte[], long, byte[])}, and the key expires after the TTL. */
  public long compareAndPut(byte[] key, long version, byte[] value, Duration ttl) {
    return write(Native.COMPARE_AND_PUT, 0, key, value, version, millisOf("TTL", ttl));
  }

  /** Deletes the key. Returns false if it was absent. */
  public boolean delete(byte[] key) {
    return write(Native.DELETE, 0, key, EMPTY, 0, 0) != 0;
  }

  /** Deletes the key only if it has this version. Returns false if it has another, or is absent. */
  public boolean deleteIf(byte[] key, long version) {
    return write(Native.DELETE_IF, 0, key, EMPTY, version, 0) != 0;
  }

  /**
   * Lets the key expire after the TTL, counted from now. Its value stays, also if it is a record.
   *
   * @return the key's new version, or 0 if it is absent
   */
  public long setTtl(byte[] key, Duration ttl) {
    return write(Native.SET_TTL, 0, key, EMPTY, 0, millisOf("TTL", ttl));
  }

  /** As {@link #setTtl}, but the key no longer expires. */
  public long removeTtl(byte[] key) {
    return write(Native.SET_TTL, 0, key, EMPTY, 0, 0);
  }

  /**
   * Waits until every replica has stored all writes that this client has had acknowledged. A large
   * value is acknowledged before that. If this call fails, those writes are not undone.
   */
  public void waitReplicated(Duration timeout) {
    long waitMs = millisOf("timeout", timeout);
    call(client -> {
      Native.waitReplicated(client, waitMs);
      return null;
    });
  }

  /** Makes a lock that is not acquired yet, with a TTL of 30 s. */
  public FencedLock newLock(byte[] name) {
    return newLock(name, DEFAULT_LOCK_TTL);
  }

  /**
   * Makes a lock that is not acquired yet. Close it before this client.
   *
   * @param name the lock's key
   * @param ttl for how long a crashed holder blocks the others. An acquire refuses less than 5 s
   */
  public FencedLock newLock(byte[] name, Duration ttl, LockOption... options) {
    checkLength("name", name, 1, MAX_KEY_BYTES);
    long ttlMs = millisOf("TTL", ttl);
    int flags = Arrays.stream(options).mapToInt(option -> option.flag).reduce(0, (a, b) -> a | b);
    return new FencedLock(connection.lockCalls, connection.lockCalls.open(name, ttlMs, flags));
  }

  /**
   * Atomically adds the amount to the number that the key has as decimal text, and returns the sum.
   * An absent key counts as 0. The key keeps its TTL.
   */
  public long increment(byte[] key, long amount) {
    return write(Native.INCREMENT, 0, key, EMPTY, amount, 0);
  }

  /** As {@link #scan(byte[], byte[], byte[], int)}, to the last key with the prefix. */
  public List<Entry> scan(byte[] prefix, byte[] start, int limit) {
    return scan(prefix, start, EMPTY, limit);
  }

  /**
   * Returns entries in ascending order of their keys' unsigned bytes. It is not a snapshot. To
   * continue a scan, start at its last key, and skip that key.
   *
   * @param prefix what the keys begin with, or an empty array
   * @param start the first key of the range, with its prefix, or an empty array
   * @param end the first key after the range, or an empty array
   * @param limit the max number of entries. Fewer mean that the range has no more
   */
  public List<Entry> scan(byte[] prefix, byte[] start, byte[] end, int limit) {
    checkLength("prefix", prefix, 0, MAX_KEY_BYTES);
    checkLength("start", start, 0, MAX_KEY_BYTES);
    checkLength("end", end, 0, MAX_KEY_BYTES);
    if (limit < 0) {
      throw new IllegalArgumentException("the limit is " + limit + "; it must not be negative");
    }
    return call(client -> {
      List<Entry> entries = new ArrayList<>();
      byte[] next = start;
      while (entries.size() < limit) {
        Entry[] page =
            Native.scanWithin(client, prefix, next, end, limit - entries.size(), timeoutMs);
        entries.addAll(Arrays.asList(page).subList(0, page.length - 1));
        next = page[page.length - 1].value();
        if (next.length == 0) {
          break;
        }
      }
      return entries;
    });
  }

  /**
   * Closes the connections. Calls that wait fail with {@link WhaleException.Code#CANCELLED}, and
   * queued or later ones with an {@link IllegalStateException}. It may be repeated. A held lock
   * stays taken until its TTL ends, since another thread may still work under it.
   */
  @Override
  public void close() {
    PlatformThreads.callUnpooled(() -> {
      closeHere();
      return null;
    });
  }

  private void closeHere() {
    synchronized (connection.closing) {
      long client = connection.handle;
      if (client == 0) {
        return;
      }
      connection.handle = 0;
      Native.shutdown(client);
      connection.life.unlockWrite(connection.life.writeLock());
      connection.lockCalls.stop();
      connection.platformThreads.stop();
      Native.close(client);
    }
  }

  long write(int type, int flags, byte[] key, byte[] value, long number, long ttlMs) {
    checkKey(key);
    checkLength("value", value, 0, MAX_VALUE_BYTES);
    return call(
        client -> Native.writeWithin(client, type, flags, key, value, number, ttlMs, timeoutMs));
  }

  static void checkKey(byte[] key) {
    checkLength("key", key, 1, MAX_KEY_BYTES);
  }

  static long millisOf(String name, Duration time) {
    Objects.requireNonNull(time, name);
    if (time.isNegative() || time.isZero() || time.compareTo(MAX_DURATION) > 0) {
      throw new IllegalArgumentException(
          "the " + name + " is " + time + "; it must be positive and finite");
    }
    // Rounded down, a key would expire early, and the C library would take 0 for "never".
    return time.plusNanos(999_999).toMillis();
  }

  static void checkLength(String name, byte[] bytes, int min, int max) {
    int length = Objects.requireNonNull(bytes, name).length;
    if (length < min || length > max) {
      throw new IllegalArgumentException(
          "the " + name + " has " + length + " bytes; it must have " + min + " to " + max);
    }
  }

  private long[] writeMany(ManyWrites writes, long ttlMs) {
    return call(client -> writes.run(client, ttlMs, timeoutMs));
  }

  private Entry[] getPart(long client, int flags, byte[][] keys) {
    ByteArrayOutputStream joined = new ByteArrayOutputStream();
    int[] lengths = new int[keys.length];
    for (int i = 0; i < keys.length; i++) {
      checkKey(keys[i]);
      lengths[i] = keys[i].length;
      joined.write(keys[i], 0, lengths[i]);
    }
    return Native.getManyWithin(client, flags, keys, joined.toByteArray(), lengths, timeoutMs);
  }

  private <T> T call(LongFunction<T> function) {
    if (PlatformThreads.isCallerVirtual()) {
      return connection.platformThreads.call(() -> callHere(function));
    }
    return callHere(function);
  }

  private <T> T callHere(LongFunction<T> function) {
    long stamp = connection.life.readLock();
    try {
      long client = connection.handle;
      if (client == 0) {
        throw new IllegalStateException("the client is closed");
      }
      return function.apply(client);
    } finally {
      connection.life.unlockRead(stamp);
    }
  }
}
