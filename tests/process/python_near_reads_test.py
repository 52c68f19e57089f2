#!/usr/bin/python3 -B
"""Clients that read in their own zone. Needs root and /dev/net/tun.

  python_near_reads_test.py WHALE [unittest's arguments]
"""
import os
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, SERVERS, import_sdk, run, wait_for  # noqa: E402
from support.zones import Zones, application_host  # noqa: E402

whale = import_sdk(WHALE)

SHARDS = 3
CLIENTS_PER_SHARD = 20
# A server keeps 256 files for other uses, and some connections for servers and operators.
OPEN_FILES = 256 + 48


class NearReadsTest(TestCase):
    in_memory = True

    def start(self, shards):
        if run("unshare", "--net", "true", code=None).returncode or not os.access(
                "/dev/net/tun", os.W_OK):
            self.skipTest("needs root and /dev/net/tun")
        self.zones = self.enterContext(Zones(round_trip_ms=10))
        self.cluster = self.new_cluster(shards=shards)
        self.cluster.use_network(self.zones)
        self.cluster.server_flags += ["--spin", "0"]
        self.cluster.start(COORDINATOR)

    def primaries(self):
        self.cluster.wait_until_served_by(*SERVERS)
        return [shard["replicas"][0]["server"] for shard in self.cluster.status()["shards"]]

    def total(self, server, metric):
        with self.zones.on(server):
            return sum(self.cluster.samples(server, metric))

    def connect(self, **options):
        return self.enterContext(
            whale.connect(self.cluster.address, allow_plaintext=True, timeout=60, **options))

    def test_connections_to_backups_lock_no_client_out(self):
        self.start(SHARDS)
        self.cluster.prefix = ["prlimit", f"--nofile={OPEN_FILES}"]
        self.cluster.start(*SERVERS)
        wait_for("a primary at each server", lambda: sorted(self.primaries()) == list(SERVERS))
        # The SDK's threads stay on this host, so no other test of this file can use the SDK.
        self.enterContext(self.zones.on(application_host(1)))
        finder = self.connect(primary_reads=True)
        ends = [finder.read_changes(shard).end for shard in range(SHARDS)]
        for n in range(30):
            finder.put(f"key{n}", "value")
        keys = [finder.read_changes(shard, end).changes[0].key for shard, end in enumerate(ends)]

        # Each client needs one server. Two in three also connect to the other two.
        users = [(self.connect(), key) for key in keys * CLIENTS_PER_SHARD]
        for client, key in users + users:
            client.put(key, "value")
            for _ in range(4):
                self.assertEqual(client.get(key), b"value")
        for server in SERVERS:
            self.assertEqual(self.total(server, "whale_refused_clients_total"), 0)
            connections = self.total(server, "whale_connections")
            self.assertGreater(connections, CLIENTS_PER_SHARD + 1, "no client reads at a backup")
            self.assertLess(connections, 2 * CLIENTS_PER_SHARD, "the server is not at its limit")

    def test_gateway_reads_fields_at_the_near_backup(self):
        self.start(shards=1)
        self.cluster.start(*SERVERS)
        near = self.primaries()[0] % len(SERVERS) + 1
        at_application = self.zones.at(application_host(near))
        self.children.launch("gateway", *at_application, WHALE, "redis", "--port", PORT + 1,
                             "--cluster", self.cluster.address, "--allow-plaintext")

        def say(*words):
            return run(*at_application, "redis-cli", "-p", PORT + 1, *words, code=None).stdout
        wait_for("the gateway", lambda: say("hset", "h", "f", "v", "long", "x" * 10_000) == b"2\n")

        def has_served_twenty():
            self.assertEqual(say("-r", 10, "hget", "h", "f"), b"v\n" * 10)
            return self.total(near, "whale_read_bytes_total") > 20 * 10_000
        wait_for("reads at the near backup", has_served_twenty)


if __name__ == "__main__":
    unittest.main()
