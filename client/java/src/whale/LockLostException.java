package whale;

/** A {@link FencedLock} has ended before its release, so another owner may have held it since. */
public final class LockLostException extends WhaleException {
  private static final long serialVersionUID = 1;

  LockLostException(String message) {
    super(Code.ABORTED, false, message);
  }
}
