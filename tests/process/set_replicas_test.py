#!/usr/bin/python3 -B
"""`whale admin set-replicas` under load, with etcd, disks and two workers.

  set_replicas_test.py WHALE [TEST...]

$WHALE_LAST_RELEASE may name the last release's program, whose gateway then is one of the clients.
"""
import json
import os
import random
import shutil
import signal
import sys
import threading
import unittest
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import DevCluster, children_of, pause, run, wait_for  # noqa: E402
from support.peers import Etcd  # noqa: E402

LARGE = {f"large{i}": random.Random(i).randbytes(200_000) for i in range(40)}
WAIT = ("--wait", "--interval", "100ms")


class Writer(threading.Thread):
    """Any error, wrong count or wrong value ends it."""

    def __init__(self, port):
        super().__init__(daemon=True)
        self.client = redis.Redis("127.0.0.1", port)
        self.keys = [f"{port}/{i}" for i in range(6)]
        self.rounds = 0
        self.stops = threading.Event()

    def run(self):
        value = None
        while not self.stops.wait(0.05):
            for key in self.keys:
                assert self.client.incr(key) == self.rounds + 1
            assert self.client.get(self.name) == value
            value = b"%10d" % self.rounds * 10_000
            self.client.set(self.name, value)
            self.rounds += 1


class UnderLoad(TestCase):
    def setUp(self):
        self.store = self.enterContext(Etcd(self.directory, PORT + 2)).store
        self.cluster = self.new_cluster()
        self.cluster.address = f"127.0.0.1:{PORT},127.0.0.1:{PORT + 1}"
        self.coordinators = {port: self.start_coordinator(port) for port in (PORT, PORT + 1)}
        self.start_host(1)
        self.cluster.tool("status", "--wait-whole")
        self.writers = []
        for port, whale in (PORT + 5, WHALE), (PORT + 6, os.environ.get("WHALE_LAST_RELEASE", "")):
            self.cluster.start_gateway(port, "--timeout", "100s", whale=whale)
            self.writers.append(Writer(port))
            self.addCleanup(self.writers[-1].stops.set)
            self.writers[-1].start()
        for key, value in LARGE.items():
            self.writers[0].client.set(key, value)

    def start_coordinator(self, port):
        return self.cluster.spawn(f"coordinator-{port}", "coordinator", "--port", port, "--store",
                                  self.store, "--replicas", 1, "--shards", 2, "--lease", "5s",
                                  "--window-bytes", "4MiB")  # or learners join before they copy

    def start_host(self, host):
        self.cluster.server_flags = [
            "--workers", "2", "--shards", "2", "--pool-bytes", "72MiB", "--domain", "disk",
            "--spin", "0", "--zone", f"zone{host}", "--fabric", "tcp",
            "--fabric-listen", f"127.0.0.1:{PORT + 20 + 2 * host}"]
        self.cluster.start(host)

    def kill_host(self, host):
        supervisor = self.cluster.processes[host].pid
        pause(supervisor)
        for worker in children_of(supervisor):
            os.kill(worker, signal.SIGKILL)
            wait_for("its end", lambda: "Threads:\t1\n" in (
                status := Path(f"/proc/{worker}/status").read_text()) and "zombie" in status)
        self.cluster.kill(host)

    def admin(self, *words, code=0):
        """On a starved machine, a leader may lose its term during a request."""
        def attempt():
            result = self.cluster.tool("admin", *words, code=None)
            if result.returncode == 0 or b"the coordinator cannot serve" not in result.stderr:
                return result
        result = wait_for("a leader's reply", attempt)
        self.assertIn(code, (None, result.returncode), result.stderr)
        return (result.stdout + result.stderr).decode()

    def expect_served_by(self, *hosts):
        def is_so():
            shapes = [(sorted(one["server"] // 100 for one in shard["replicas"]),
                       shard["policy"]["mirrors"], shard["policy"]["min_replicas"])
                      for shard in self.cluster.status().get("shards", [])]
            return shapes == [(list(hosts), 1, 2)] * 2
        wait_for(f"the replicas on {hosts}", is_so)
        for writer in self.writers:
            goal = writer.rounds + 2
            wait_for("writes", lambda: writer.rounds >= goal or not writer.is_alive())
            self.assertTrue(writer.is_alive())

    def grow(self, replicas, victim):
        self.assertIn("add-server", self.admin("set-replicas", replicas, code=2))
        self.admin("set-policy", "--copy-bytes-per-second", "64KiB")
        for host in replicas - 1, replicas:
            self.admin("add-server", host)
        forecast = json.loads(self.admin("set-replicas", replicas, "--dry-run", "--json"))
        self.assertIn(f"instead of {replicas - 2}", forecast["reply"])
        self.assertIn(forecast["reply"], self.admin("set-replicas", replicas))
        for host in replicas - 1, replicas:
            self.start_host(host)
        wait_for("a copy", lambda: any(
            move["copied_bytes"] for move in self.cluster.status().get("moves", [])))

        leader = wait_for("the leader", lambda: next((
            int(one["address"].rpartition(":")[2])
            for one in self.cluster.status().get("coordinators", []) if one["leads"]), None))
        self.coordinators[leader].kill()
        self.coordinators[leader].wait()
        self.kill_host(victim)
        self.coordinators[leader] = self.start_coordinator(leader)
        wait_for("the next leader", lambda: self.cluster.status().get("moves"))
        self.start_host(victim)
        self.admin("set-policy", "--copy-bytes-per-second", "256MiB")
        self.assertTrue(self.admin("set-replicas", replicas, *WAIT).endswith("done\n"))
        self.expect_served_by(*range(1, replicas + 1))

    def test_one_three_five_three(self):
        self.grow(3, victim=2)
        self.grow(5, victim=1)
        # A busy machine may have excluded a server, for which the request is refused.
        wait_for("the shrink", lambda: "\ndone\n" in self.admin(
            "set-replicas", 3, "--drop", "1,2", *WAIT, code=None))
        self.expect_served_by(3, 4, 5)
        self.kill_host(1)
        self.kill_host(2)
        self.expect_served_by(3, 4, 5)
        for writer in self.writers:
            writer.stops.set()
            writer.join()
            self.assertEqual({int(writer.client.get(key)) for key in writer.keys}, {writer.rounds})
            self.assertTrue(all(writer.client.get(key) == value for key, value in LARGE.items()))


class Dev(TestCase):
    def test_reopens_a_resized_cluster(self):
        data = self.directory / "data"
        flags = ("--dir", data, "--shards", 1, "--pool-bytes", "72MiB", "--lease", "2s")
        with DevCluster(WHALE, self.directory, PORT, *flags, "--replicas", 1) as dev:
            dev.tool("put", "key", "value")
            dev.tool("admin", "add-server", 2)
            dev.tool("admin", "set-replicas", 2)
        (data / "server-2").mkdir()
        with DevCluster(WHALE, self.directory, PORT, *flags) as dev:
            dev.tool("admin", "set-policy", "--mirrors", 0, *WAIT)
            wait_for("the shrink", lambda: b"falls from 2 to 1" in dev.tool(
                "admin", "set-replicas", 1, "--drop", 1, *WAIT, code=None).stderr)
        with DevCluster(WHALE, self.directory, PORT, *flags, "--replicas", 1) as dev:
            self.assertNotIn("was started for", str(dev.status()["warnings"]))
            dev.tool("admin", "remove-server", 1, *WAIT)
            wait_for("its end", lambda: "server 1 stopped" in dev.log("dev"))
        shutil.rmtree(data / "server-1")
        self.assertIn(b"of 1 replicas", run(WHALE, "dev", "--port", PORT, *flags, "--replicas", 3,
                                            code=2).stderr)
        with DevCluster(WHALE, self.directory, PORT, *flags) as dev:
            self.assertEqual(dev.tool("get", "key").stdout.strip(), b"value")
            self.assertFalse((data / "server-1").exists())


if __name__ == "__main__":
    unittest.main()
