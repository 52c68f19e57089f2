#!/usr/bin/python3 -B
"""Text, JSON, the page's data and the metrics have one verdict, and a cluster that
refuses writes or clients is not healthy.

  verdict_test.py WHALE
"""
import contextlib
import http.client
import json
import resource
import socket
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import COORDINATOR, wait_for  # noqa: E402

# A server that may open so few files takes at most so many clients, and one operator.
OPEN_FILES, MAX_CLIENTS = 272, 7


class VerdictTest(TestCase):
    def setUp(self):
        self.cluster = self.new_cluster()
        self.cluster.coordinator_flags += ["--replicas", "1"]
        self.cluster.use_tcp()
        self.cluster.start(COORDINATOR)
        self.expect("unavailable", "forming")
        self.cluster.start(1)
        self.expect("healthy", "none")

    def verdict_of_page(self):
        port = self.cluster.http_port(COORDINATOR)
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, 60)) as page:
            with contextlib.suppress(ConnectionError):
                page.request("GET", "/status.json")
                return json.load(page.getresponse()).get("verdict", {})
        return {}

    def expect(self, level, cause):
        def all_agree():
            verdict = self.verdict_of_page()
            if (verdict.get("level"), verdict.get("cause")) != (level, cause):
                return False
            text = self.cluster.tool("status").stdout.decode()
            metrics = {line for line in self.cluster.metrics(COORDINATOR).splitlines()
                       if line.startswith("whale_coordinator_verdict") and line.endswith(" 1")}
            return (self.cluster.status()["verdict"] == verdict
                    and text.startswith(f"{level}: {verdict['summary']}\n")
                    and metrics == {f'whale_coordinator_verdict{{level="{level}"}} 1',
                                    f'whale_coordinator_verdict_cause{{cause="{cause}"}} 1'})
        wait_for(f"the verdict {level}, {cause}", all_agree)

    def test_empty_cluster_beside_the_real_one_and_the_way_back(self):
        cluster = self.cluster

        def lose_host_1():
            cluster.kill(COORDINATOR, 1)
            for member in COORDINATOR, 1:
                cluster.wipe(member)
            cluster.start(COORDINATOR, 1)

        cluster.tool("put", "balance", 100)
        cluster.tool("admin", "add-server", 2)
        cluster.start(2)
        cluster.tool("admin", "set-replicas", 2, "--wait")
        cluster.pause(2)
        lose_host_1()
        self.expect("healthy", "none")
        cluster.resume(2)
        self.expect("degraded", "other_cluster")
        self.assertEqual(cluster.status()["verdict"]["servers"], [2])
        self.assertIn(b"dismissed: server 2 on ", cluster.tool("admin", "dismiss-strays").stdout)
        self.expect("healthy", "none")

        cluster.coordinator_flags += ["--form-wait", "1h"]
        cluster.pause(2)
        lose_host_1()
        wait_for("server 1", lambda: "--form-wait" in str(cluster.status()))
        cluster.resume(2)
        self.expect("unavailable", "store_unusable")
        cluster.tool("admin", "recover", "--confirm", "--accept-loss")
        self.assertEqual(cluster.tool("get", "balance").stdout.strip(), b"100")

    def test_full_pool_is_degraded_and_still_whole(self):
        self.cluster.tool("bench", "ycsb", "--phase", "load", "--value-bytes", 500_000,
                          "--records", 150, code=None)
        self.expect("degraded", "pool_full")
        self.cluster.tool("status", "--wait-whole", "--max-wait", "100s")

    def test_server_that_refuses_clients(self):
        clients = [self.cluster.spawn(f"watch-{i}", "watch", "--timeout", "100s")
                   for i in range(MAX_CLIENTS)]
        self.expect("degraded", "clients_refused")
        clients[0].kill()
        self.expect("healthy", "none")

    def test_gateway_that_refuses_clients(self):
        self.cluster.start_gateway(PORT + 1, "--max-clients", 2)
        with contextlib.ExitStack() as clients:
            def is_full():
                clients.enter_context(socket.create_connection(("127.0.0.1", PORT + 1)))
                return self.verdict_of_page().get("cause") == "clients_refused"
            wait_for("a full gateway", is_full)
            self.expect("degraded", "clients_refused")
        self.expect("healthy", "none")

    def test_wait_ends_at_its_deadline(self):
        wait = ("status", "--wait-whole", "--max-wait", "100ms")
        self.cluster.kill(1)
        self.expect("unavailable", "shards_stopped")
        wait_for("a reply in time", lambda: self.cluster.tool(*wait, code=None).returncode == 1)
        self.cluster.kill(COORDINATOR)
        self.assertIn(b"--max-wait of 100ms is over", self.cluster.tool(*wait, code=2).stderr)

    def test_state_that_is_corrupted_or_put_back_under_the_leader(self):
        state = self.cluster.directory / "coordinator/state"
        copy = state.read_bytes()
        self.cluster.tool("admin", "set-policy", "--window-bytes", "16MiB")
        self.expect("healthy", "none")
        state.write_bytes(b"corrupt")
        self.expect("degraded", "store_unusable")
        state.write_bytes(copy)
        self.expect("unavailable", "store_unusable")
        self.assertIn(b"whale admin recover", self.cluster.tool("status").stdout)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (OPEN_FILES, OPEN_FILES))
    unittest.main()
