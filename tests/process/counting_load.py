"""What the Python tests of clusters under load share: a cluster whose processes the test
starts and stops, and clients that count."""
import sys
import threading
from pathlib import Path
from typing import Optional

import whale

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, SERVERS, sample_or_full, wait_for  # noqa: E402

__all__ = ["COORDINATOR", "SERVERS", "WHALE", "LoadTest", "sample_or_full", "wait_for"]


class Counter(threading.Thread):
    """Counts in its own keys, in all shards. Any error, wrong count or version that goes
    back ends it."""
    KEYS = 24

    def __init__(self, address: str, name: str, timeout: float, value_bytes: int) -> None:
        super().__init__(name=name, daemon=True)
        self.client = whale.connect(address, timeout=timeout)
        self.padding = b" " * value_bytes
        self.rounds = 0
        self.failure: Optional[Exception] = None
        self.stops = threading.Event()
        self.versions = [0] * self.KEYS

    def counts(self) -> dict[bytes, bytes]:
        """What the cluster must have once the thread has ended."""
        return {f"{self.name}/sum/{i}".encode(): b"%d" % self.rounds for i in range(self.KEYS)}

    def count(self, i: int) -> None:
        if self.client.increment(f"{self.name}/sum/{i}") != self.rounds + 1:
            raise AssertionError(f"sum {i} is not {self.rounds + 1}")
        key, value = f"{self.name}/value/{i}", b"%d" % self.rounds + self.padding
        version = self.client.compare_and_put(key, self.versions[i], value)
        if version is None or version <= self.versions[i]:
            raise AssertionError(f"{key} had version {self.versions[i]}, and got {version}")
        self.versions[i] = version
        if self.client.get(key, any_replica=True) != value:
            raise AssertionError(f"{key} was not read back")

    def run(self) -> None:
        try:
            while not self.stops.wait(sample_or_full(0.05, 0.005)):
                for i in range(self.KEYS):
                    self.count(i)
                self.rounds += 1
        except (whale.Error, AssertionError) as error:
            self.failure = error
        finally:
            self.client.close()


class LoadTest(TestCase):
    """Each test has a directory, and a cluster that is not started yet."""

    def setUp(self) -> None:
        self.cluster = self.new_cluster("cluster", shards=3)
        self.counters: list[Counter] = []

    def start_counters(self, timeout: float) -> None:
        # A value above 4 KiB travels along the chain.
        for value_bytes in (0, 6000):
            counter = Counter(self.cluster.address, f"c{value_bytes}", timeout, value_bytes)
            self.addCleanup(counter.stops.set)
            self.counters.append(counter)
            counter.start()
        self.wait_for_progress()

    def wait_for_progress(self) -> None:
        for counter in self.counters:
            goal = counter.rounds + 2
            wait_for(counter.name, lambda: counter.failure or counter.rounds >= goal)
            self.assertIsNone(counter.failure)

    def finish_counters(self) -> dict[bytes, bytes]:
        """Checks the sums, and returns them."""
        counts: dict[bytes, bytes] = {}
        for counter in self.counters:
            counter.stops.set()
            counter.join()
            self.assertIsNone(counter.failure)
            counts.update(counter.counts())
        with whale.connect(self.cluster.address, timeout=60) as client:
            self.assertEqual(dict(zip(counts, client.get_many(counts))), counts)
        return counts
