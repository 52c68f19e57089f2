"""Makes a cluster old: its pools end 70 % full and overwritten several times, after a
split, a failover and a move. Fresh pools are never cleaned, and hide what depends on that.
"""
import random
from typing import Any, Callable

from support.cluster import COORDINATOR, Cluster, wait_for

SEGMENT_BYTES = 8 << 20
PREFIX = "old/"
FULL = 0.7
TOLERANCE = 0.07  # hashes spread the keys only about evenly
FULL_AT_SPLIT = 0.25  # it needs space for a copy of half the keys
MAX_FOR_PUTS = 0.92  # the status counts capacity up to here
MIN_OVERWRITES = 3
HOT_KEYS = 8  # their records die young, so that the history has dead ones, too
# With many more, the history would be the cheapest to clean, and yield on a busy machine.
HOT_WRITES = 0.1


class AgedCluster:
    """Starts `cluster`, which must have one shard, and is young until `age` returns.

    `after_segment` runs whenever a segment's worth has been written. A test waits there
    for its watches, which then never have a reason to end."""

    def __init__(self, cluster: Cluster, sdk: Any, *, replicas: int, pool_mib: int,
                 value_bytes: int) -> None:
        self.cluster = cluster
        self.servers = list(range(1, replicas + 1))
        self.pool_bytes, self.value_bytes = pool_mib << 20, value_bytes
        self.after_segment: Callable[[], None] = lambda: None
        self.writes: list[int] = []  # by key
        self._random = random.Random(1)
        self._puts = 0
        cluster.coordinator_flags += ["--replicas", str(replicas)]
        cluster.server_flags = ["--shards", "1", "--pool-bytes", f"{pool_mib}MiB",
                                "--domain", "shm", "--spin", "10us"]
        cluster.start(COORDINATOR, *self.servers)
        cluster.wait_until_served_by(*self.servers)
        self.client = sdk.connect(cluster.address, timeout=60)

    def age(self) -> None:
        self._fill(FULL_AT_SPLIT)
        self.overwrite(0.8)
        self._admin("split", "--shards", 2, "--end-atomicity")
        self._fill(FULL)
        self.overwrite(0.6)
        self.fail_over()
        self.overwrite(0.6)
        self.move()
        self.overwrite(0.6)
        self._check_age()

    def overwrite(self, pools: float) -> None:
        for _ in range(int(pools * self.pool_bytes / self.value_bytes)):
            is_hot = self._random.random() < HOT_WRITES
            self._put(self._random.randrange(HOT_KEYS if is_hot else len(self.writes)))

    def fail_over(self) -> None:
        server = self._primary()
        self.cluster.kill(server)
        self.cluster.wait_until_served_by(*set(self.servers) - {server})
        self.overwrite(SEGMENT_BYTES / self.pool_bytes)
        self.cluster.start(server)
        self.cluster.wait_until_served_by(*self.servers)

    def move(self) -> None:
        """A new server replaces the first shard's primary, and leads all shards."""
        old, new = self._primary(), max(self.servers) + 1
        self.servers = [new, *(server for server in self.servers if server != old)]
        self.cluster.tool("admin", "replace-server", old, new)
        self.cluster.start(new)
        self._admin("replace-server", old, new)
        self.cluster.kill(old)
        self.cluster.wipe(old)
        for shard in (0, 1):
            self._admin("set-chain", shard, ",".join(map(str, self.servers)))
        self.cluster.wait_until_served_by(*self.servers)

    def check_values(self, client: Any) -> None:
        """`client` may also be of a restored cluster."""
        for key in range(len(self.writes)):
            assert client.get(f"{PREFIX}{key}") == self._value(key), key

    def samples(self, metric: str) -> list[float]:
        return [sample for server in self.servers
                for sample in self.cluster.samples(server, metric)]

    def _value(self, key: int) -> bytes:
        return (b"%d %d" % (key, self.writes[key])).ljust(self.value_bytes)

    def _put(self, key: int) -> None:
        self.writes[key] += 1
        self.client.put(f"{PREFIX}{key}", self._value(key))
        self._puts += 1
        if self._puts % (SEGMENT_BYTES // self.value_bytes) == 0:
            self.after_segment()

    def _fill(self, ratio: float) -> None:
        capacity = self.cluster.status()["capacity"]["total_bytes"] / MAX_FOR_PUTS
        while len(self.writes) * self.value_bytes < ratio * capacity:
            self.writes.append(0)
            self._put(len(self.writes) - 1)

    def _admin(self, *words: object) -> None:
        self.cluster.tool("admin", *words, "--wait", "--interval", "100ms")

    def _primary(self) -> int:
        return int(self.cluster.status()["shards"][0]["replicas"][0]["server"])

    def _check_age(self) -> None:
        def is_aged() -> bool:
            ratios = self.samples("whale_shard_live_ratio")
            return (len(ratios) == 2 * len(self.servers)
                    and all(abs(ratio - FULL) <= TOLERANCE for ratio in ratios)
                    and all(self.samples("whale_shard_gathered_bytes_total")))
        assert self._puts * self.value_bytes >= MIN_OVERWRITES * self.pool_bytes
        # Metrics are from a server's last report.
        wait_for("all replicas of two shards to be 70 % full, and cleaned", is_aged)
