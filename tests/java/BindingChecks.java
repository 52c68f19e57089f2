import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.Vector;
import site.ycsb.ByteArrayByteIterator;
import site.ycsb.ByteIterator;
import site.ycsb.DB;
import site.ycsb.DBException;
import site.ycsb.Status;
import whale.ycsb.WhaleDB;

/** Calls the binding as YCSB does. The system's properties are YCSB's. */
final class BindingChecks {
  public static void main(String[] arguments) throws Exception {
    DB db = open();
    open().cleanup(); // the first one still needs the client
    for (String key : new String[] {"k1", "k2", "k3"}) {
      Check.equal(db.insert("t", key, fields(Map.of("a", key, "b", "old"))), Status.OK);
    }
    db.insert("u", "k1", fields(Map.of("a", "of another table")));
    Check.equal(db.update("t", "k2", fields(Map.of("b", "new"))), Status.OK);
    Check.equal(read(db, "k2", null), "{a=k2, b=new}");
    Check.equal(read(db, "k2", Set.of("b")), "{b=new}");
    Check.equal(scan(db, "k1", 2), "{a=k1}{a=k2}");
    Check.equal(scan(db, "k2", 9), "{a=k2}{a=k3}");

    Check.equal(db.delete("t", "k1"), Status.OK);
    Check.equal(db.delete("t", "k1"), Status.NOT_FOUND);
    Check.equal(db.update("t", "k1", fields(Map.of("b", "new"))), Status.NOT_FOUND);
    Check.equal(db.read("t", "k1", null, new HashMap<>()), Status.NOT_FOUND);
    Check.equal(db.read("text", "k1", null, new HashMap<>()), Status.ERROR);
    Map<String, ByteIterator> retried = fields(Map.of("a", "kept"));
    Check.equal(db.insert("t", "k".repeat(5000), retried), Status.BAD_REQUEST);
    Check.equal(text(retried), "{a=kept}");
    db.cleanup();

    System.setProperty("writeallfields", "true");
    db = open();
    Check.equal(db.update("t", "k2", fields(Map.of("c", "all"))), Status.OK);
    Check.equal(read(db, "k2", null), "{c=all}");
    db.cleanup();

    Check.equal(clientsOfFourThreads(), List.of(0, 0, 0, 0));
    System.setProperty("whale.clients", "3");
    Check.equal(clientsOfFourThreads(), List.of(0, 1, 2, 0));
    System.setProperty("whale.clients", "0");
    Check.equal(Check.fails(DBException.class, BindingChecks::open).getMessage(),
        "whale: whale.clients is \"0\"; give a number from 1 to 9999");
  }

  /** Returns for each thread the first one that has the same client. */
  private static List<Integer> clientsOfFourThreads() throws Exception {
    Field client = WhaleDB.class.getDeclaredField("client");
    client.setAccessible(true);
    List<Object> clients = new ArrayList<>();
    List<Integer> firsts = new ArrayList<>();
    for (DB db : List.of(open(), open(), open(), open())) {
      clients.add(client.get(db));
      firsts.add(clients.indexOf(client.get(db)));
      Check.equal(read(db, "k2", null), "{c=all}");
      db.cleanup();
    }
    return firsts;
  }

  private static DB open() throws DBException {
    DB db = new WhaleDB();
    db.setProperties(System.getProperties());
    db.init();
    return db;
  }

  private static String read(DB db, String key, Set<String> names) {
    Map<String, ByteIterator> result = new HashMap<>();
    Check.equal(db.read("t", key, names, result), Status.OK);
    return text(result);
  }

  private static String scan(DB db, String start, int count) {
    Vector<HashMap<String, ByteIterator>> result = new Vector<>();
    Check.equal(db.scan("t", start, count, Set.of("a"), result), Status.OK);
    return result.stream().map(BindingChecks::text).reduce("", String::concat);
  }

  private static Map<String, ByteIterator> fields(Map<String, String> texts) {
    Map<String, ByteIterator> fields = new HashMap<>();
    texts.forEach((name, text) -> fields.put(name, new ByteArrayByteIterator(Check.bytes(text))));
    return fields;
  }

  private static String text(Map<String, ByteIterator> fields) {
    Map<String, String> texts = new TreeMap<>();
    fields.forEach((name, value) -> texts.put(name, Check.text(value.toArray())));
    return texts.toString();
  }
}
