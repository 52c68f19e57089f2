package site.ycsb;

/** A stand-in; see DB.java. */
public final class ByteArrayByteIterator extends ByteIterator {
  private byte[] left;

  public ByteArrayByteIterator(byte[] bytes) {
    left = bytes;
  }

  @Override
  public byte[] toArray() {
    byte[] bytes = left;
    left = new byte[0];
    return bytes;
  }
}
