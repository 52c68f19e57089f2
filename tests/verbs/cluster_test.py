#!/usr/bin/python3 -B
"""Clusters on verbs: their addresses, paths that drop RDMA packets, and full servers.

  on_mock.sh MOCK_LIBRARY cluster_test.py WHALE [unittest's arguments]

With WHALE_FULL_TESTS=1 each role is cut off, and the pause of writes is judged.
"""
import os
import resource
import sys
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import (  # noqa: E402
    COORDINATOR, SERVERS, Cluster, reserve_ports, sample_or_full, wait_for)
from support.rising_keys import RespStore, RisingKeys  # noqa: E402

WHALE = str(Path(sys.argv.pop(1)).resolve())
PORT = reserve_ports()
LEASE_SECONDS = 2
# A server that may open so few files has so many connections.
OPEN_FILES, CONNECTIONS = 272, 16


class PaddedStore(RespStore):
    """Its values fill large packets."""

    def write(self, key: str, number: int) -> bool:
        return self.call("SET", key, f"{number:<3000}") == [b"OK"]


class VerbsClusterTest(unittest.TestCase):
    def setUp(self) -> None:
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm")))
        self.cluster = self.enterContext(Cluster(WHALE, directory, PORT))
        self.cluster.server_flags += ["--spin", "0"]

    def form(self, *flags: str) -> None:
        self.cluster.server_flags += flags
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)

    def test_infiniband_listens_and_advertises_as_tcp_does(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, MOCK_VERBS="infiniband"))
        cluster = self.cluster
        common = [*cluster.server_flags, "--fabric", "verbs", "--allow-plaintext"]
        cluster.start(COORDINATOR)
        for server, flags in enumerate((
                f"--fabric-listen 0.0.0.0:{PORT + 1}",
                f"--fabric-listen 0.0.0.0:{PORT + 2} --fabric-advertise 127.0.0.2", ""), 1):
            cluster.server_flags = common + flags.split()
            cluster.start(server)
        cluster.wait_until_served_by(*SERVERS)
        told = [server["fabric_address"] for server in cluster.status()["servers"]]
        self.assertEqual(told[:2], [f"127.0.0.1:{PORT + 1}", f"127.0.0.2:{PORT + 2}"])
        self.assertRegex(told[2], r"^127\.0\.0\.1:[1-9]")
        # Its other findings are about this machine.
        self.assertRegex(cluster.tool("doctor", code=None).stdout, rb"; 32\S* ?KiB too")

    def cut_off(self, from_bytes: int) -> None:
        cluster = self.cluster
        cluster.lease = f"{LEASE_SECONDS}s"
        self.form("--fabric", "verbs+tcp", "--fabric-listen-clients", "127.0.0.1:0")
        cluster.start_gateway(PORT + 1)
        load = self.enterContext(RisingKeys([lambda: PaddedStore(lambda: PORT + 1)], 1))
        for server in sample_or_full((3,), (3, 2, 1)):
            load.wait_for_writes()
            drop = Path(os.environ["MOCK_VERBS_DIR"], f"drop-{cluster.processes[server].pid}")
            began = time.monotonic()
            drop.write_text(str(from_bytes))
            self.await_warning(f"cannot reach server {server}", "TCP reaches it, RDMA does not")
            cluster.wait_until_served_by(*(other for other in SERVERS if other != server))
            load.wait_for_writes()
            pause = load.longest_pause(began)
            print(f"server {server} drops from {from_bytes} bytes: writes paused {pause:.1f} s")
            if sample_or_full(False, True):
                self.assertLess(pause, 3 * LEASE_SECONDS)
            drop.unlink()
            cluster.wait_until_served_by(*SERVERS)
        self.assertEqual(load.finish(), [])

    def await_warning(self, *parts: str) -> None:
        wait_for(f"a warning with {parts}", lambda: any(
            all(part in warning for part in parts)
            for warning in self.cluster.status().get("warnings", [])))

    def test_server_without_rdma_packets_is_excluded_and_returns(self) -> None:
        self.cut_off(0)

    def test_server_without_large_packets_is_excluded_and_returns(self) -> None:
        self.cut_off(1025)

    def test_late_writes_and_slow_firmware_exclude_nobody(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, MOCK_VERBS="late-writes,slow-firmware"))
        self.form("--fabric", "verbs")
        self.cluster.tool("bench", "ycsb", "--workload", "w", "--records", 20, "--quiet",
                          "--operations", sample_or_full(150, 3000), "--value-bytes", 32)
        for server in SERVERS:
            self.assertEqual(self.cluster.samples(server, "whale_damaged_records_total"), [0])

    def test_only_clients_on_old_kernels_keep_their_buffers_from_children(self) -> None:
        log = Path(os.environ["MOCK_VERBS_DIR"], "log")
        with mock.patch.dict(os.environ, MOCK_VERBS="old-kernel"):
            self.form("--fabric", "verbs")
        before = log.read_text().count("fork-init")
        self.cluster.tool("put", "key", "value")
        with mock.patch.dict(os.environ, MOCK_VERBS="old-kernel"):
            self.cluster.tool("get", "key")
        self.assertEqual((before, log.read_text().count("fork-init")), (0, 1))

    def test_primary_without_large_packets_is_excluded(self) -> None:
        cluster = self.cluster
        cluster.lease = f"{LEASE_SECONDS}s"
        self.form("--fabric", "verbs")
        replicas = cluster.status()["shards"][0]["replicas"]
        primary = next(one["server"] for one in replicas if one["role"] == "primary")
        drop = Path(os.environ["MOCK_VERBS_DIR"], f"drop-{cluster.processes[primary].pid}")
        drop.write_text("1025")
        cluster.wait_until_served_by(*(other for other in SERVERS if other != primary))
        cluster.tool("put", "key", "x" * 3000)

    def test_client_without_large_packets_is_named(self) -> None:
        cluster = self.cluster
        self.form("--fabric", "verbs")
        cluster.children.launch(
            "client", "sh", "-c", 'printf 1025 >"$MOCK_VERBS_DIR/drop-$$"; exec "$@"', "sh",
            *cluster.command_line("put", "key", "value"))
        self.await_warning("large packets", "client at 127.0.0.1")

    def fill_with_clients(self, count: int) -> None:
        cluster = self.cluster

        def is_full() -> bool:
            return bool(cluster.status().get("verdict", {}).get("cause") == "clients_refused")
        clients = [cluster.spawn(f"watch-{i}", "watch", "--timeout", "100s") for i in range(count)]
        wait_for("the verdict clients_refused", is_full)
        cluster.tool("put", "an operator", "still gets in")
        for client in clients:
            client.kill()
        wait_for("free connections", lambda: not is_full())

    def test_full_server_is_in_the_verdict_on_verbs(self) -> None:
        # Its peers take more than half.
        self.form("--fabric", "verbs", "--verbs", "connections=11")
        self.fill_with_clients(3)

    def test_full_server_is_in_the_verdict_on_shm(self) -> None:
        self.form("--fabric", "shm")
        self.fill_with_clients(CONNECTIONS // 2)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (OPEN_FILES, OPEN_FILES))
    unittest.main()
