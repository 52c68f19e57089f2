package whale;

import java.time.Duration;
import java.util.Optional;

/** What {@link Client#head} has found: all that an {@link Entry} tells, except for the value. */
public final class Head {
  private final long version;
  private final int valueBytes;
  private final long ttlMs;
  private final boolean isTyped;

  Head(long version, int valueBytes, long ttlMs, boolean isTyped) {
    this.version = version;
    this.valueBytes = valueBytes;
    this.ttlMs = ttlMs;
    this.isTyped = isTyped;
  }

  /** Returns the version for {@link Client#compareAndPut}. Each write raises it. */
  public long version() {
    return version;
  }

  /** Returns the length of the value. */
  public int valueBytes() {
    return valueBytes;
  }

  /** Returns the time until the key expires. It is empty without a TTL. */
  public Optional<Duration> ttl() {
    return ttlMs == 0 ? Optional.empty() : Optional.of(Duration.ofMillis(ttlMs));
  }

  /** Returns true if the value encodes a structure, such as a hash of {@link Records}. */
  public boolean isTyped() {
    return isTyped;
  }
}
