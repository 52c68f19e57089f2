package whale;

import static java.nio.charset.StandardCharsets.UTF_8;

/** The functions of jni.cc, and the constants of whale/whale.h. */
final class Native {
  static final int PUT = 2;
  static final int DELETE = 3;
  static final int COMPARE_AND_PUT = 4;
  static final int DELETE_IF = 5;
  static final int SET_TTL = 6;
  static final int INCREMENT = 9;
  static final int EDIT = 0x45444954; // client/c/request.h

  static final int KEEP_TTL = 2;
  static final int TYPED = 4096;

  static final int MAX_GETS = 1024;

  // client/lock/lock_call.h
  static final int LOCK_ACQUIRE = 0;
  static final int LOCK_HOLD = 1;
  static final int LOCK_RELEASE = 2;

  static final int OK = 0;
  static final int INVALID_ARGUMENT = 3;
  static final int ALREADY_EXISTS = 6;
  static final int RESOURCE_EXHAUSTED = 8;
  static final int FAILED_PRECONDITION = 9;
  static final int ABORTED = 10;

  static final int OUTCOME_NOT_APPLIED = 1;
  static final int OUTCOME_APPLIED = 2;

  // initialize() sets it. With an older library, all scanned keys would seem to have no TTL.
  private static boolean hasScanTtls;

  static {
    NativeLibrary.load();
    initialize();
    if (!hasScanTtls) {
      throw new UnsatisfiedLinkError("libwhale_jni.so is from before 0.22.0, and too old for this "
          + "whale.jar; upgrade Whale's package, or use the jar that is installed with it");
    }
  }

  private Native() {}

  /** Each of the options' names and values ends with a 0 byte. */
  static native long connect(byte[] words);

  static native void shutdown(long client);

  static native void close(long client);

  // A timeout of 0 is the client's, and a negative one has passed.
  static native Entry getWithin(long client, int flags, byte[] key, long timeoutMs);

  /** Returns the arguments of Head's constructor, or null if the key is absent. */
  static native long[] head(long client, int flags, byte[] key, long timeoutMs);

  static native Entry[] getManyWithin(
      long client, int flags, byte[][] keys, byte[] joinedKeys, int[] keyLengths, long timeoutMs);

  /** Returns a page, and then an entry whose value is the next page's start, or empty. */
  static native Entry[] scanWithin(
      long client, byte[] prefix, byte[] start, byte[] end, int limit, long timeoutMs);

  /**
   * An increment takes the amount as its number, and returns the sum. Other writes take the version
   * to compare, and return the new one, or 0 if there was another version or no key to change.
   */
  static native long writeWithin(long client, int type, int flags, byte[] key, byte[] value,
      long number, long ttlMs, long timeoutMs);

  /**
   * Puts, or deletes if `valueLengths` is null. Fills in `versions` and `outcomes` from the index
   * `first` on, also if it throws.
   */
  static native void writeMany(long client, byte[] joinedKeys, int[] keyLengths,
      byte[] joinedValues, int[] valueLengths, long ttlMs, long timeoutMs, long[] versions,
      byte[] outcomes, int first);

  static native void waitReplicated(long client, long timeoutMs);

  static native long openLock(long client, byte[] name, long ttlMs, int flags);

  static native void closeLock(long lock);

  static native long lockToken(long lock);

  static native long lockRemainingMs(long lock);

  /** Returns false without native memory. Otherwise this thread must {@link #take} the result. */
  static native boolean startLockCall(long lock, int call, long waitMs, long id);

  /** Waits for a started call. Returns its result, valid until the next take, or 0 for none. */
  static native long take(long client);

  static native long idOf(long result);

  static native int statusOf(long result);

  static native byte[] messageOf(long result);

  /** Ends the wait of {@link #take}, now or the next time. */
  static native void wakeAll(long client);

  private static native void initialize();

  /** Makes what jni.cc throws. */
  static RuntimeException failure(int status, int outcome, byte[] text) {
    String message = new String(text, UTF_8);
    if (status == INVALID_ARGUMENT) {
      return new IllegalArgumentException(message);
    }
    WhaleException.Code code = WhaleException.Code.of(status);
    if (outcome == OUTCOME_NOT_APPLIED || outcome == OUTCOME_APPLIED) {
      return new WhaleException(code, outcome == OUTCOME_APPLIED, message);
    }
    return new UnknownOutcomeException(code, message);
  }
}
