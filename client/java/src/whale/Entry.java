package whale;

import java.time.Duration;
import java.util.Optional;

/** A key with its value, as a read has found it. Its arrays are the caller's, and not copied. */
public final class Entry {
  private final byte[] key;
  private final byte[] value;
  private final long version;
  private final long ttlMs;
  private final boolean isTyped;

  // jni.cc calls this.
  Entry(byte[] key, byte[] value, long version, long ttlMs, boolean isTyped) {
    this.key = key;
    this.value = value;
    this.version = version;
    this.ttlMs = ttlMs;
    this.isTyped = isTyped;
  }

  /** Returns the key. After a get, it is the array that was passed. */
  public byte[] key() {
    return key;
  }

  /** Returns the value, which may be empty. */
  public byte[] value() {
    return value;
  }

  /** Returns the version for {@link Client#compareAndPut}. Each write raises it. */
  public long version() {
    return version;
  }

  /**
   * Returns the time until the key expires. It is empty without a TTL, and also unless {@link
   * #isTtlKnown}.
   */
  public Optional<Duration> ttl() {
    return ttlMs <= 0 ? Optional.empty() : Optional.of(Duration.ofMillis(ttlMs));
  }

  /**
   * Returns false only after a scan at a server of release 0.21, whose scans do not tell TTLs.
   * {@link Client#head} tells them at any server.
   */
  public boolean isTtlKnown() {
    return ttlMs >= 0;
  }

  /** Returns true if the value encodes a structure, such as a hash of {@link Records}. */
  public boolean isTyped() {
    return isTyped;
  }
}
