#!/usr/bin/python3 -B
"""Orderly stops of real servers. The lease is longer than the clients' timeout, so an
operation that waits for a lease fails.

  python_restart_test.py WHALE [TEST...]
"""
import collections
import signal
import unittest

from counting_load import COORDINATOR, SERVERS, LoadTest, wait_for


class RestartTest(LoadTest):

    def start(self, *server_flags):
        self.cluster.coordinator_flags += ["--lease", "60s"]
        self.cluster.server_flags += server_flags
        self.cluster.start()

    def stop(self, *servers, how=signal.SIGTERM):
        processes = [self.cluster.processes[server] for server in servers]
        self.cluster.stop(*servers, how=how)
        self.assertEqual({process.returncode for process in processes}, {0})

    def wait_until_whole(self):
        self.cluster.tool("status", "--wait-whole", "--interval", "100ms")

    def primaries(self):
        return collections.Counter(
            replica["server"] for shard in self.cluster.status()["shards"]
            for replica in shard["replicas"] if replica["role"] == "primary")

    def restart_each_under_load(self):
        self.wait_until_whole()
        self.start_counters(timeout=30)
        for server, how in zip(SERVERS, (signal.SIGTERM, signal.SIGINT, signal.SIGTERM)):
            self.stop(server, how=how)
            self.wait_for_progress()
            self.cluster.start(server)
            self.wait_until_whole()
            self.wait_for_progress()
        self.finish_counters()

    def test_rolling_restart_fails_no_operation(self):
        self.start()
        self.restart_each_under_load()
        wait_for("primaries to return", lambda: self.primaries() == {1: 1, 2: 1, 3: 1})

    def test_all_workers_hand_over(self):
        self.cluster.coordinator_flags = ["--shards", "2"]
        self.cluster.server_flags = ["--shards", "2", "--pool-bytes", "96MiB"]
        self.start("--workers", "2", "--fabric", "tcp", "--fabric-listen", "127.0.0.1:0")
        self.restart_each_under_load()

    def test_servers_stop_without_anybody_to_take_over(self):
        self.start()
        self.wait_until_whole()
        self.cluster.tool("put", "key", "value")
        for server in SERVERS:
            self.stop(server)
        self.cluster.start(*SERVERS)
        self.wait_until_whole()
        self.cluster.pause(COORDINATOR)
        self.stop(*SERVERS)
        self.assertIn("the coordinator does not reply",
                      (self.cluster.directory / "log" / "1.log").read_text())
        self.cluster.resume(COORDINATOR)
        self.cluster.start(*SERVERS)
        self.assertEqual(self.cluster.tool("get", "key").stdout, b"value")


if __name__ == "__main__":
    unittest.main()
