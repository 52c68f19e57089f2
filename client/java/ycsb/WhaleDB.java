package whale.ycsb;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.Vector;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import site.ycsb.ByteArrayByteIterator;
import site.ycsb.ByteIterator;
import site.ycsb.DB;
import site.ycsb.DBException;
import site.ycsb.Status;
import whale.Client;
import whale.ClientOptions;
import whale.Entry;
import whale.Records;
import whale.WhaleException;

/**
 * YCSB's binding for Whale. add_binding.sh compiles it against an installed YCSB.
 *
 * <p>A record is the hash TABLE/KEY. A property whale.NAME is the client's option NAME, and
 * whale.token-file keeps the token out of the command line, which YCSB prints. The threads are
 * spread over whale.clients clients. By default they share one, so that their calls share packets.
 */
public final class WhaleDB extends DB {
  private static final String PREFIX = "whale.";
  // Contention is to show as latency, and not as errors.
  private static final Duration RETRY_TIME = Duration.ofMinutes(1);
  private static final Set<Object> REPORTED = ConcurrentHashMap.newKeySet();

  // YCSB makes a binding for each thread. The class's monitor guards what they share.
  private static final List<Client> CLIENTS = new ArrayList<>();
  private static final List<Records> RECORDS = new ArrayList<>();
  private static int nextClient;
  private static int users;
  // Otherwise each thread in turn would wait for an unreachable cluster.
  private static String connectFailure;

  private Client client;
  private Records records;

  @Override
  public void init() throws DBException {
    synchronized (WhaleDB.class) {
      if (users == 0 && connectFailure == null) {
        connect(getProperties());
      }
      if (connectFailure != null) {
        disconnect();
        throw new DBException("whale: " + connectFailure);
      }
      users++;
      client = CLIENTS.get(nextClient);
      records = RECORDS.get(nextClient);
      nextClient = (nextClient + 1) % CLIENTS.size();
    }
  }

  @Override
  public void cleanup() {
    synchronized (WhaleDB.class) {
      if (--users == 0) {
        disconnect();
      }
    }
  }

  @Override
  public Status read(
      String table, String key, Set<String> names, Map<String, ByteIterator> result) {
    return statusOf(() -> {
      Map<String, byte[]> fields = records.get(keyOf(table, key));
      if (fields != null) {
        select(fields, names, result);
      }
      return fields != null;
    });
  }

  @Override
  public Status scan(String table, String start, int count, Set<String> names,
      Vector<HashMap<String, ByteIterator>> result) {
    return statusOf(() -> {
      for (Entry entry : client.scan(keyOf(table, ""), keyOf(table, start), count)) {
        HashMap<String, ByteIterator> selected = new HashMap<>();
        select(Records.fieldsOf(entry), names, selected);
        result.add(selected);
      }
      return true;
    });
  }

  @Override
  public Status update(String table, String key, Map<String, ByteIterator> fields) {
    if (Boolean.parseBoolean(getProperties().getProperty("writeallfields"))) {
      return insert(table, key, fields);
    }
    return statusOf(() -> records.update(keyOf(table, key), bytesOf(fields)));
  }

  @Override
  public Status insert(String table, String key, Map<String, ByteIterator> fields) {
    Map<String, byte[]> bytes = bytesOf(fields);
    Status status = statusOf(() -> {
      records.put(keyOf(table, key), bytes);
      return true;
    });
    if (status != Status.OK) {
      // YCSB repeats a failed insert with the same iterators, which are now used up.
      select(bytes, null, fields);
    }
    return status;
  }

  @Override
  public Status delete(String table, String key) {
    return statusOf(() -> client.delete(keyOf(table, key)));
  }

  private static void connect(Properties properties) {
    ClientOptions options = new ClientOptions();
    int count = 1;
    try {
      for (String name : properties.stringPropertyNames()) {
        String value = properties.getProperty(name);
        if (name.equals(PREFIX + "clients")) {
          count = clientCountOf(value.trim());
        } else if (name.startsWith(PREFIX)) {
          options.set(name.substring(PREFIX.length()), value);
        }
      }
      for (int i = 0; i < count; i++) {
        CLIENTS.add(Client.connect(options));
        RECORDS.add(new Records(CLIENTS.get(i), RETRY_TIME));
      }
    } catch (WhaleException | IllegalArgumentException | UnsatisfiedLinkError failure) {
      connectFailure = failure.getMessage()
          .replace("allow plaintext", "allow plaintext (-p whale.allow-plaintext=true)");
    }
  }

  private static int clientCountOf(String text) {
    if (!text.matches("[1-9][0-9]{0,3}")) {
      throw new IllegalArgumentException(
          "whale.clients is \"" + text + "\"; give a number from 1 to 9999");
    }
    return Integer.parseInt(text);
  }

  private static void disconnect() {
    CLIENTS.forEach(Client::close);
    CLIENTS.clear();
    RECORDS.clear();
    nextClient = 0;
  }

  // After an exception, YCSB would exit with code 0 and no summary.
  private static Status statusOf(BooleanSupplier isFound) {
    try {
      return isFound.getAsBoolean() ? Status.OK : Status.NOT_FOUND;
    } catch (WhaleException failure) {
      reportOnce(failure.code(), failure);
      return Status.ERROR;
    } catch (IllegalArgumentException failure) {
      reportOnce(Status.BAD_REQUEST, failure);
      return Status.BAD_REQUEST;
    }
  }

  private static void reportOnce(Object kind, Exception failure) {
    if (REPORTED.add(kind)) {
      System.err.println("whale: " + failure.getMessage());
    }
  }

  private static byte[] keyOf(String table, String key) {
    return (table + "/" + key).getBytes(UTF_8);
  }

  private static Map<String, byte[]> bytesOf(Map<String, ByteIterator> fields) {
    Map<String, byte[]> bytes = new HashMap<>();
    fields.forEach((name, value) -> bytes.put(name, value.toArray()));
    return bytes;
  }

  /** Adds the fields of these names to the result, or all if the names are null. */
  private static void select(
      Map<String, byte[]> fields, Set<String> names, Map<String, ByteIterator> result) {
    fields.forEach((name, value) -> {
      if (names == null || names.contains(name)) {
        result.put(name, new ByteArrayByteIterator(value));
      }
    });
  }
}
