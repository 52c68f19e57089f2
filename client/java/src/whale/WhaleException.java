package whale;

import java.util.Arrays;
import java.util.Collections;
import java.util.List;

/**
 * A failed call. Its message names the cause and the fix.
 *
 * <p>The call has changed nothing, and may be repeated, unless this is an {@link
 * UnknownOutcomeException} or {@link #wasApplied} is true. An absent key and a version that does
 * not match are results, and not exceptions.
 */
public class WhaleException extends RuntimeException {
  private static final long serialVersionUID = 1;

  /** Kinds of failure. Later releases may add some. */
  public enum Code {
    /** The client or the lock was closed during the call. */
    CANCELLED(1),
    /** No reply came within the client's timeout. */
    DEADLINE_EXCEEDED(4),
    /** The token does not permit the call. */
    PERMISSION_DENIED(7),
    /** A pool is full, or this process is out of memory or file descriptors. */
    RESOURCE_EXHAUSTED(8),
    /** The value is not of the kind that the call needs, or a lock is not in that state. */
    FAILED_PRECONDITION(9),
    /** Other writers kept changing the record, or a lock is lost. */
    ABORTED(10),
    /** A sum does not fit into 64 bits. */
    OUT_OF_RANGE(11),
    /** The C library or the cluster cannot do this. */
    UNIMPLEMENTED(12),
    /** A bug in Whale. */
    INTERNAL(13),
    /** The coordinators or the key's servers are unreachable. */
    UNAVAILABLE(14),
    /** The value was lost with its servers. Write or delete the key to use it again. */
    DATA_LOSS(15),
    /** The token is missing or unknown. */
    UNAUTHENTICATED(16),
    /** Any other failure, such as a missing file. */
    OTHER(2);

    private final int status;

    Code(int status) {
      this.status = status;
    }

    static Code of(int status) {
      for (Code code : values()) {
        if (code.status == status) {
          return code;
        }
      }
      return OTHER;
    }
  }

  /** See {@link #code()}. */
  private final Code code;
  /** See {@link #wasApplied()}. */
  private final boolean wasApplied;
  /** See {@link #outcomes()}. Null after other calls. */
  private WriteOutcome[] outcomes;

  WhaleException(Code code, boolean wasApplied, String message) {
    super(message);
    this.code = code;
    this.wasApplied = wasApplied;
  }

  /** Returns the kind of failure. */
  public Code code() {
    return code;
  }

  /** Returns true if a write is known to have taken effect, and only its result was lost. */
  public boolean wasApplied() {
    return wasApplied;
  }

  /**
   * Returns the outcome of each key of a {@link Client#putMany} or {@link Client#deleteMany}, in
   * their order. If any key is or may be written, this is an {@link UnknownOutcomeException}. After
   * other calls, the list is empty.
   */
  public List<WriteOutcome> outcomes() {
    return outcomes == null ? Collections.emptyList()
        : Collections.unmodifiableList(Arrays.asList(outcomes));
  }

  void setOutcomes(WriteOutcome[] newOutcomes) {
    outcomes = newOutcomes;
  }
}
