package whale;

import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Supplier;

/**
 * Makes the blocking native calls of virtual threads.
 *
 * <p>Native code occupies a virtual thread's carrier, and a JVM has only one for each core. So a
 * few calls that wait for a failover would stop all virtual threads. Each client has its own pool,
 * so that a stalled cluster holds up no calls to another. Thread-safe.
 *
 * <p>A waiting caller must own nothing that others wait for, such as a permit or a lock. Up to Java
 * 23, callers within {@code synchronized} keep their carriers, so the owner might never run again.
 */
final class PlatformThreads {
  private static final int MAX_CALLS = 1024;
  private static final MethodHandle IS_VIRTUAL = findIsVirtual();

  // The monitor guards these.
  private final Queue<Runnable> queue = new ArrayDeque<>();
  private int busyThreads;
  private final ExecutorService pool =
      Executors.newCachedThreadPool(task -> newDaemon("whale-call", task));

  static boolean isCallerVirtual() {
    try {
      return IS_VIRTUAL != null && (boolean) IS_VIRTUAL.invokeExact(Thread.currentThread());
    } catch (Error failure) {
      throw failure;
    } catch (Throwable impossible) {
      throw new AssertionError(impossible);
    }
  }

  static Thread newDaemon(String name, Runnable task) {
    Thread thread = new Thread(task, name);
    thread.setDaemon(true);
    return thread;
  }

  /** For any caller's rare calls. A close must not queue behind the calls that it is to end. */
  static <T> T callUnpooled(Supplier<T> call) {
    return isCallerVirtual() ? callOn(task -> newDaemon("whale-call", task).start(), call)
        : call.get();
  }

  /** Returns or throws what the call does. An interrupt stays set, and does not end it. */
  <T> T call(Supplier<T> call) {
    return callOn(this::submit, call);
  }

  /** Ends the idle threads, which would keep an application's class loader. */
  synchronized void stop() {
    pool.shutdown();
  }

  private synchronized void submit(Runnable first) {
    if (pool.isShutdown()) {
      throw new IllegalStateException("the client is closed");
    }
    if (busyThreads == MAX_CALLS) {
      queue.add(first);
      return;
    }
    pool.execute(() -> {
      for (Runnable task = first; task != null; task = nextOrIdle()) {
        task.run();
      }
    });
    busyThreads++;
  }

  private synchronized Runnable nextOrIdle() {
    if (queue.isEmpty()) {
      busyThreads--;
    }
    return queue.poll();
  }

  private static <T> T callOn(Executor executor, Supplier<T> call) {
    try {
      return CompletableFuture.supplyAsync(call, executor).join();
    } catch (CompletionException failure) {
      if (failure.getCause() instanceof Error) {
        throw (Error) failure.getCause();
      }
      // The other thread's stack would not show who has called.
      throw (RuntimeException) failure.getCause().fillInStackTrace();
    }
  }

  private static MethodHandle findIsVirtual() {
    try {
      return MethodHandles.publicLookup()
          .findVirtual(Thread.class, "isVirtual", MethodType.methodType(boolean.class));
    } catch (ReflectiveOperationException beforeJava19) {
      return null;
    }
  }
}
