package whale;

import java.util.Arrays;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReferenceArray;

/**
 * Small records that this process has just read, so that an update can skip its get.
 *
 * <p>They are only guesses, which a compare-and-put checks. No read is served from here. It keeps
 * at most 4 MiB. Thread-safe.
 */
final class RecentRecords {
  private static final int SLOTS = 1024;
  private static final int MAX_RECORD_BYTES = 4096;
  // Other processes have probably changed an older one, and a wrong guess costs a request.
  private static final long MAX_AGE_NS = TimeUnit.SECONDS.toNanos(1);

  private static final class Seen {
    final Entry entry;
    final long timeNs = System.nanoTime();

    Seen(Entry entry) {
      this.entry = entry;
    }
  }

  private final AtomicReferenceArray<Seen> slots = new AtomicReferenceArray<>(SLOTS);

  /** The entry must be a valid hash, whose arrays never change. */
  void remember(Entry entry) {
    boolean isSmall = entry.key().length + entry.value().length <= MAX_RECORD_BYTES;
    slots.set(slotOf(entry.key()), isSmall ? new Seen(entry) : null);
  }

  void forget(byte[] key) {
    slots.set(slotOf(key), null);
  }

  /** Returns null if there is none. */
  Entry guess(byte[] key) {
    Seen seen = slots.get(slotOf(key));
    boolean isRecent = seen != null && System.nanoTime() - seen.timeNs < MAX_AGE_NS;
    return isRecent && Arrays.equals(seen.entry.key(), key) ? seen.entry : null;
  }

  private static int slotOf(byte[] key) {
    return Math.floorMod(Arrays.hashCode(key), SLOTS);
  }
}
