#!/usr/bin/python3 -B
"""The commands for a restored store, a forked shard and a kept pool.

  branches_test.py WHALE [TEST...]
"""
import json
import re
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, SERVERS, SHORT_LEASE, run, wait_for  # noqa: E402
from support.peers import Etcd  # noqa: E402


class BranchesTest(TestCase):
    def setUp(self):
        self.cluster = self.serving_cluster()
        self.cluster.tool("put", "key", "first")
        self.store = f"file:{self.directory}/coordinator"
        self.copy = shutil.copy(self.directory / "coordinator/state", self.directory / "copy")

    def stop(self):
        self.cluster.kill(COORDINATOR)
        self.cluster.stop(*self.cluster.processes)

    def await_status(self, text):
        wait_for(text, lambda: text.encode() in self.cluster.tool("status", code=None).stdout)

    def restore(self, *words, code=0):
        done = run(WHALE, "admin", "restore-store", "--store", self.store, *words, code=code)
        return (done.stdout + done.stderr).decode()

    def test_current_copy_is_not_called_old(self):
        self.cluster.kill(COORDINATOR)
        shutil.copy(self.directory / "coordinator/state", self.copy)
        self.cluster.wipe(COORDINATOR)
        self.restore(self.copy)
        self.cluster.start(COORDINATOR)
        self.cluster.wait_until_served_by(*SERVERS)
        self.assertNotIn(b"old copy", self.cluster.tool("status").stdout)

    def test_a_restored_store_waits_and_a_fork_loses_only_the_rejected_branch(self):
        cluster = self.cluster
        self.restore(self.copy, "--overwrite", code=2)  # a coordinator runs
        self.stop()
        old = {server: self.directory / f"old-{server}" for server in (1, 3)}
        for server, path in old.items():
            run("cp", "-a", self.directory / f"server-{server}", path)
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        cluster.tool("put", "key", "second")
        self.stop()
        for server, path in old.items():
            cluster.wipe(server)
            path.rename(self.directory / f"server-{server}")

        self.assertIn("--overwrite", self.restore(self.copy, code=2))
        self.assertIn("no intact copy", self.restore(__file__, "--overwrite", code=2))
        self.assertEqual(json.loads(self.restore(self.copy, "--overwrite", "--json"))["shards"], 1)
        cluster.start(COORDINATOR, 1, 3)
        self.await_status("the pool of server 2 may know")
        cluster.tool("admin", "trust-store", "0,1", code=2)
        cluster.tool("admin", "trust-store", 0)
        cluster.tool("put", "key", "forked")

        cluster.start(2)
        self.await_status("`whale admin choose-branch 0 2`")
        self.assertIn(b"different branches", run(
            WHALE, "dump", "--pool", ",".join(cluster.pools()), "-", code=2).stderr)
        self.assertIn(b"lost: the branch of servers 1, 3",
                      cluster.tool("admin", "choose-branch", 0, 2).stdout)
        self.assertFalse(cluster.status().get("all_active"))
        cluster.tool("admin", "choose-branch", 0, 2, "--confirm")
        wait_for("the log", lambda: "lost: the branch of" in cluster.log(COORDINATOR))
        cluster.wait_until_served_by(*SERVERS)
        for server in SERVERS:
            self.assertEqual(cluster.tool("get", "key", "--replica", server).stdout.strip(),
                             b"second")

    @unittest.skipUnless(shutil.which("etcd"), "needs etcd")
    def test_a_copy_is_restored_into_etcd(self):
        self.stop()
        etcd = self.enterContext(Etcd(self.directory, PORT + 2))
        self.store = etcd.store
        self.assertIn("the store is empty", self.restore(code=2))
        self.restore(self.directory / "coordinator/state")
        self.restore()
        self.cluster.spawn("coordinator", "coordinator", "--port", PORT, "--store", self.store,
                           "--http-port", PORT + 4)
        self.cluster.start(1, 2)
        self.await_status("the pool of server 3 may know")
        self.cluster.start(3)
        self.assertEqual(self.cluster.tool("get", "key").stdout.strip(), b"first")


class KeptPoolTest(TestCase):
    ORDERS = [f"order{number}" for number in range(20)]

    def set_orders(self, cluster, value):
        cluster.tool("load", "-", "--format", "tsv",
                     stdin="".join(f"{key}\t{value}\n" for key in self.ORDERS).encode())

    def accept_a_loss(self, pool_bytes="72MiB"):
        """Only the pool of server 1, which does not run, knows that the orders were paid."""
        cluster = self.new_cluster()
        cluster.server_flags = ["--shards", "1", "--pool-bytes", pool_bytes]
        cluster.lease = SHORT_LEASE
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        self.set_orders(cluster, "open")

        # Once it is excluded, server 3 keeps only what it knows to be committed.
        def all_know_of_the_orders():
            replicas = cluster.status()["shards"][0]["replicas"]
            end = max(replica["announced"] for replica in replicas)
            return all(replica["keys"] == len(self.ORDERS) and replica["committed"] == end
                       for replica in replicas)
        wait_for("the commit", all_know_of_the_orders)

        # Without a process that remembers the lease, the recovery would wait for a minute.
        cluster.pause(3)
        cluster.wait_until_served_by(1, 2)
        self.set_orders(cluster, "paid")
        cluster.pause(COORDINATOR)
        cluster.kill(1, 2)
        cluster.kill(COORDINATOR)
        cluster.wipe(COORDINATOR)
        cluster.wipe(2)
        cluster.resume(3)
        cluster.start(COORDINATOR, 2)
        wait_for("the recovery", lambda: cluster.tool(
            "admin", "recover", "--confirm", "--accept-loss", code=None).returncode == 0)
        cluster.wait_until_served_by(2, 3)
        return cluster

    def test_pool_that_returns_after_an_accepted_loss_is_saved_and_released(self):
        cluster = self.accept_a_loss()
        cluster.start(1)
        advice = wait_for("the advice", lambda: re.search(
            r"^degraded.*`whale (dump .*?) POOL FILE`.*`whale (admin choose-branch 0 \d)`",
            cluster.tool("status", code=None).stdout.decode(), re.S))
        cluster.stop(1)
        dump = run(WHALE, *advice[1].split(), cluster.pools()[0], "-")
        self.assertEqual(dump.stdout.count(b"paid"), len(self.ORDERS))
        cluster.start(1)
        wait_for("the preview", lambda: re.search(
            f"Nothing was changed.*may be stopped.*{advice[1]}",
            cluster.tool(*advice[2].split(), code=None).stdout.decode()))
        self.assertIn(b"is kept", cluster.tool("status", code=None).stdout)
        cluster.tool(*advice[2].split(), "--confirm")
        cluster.wait_until_served_by(*SERVERS)
        self.assertEqual(cluster.tool("get", "order0", "--replica", 1).stdout.strip(), b"open")
        self.assertNotIn(b"is kept", cluster.tool("status").stdout)

    def test_kept_pool_is_saved_whole_after_a_split(self):
        cluster = self.accept_a_loss(pool_bytes="200MiB")
        cluster.tool("admin", "add-server", 4)
        cluster.start(4)
        cluster.tool("admin", "drain", 1, "--wait")
        cluster.tool("admin", "split", "--shards", 2, "--end-atomicity", "--wait")
        cluster.start(1)
        wait_for("the kept pool", lambda: b"is kept" in cluster.tool("status", code=None).stdout)
        self.assertIn(b"is being drained", cluster.tool("admin", "drain", 1).stdout)
        cluster.stop(1)
        dump = run(WHALE, "dump", "--salvage", "--pool", cluster.pools()[0], "-")
        self.assertIn(b"from before a split", dump.stderr)
        self.assertEqual(dump.stdout.count(b"paid"), len(self.ORDERS))

    def test_pool_that_has_only_some_shards_can_be_saved(self):
        cluster = self.new_cluster(shards=2)
        cluster.coordinator_flags += ["--replicas", "1"]
        cluster.start(COORDINATOR, 1)
        cluster.wait_until_served_by(1)
        cluster.tool("admin", "add-server", 2)
        cluster.start(2)
        cluster.tool("admin", "add-server", 2, "--wait")
        for number in range(20):
            cluster.tool("put", f"key{number}", "paid")
        cluster.stop(2)
        run(WHALE, "dump", "--pool", cluster.pools()[1], "-", code=2)
        dump = run(WHALE, "dump", "--salvage", "--pool", cluster.pools()[1], "-")
        self.assertIn(b"are left out", dump.stderr)
        self.assertIn(b"paid", dump.stdout)


if __name__ == "__main__":
    unittest.main()
