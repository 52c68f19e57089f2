package whale;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;

/**
 * The one thread that starts the calls of a client's locks, in their order, and takes the results.
 *
 * <p>The C library gives a result only to the thread that has started the call. Waiters thus need
 * no platform thread, and cannot take all of them from the holder. Thread-safe. Nothing waits
 * under the monitor, since that would occupy a virtual thread's carrier.
 */
final class LockCalls {
  /** How a call has ended. */
  static final class Result {
    final int status;
    final byte[] message;

    Result(int status, byte[] message) {
      this.status = status;
      this.message = message;
    }
  }

  private static final Result NO_MEMORY = new Result(Native.RESOURCE_EXHAUSTED,
      "there is no native memory for a lock's call; give the process more".getBytes(UTF_8));
  private static final long MEMORY_PAUSE_NS = 10_000_000;

  private final long client;
  private final CompletableFuture<Void> ended = new CompletableFuture<>();

  // The monitor guards these.
  private final Queue<Runnable> starts = new ArrayDeque<>();
  private final Map<Long, CompletableFuture<Result>> unfinished = new HashMap<>();
  private long lastId;
  private Thread thread; // from the first call on
  private boolean needsWake; // the thread waits in the C library, and has not seen `starts`
  private boolean isStopped;

  private long taken; // the thread's: a native result that is not delivered yet, or 0

  LockCalls(long client) {
    this.client = client;
  }

  /** Returns the handle of a new lock. */
  synchronized long open(byte[] name, long ttlMs, int flags) {
    if (isStopped) {
      throw new IllegalStateException("the client is closed");
    }
    return Native.openLock(client, name, ttlMs, flags);
  }

  /** Does not wait. The lock's handle must stay open until the result has come. */
  synchronized CompletableFuture<Result> start(long lock, int call, long waitMs) {
    if (isStopped) {
      throw new IllegalStateException("the client is closed, so a lock that it held stays taken "
          + "until its TTL ends; close locks before their client");
    }
    if (thread == null) {
      Thread first = PlatformThreads.newDaemon("whale-locks", this::run);
      first.start();
      thread = first;
    }
    Long id = ++lastId;
    Runnable start = () -> {
      if (!Native.startLockCall(lock, call, waitMs, id)) {
        finish(id, NO_MEMORY);
      }
    };
    CompletableFuture<Result> result = new CompletableFuture<>();
    unfinished.put(id, result);
    starts.add(start);
    if (needsWake) {
      needsWake = false;
      Native.wakeAll(client);
    }
    LockSupport.unpark(thread);
    return result;
  }

  /** Returns once all calls have ended. The client must be shut down, which ends them. */
  void stop() {
    synchronized (this) {
      isStopped = true;
      if (thread == null) {
        return;
      }
      LockSupport.unpark(thread);
    }
    ended.join();
  }

  private void run() {
    while (!ended.isDone()) {
      // A container may interrupt all threads of an application, and park() would then spin.
      Thread.interrupted();
      try {
        nextStep().run();
      } catch (OutOfMemoryError fullHeap) {
        // A service may survive this. Without the thread, its locks could never be released.
        LockSupport.parkNanos(MEMORY_PAUSE_NS);
      }
    }
  }

  private synchronized Runnable nextStep() {
    needsWake = starts.isEmpty() && !unfinished.isEmpty();
    if (needsWake) {
      return this::takeResult;
    }
    if (!starts.isEmpty()) {
      return starts.remove();
    }
    return isStopped ? () -> ended.complete(null) : LockSupport::park;
  }

  private void takeResult() {
    if (taken == 0) {
      taken = Native.take(client);
    }
    if (taken != 0) {
      Long id = Native.idOf(taken);
      Result result = new Result(Native.statusOf(taken), Native.messageOf(taken));
      taken = 0;
      finish(id, result);
    }
  }

  private void finish(Long id, Result result) {
    CompletableFuture<Result> call;
    synchronized (this) {
      needsWake = false;
      call = unfinished.remove(id);
    }
    call.complete(result);
  }
}
