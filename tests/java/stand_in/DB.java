package site.ycsb;

import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.Vector;

/**
 * A stand-in for YCSB's type, as is each file here, so that CI can compile and call the binding.
 * Nothing that is shipped is compiled against them. java_ycsb_test.py uses the real ones.
 */
public abstract class DB {
  private Properties properties;

  public void setProperties(Properties given) {
    properties = given;
  }

  public Properties getProperties() {
    return properties;
  }

  public abstract void init() throws DBException;

  public abstract void cleanup() throws DBException;

  public abstract Status read(
      String table, String key, Set<String> names, Map<String, ByteIterator> found);

  public abstract Status scan(String table, String start, int count, Set<String> names,
      Vector<HashMap<String, ByteIterator>> found);

  public abstract Status update(String table, String key, Map<String, ByteIterator> fields);

  public abstract Status insert(String table, String key, Map<String, ByteIterator> fields);

  public abstract Status delete(String table, String key);
}
