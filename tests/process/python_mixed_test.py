#!/usr/bin/python3 -B
"""Threads share one client. They mix sizes, one of them is interrupted, and one of two
shards waits for a server.

  python_mixed_test.py WHALE CHECK_HISTORIES [SEED]
"""
import contextlib
import random
import signal
import sys
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import SERVERS, Cluster, import_sdk, reserve_ports, run, wait_for  # noqa: E402
from support.pools import POOL_DIRECTORY  # noqa: E402

WHALE, CHECK = sys.argv[1:3]
SEED = int(sys.argv[3]) if sys.argv[3:] else 1
whale = import_sdk(WHALE)
from programs.habits import heap_bytes  # noqa: E402

SIZES = (20, 20, 5000, 300_000, 1 << 20, 4 << 20)
GET, PUT = 0, 1  # these and the format are those of history_file.h
OK, NOT_FOUND, UNKNOWN = 0, 1, 5


class Interrupted(Exception):
    pass


@contextlib.contextmanager
def time_limit(seconds):
    def ring(*_):
        raise Interrupted
    signal.signal(signal.SIGALRM, ring)
    try:
        signal.setitimer(signal.ITIMER_REAL, seconds)
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)


class MixedTest(unittest.TestCase):
    def visit(self, name, keys, count, sizes=SIZES, is_interrupted=False):
        """Any error of the client fails the test."""
        draws = random.Random(f"{SEED} {name}")
        with open(self.directory / f"history-{name}", "w") as history:
            for i in range(count):
                kind, key = PUT if i == 0 else draws.choice((GET, PUT)), draws.choice(keys)
                value = f"{name}-{i}" if kind == PUT else "-"
                padded = value.encode().ljust(draws.choice(sizes))
                history.write(f"I {i} {kind} 0 0 0 {key} {value} 0 {time.monotonic_ns()}\n")
                answer = UNKNOWN, "-"
                limit = (time_limit(10 ** draws.uniform(-5, -2)) if is_interrupted
                         else contextlib.nullcontext())
                with contextlib.suppress(Interrupted), limit:
                    if kind == PUT:
                        self.client.put(key, padded)
                        answer = OK, "-"
                    elif found := self.client.get(key):
                        answer = OK, found.rstrip().decode()
                    else:
                        answer = NOT_FOUND, "-"
                history.write(f"A {i} {answer[0]} 0 {answer[1]} {time.monotonic_ns()}\n")
            history.write("D\n")

    def keys_of(self, shard):
        position = self.client.read_changes(shard).next
        for i in range(20):
            self.client.put(f"k{i}", "")
            self.client.delete(f"k{i}")
        changes = self.client.read_changes(shard, position).changes
        return sorted({change.key.decode() for change in changes})[:3]

    def test_history_is_linearizable_and_nothing_starves_or_stays(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(dir=POOL_DIRECTORY)))
        cluster = self.enterContext(Cluster(WHALE, self.directory, reserve_ports(), shards=2))
        cluster.server_flags = ["--shards", "2", "--pool-bytes", "256MiB"]
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        pool = self.enterContext(ThreadPoolExecutor(14))
        self.client = self.enterContext(whale.connect(cluster.address, timeout=300))
        stuck, healthy = self.keys_of(0), self.keys_of(1)
        cluster.tool("admin", "set-policy", "--min-replicas", 3, "--shards", 0)
        idle_bytes = heap_bytes()
        cluster.kill(3)
        wait_for("one shard to wait", lambda: [
            shard["active"] for shard in cluster.status()["shards"]] == [False, True])

        waiting = [pool.submit(self.visit, f"s{i}", stuck, 3, SIZES[-1:]) for i in range(6)]
        working = [pool.submit(self.visit, f"h{i}", healthy, 30) for i in range(8)]
        self.visit("main", healthy, 60, is_interrupted=True)
        with self.assertRaises(Interrupted), time_limit(0.05):
            self.client.put(stuck[0], "canceled")  # no history has it
        for visitor in working:
            visitor.result()
        self.assertFalse(any(visitor.done() for visitor in waiting))
        cluster.start(3)
        for visitor in waiting:
            visitor.result()
        self.visit("last", stuck + healthy, 20, SIZES[:1])

        run(CHECK, *self.directory.glob("history-*"))
        self.assertGreater(threading.active_count(), 6)
        self.assertLess(heap_bytes() - idle_bytes, 2 << 20)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
