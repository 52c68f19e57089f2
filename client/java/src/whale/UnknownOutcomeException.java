package whale;

/**
 * A write got no reply. It may have taken effect, or may still do so.
 *
 * <p>Read the key to find out. A repeated put overwrites what others wrote in between, and a
 * repeated increment may count twice. Reads never throw this.
 */
public final class UnknownOutcomeException extends WhaleException {
  private static final long serialVersionUID = 1;

  UnknownOutcomeException(Code code, String message) {
    super(code, false, message);
  }
}
