package whale;

import java.io.File;
import java.io.IOException;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.CodeSource;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Finds libwhale_jni.so, and loads it for this class loader. */
final class NativeLibrary {
  // The JVM has no other way to tell this case, or which file it has found.
  private static final Pattern TAKEN = Pattern.compile(
      "Native Library (.+) (?:already|is being) loaded in another class ?loader");

  private NativeLibrary() {}

  static void load() {
    File library = libraryNearJar();
    try {
      if (library != null) {
        System.load(library.getPath());
      } else {
        System.loadLibrary("whale_jni");
      }
    } catch (UnsatisfiedLinkError error) {
      Matcher taken = TAKEN.matcher(String.valueOf(error.getMessage()));
      if (!taken.find()) {
        throw new UnsatisfiedLinkError(error.getMessage() + "; install Whale's package, or name "
            + "the directory of libwhale_jni.so in -Djava.library.path");
      }
      loadCopy(new File(taken.group(1)));
    }
  }

  /** A JVM gives a file to only one class loader. The copy shares the first one's C library. */
  private static void loadCopy(File library) {
    try {
      // The copy searches its own directory for libraries, so others must not write there.
      Path directory = Files.createTempDirectory("whale").toAbsolutePath();
      Path copy = directory.resolve(library.getName());
      try {
        System.load(Files.copy(library.toPath(), copy).toString());
      } finally {
        copy.toFile().delete();
        directory.toFile().delete();
      }
    } catch (IOException | UnsatisfiedLinkError failure) {
      throw new UnsatisfiedLinkError("another class loader has " + library + ", and a copy cannot "
          + "be loaded (" + failure + "); set -Djava.io.tmpdir to a writable directory without "
          + "noexec, or put whale.jar on the class path that all applications share");
    }
  }

  /** Finds the library of the jar's own build directory or installation, or returns null. */
  private static File libraryNearJar() {
    CodeSource source = NativeLibrary.class.getProtectionDomain().getCodeSource();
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
