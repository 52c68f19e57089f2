package whale;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * One call of putMany or deleteMany.
 *
 * <p>Arrays must be copied for the library. So a large call hands over one part after the other.
 */
final class ManyWrites {
  private static final int PART_KEYS = 16384;
  private static final int PART_BYTES = 16 << 20;

  private final byte[][] keys;
  private final byte[][] values; // null for deletes

  ManyWrites(List<byte[]> keyList, List<byte[]> valueList) {
    keys = keyList.toArray(new byte[0][]);
    values = valueList == null ? null : valueList.toArray(new byte[0][]);
    if (values != null && values.length != keys.length) {
      throw new IllegalArgumentException("there are " + keys.length + " keys and " + values.length
          + " values; give one value for each key");
    }
    for (int i = 0; i < keys.length; i++) {
      Client.checkKey(keys[i]);
      if (values != null) {
        Client.checkLength("value", values[i], 0, Client.MAX_VALUE_BYTES);
      }
    }
    // The library sees only one part at a time.
    if (endOfPart(0) < keys.length) {
      checkDistinct();
    }
  }

  /** Returns each key's new version, or 0 if it was absent. */
  long[] run(long client, long ttlMs, long timeoutMs) {
    long[] versions = new long[keys.length];
    byte[] outcomes = new byte[keys.length];
    Arrays.fill(outcomes, (byte) WriteOutcome.NOT_APPLIED.ordinal());
    try {
      for (int first = 0; first < keys.length; ) {
        int end = endOfPart(first);
        int[] keyLengths = new int[end - first];
        int[] valueLengths = values == null ? null : new int[end - first];
        byte[] joinedKeys = join(keys, first, keyLengths);
        byte[] joinedValues = values == null ? new byte[0] : join(values, first, valueLengths);
        Native.writeMany(client, joinedKeys, keyLengths, joinedValues, valueLengths, ttlMs,
            timeoutMs, versions, outcomes, first);
        first = end;
      }
    } catch (WhaleException failure) {
      throw withOutcomes(failure, outcomes);
    }
    return versions;
  }

  private static WhaleException withOutcomes(WhaleException failure, byte[] ordinals) {
    WriteOutcome[] kinds = WriteOutcome.values();
    WriteOutcome[] outcomes = new WriteOutcome[ordinals.length];
    Arrays.setAll(outcomes, i -> kinds[ordinals[i]]);
    // Callers may repeat a call that throws any other WhaleException.
    WhaleException explained =
        Arrays.stream(outcomes).allMatch(outcome -> outcome == WriteOutcome.NOT_APPLIED)
            ? new WhaleException(failure.code(), false, failure.getMessage())
            : new UnknownOutcomeException(failure.code(), failure.getMessage());
    explained.setOutcomes(outcomes);
    return explained;
  }

  private int endOfPart(int first) {
    int end = first;
    for (int bytes = 0; end < keys.length && end - first < PART_KEYS && bytes < PART_BYTES; end++) {
      bytes += keys[end].length + (values == null ? 0 : values[end].length);
    }
    return end;
  }

  private void checkDistinct() {
    Set<ByteBuffer> seen = new HashSet<>();
    for (int i = 0; i < keys.length; i++) {
      if (!seen.add(ByteBuffer.wrap(keys[i]))) {
        throw new IllegalArgumentException("the key at index " + i
            + " occurs twice, and the writes have no order; keep only its last write");
      }
    }
  }

  /** Joins as many arrays as `lengths` has elements, and fills those in. */
  private static byte[] join(byte[][] arrays, int first, int[] lengths) {
    Arrays.setAll(lengths, i -> arrays[first + i].length);
    ByteBuffer joined = ByteBuffer.allocate(Arrays.stream(lengths).sum());
    for (int i = 0; i < lengths.length; i++) {
      joined.put(arrays[first + i]);
    }
    return joined.array();
  }
}
