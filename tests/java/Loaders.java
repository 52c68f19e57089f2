import java.io.File;
import java.net.URL;
import java.net.URLClassLoader;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import whale.Client;
import whale.FencedLock;
import whale.WhaleException;

/** Three applications use the jar in turns, each with its class loader. It prints their counts. */
public final class Loaders implements Callable<Long> {
  private static final byte[] KEY = Check.bytes("loaders");

  /** Takes no arguments. */
  public static void main(String[] arguments) throws Exception {
    List<URL> path = new ArrayList<>();
    for (String file : System.getProperty("java.class.path").split(":")) {
      path.add(new File(file).toURI().toURL());
    }
    List<Callable<?>> applications = new ArrayList<>();
    for (int i = 0; i < 3; i++) {
      ClassLoader loader = new URLClassLoader(path.toArray(new URL[0]), null);
      applications.add((Callable<?>) loader.loadClass("Loaders").getConstructor().newInstance());
    }
    for (int turn = 0; turn < 4; turn++) {
      System.out.print(applications.get(turn % 3).call());
    }
  }

  @Override
  public Long call() throws InterruptedException {
    try (Client client = Client.connect(Check.options());
        FencedLock lock = client.newLock(Check.bytes("lock"))) {
      lock.acquire();
      long count = client.increment(KEY, 1);
      // Native code makes entries and exceptions, and must take this loader's classes.
      Check.equal(client.get(KEY).getClass().getClassLoader(), getClass().getClassLoader());
      Check.fails(WhaleException.Code.OUT_OF_RANGE, () -> client.increment(KEY, Long.MAX_VALUE));
      return count;
    }
  }
}
