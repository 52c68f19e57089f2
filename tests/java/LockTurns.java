import whale.Client;
import whale.FencedLock;

/** Until the key "stop" exists: adds its token to "turns" by a get and a put, under a lock. */
final class LockTurns {
  public static void main(String[] arguments) {
    byte[] turns = Check.bytes("turns");
    new Caller(() -> {
      try (Client client = Client.connect(Check.options())) {
        while (client.get(Check.bytes("stop")) == null) {
          try (FencedLock lock = client.newLock(Check.bytes("lock"), Check.PATIENCE)) {
            lock.acquire();
            String before = Check.text(client.get(turns).value());
            client.put(turns, Check.bytes(before + " " + lock.token()));
            System.out.println(lock.token());
          }
          Thread.sleep(5); // the lock is not fair
        }
      }
    }).join();
  }
}
