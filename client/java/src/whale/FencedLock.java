package whale;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import whale.LockCalls.Result;

/**
 * A lock that waits, renews itself, and tells its holder when it is lost.
 *
 * <pre>{@code
 * try (FencedLock lock = client.newLock(name)) {
 *   lock.acquire();
 *   while (lock.isHeld() && hasWork()) {
 *     work(lock.token());
 *   }
 * } // throws LockLostException if the lock did not last
 * }</pre>
 *
 * <p>It excludes the locks of this name in all of Whale's clients, also across failovers, unless
 * the key is deleted or the cluster loses writes. But a holder may be paused just after it has
 * looked. So let the protected resource refuse tokens below the highest that it has seen.
 *
 * <p>It is neither fair nor reentrant, so each owner needs an object of its own. Any thread may
 * call it. A native thread renews it until it is released or its client is closed, also during a
 * garbage collection. The garbage collector does not release it.
 */
public final class FencedLock implements AutoCloseable {
  private static final Duration FOREVER = Duration.ofMillis(Long.MAX_VALUE);

  private final LockCalls calls;
  private final long handle;
  // This object until it is closed, and each unfinished call. The last one frees the handle.
  private final AtomicInteger users = new AtomicInteger(1);

  // Not this object's own monitor, which a program may hold while it waits.
  private final Object guard = new Object();
  private CompletableFuture<Result> attempt; // the last acquire, unless a release has followed
  private CompletableFuture<Result> lastRelease = CompletableFuture.completedFuture(null);
  private boolean isClosed;
  private long tokenAtClose;

  FencedLock(LockCalls calls, long handle) {
    this.calls = calls;
    this.handle = handle;
  }

  /** As {@link #tryAcquire}, without a time limit. */
  public void acquire() throws InterruptedException {
    check(acquireWithin(FOREVER));
  }

  /**
   * Waits for other holders and for outages. During an outage, its last two requests may each add
   * the client's timeout.
   *
   * @param wait the max time. Zero or less tries once
   * @return false if another owner still holds the lock
   * @throws InterruptedException after it has withdrawn, so the lock is not held
   * @throws WhaleException with the error of an outage that still lasts, or with {@link
   *     WhaleException.Code#CANCELLED} if another thread has released or closed this object
   */
  public boolean tryAcquire(Duration wait) throws InterruptedException {
    Result result = acquireWithin(wait);
    if (result.status == Native.ALREADY_EXISTS) {
      return false;
    }
    check(result);
    return true;
  }

  /** As {@link #hold(Duration)}, without a time limit. */
  public void hold() throws InterruptedException {
    hold(FOREVER);
  }

  /**
   * Sleeps for this time, or until the lock is released. After an interrupt, it is still held.
   *
   * @throws LockLostException as soon as the lock is lost
   */
  public void hold(Duration time) throws InterruptedException {
    check(await(start(Native.LOCK_HOLD, millisOf(time))));
  }

  /**
   * Frees the lock, or ends another thread's acquire. It can be acquired again. After a failure,
   * others may have to wait for the TTL. An interrupt does not end this call.
   *
   * @throws LockLostException if the lock was lost before
   */
  public void release() {
    check(startRelease().join());
  }

  /**
   * Returns true if the lock is held now. It reads the clock, so it is right after a pause, too. A
   * deleted key shows with the next renewal, within a quarter of the TTL.
   */
  public boolean isHeld() {
    return !remaining().isZero();
  }

  /** Returns for how long the lock stays held even if no renewal succeeds. */
  public Duration remaining() {
    synchronized (guard) {
      return Duration.ofMillis(isClosed ? 0 : Native.lockRemainingMs(handle));
    }
  }

  /** Returns the fencing token of the last successful acquire, or 0. It grows with each holder. */
  public long token() {
    synchronized (guard) {
      return isClosed ? tokenAtClose : Native.lockToken(handle);
    }
  }

  /**
   * Calls {@link #release} if the lock is acquired or awaited, and frees this object even if that
   * throws. It also waits for another thread's release. It may be repeated.
   */
  @Override
  public void close() {
    CompletableFuture<Result> own = startClose();
    // The caller may close the client next, which would cancel a release that is under way.
    lastRelease().join();
    // Another thread's acquire may have failed just now, which leaves nothing to release.
    if (own != null && own.join().status != Native.FAILED_PRECONDITION) {
      check(own.join());
    }
  }

  /** Returns the release, or null if none is needed. */
  private CompletableFuture<Result> startClose() {
    synchronized (guard) {
      if (isClosed) {
        return null;
      }
      try {
        boolean mayHold =
            attempt != null && (!attempt.isDone() || attempt.join().status == Native.OK);
        return mayHold ? startRelease() : null;
      } finally {
        tokenAtClose = token();
        isClosed = true;
        leave();
      }
    }
  }

  private Result acquireWithin(Duration wait) throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    // Another thread's release ends an acquire or a hold before it has ended itself.
    await(lastRelease());
    CompletableFuture<Result> own;
    synchronized (guard) {
      // The C library refuses this too. But an interrupt before its reply would make the second
      // caller release the lock of the first.
      if (attempt != null && (!attempt.isDone() || isHeld())) {
        throw new WhaleException(WhaleException.Code.FAILED_PRECONDITION, false, "this lock object "
            + "is in use, and is not reentrant; release it first, or make one for each thread");
      }
      own = start(Native.LOCK_ACQUIRE, millisOf(wait));
      attempt = own;
    }
    try {
      return await(own);
    } catch (InterruptedException interrupt) {
      try {
        withdraw(own).join();
      } catch (IllegalStateException closedClient) {
        interrupt.addSuppressed(closedClient);
      }
      throw interrupt;
    }
  }

  private CompletableFuture<Result> withdraw(CompletableFuture<Result> acquire) {
    synchronized (guard) {
      // After another thread's release, the lock may already be that of a later acquire.
      return attempt == acquire ? startRelease() : acquire;
    }
  }

  private CompletableFuture<Result> startRelease() {
    synchronized (guard) {
      attempt = null;
      CompletableFuture<Result> release = start(Native.LOCK_RELEASE, 0);
      lastRelease = release;
      return release;
    }
  }

  /** Concurrent releases end together, so the last one stands for all. */
  private CompletableFuture<Result> lastRelease() {
    synchronized (guard) {
      return lastRelease;
    }
  }

  private CompletableFuture<Result> start(int call, long waitMs) {
    synchronized (guard) {
      if (isClosed) {
        throw new IllegalStateException("the lock is closed; make a new one");
      }
      CompletableFuture<Result> result = calls.start(handle, call, waitMs);
      users.incrementAndGet();
      result.thenRun(this::leave);
      return result;
    }
  }

  private void leave() {
    if (users.decrementAndGet() == 0) {
      Native.closeLock(handle);
    }
  }

  private static Result await(CompletableFuture<Result> result) throws InterruptedException {
    try {
      return result.get();
    } catch (ExecutionException failuresAreResults) {
      throw new AssertionError(failuresAreResults);
    }
  }

  private static void check(Result result) {
    if (result.status == Native.ABORTED) {
      throw new LockLostException(new String(result.message, UTF_8));
    }
    if (result.status != Native.OK) {
      throw Native.failure(result.status, Native.OUTCOME_NOT_APPLIED, result.message);
    }
  }

  // As in java.util.concurrent, the time that is left until a deadline may be negative.
  private static long millisOf(Duration wait) {
    return wait.isNegative() ? 0 : wait.compareTo(FOREVER) > 0 ? Long.MAX_VALUE : wait.toMillis();
  }
}
