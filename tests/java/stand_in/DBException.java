package site.ycsb;

/** A stand-in; see DB.java. */
public final class DBException extends Exception {
  private static final long serialVersionUID = 1;

  public DBException(String message) {
    super(message);
  }
}
