import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import whale.Client;
import whale.FencedLock;
import whale.LockLostException;
import whale.LockOption;
import whale.WhaleException;
import whale.WhaleException.Code;

/** Each call of a lock. With -Devicts=true, only what differs on a cluster that evicts. */
final class LockChecks {
  private static final byte[] NAME = Check.bytes("lock");
  private static final Duration TTL = Duration.ofMinutes(10);
  private static Client client;

  public static void main(String[] arguments) throws Exception {
    client = Client.connect(Check.options());
    if (Boolean.getBoolean("evicts")) {
      Check.fails(IllegalArgumentException.class, client.newLock(NAME)::acquire);
      Check.that(client.newLock(NAME, TTL, LockOption.ALLOW_EVICTION).tryAcquire(Duration.ZERO));
      return; // the JVM must exit with a held lock
    }
    misuse();
    twoOwners();
    losses();
    interrupts();
    closeDuringCalls();
    holderWorksBesideWaiters(Caller.IS_VIRTUAL ? 2000 : 50);
    closedClient();
  }

  private static FencedLock held() throws InterruptedException {
    FencedLock lock = client.newLock(NAME, TTL);
    Check.that(lock.tryAcquire(Check.PATIENCE));
    return lock;
  }

  private static void misuse() throws InterruptedException {
    Check.allFail(IllegalArgumentException.class, () -> client.newLock(Check.EMPTY),
        () -> client.newLock(NAME, Duration.ZERO),
        client.newLock(NAME, Duration.ofSeconds(4))::acquire);
    FencedLock lock = client.newLock(NAME, TTL);
    Check.allFail(NullPointerException.class, () -> client.newLock(null),
        () -> client.newLock(NAME, null), () -> lock.tryAcquire(null), () -> lock.hold(null));
    Check.fails(Code.FAILED_PRECONDITION, lock::release);
    Check.fails(Code.FAILED_PRECONDITION, lock::hold);
    Check.that(lock.tryAcquire(Duration.ofSeconds(Long.MAX_VALUE)));
    Check.fails(Code.FAILED_PRECONDITION, lock::acquire);
    long token = lock.token();
    lock.close();
    lock.close();
    Check.that(!lock.isHeld() && lock.token() == token && client.get(NAME) == null);
    Check.allFail(IllegalStateException.class, lock::acquire, lock::hold, lock::release);
  }

  private static void twoOwners() throws InterruptedException {
    try (FencedLock first = held(); FencedLock second = client.newLock(NAME, TTL)) {
      Check.that(first.remaining().toMinutes() > 5 && first.remaining().compareTo(TTL) < 0);
      Check.equal(first.token(), client.get(NAME).version());
      for (long waitMs : new long[] {-1, 0, 20}) {
        Check.that(!second.tryAcquire(Duration.ofMillis(waitMs)) && second.token() == 0);
      }
      first.hold(Duration.ofMillis(1));
      Caller waiter = new Caller(second::acquire).waiting();
      first.release();
      waiter.join();
      Check.that(second.isHeld() && !first.isHeld() && second.token() > first.token());
    }
  }

  private static void losses() throws InterruptedException {
    FencedLock watched = client.newLock(NAME, Duration.ofSeconds(8));
    watched.acquire();
    client.delete(NAME);
    Check.equal(Check.fails(LockLostException.class, watched::hold).code(), Code.ABORTED);
    Check.that(!watched.isHeld());
    Check.fails(LockLostException.class, watched::close);
    watched.close();

    FencedLock unaware = held();
    long version = client.put(NAME, Check.bytes("another owner"));
    Check.fails(LockLostException.class, unaware::close);
    Check.that(client.deleteIf(NAME, version));
  }

  private static void interrupts() throws InterruptedException {
    try (FencedLock holder = held(); FencedLock waiter = client.newLock(NAME, TTL)) {
      for (Check.Call call : new Check.Call[] {holder::hold, waiter::acquire}) {
        new Caller(() -> Check.fails(InterruptedException.class, call)).waiting().interrupt();
      }
      Check.that(holder.isHeld());
      Thread.currentThread().interrupt();
      holder.release();
      Check.fails(InterruptedException.class, waiter::acquire);
      // An acquire that had not withdrawn would make this one fail.
      Check.that(waiter.tryAcquire(Duration.ZERO));
    }
  }

  private static void closeDuringCalls() throws InterruptedException {
    FencedLock holder = held();
    FencedLock waiter = client.newLock(NAME, TTL);
    Caller acquire = new Caller(() -> Check.fails(Code.CANCELLED, waiter::acquire)).waiting();
    Caller again = new Caller(() -> {
      holder.hold();
      Check.that(holder.tryAcquire(Duration.ZERO));
    }).waiting();
    waiter.close();
    acquire.join();
    holder.release();
    again.join();
    Caller hold = new Caller(() -> {
      holder.hold();
      holder.close();
      Check.equal(client.get(NAME), null);
    }).waiting();
    holder.close();
    hold.join();
    for (int round = 0; round < 30; round++) {
      FencedLock lock = client.newLock(NAME, TTL);
      Caller racer = new Caller(() -> {
        try {
          lock.acquire();
          lock.hold();
        } catch (WhaleException failure) {
          Check.equal(failure.code(), Code.CANCELLED);
        } catch (IllegalStateException closed) {
          Check.that(!lock.isHeld());
        }
      });
      Check.inThreads(2, thread -> lock.close()).join();
      racer.join();
      Check.equal(client.get(NAME), null);
    }
  }

  private static void holderWorksBesideWaiters(int count) throws InterruptedException {
    byte[] turns = Check.bytes("turns");
    FencedLock first = held();
    AtomicLong lastToken = new AtomicLong(first.token());
    long threadsBefore = Check.threadsNamed("whale-");
    List<Caller> waiters = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      waiters.add(new Caller(() -> {
        try (FencedLock lock = client.newLock(NAME, TTL)) {
          lock.acquire();
          Check.that(lastToken.getAndSet(lock.token()) < lock.token());
          client.increment(turns, 1);
          Check.equal(lastToken.get(), lock.token());
        }
      }));
    }
    waiters.forEach(Caller::waiting);
    Check.that(Check.threadsNamed("whale-") <= threadsBefore);
    new Caller(() -> {
      Check.equal(client.increment(turns, 0), 0L);
      first.close();
    }).join();
    waiters.forEach(Caller::join);
    Check.equal(client.increment(turns, 0), (long) count);
  }

  private static void closedClient() throws InterruptedException {
    FencedLock holder = held();
    FencedLock waiter = client.newLock(NAME, TTL);
    Caller acquire = new Caller(() -> Check.fails(Code.CANCELLED, waiter::acquire)).waiting();
    Caller hold = new Caller(() -> Check.fails(Code.CANCELLED, holder::hold)).waiting();
    new Caller(client::close).join();
    acquire.join();
    hold.join();
    Check.allFail(IllegalStateException.class,
        () -> client.newLock(NAME), waiter::acquire, holder::close);
    waiter.close();
    Check.waitFor(() -> Check.threadsNamed("whale-") == 0);
  }
}
