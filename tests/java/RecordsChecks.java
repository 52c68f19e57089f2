import java.time.Duration;
import java.util.List;
import java.util.Map;
import whale.Client;
import whale.Records;
import whale.WhaleException.Code;

/** Records beside those of a Redis client, which java_test.py writes before and reads after. */
final class RecordsChecks {
  private static final byte[] KEY = Check.bytes("record");
  private static final Map<String, byte[]> ONE = Map.of("one", Check.bytes(1));

  public static void main(String[] arguments) {
    try (Client client = Client.connect(Check.options())) {
      Records records = new Records(client, Check.PATIENCE);
      besideRedis(client, records);
      changesOfOthers(client, records);
      ttls(client, records);
      badArguments(records);
    }
  }

  private static void besideRedis(Client client, Records records) {
    Map<String, byte[]> fields = records.get(Check.bytes("original"));
    records.put(Check.bytes("copy"), fields);
    Check.equal(
        client.get(Check.bytes("copy")).value(), client.get(Check.bytes("original")).value());
    Check.that(records.update(Check.bytes("binary"), ONE));
    client.put(Check.bytes("untyped"), client.get(Check.bytes("copy")).value());
    for (String key : List.of("set", "untyped", "bad0", "bad1", "bad2", "bad3", "bad4")) {
      Check.fails(Code.FAILED_PRECONDITION, () -> records.get(Check.bytes(key)));
      Check.fails(Code.FAILED_PRECONDITION, () -> records.update(Check.bytes(key), ONE));
    }
  }

  // What an object remembers of a record must never show.
  private static void changesOfOthers(Client client, Records records) {
    records.put(KEY, Map.of("old", Check.bytes(0)));
    records.get(KEY).get("old")[0]++;
    records.update(KEY, ONE);
    Check.equal(records.get(KEY).get("old"), Check.bytes(0));
    new Records(client).put(KEY, Map.of("new", KEY));
    records.update(KEY, ONE);
    Check.equal(List.copyOf(records.get(KEY).keySet()), List.of("new", "one"));
    client.delete(KEY);
    Check.that(!records.update(KEY, ONE) && records.get(KEY) == null);
  }

  private static void ttls(Client client, Records records) {
    records.put(KEY, Map.of("user", KEY), Duration.ofMinutes(90));
    records.update(KEY, ONE);
    Check.equal(client.get(KEY).ttl().get().toHours(), 1L);
    long version = client.setTtl(KEY, Duration.ofMinutes(150));
    Check.equal(client.get(KEY).ttl().get().toHours(), 2L);
    Check.equal(List.copyOf(records.get(KEY).keySet()), List.of("user", "one"));
    Check.that(client.deleteIf(KEY, version));
  }

  private static void badArguments(Records records) {
    records.put(KEY, ONE);
    Check.allFail(IllegalArgumentException.class,
        () -> records.put(KEY, Map.of()), () -> records.update(KEY, Map.of()));
    Check.allFail(NullPointerException.class,
        () -> records.get(null), () -> records.put(null, ONE), () -> records.update(KEY, null));
    // An update that is too large does not fail those that it is merged with.
    Map<String, byte[]> large = Map.of("large", new byte[Client.MAX_VALUE_BYTES]);
    Check.inThreads(4, thread -> {
      for (int i = 0; i < 50; i++) {
        if (thread == 0) {
          Check.fails(IllegalArgumentException.class, () -> records.update(KEY, large));
        } else {
          Check.that(records.update(KEY, Map.of(thread + "/" + i, KEY)));
        }
      }
    }).join();
    Check.equal(records.get(KEY).size(), 151);
  }
}
