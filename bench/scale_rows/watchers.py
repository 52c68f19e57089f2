"""300 watchers of a quiet prefix, while 20 MB are written elsewhere.

Each must receive under 1 % of these bytes, as the kernel counts them (by `ss`), and then
see a change of its prefix. Three servers, TCP.
"""
import re
import time
from collections import Counter
from pathlib import Path

from support.cluster import SERVERS, Cluster, run, wait_for

STARTED_TOGETHER = 30


def received_bytes() -> Counter[int]:
    """By process id, over its open TCP connections."""
    counts: Counter[int] = Counter()
    for pid, count in re.findall(rb"pid=(\d+),.*bytes_received:(\d+)", run("ss", "-tinpOH").stdout):
        counts[int(pid)] += int(count)
    return counts


def measure(whale: str, directory: Path, port: int, fraction: float) -> dict[str, float]:
    records = b"".join(b"session/%d\t%s\n" % (i, b"s" * 1000) for i in range(20_000))
    with Cluster(whale, directory, port, shards=3) as cluster:
        cluster.use_tcp()
        cluster.use_own_kernels()
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        pids: dict[str, int] = {}

        def all_print(text: str) -> None:
            for name in pids:
                wait_for(f"{name} to print {text!r}", lambda: text in cluster.log(name))

        for i in range(round(300 * fraction)):
            if i % STARTED_TOGETHER == 0:
                all_print("following")
            name = f"watch-{i}"
            pids[name] = cluster.spawn(name, "watch", "--prefix", "quiet/", "--timeout", "60s").pid
        all_print("following")
        before, began = received_bytes(), time.monotonic()
        cluster.tool("load", "-", "--format", "tsv", stdin=records)
        # Enough to reach each shard, so that the watchers have passed all records.
        marks = [f"quiet/{i}\tend\n" for i in range(20)]
        cluster.tool("load", "-", "--format", "tsv", stdin="".join(marks).encode())
        for mark in marks:
            all_print(mark)
        seconds = time.monotonic() - began
        received = received_bytes() - before
    percents = [100 * received[pid] / len(records) for pid in pids.values()]
    if min(percents) == 0:
        raise RuntimeError("ss shows no traffic of a watcher")
    assert max(percents) < 1, f"a watcher received {max(percents):.1f} % of the written bytes"
    return {"max received by a watcher, %": max(percents), "until all have caught up, s": seconds}
