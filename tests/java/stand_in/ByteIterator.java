package site.ycsb;

/** A stand-in; see DB.java. */
public abstract class ByteIterator {
  /** Uses the bytes up. */
  public abstract byte[] toArray();
}
