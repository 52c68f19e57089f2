package whale;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * Records with named fields, stored as the hashes of Whale's Redis gateway.
 *
 * <p>A record is one value, so it has at most 4 MiB, and servers log all of it for an update.
 * Names are UTF-8. Delete and scan records with the {@link Client}. A key with another kind of
 * value causes {@link WhaleException.Code#FAILED_PRECONDITION}.
 *
 * <p>It is thread-safe. Share one object, since it merges concurrent updates of a record.
 */
public final class Records {
  private static final Duration DEFAULT_RETRY_TIME = Duration.ofSeconds(5);
  private static final long FIRST_PAUSE_NS = 50_000;
  private static final long MAX_PAUSE_NS = 2_000_000;

  private final Client client;
  private final long retryTimeMs;
  private final MergedUpdates updates = new MergedUpdates(this::updateNow);

  /** Uses the client, which the caller closes. An update retries conflicts for 5 s. */
  public Records(Client client) {
    this(client, DEFAULT_RETRY_TIME);
  }

  /** Uses the client. An update retries for this time, counted from its first conflict. */
  public Records(Client client, Duration retryTime) {
    this.client = Objects.requireNonNull(client, "client");
    retryTimeMs = Client.millisOf("retry time", retryTime);
  }

  /** Returns the fields of an entry that a get or a scan has found, in their stored order. */
  public static Map<String, byte[]> fieldsOf(Entry entry) {
    return HashFormat.decode(entry, UTF_8);
  }

  /** Returns the record's fields, or null if the key is absent. */
  public Map<String, byte[]> get(byte[] key, ReadOption... options) {
    Entry entry = client.get(key, options);
    return entry == null ? null : fieldsOf(entry);
  }

  /** Replaces the key's value and TTL with a record of at least one field, in one request. */
  public void put(byte[] key, Map<String, byte[]> fields) {
    put(key, fields, 0);
  }

  /** As {@link #put(byte[], Map)}, and it expires after the TTL. See {@link Client#setTtl}. */
  public void put(byte[] key, Map<String, byte[]> fields, Duration ttl) {
    put(key, fields, Client.millisOf("TTL", ttl));
  }

  private void put(byte[] key, Map<String, byte[]> fields, long ttlMs) {
    byte[] value = HashFormat.encode(HashFormat.withRawNames(fields));
    client.write(Native.PUT, Native.TYPED, key, value, 0, ttlMs);
  }

  /**
   * Sets these fields atomically, and keeps the other fields and the TTL. No concurrent update is
   * lost, whichever process or gateway makes it. An update of up to 1,024 fields takes one
   * request, and has no conflicts.
   *
   * @return false if the key is absent. Then nothing is written
   * @throws WhaleException with {@link WhaleException.Code#ABORTED} if others have changed the
   *     record during each try
   */
  public boolean update(byte[] key, Map<String, byte[]> changes) {
    Client.checkKey(key);
    return updates.run(key.clone(), HashFormat.withRawNames(changes));
  }

  private boolean updateNow(byte[] key, Map<String, byte[]> changes) {
    if (edit(key, changes)) {
      return true;
    }
    long firstConflictNs = 0;
    for (long pauseNs = FIRST_PAUSE_NS; ; pauseNs = Math.min(2 * pauseNs, MAX_PAUSE_NS)) {
      Entry old = client.get(key);
      if (old == null || replace(old, changes)) {
        return old != null;
      }
      if (pauseNs == FIRST_PAUSE_NS) {
        firstConflictNs = System.nanoTime();
      } else if (TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - firstConflictNs) > retryTimeMs) {
        throw new WhaleException(WhaleException.Code.ABORTED, false, "others kept changing the "
            + "record for " + retryTimeMs + " ms; try again, or spread its fields over more keys");
      }
      LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(pauseNs));
    }
  }

  /** Returns false if nothing was written, and a get and a put must do it or tell why not. */
  private boolean edit(byte[] key, Map<String, byte[]> changes) {
    byte[] edit = HashFormat.encodeEdit(changes);
    try {
      return edit.length <= Client.MAX_VALUE_BYTES
          && client.write(Native.EDIT, 0, key, edit, 0, 0) != 0;
    } catch (WhaleException failure) {
      switch (failure.code()) {
        case FAILED_PRECONDITION:
        // A full pool may still take the put, which stores no reply and is a few bytes shorter.
        case RESOURCE_EXHAUSTED:
          return false;
        default:
          throw failure;
      }
    }
  }

  /** Returns false if the record is not the old one any more. */
  private boolean replace(Entry old, Map<String, byte[]> changes) {
    Map<String, byte[]> fields = HashFormat.decode(old, HashFormat.RAW);
    fields.putAll(changes);
    byte[] value = HashFormat.encode(fields);
    long version = client.write(
        Native.COMPARE_AND_PUT, Native.TYPED | Native.KEEP_TTL, old.key(), value, old.version(), 0);
    return version != 0;
  }
}
