"""The words that the manual shows for the rows and columns of the saved results.

Saved results name their rows and columns briefly, and checks look figures up by those names. The
pages' words are kept apart from them, so that a label can be improved without measuring again.
A name that is not listed here is shown as it was saved.
"""

# The README's table: the saved rows that it shows, in their order. The results have further rows
# of this kind, so that another choice needs no new measurement.
HEADLINE_ROWS = {
    "puts/s, shared memory, 1 client":
        "Puts per second on the one-sided path, over shared memory, 1 client",
    "puts/s, on disk, 64 clients": "Puts per second, synced to disk, 64 clients, TLS",
    "gets/s, in memory, 64 clients":
        "Gets per second, 64 clients, TLS, with confirmed reads (the default in VMs)",
    "gets/s, in memory, 64 clients, `--reads leased`":
        "Gets per second, 64 clients, TLS, with `--reads leased`",
    "puts of 64 KiB on a full link: share of it for new values":
        "Throughput of puts of 64 KiB, as a fraction of a slow link's speed",
    "the primary crashes: pause of writes, s":
        "Seconds for which writes pause when the primary crashes (lower is better)",
    "p99 of puts beside a stalling disk, `--syncs all`":
        "p99 latency of puts in ms across emulated zones, while one follower's disk keeps stalling "
        "(lower is better)"}
# The sentences of the README's first paragraph, by the row that has their figures. They name no
# winner, so they stay true whatever the next run measures.
SUMMARY_SENTENCES = {
    "puts/s, on disk, 64 clients":
        "In [our measurements](docs/performance.md), with three replicas on one small machine, "
        "Whale synced {Whale} writes per second to disk, against {Valkey} for Valkey and {etcd} "
        "for etcd.",
    "the primary crashes: pause of writes, s":
        "When Whale's primary crashed, writes paused for {Whale} seconds.",
    "puts/s, shared memory, 1 client":
        "Over shared memory, where Whale replicates with one-sided writes as it does over RDMA, a "
        "single client completed {Whale} writes per second, against {Valkey} with Valkey."}
# What the README calls the rows of each table when it says where they were measured.
HEADLINE_SUBJECTS = {"deployed": "puts and gets with TLS", "one_sided": "shared memory",
                     "failover": "the pause", "links": "the slow link",
                     "zones": "the stalling disk"}

BUILDS = {"shipped": "built like the packages"}

IN_ALL_TABLES = {"Whale to Valkey": "Whale ÷ Valkey", "Whale to etcd": "Whale ÷ etcd",
                 "Whale, `--reads leased` to Valkey": "Whale with `--reads leased` ÷ Valkey",
                 "one run": "result of one run"}

BY_MARKER = {
    "headline": {"": "measurement", "Whale to Valkey": "Whale ÷ Valkey, median of the rounds"},
    "deployed": {
        "": "load",
        "in memory, 1 client, 32 in flight": "in memory, 1 client with 32 requests in flight",
        "puts, to Valkey": "puts/s ÷ Valkey's", "gets, to Valkey": "gets/s ÷ Valkey's",
        "busiest server, µs per put": "CPU time per put, µs",
        "busiest server, µs per get": "CPU time per get, µs",
        "put at 1,000/s: p50, ms": "median latency at 1,000 puts/s, ms",
        "p99, ms": "p99 latency at 1,000 puts/s, ms"},
    "failover": {
        "fault; on disk, no TLS": "fault", "writes pause, s": "pause of writes, s",
        "the primary's process crashes": "Whale: the primary's process crashes",
        "the same in etcd": "etcd: the leader's process crashes",
        "the same in Valkey with Sentinel, without `WAIT`":
            "Valkey with Sentinel, waiting for no replica: the primary's process crashes",
        "the primary's host is lost": "Whale: the primary's host is lost",
        "that host also led the coordinators and etcd":
            "Whale: the lost host also led the coordinators and their configuration store",
        "the primary's disk hangs": "Whale: the primary's disk hangs",
        "a replica becomes ten times slower: time until it is excluded":
            "Whale: a replica is stopped for 90 of every 100 ms (time until it is excluded)"},
    "options": {
        "to the defaults: in memory, 64 clients, TLS": "change",
        "puts/s": "puts/s ÷ the default's", "gets/s": "gets/s ÷ the default's",
        "latency of a lone get": "latency of a single get ÷ the default's"},
    "control": {"Valkey to Valkey": "load", "puts/s": "ratio of puts/s",
                "gets/s": "ratio of gets/s"},
    "ycsb": {
        "in memory, no TLS": "clients", "operations/s": "workload",
        "1 client, 32 in flight": "1 client with 32 requests in flight",
        **{store: f"{store}, operations/s" for store in ("Whale", "Valkey", "etcd")}},
    "zones": {"": "storage", "YCSB": "workload"},
    "zones-idle": {"idle, kB/s between zones": "traffic between zones while idle, kB/s"},
    "ycsb_java": {
        "operations/s": "workload", "one client to Valkey": "Whale with one client ÷ Valkey",
        "16 clients to Valkey": "Whale with 16 clients ÷ Valkey"},
    "many_keys": {
        "keys/s, in memory, no TLS": "command",
        "Whale": "Whale, keys/s", "Valkey": "Valkey, keys/s",
        "`GET`, `-P 16`": "`GET`, in pipelines of 16",
        "`SET`, `-P 16`, for which Valkey waits for no replica":
            "`SET` (Valkey waits for no replica), in pipelines of 16"},
    "one_connection": {
        "ms for 1,000 keys": "commands for 1,000 keys",
        "Whale": "Whale, ms", "Valkey": "Valkey, ms",
        "Whale to its `SET`s": "Whale ÷ Whale's time for plain `SET`s",
        "a limiter's script, 64 at a time": "a rate limiter's script, 64 calls at a time",
        "that `MULTI` with `--bulk-multi`": "`SET`, all in one `MULTI`, with `--bulk-multi`"},
    "threads": {
        "puts/s, in memory, no TLS": "threads",
        "1 thread, a client each": "1", "8 threads, a client each": "8",
        "64 threads, a client each": "64", "Whale": "Whale, puts/s", "Valkey": "Valkey, puts/s",
        "one `SharedClient`, to a client each": "one `SharedClient` ÷ a client per thread"},
    "values": {"in memory, TLS": "value size and clients",
               "puts, to Valkey": "puts/s ÷ Valkey's", "gets, to Valkey": "gets/s ÷ Valkey's"},
    "rates": {"ms": "load"},
    "full_pools": {
        "live data; in memory, 64 clients, TLS": "live data in the pools",
        "puts/s, to empty pools": "puts/s ÷ puts/s with empty pools",
        "CPU with empty pools, µs": "that CPU time with empty pools, µs",
        "p99, ms": "p99 latency, ms", "p99 of empty pools, ms": "p99 with empty pools, ms"},
    "operations": {
        "% of one core": "CPU use, % of one core",
        **{f"bytes that a server writes, {depth} in flight":
           f"bytes that a server writes per put, with {depth} puts in flight"
           for depth in (32, 512)}},
    "sizes": {
        "20 million small keys, overwritten once; SIGKILL and restart":
            "a server with 20 million small keys, each overwritten once, is killed and restarted",
        "peak heap of the restart, MiB": "peak heap during the restart, MiB",
        "until the first get, s": "seconds until the first get succeeds",
        **{f"{kind}: coordinator's CPU seconds for that":
           f"{kind}: coordinator's CPU seconds during the failover" for kind in ("TCP", "TLS")},
        "3 hosts with 24 workers": "3 hosts with 24 workers each",
        "served per s": "requests served per second",
        "served per s with 20 clients": "requests served per second with only 20 clients",
        "refused per s": "requests refused per second",
        "given up per s": "requests abandoned by their clients per second",
        "until the backlog is gone, s": "seconds until the backlog is gone after the clients stop",
        "1,000 gateway clients that give up after 0.5 s and retry on one hot key":
            "1,000 impatient gateway clients write to one hot key",
        "300 watchers of a quiet prefix, while 20 MB are written elsewhere":
            "300 watchers follow one prefix, while 20 MB are written to other keys",
        "max received by a watcher, %": "traffic to the busiest watcher, in % of the written bytes",
        "until all have caught up, s": "seconds until all watchers have caught up",
        **{f"{what} of the {which}, {unit}": f"{what} of the {which} backup, {unit}"
           for what, unit in (("memory", "MiB"), ("CPU time", "s"))
           for which in ("second", "last")}},
    "scale": {
        "what": "figure", "stored state, kB": "size of the stored configuration, kB",
        "idle: reports and directives per second": "idle: control messages per second",
        "idle: their MB per second": "idle: control traffic, MB/s",
        "idle: writes of the state per second": "idle: writes of the configuration per second",
        "failover: until all shards serve, ms": "failover: time until all shards serve, ms",
        "failover: reports and directives": "failover: control messages",
        "failover: their MB": "failover: control traffic, MB",
        "failover: writes of the state": "failover: writes of the configuration",
        "a server's heap for each shard of the cluster, without keys, kB":
            "a server's heap per shard, kB"},
    "volumes": {
        "shared memory": "operation", "µs": "operation, µs", "the other, µs": "comparison, µs",
        "compared with": "comparison", "ratio": "operation ÷ comparison",
        "open of 160 MiB": "opening a volume of 160 MiB",
        "open of 16 MiB": "opening a volume of 16 MiB",
        "commit of 16 lines of 64 B": "committing 16 changes of 64 B",
        "the same in 160 MiB": "committing 16 changes of 64 B in a volume of 160 MiB",
        "the same in 16 MiB": "that commit in a volume of 16 MiB",
        "commit of 16 MiB": "committing 16 MiB",
        "the same with its fold": "committing 16 MiB and folding it"},
    "nbd": {"requests/s, shared memory": "job", "ratio": "volume ÷ nbdkit"},
    "vm_checkpoints": {"with zero-copy, ms": "pause with zero-copy, ms",
                       "work, zero-copy to copy": "the VM's speed, zero-copy ÷ copy"},
    "matrix": {
        "": "variant", "best other": "best other method", "Whale to it": "Whale ÷ best other",
        **{f"to {method}": f"Whale ÷ {method}"
           for method in ("chain", "Rowan", "Hermes", "pipeline")},
        "29 workers": "Whale ÷ best other, with 29 workers",
        "Whale, million/s": "Whale, million operations/s", "operations": "operations in a run",
        "the same with 1.5 kB, 8 workers, 64 clients":
            "1.5 kB, 5 replicas, 25 Gbit/s, 8 workers, 64 clients",
        "16 KiB, 7 replicas, p99 within 30 µs":
            "16 KiB, 7 replicas, with a limit of 30 µs on the p99"},
    "assumptions": {
        "3 GB/s, a doorbell or message per record": "no batching; media of 3 GB/s",
        "3 GB/s, whole slots of 192 B as on `verbs`": "fixed slots of 192 B; media of 3 GB/s",
        **{f"6 GB/s, a message costs {ns} ns": f"a message costs {ns} ns; media of 6 GB/s"
           for ns in (150, 700)},
        "6 GB/s, five replicas": "five replicas; media of 6 GB/s"},
    "here-contests": {
        "": "set-up", "lone put latency": "latency of a single put", "peak rate": "peak throughput",
        "Whale to pipeline": "Whale ÷ pipeline", "lowest, highest": "lowest and highest ratio",
        "for Whale": "result for Whale"},
    "here-distant": {"lone put, ms": "latency of a single put, ms"},
    "here": {f"{replicas}: {saved}": f"{replicas} replicas: {shown}" for replicas in (3, 5)
             for saved, shown in (("lone put, ms", "single put, ms"),
                                  ("peak, MB/s", "peak throughput, MB/s"))},
    "unloaded": {"p50, p99 in us": "median and p99 latency, µs"},
    "real": {"whale to chain": "whale ÷ chain",
             **{f"`{fabric}`: lone put, µs": f"`{fabric}`: single put, µs"
                for fabric in ("shm", "tcp")}},
    "links": {"in memory, 1 client, 64 in flight, no TLS": "cluster", "": "store",
              "1 shard to Valkey": "Whale with 1 shard ÷ Valkey"},
    "link_cases": {
        "transactions of 160 KiB: bytes that the primary sends per byte":
            "transactions of 160 KiB: bytes that the primary sends per byte written",
        "puts of 100 B beside 64 of 64 KiB: median, ms":
            "puts of 100 B while 64 puts of 64 KiB are in flight: median latency, ms",
        "the large ones meanwhile: utilization": "the puts of 64 KiB in that case: utilization",
        "an empty replica copies 100 MB, beside puts with a utilization of 0.6: s":
            "an empty replica copies 100 MB while puts use 60 % of the link: seconds",
        "30 s after the mirror's link fell to a quarter: utilization":
            "puts, 30 s after the mirror's link fell to a quarter of its speed: utilization"},
    "latency": {"one way between hosts": "one-way delay between hosts"},
    "power-losses": {
        "of 500 power losses": "method, in 500 power losses",
        "break the order of epochs": "power losses that broke the order of epochs",
        "lose an acknowledged transaction": "power losses that lost an acknowledged transaction"}}


def shown(marker: str, saved: str) -> str:
    return (IN_ALL_TABLES | BY_MARKER.get(marker, {})).get(saved, saved)
