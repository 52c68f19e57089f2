# The tables and curves of figures.sh, from arrays of whale_replication's results.

def name:
  if .method != "whale" then .method
  elif .workers == 24 and .shards == 24 then "whale, one shard per worker"
  elif .mirrors > 1 then "whale, all mirrors"
  else "whale" end;

def fixed($digits):
  pow(10; $digits) as $unit | (. * $unit | round) as $n
  | "\($n / $unit | floor).\($n % $unit + $unit | tostring | .[1:])";

def rate: .operations_per_second / 1e6 | fixed(1);
def p50: .put_p50_us | fixed(1);
def p99: .put_p99_us | fixed(1);
def gigabytes: .operations_per_second * .value_bytes / 1e9;

def row: "| \(join(" | ")) |";
def header: row, "|\(map("---|") | add)";

# An array for each method, in the order of the results.
def by_method:
  . as $all | reduce (.[] | name) as $name ([]; . + ([$name] - .))
  | .[] as $name | $all | map(select(name == $name));

def at($run; $clients): map(select(.run == $run and .clients == $clients))[0];

def curves(x; y): .[] | [name, x, y] | @tsv;

def headline:
  (["method", "unloaded put, us", "3 GB/s: M/s", "p50, p99", "6 GB/s: M/s", "p50, p99",
    "amplification"] | header),
  (by_method | [(.[0] | name), (at("load-6"; 24) | p50),
    (at("load-3", "load-6"; 192) | rate, "\(p50), \(p99)"),
    (at("load-6"; 192).amplification | fixed(2))] | row);

def against_paper:
  {rpc: "1.22, 1.77", write: "1.39, 2.11", batch: "the highest latency",
   hermes: "1.98 in throughput"} as $published
  | map(select(.method == "rowan")) as $rowan
  | (["Rowan's advantage over", "128 B, 3 GB/s", "6 GB/s", "mixed, 3 GB/s", "6 GB/s",
      "published"] | header),
    (by_method | select(.[0] | .method != "rowan" and name == .method) | . as $other
     | [(.[0] | name),
        (("fitting-3", "fitting-6", "load-3", "load-6") as $run | ($rowan | at($run; 192)) as $r
         | $other | at($run; 192)
         | "\($r.operations_per_second / .operations_per_second | fixed(2)), \(
             .put_p50_us / $r.put_p50_us | fixed(2))"),
        $published[.[0].method] // ""] | row);

def assumptions:
  . as $all
  | ($all | [by_method | .[0].method]) as $methods
  | (["million operations/s"] + $methods | header),
    (["singly", "3 GB/s, a doorbell or message per record"],
     ["whole", "3 GB/s, whole slots of 192 B as on `verbs`"],
     ["cheap", "6 GB/s, a message costs 150 ns"],
     ["dear", "6 GB/s, a message costs 700 ns"],
     ["five", "6 GB/s, five replicas"]
     | . as [$run, $text]
     | [$text, ($methods[] as $method
                | $all | map(select(.method == $method)) | at($run; 192)
                | if . == null then "" else rate end)] | row);

def receiver:
  (["receiver flush", "unloaded put, us", "6 GB/s: M/s", "p50, p99", "64 KiB: GB/s",
    "unloaded put, us"] | header),
  (by_method | [(.[0] | name), (at("receiver"; 24) | p50),
    (at("receiver"; 192) | rate, "\(p50), \(p99)"),
    (at("receiver-32"; 32) | gigabytes | fixed(2)), (at("receiver-2"; 2) | p50)] | row);

def shards:
  map(select(.method == "whale"))
  | (["workers, shards", (.[] | "\(.workers), \(.shards)")] | header),
    (["Whale's amplification", (.[].amplification | fixed(2))] | row);

def one_primary($title; cell):
  ([$title, "3 replicas, 4 KiB", "64 KiB", "5 replicas, 4 KiB", "64 KiB"] | header),
  (by_method | [(.[0] | name), (.[] | cell)] | row);

def sustained:
  one_primary("GB/s, p99 in us"; "\(gigabytes | fixed(2)), \(.put_p99_us | round)");
def unloaded: one_primary("p50, p99 in us"; "\(p50), \(p99)");

def by_value:
  group_by(.by_value_max_bytes)
  | (["`--by-value-max-bytes`", (.[0][] | "\(.value_bytes) B")] | header),
    (.[] | [(.[0].by_value_max_bytes | tostring),
            (.[].operations_per_second / 1e6 | fixed(2))] | row);
