#!/usr/bin/python3
"""Connections: who gets in when they are used up, and which ones servers keep.

  python_limits_test.py WHALE [TEST...]
"""
import re
import resource
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import (  # noqa: E402
    COORDINATOR, SERVERS, growing_timeouts, import_sdk, wait_for)

whale = import_sdk(WHALE)


class LimitsTest(TestCase):
    in_memory = True

    def setUp(self):
        self.cluster = self.new_cluster()
        self.cluster.domain = "shm"

    def metric(self, member, name):
        return [int(value) for value in re.findall(
            rf"^whale_{name}(?:{{.*}})? (\d+)", self.cluster.metrics(member), re.MULTILINE)]

    def connect(self):
        return self.enterContext(whale.connect(self.cluster.address, timeout=60))

    def start_with_open_files(self, limit):
        """One server, which is alone in its cluster."""
        cluster = self.cluster
        cluster.coordinator_flags += ["--replicas", "1", "--mirrors", "0"]
        cluster.start(COORDINATOR)
        cluster.spawn("1", f"--nofile={limit}", WHALE, "serve", "--id", 1, "--coordinator",
                      cluster.address, "--dir", self.directory / "server", "--domain", "shm",
                      "--http-port", cluster.http_port(1), *cluster.server_flags, whale="prlimit")
        cluster.wait_until_served_by(1)

    def check_full_server(self):
        # 20 connections: 8 for servers, and 1 for operators.
        self.start_with_open_files(276)
        clients = [self.connect() for _ in range(11)]
        for client in clients:
            client.put("key", "value")
        for timeout in growing_timeouts():
            with self.assertRaises(whale.Error) as refusal:
                with whale.connect(self.cluster.address, timeout=timeout) as late:
                    late.get("key")
            if re.search("all 11 connections .* limit of open files", str(refusal.exception)):
                break
        wait_for("the metric", lambda: sum(self.metric(1, "refused_clients_total")) > 0)
        wait_for("the warning", lambda: "refused a client: all 11" in self.cluster.log(1))
        self.assertEqual(self.cluster.tool("get", "key").stdout.strip(), b"value")
        self.cluster.tool("backup", self.directory / "backup")
        clients[0].close()
        self.assertEqual(self.connect().get("key"), b"value")

    def test_full_server_admits_operators(self):
        self.cluster.use_tcp()
        self.check_full_server()

    def test_full_server_with_two_fabrics_admits_operators(self):
        self.cluster.server_flags += ["--fabric", "shm+tcp",
                                      "--fabric-listen-clients", "127.0.0.1:0"]
        self.check_full_server()

    def test_full_coordinator_closes_idle_connections(self):
        self.cluster.use_tcp()
        self.start_with_open_files(1024)
        resource.prlimit(self.cluster.processes[COORDINATOR].pid, resource.RLIMIT_NOFILE, (64, 64))
        clients = [self.connect() for _ in range(48)]
        self.assertTrue(any(self.metric(COORDINATOR, "coordinator_refused_connections_total")))
        wait_for("the warning", lambda: "limit of 64 open files" in self.cluster.log(COORDINATOR))
        # The store still gets descriptors, and the first client a new map.
        self.cluster.tool("admin", "set-policy", "--by-value-max-bytes", 512, "--wait")
        clients[0].put("key", "value")
        self.assertEqual(clients[-1].get("key"), b"value")

    def test_workers_connect_to_other_workers_only_for_a_split(self):
        cluster = self.cluster
        cluster.coordinator_flags = ["--shards", "3"]
        cluster.server_flags = ["--shards", "3", "--workers", "2", "--pool-bytes", "160MiB"]
        cluster.use_tcp()
        cluster.start()
        wait_for("all shards", lambda: cluster.status().get("all_active"))
        client = self.connect()
        for i in range(100):
            client.put(f"key{i}", "value")

        def have_two_peers():
            return all(self.metric(host, "peers") == [2, 2] for host in SERVERS)
        wait_for("two peers each", have_two_peers)
        # Shard 0 is at the first workers, and its child at the second.
        cluster.tool("admin", "split", "--shards", 4, "--wait", "--interval", "100ms")
        self.assertEqual([client.get(f"key{i}") for i in range(100)], [b"value"] * 100)
        wait_for("two peers each again", have_two_peers)
        wait_for("no link fault", lambda: "cannot reach" not in str(cluster.status()["warnings"]))


if __name__ == "__main__":
    unittest.main()
