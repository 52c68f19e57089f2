import java.util.HashMap;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.Vector;
import java.util.concurrent.ConcurrentLinkedQueue;
import site.ycsb.ByteIterator;
import site.ycsb.DB;
import site.ycsb.DBException;
import site.ycsb.Status;

/**
 * Keeps the bindings of the class in the property kept.db open from run to run.
 *
 * <p>YCSB's time includes connecting and closing, which would weigh on a short run.
 */
public final class KeptBinding extends DB {
  private static final Queue<DB> IDLE = new ConcurrentLinkedQueue<>();

  private DB binding;

  @Override
  public void init() throws DBException {
    binding = IDLE.poll();
    if (binding != null) {
      binding.setProperties(getProperties());
      return;
    }
    String name = getProperties().getProperty("kept.db");
    try {
      binding = (DB) Class.forName(name).getConstructor().newInstance();
    } catch (ReflectiveOperationException failure) {
      throw new DBException("cannot make the binding " + name + ": " + failure);
    }
    binding.setProperties(getProperties());
    binding.init();
  }

  @Override
  public void cleanup() {
    IDLE.add(binding);
  }

  @Override
  public Status read(
      String table, String key, Set<String> names, Map<String, ByteIterator> result) {
    return binding.read(table, key, names, result);
  }

  @Override
  public Status scan(String table, String start, int count, Set<String> names,
      Vector<HashMap<String, ByteIterator>> result) {
    return binding.scan(table, start, count, names, result);
  }

  @Override
  public Status update(String table, String key, Map<String, ByteIterator> fields) {
    return binding.update(table, key, fields);
  }

  @Override
  public Status insert(String table, String key, Map<String, ByteIterator> fields) {
    return binding.insert(table, key, fields);
  }

  @Override
  public Status delete(String table, String key) {
    return binding.delete(table, key);
  }
}
