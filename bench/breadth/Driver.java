import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import whale.Client;
import whale.ClientOptions;
import whale.Entry;
import whale.FencedLock;

/** The jobs in Java, for Whale's client and for RESP. drivers.py describes the protocol. */
final class Driver {
  private static final String RELEASE =
      "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end";

  /** Returns whether all replies were right. */
  private interface Job {
    boolean run(List<byte[]> keys, byte[] value) throws IOException, InterruptedException;
  }

  private Driver() {}

  private static Map<String, Job> whaleJobs(Client client) {
    return Map.ofEntries(
        job("put", (keys, value) -> client.put(keys.get(0), value) > 0),
        job("get", (keys, value) -> Arrays.equals(client.get(keys.get(0)).value(), value)),
        job("head", (keys, value) -> client.head(keys.get(0)).valueBytes() == value.length),
        job("delete", (keys, value) -> client.delete(keys.get(0))),
        job("set_ttl", (keys, value) -> client.setTtl(keys.get(0), Duration.ofHours(1)) > 0),
        job("increment", (keys, value) -> client.increment(keys.get(0), 1) == 1),
        job("lock", (keys, value) -> {
          try (FencedLock lock = client.newLock(keys.get(0))) {
            return lock.tryAcquire(Duration.ZERO);
          }
        }),
        job("get_many", (keys, value) -> have(client.getMany(keys), keys, value)),
        job("put_many", (keys, value) ->
            client.putMany(keys, Collections.nCopies(keys.size(), value)).length == keys.size()),
        job("delete_many", (keys, value) -> client.deleteMany(keys) == keys.size()),
        job("scan", (keys, value) ->
            have(client.scan(new byte[0], keys.get(0), keys.size()), keys, value)));
  }

  private static Map<String, Job> respJobs(Resp resp) {
    Job getMany = (keys, value) -> areEqual(
        resp.add("MGET", keys).reply(), Collections.nCopies(keys.size(), value));
    Job delete = (keys, value) -> resp.add("DEL", keys).write().equals((long) keys.size());
    return Map.ofEntries(
        job("put", (keys, value) -> resp.add("SET", keys, value).write().equals("OK")),
        job("get", (keys, value) -> Arrays.equals((byte[]) resp.add("GET", keys).reply(), value)),
        job("head", (keys, value) ->
            resp.add("STRLEN", keys).add("PTTL", keys).reply().equals((long) value.length)
                && resp.reply().equals(-1L)),
        job("delete", delete),
        job("set_ttl", (keys, value) -> resp.add("EXPIRE", keys, "3600").write().equals(1L)),
        job("increment", (keys, value) -> resp.add("INCR", keys).write().equals(1L)),
        job("lock", (keys, value) ->
            "OK".equals(resp.add("SET", keys, "owner", "NX", "PX", "30000").write())
                && resp.add("EVAL", RELEASE, "1", keys, "owner").write().equals(1L)),
        job("get_many", getMany),
        job("put_many", (keys, value) -> {
          List<byte[]> pairs = new ArrayList<>();
          keys.forEach(key -> Collections.addAll(pairs, key, value));
          return resp.add("MSET", pairs).write().equals("OK");
        }),
        job("delete_many", delete),
        job("scan", (keys, value) -> {
          String start = "[" + new String(keys.get(0), US_ASCII);
          resp.add("ZRANGEBYLEX", "index", start, "+", "LIMIT", "0", keys.size());
          return areEqual(resp.reply(), keys) && getMany.run(keys, value);
        }));
  }

  private static Map.Entry<String, Job> job(String name, Job job) {
    return Map.entry(name, job);
  }

  private static boolean have(List<Entry> entries, List<byte[]> keys, byte[] value) {
    return entries.size() == keys.size()
        && entries.stream().allMatch(entry -> Arrays.equals(entry.value(), value));
  }

  private static boolean areEqual(Object reply, List<byte[]> expected) {
    return Arrays.deepEquals((Object[]) reply, expected.toArray());
  }

  /** All members of a request are numbers, or text without escapes. */
  private static String member(String request, String name) {
    Matcher matcher = Pattern.compile("\"" + name + "\": \"?(\\w*)").matcher(request);
    if (!matcher.find()) {
      throw new IllegalArgumentException("the request has no " + name);
    }
    return matcher.group(1);
  }

  private static double seconds(Job job, String request) throws Exception {
    byte[] value = member(request, "value").getBytes(US_ASCII);
    int count = Integer.parseInt(member(request, "keys"));
    int batch = Integer.parseInt(member(request, "batch"));
    int passes = Integer.parseInt(member(request, "passes"));
    List<byte[]> keys = new ArrayList<>();
    for (int number = 0; number < count; ++number) {
      keys.add(String.format("k:%08d", number).getBytes(US_ASCII));
    }
    long began = System.nanoTime();
    for (int at = 0; at < passes * count; at += batch) {
      if (!job.run(keys.subList(at % count, at % count + batch), value)) {
        throw new IllegalStateException("a reply is wrong");
      }
    }
    return (System.nanoTime() - began) / 1e9;
  }

  public static void main(String[] arguments) throws Exception {
    Duration timeout = Duration.ofSeconds(50);
    Map<String, Job> jobs = arguments[0].equals("whale")
        ? whaleJobs(Client.connect(new ClientOptions().cluster(arguments[1]).timeout(timeout)))
        : respJobs(new Resp(arguments[1], arguments[2], timeout));
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, US_ASCII));
    for (String request = input.readLine(); request != null; request = input.readLine()) {
      System.out.println(seconds(jobs.get(member(request, "job")), request));
    }
  }
}
