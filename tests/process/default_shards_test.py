#!/usr/bin/python3 -B
"""A new cluster has one shard and key tags. An existing one keeps its own without any flag.

  default_shards_test.py WHALE [TEST...]

Flags give the existing clusters two shards and no key tags. With WHALE_LAST_RELEASE, that
program of an earlier release forms them.
"""
import os
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, SERVERS, DevCluster, wait_for  # noqa: E402

OLD = os.environ.get("WHALE_LAST_RELEASE", "")
SHARDS = 2
OLD_SHARDS = ["--shards", str(SHARDS)]
OLD_TAGS = ["--key-tags=false"]
POOL = ["--pool-bytes", "256MiB"]
KEYS = [f"{{tag}}{i}" for i in range(12)]
MADE_AGAIN = "the empty pool is made again"


def placement(cluster):
    status = cluster.status()
    return len(status["shards"]), status["key_tags"]


class PlacementTest(TestCase):
    in_memory = True

    def without_flags(self):
        cluster = self.new_cluster()
        cluster.coordinator_flags, cluster.server_flags = [], list(POOL)
        return cluster

    def fill(self, cluster):
        for key in KEYS:
            cluster.tool("put", key, key)

    def assert_is_as_before(self, cluster):
        self.assertEqual(placement(cluster), (SHARDS, False))
        self.assertEqual([cluster.tool("get", key).stdout.decode().strip() for key in KEYS], KEYS)
        self.assertNotRegex(str(cluster.status()["warnings"]), "key-tags|was started")


class NewClusterTest(PlacementTest):
    def test_has_one_shard_and_key_tags_and_its_first_split_needs_consent(self):
        cluster = self.without_flags()
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        self.assertEqual(placement(cluster), (1, True))
        refusal = cluster.tool("admin", "split", "--shards", 2, code=2).stderr.decode()
        self.assertRegex(refusal, r"refused .*same \{tag\}.*slower.*--end-atomicity")
        self.assertEqual(placement(cluster), (1, True))
        cluster.tool("admin", "split", "--shards", 2, "--end-atomicity", "--wait")
        cluster.stop(3)
        cluster.wipe(3)
        cluster.start(3)
        cluster.wait_until_served_by(*SERVERS)
        self.assertEqual(placement(cluster), (2, True))

    def test_servers_follow_the_flags_of_a_coordinator_that_starts_later(self):
        cluster = self.without_flags()
        cluster.coordinator_flags = ["--shards", "2", "--key-tags=false"]
        cluster.start(1, 2)
        wait_for("the pools", lambda: all("pool open" in cluster.log(i) for i in (1, 2)))
        cluster.start(COORDINATOR, 3)
        cluster.wait_until_served_by(*SERVERS)
        self.assertEqual(placement(cluster), (2, False))

    def test_workers_have_three_shards_each(self):
        cluster = self.without_flags()
        cluster.coordinator_flags = ["--replicas", "1"]
        cluster.server_flags += ["--workers", "2"]
        cluster.start(COORDINATOR, 1)
        cluster.tool("status", "--wait-whole")
        self.assertEqual(placement(cluster), (6, True))

    def test_dev_has_the_same(self):
        for flags, expected in ((), (1, True)), (("--key-tags=false",), (1, False)):
            with DevCluster(WHALE, self.directory, PORT, "--replicas", 1, *POOL, *flags) as dev:
                self.assertEqual(placement(dev), expected)


class ExistingClusterTest(PlacementTest):
    def upgraded(self, *members):
        """Returns a cluster in which only these members have been restarted without flags."""
        cluster = self.without_flags()
        cluster.coordinator_flags += OLD_TAGS
        cluster.server_flags += OLD_SHARDS
        cluster.start(whale=OLD)
        cluster.wait_until_served_by(*SERVERS)
        self.fill(cluster)
        cluster.coordinator_flags, cluster.server_flags = [], list(POOL)
        for member in members:
            cluster.stop(member)
            cluster.start(member)
            cluster.wait_until_served_by(*SERVERS)
        return cluster

    def test_replaced_disk_and_added_host(self):
        cluster = self.upgraded()
        for _ in "the earlier coordinator", "the new one":
            cluster.stop(3)
            cluster.wipe(3)
            cluster.start(3)
            cluster.wait_until_served_by(*SERVERS)
            cluster.stop(COORDINATOR)
            cluster.start(COORDINATOR)
            cluster.wait_until_served_by(*SERVERS)
        cluster.tool("admin", "add-server", 4)
        cluster.start(4)
        cluster.tool("admin", "drain", 1, "--wait")
        self.assert_is_as_before(cluster)
        for server in 3, 4:
            self.assertNotRegex(cluster.log(server), f"{MADE_AGAIN}|refused|is ignored")
        cluster.stop(COORDINATOR)
        cluster.coordinator_flags = ["--key-tags"]
        cluster.start(COORDINATOR)
        wait_for("the warning", lambda: "started with --key-tags" in str(cluster.status()))

    def test_disk_that_is_replaced_while_no_coordinator_runs(self):
        cluster = self.upgraded(*SERVERS)
        cluster.stop(2, 3, COORDINATOR)
        cluster.wipe(3)
        cluster.start(3)
        wait_for("a pool for the default", lambda: cluster.log(3).count("pool open") == 3)
        # A pool behind a link, such as a device, is formatted where it is.
        cluster.stop(3)
        pool = self.directory / "server-3/pool"
        pool.symlink_to(pool.rename(self.directory / "device"))
        cluster.start(2, 3)
        wait_for("the linked pool", lambda: cluster.log(3).count("pool open") == 4)
        cluster.start(COORDINATOR, whale=OLD)
        cluster.wait_until_served_by(*SERVERS)
        self.assertEqual(cluster.log(3).count(MADE_AGAIN), 1)
        self.assertTrue(pool.is_symlink())
        self.assert_is_as_before(cluster)

    def recover(self, first, second):
        cluster = self.upgraded(COORDINATOR, *SERVERS)
        cluster.stop_all()
        cluster.wipe(COORDINATOR)
        cluster.wipe(3)
        cluster.start(COORDINATOR)
        running = 0
        for servers in first, second:
            cluster.start(*servers)
            running += len(servers)
            wait_for("the servers", lambda: running == cluster.tool(
                "status", code=None).stdout.count(b" alive "))
        self.assertIn(b"server 3 has a new pool",
                      cluster.tool("admin", "recover", code=None).stdout)
        cluster.tool("admin", "recover", "--confirm", "--accept-loss")
        cluster.wait_until_served_by(*SERVERS)
        self.assert_is_as_before(cluster)
        return cluster.log(3)

    def test_recover_with_an_empty_server_that_comes_last(self):
        self.assertNotIn(MADE_AGAIN, self.recover((1, 2), (3,)))

    def test_recover_with_an_empty_server_that_comes_first(self):
        self.assertIn(MADE_AGAIN, self.recover((3,), (1, 2)))

    def test_dev_with_its_directory(self):
        flags = ("--dir", self.directory / "data", "--domain", "shm", *POOL)
        with DevCluster(OLD or WHALE, self.directory, PORT, *flags, *OLD_SHARDS, *OLD_TAGS) as dev:
            self.fill(dev)
        (self.directory / "data/server-2/pool").unlink()
        with DevCluster(WHALE, self.directory, PORT, *flags) as dev:
            dev.tool("status", "--wait-whole")
            self.assert_is_as_before(dev)
            self.assertNotIn("is ignored", dev.log("dev"))


if __name__ == "__main__":
    unittest.main()
