#!/usr/bin/python3 -B
"""A first start that is refused leaves nothing that refuses the next one.

  first_start_test.py WHALE
"""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import COORDINATOR, DEADLINE_SECONDS, wait_for  # noqa: E402

SECOND_SUPERBLOCK = 16384 + 4096  # after the guard and the first copy


class FirstStartTest(TestCase):
    def setUp(self) -> None:
        self.cluster = self.new_cluster()
        self.cluster.coordinator_flags += ["--replicas", "1"]
        self.cluster.start(COORDINATOR)

    def start(self, server: int, flags: str) -> None:
        self.cluster.server_flags = ["--pool-bytes", "144MiB", *flags.split()]
        self.cluster.start(server)

    def refused(self, server: int, flags: str, why: str) -> None:
        self.start(server, flags)
        self.assertEqual(self.cluster.processes.pop(server).wait(DEADLINE_SECONDS), 2)
        self.assertIn(why, self.cluster.log(server))

    def test_corrected_flags_count(self) -> None:
        self.refused(1, "--workers 2 --shards 1", "fewer --workers")
        self.refused(1, "--shards 2", "again with --shards 1")
        self.start(1, "--shards 1")
        self.cluster.wait_until_served_by(1)
        self.cluster.tool("admin", "add-server", 2)
        self.refused(2, "--workers 2 --shards 2", "was formed with --workers 1")
        self.start(2, "--shards 1")
        self.cluster.tool("admin", "add-server", 2, "--wait")

    def test_wrong_id(self) -> None:
        self.start(1, "--shards 1")
        self.cluster.wait_until_served_by(1)
        self.refused(2, "--id 7 --workers 2 --shards 2", "was formed with --workers 1")
        self.refused(2, "--id 7 --shards 1", "server id 7 is not in this cluster")
        self.assertEqual(list(self.directory.glob("server-2/*/pool")), [])
        self.refused(2, "--id 1 --shards 1", "its own id")
        self.cluster.tool("admin", "add-server", 2)
        self.start(2, "--shards 1")
        self.cluster.tool("admin", "add-server", 2, "--wait")
        # It holds no shard, but belongs to the cluster now.
        self.cluster.kill(2)
        self.refused(2, "--id 7 --shards 1", "pool of server 2, not of server 7")

    def test_pool_stays_with_the_same_flags_or_if_it_is_corrupt(self) -> None:
        for _ in range(2):
            self.refused(2, "--shards 1", "not of the cluster to be formed")
        with (self.directory / "server-2/pool").open("r+b") as pool:
            pool.seek(SECOND_SUPERBLOCK)
            pool.write(b"corrupt")
        self.refused(2, "--id 7 --shards 1", "pool of server 2, not of server 7")
        self.assertNotIn("removed an empty pool", self.cluster.log(2))


class UnformedClusterTest(TestCase):
    def test_waiting_server_reports_no_network_trouble(self) -> None:
        cluster = self.new_cluster()
        cluster.start(COORDINATOR, 1)
        wait_for("the registration", lambda: b" alive " in cluster.tool("status", code=None).stdout)
        # This one begins to wait later, and really has no coordinator.
        lonely = self.new_cluster("lonely", PORT + 20)
        lonely.start(1)
        wait_for("the real trouble", lambda: "no coordinator is reached" in lonely.log(1))
        self.assertEqual(set(cluster.samples(1, "whale_network_trouble")), {0})
        self.assertNotIn("no coordinator is reached", cluster.log(1))
        cluster.stop(COORDINATOR)
        wait_for("the trouble", lambda: 1 in cluster.samples(1, "whale_network_trouble"))


if __name__ == "__main__":
    unittest.main()
