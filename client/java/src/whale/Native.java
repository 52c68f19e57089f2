package whale;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.net.URISyntaxException;
import java.security.CodeSource;

/** The functions of jni.cc, and the constants of whale/whale.h. Only {@link Client} calls them. */
final class Native {
  static final int PUT = 2;
  static final int DELETE = 3;
  static final int COMPARE_AND_PUT = 4;
  static final int INCREMENT = 9;
  static final int EDIT = 0x45444954; // client/c/request.h

  static final int KEEP_TTL = 2;
  static final int TYPED = 4096;

  static final int MAX_GETS = 1024;

  private static final int INVALID_ARGUMENT = 3;
  private static final int OUTCOME_NOT_APPLIED = 1;
  private static final int OUTCOME_APPLIED = 2;

  static {
    load();
    initialize();
  }

  private Native() {}

  /** Each of the options' names and values ends with a 0 byte. */
  static native long connect(byte[] words);

  static native void shutdown(long client);

  static native void close(long client);

  static native Entry get(long client, int flags, byte[] key);

  static native Entry[] getMany(
      long client, int flags, byte[][] keys, byte[] joinedKeys, int[] keyLengths);

  /** Returns a page, and then an entry whose value is the next page's start, or empty. */
  static native Entry[] scan(long client, byte[] prefix, byte[] start, byte[] end, int limit);

  /**
   * An increment takes the amount as its number, and returns the sum. Other writes take the version
   * to compare, and return the new one, or 0 if there was another version or nothing to delete.
   */
  static native long write(
      long client, int type, int flags, byte[] key, byte[] value, long number, long ttlMs);

  private static native void initialize();

  /** Makes what jni.cc throws. */
  private static RuntimeException failure(int status, int outcome, byte[] text) {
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

  private static void load() {
    File library = libraryNearJar();
    try {
      if (library != null) {
        System.load(library.getPath());
      } else {
        System.loadLibrary("whale_jni");
      }
    } catch (UnsatisfiedLinkError error) {
      throw new UnsatisfiedLinkError(error.getMessage() + "; install Whale's package, or name the "
          + "directory of libwhale_jni.so in -Djava.library.path");
    }
  }

  /** Finds the library of the jar's own build directory or installation, or returns null. */
  private static File libraryNearJar() {
    CodeSource source = Native.class.getProtectionDomain().getCodeSource();
    if (source == null || source.getLocation() == null) {
      return null;
    }
    File jar;
    try {
      jar = new File(source.getLocation().toURI());
    } catch (URISyntaxException | IllegalArgumentException withinAnotherJar) {
      return null;
    }
    // A copy may be in a directory that others can write to, such as /tmp.
    String path = jar.toPath().endsWith("share/java/whale.jar") ? "../../lib"
        : jar.toPath().endsWith("client/java/whale.jar") ? "." : null;
    File library = path == null ? null : new File(jar.getParentFile(), path + "/libwhale_jni.so");
    return library != null && library.isFile() ? library : null;
  }
}
