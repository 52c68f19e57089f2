import java.util.concurrent.CompletableFuture;

/** A call in a thread of its own, which is virtual with -Dthreads=virtual. */
final class Caller {
  static final boolean IS_VIRTUAL = "virtual".equals(System.getProperty("threads"));

  final CompletableFuture<Void> result = new CompletableFuture<>();
  private final Thread thread;

  Caller(Check.Call call) {
    thread = start(() -> {
      try {
        call.run();
        result.complete(null);
      } catch (Exception | Error failure) {
        result.completeExceptionally(failure);
      }
    });
  }

  /** Returns once the call waits in Java. */
  Caller waiting() {
    Check.waitFor(() -> thread.getState() == Thread.State.WAITING || result.isDone());
    return this;
  }

  void interrupt() {
    thread.interrupt();
    join();
  }

  void join() {
    result.join();
  }

  private static Thread start(Runnable task) {
    if (IS_VIRTUAL) {
      try {
        return (Thread) Thread.class.getMethod("startVirtualThread", Runnable.class)
            .invoke(null, task);
      } catch (ReflectiveOperationException failure) {
        throw new AssertionError("virtual threads need Java 21", failure);
      }
    }
    // A small stack, as servers with many threads have them.
    Thread thread = new Thread(null, task, "caller", 256 << 10);
    thread.setDaemon(true);
    thread.start();
    return thread;
  }
}
