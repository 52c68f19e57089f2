import static java.nio.charset.StandardCharsets.UTF_8;

import whale.Client;
import whale.FencedLock;

/** Works under a lock: java -cp /usr/share/java/whale.jar Locking.java [HOST:PORT]. */
public final class Locking {
  private Locking() {}

  /** Runs on the cluster of the first argument, or else that of whale dev. */
  public static void main(String[] arguments) throws InterruptedException {
    // The lock is closed before its client. Closing releases the lock, or throws
    // LockLostException if the lock did not last.
    try (Client client = Client.connect(arguments.length > 0 ? arguments[0] : "127.0.0.1:7400");
        FencedLock lock = client.newLock("jobs/report".getBytes(UTF_8))) {
      lock.acquire();
      for (int page = 1; page <= 2 && lock.isHeld(); page++) {
        // Pass the fencing token to the resource that the lock protects.
        System.out.println("page " + page + " with token " + lock.token());
      }
    }
  }
}
