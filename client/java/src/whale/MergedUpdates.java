package whale;

import java.nio.ByteBuffer;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiPredicate;

/**
 * Runs one update of a key at a time, and merges all that arrive meanwhile into the next one.
 *
 * <p>So the threads of a process cause no conflicts among themselves, and each waits for at most
 * one write before its own. Merged updates are all under way at once, so any order of them is
 * linearizable. Thread-safe.
 */
final class MergedUpdates {
  private static final class Group {
    // Until the group has started, the map's lock for its key guards these.
    final Map<String, byte[]> changes = new LinkedHashMap<>();
    boolean hasStarted;
    CompletableFuture<Boolean> previous;

    final CompletableFuture<Boolean> result = new CompletableFuture<>();
  }

  private final Map<ByteBuffer, Group> lastGroups = new ConcurrentHashMap<>();
  private final BiPredicate<byte[], Map<String, byte[]>> update;

  MergedUpdates(BiPredicate<byte[], Map<String, byte[]>> update) {
    this.update = update;
  }

  /** Returns or throws what the update does. The key's array must never change. */
  boolean run(byte[] key, Map<String, byte[]> changes) {
    ByteBuffer name = ByteBuffer.wrap(key);
    Group own = new Group();
    Group group = lastGroups.compute(name, (unused, last) -> {
      own.previous = last == null ? null : last.result;
      Group joined = last == null || last.hasStarted ? own : last;
      joined.changes.putAll(changes);
      return joined;
    });
    if (group == own) {
      lead(name, group);
    }
    try {
      return group.result.join();
    } catch (CompletionException failure) {
      Throwable cause = failure.getCause();
      if (cause instanceof IllegalArgumentException) {
        // The record would be too large, which may be another thread's fault.
        return update.test(key, changes);
      }
      if (cause instanceof Error) {
        throw (Error) cause;
      }
      throw (RuntimeException) cause;
    }
  }

  private void lead(ByteBuffer name, Group group) {
    try {
      if (group.previous != null) {
        group.previous.exceptionally(failure -> false).join();
      }
      lastGroups.compute(name, (unused, last) -> {
        group.hasStarted = true;
        return last;
      });
      group.result.complete(update.test(name.array(), group.changes));
    } catch (RuntimeException | Error failure) {
      group.result.completeExceptionally(failure);
    } finally {
      lastGroups.remove(name, group);
    }
  }
}
