#!/usr/bin/python3 -B
"""The network's rows of the manual's table of surroundings. Needs root; exits with 77 otherwise.

  surroundings_network_test.py WHALE [unittest's arguments]

name service
  slow      Served. A new process waits once for each name; the status warns.
  hung      Connected clients are served, and failovers complete. The status names the cause.
            New clients and restarted servers wait for the repair, unless they are given IPs.
  refusing  As hung.
large packets
  slow      Served.
  hung      Dropped on the way to a server: the status names it, the server is excluded, and
            clients are served. Dropped only for a client: the status names that client.
  refusing  Served: after an ICMP reply, TCP sends smaller packets.

CI runs one cell of each row, and WHALE_FULL_TESTS=1 all.
"""
import socket
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE  # noqa: E402
from support.cluster import COORDINATOR, SERVERS, SHORT_LEASE, sample_or_full  # noqa: E402
from support.named_network import (  # noqa: E402
    CLIENTS, IS_SILENT, REFUSES, WORKS, NamedClusterTest, exit_unless_root)
from support.network import address_of  # noqa: E402
from support.processes import DEADLINE_SECONDS, run, wait_for  # noqa: E402

LARGE = "x" * 3000
# A token bucket drops what is larger than its burst.
DROPS_LARGE = "rate 50mbit burst 1300 limit 1m"
SAMPLE = ["NameService.test_hung", "NameService.test_api_server_keeps_its_address",
          "NameService.test_outdated_address_is_refused_by_its_next_owner",
          "LargePackets.test_hung"]


class Surroundings(NamedClusterTest):
    def form(self):
        """With a gateway as the connected client."""
        self.cluster.start(COORDINATOR)
        for server in SERVERS:
            self.start_named(server)
        self.cluster.wait_until_served_by(*SERVERS)
        self.children.launch("gateway", *self.network.at(
            CLIENTS, WHALE, "redis", "--port", PORT + 1, "--cluster", f"host0:{PORT}",
            "--allow-plaintext"))
        self.await_connected_client()
        replicas = self.cluster.status()["shards"][0]["replicas"]
        self.primary = next(one["server"] for one in replicas if one["role"] == "primary")
        self.backups = [server for server in SERVERS if server != self.primary]

    def start_named(self, server):
        self.start_server(server, "--fabric-listen", "0.0.0.0:7411",
                          "--fabric-advertise", f"host{server}")

    def redis_cli(self, *words):
        return self.network.at(CLIENTS, "redis-cli", "-h", "127.0.0.1", "-p", PORT + 1, *words)

    def await_connected_client(self):
        self.children.wait_for("a write through the gateway", lambda: run(
            *self.redis_cli("SET", "key", LARGE), code=None).stdout == b"OK\n", ["gateway"])

    def expect_served(self):
        self.await_connected_client()
        self.assertEqual(self.new_client("put", "key", LARGE), "")

    def expect_failover(self):
        self.cluster.kill(self.primary)
        self.cluster.wait_until_served_by(*self.backups)
        self.await_connected_client()


class NameService(Surroundings):
    def use_name_sources(self, sources):
        """Running processes follow the file."""
        (self.directory / "nsswitch.conf").write_text(
            f"passwd: files\ngroup: files\nhosts: {sources}\n")

    def break_names(self, *name_servers):
        # With a source after dns, as on RHEL, glibc reports every failure as "no such name".
        self.use_name_sources("dns files")
        self.form()
        self.network.name_servers = list(name_servers)
        self.await_warning("check the name servers")
        self.await_metric(1, "whale_network_trouble", "name_service")
        self.assertIn("check the name servers", self.cluster.log(1))

    def test_slow(self):
        # glibc asks the second server after 5 s.
        self.break_names(IS_SILENT, WORKS)
        self.expect_served()
        self.expect_failover()
        self.start_named(self.primary)
        self.cluster.wait_until_served_by(*SERVERS)

    def survive_without_names(self, behaviour):
        self.break_names(behaviour, behaviour)
        self.await_connected_client()
        # Only without that source can a new process tell a failure from a mistyped name.
        self.use_name_sources("dns")
        for coordinator, name in ("host0", "host0"), (address_of(0), f"host{self.primary}"):
            wait_for(f"an error about the name {name}", lambda: all(
                part in error for error in [self.new_client(
                    "put", "key", "value", timeout="3s", coordinator=coordinator)]
                for part in (name, "check the name servers")))
        self.use_name_sources("dns files")
        # Servers and gateway need the coordinator's name again, and the gateway that of
        # a server to which it has never connected.
        self.cluster.stop(COORDINATOR)
        self.cluster.start(COORDINATOR)
        self.cluster.wait_until_served_by(*SERVERS)
        self.expect_failover()
        self.start_named(self.primary)
        self.network.name_servers = [WORKS, WORKS]
        self.cluster.wait_until_served_by(*SERVERS)
        self.expect_served()
        self.await_metric(self.backups[0], "whale_network_trouble", "name_service", is_set=False)

    def test_hung(self):
        self.survive_without_names(IS_SILENT)

    def test_refusing(self):
        self.survive_without_names(REFUSES)

    def test_outdated_address_is_refused_by_its_next_owner(self):
        """A deleted pod's address is kept, although another server may have got it."""
        self.form()
        self.network.names[f"host{self.primary}"] = [address_of(self.backups[0])]
        wait_for("the refusal of the handshake", lambda: "another server" in self.new_client(
            "put", "key", "other", timeout="3s"))
        self.assertEqual(run(*self.redis_cli("GET", "key")).stdout.decode().strip(), LARGE)

    def test_api_server_keeps_its_address(self):
        """The Kubernetes store connects by libcurl. This stand-in only hangs up."""
        api = self.enterContext(self.network.bind(1, socket.SOCK_STREAM, address_of(1), 6443))
        api.listen()
        api.settimeout(DEADLINE_SECONDS)
        for name in "namespace", "token", "ca.crt":
            (self.directory / name).write_text("any")
        self.children.launch("coordinator", *self.network.at(
            COORDINATOR, WHALE, "coordinator", "--store", "kubernetes:whale",
            "--service-account", self.directory),
            environment={"KUBERNETES_SERVICE_HOST": "host1", "KUBERNETES_SERVICE_PORT": 6443})
        for _ in range(5):
            api.accept()[0].close()
            self.network.name_servers = [IS_SILENT, IS_SILENT]


class LargePackets(Surroundings):
    def test_slow(self):
        self.form()
        self.network.shape_towards(self.primary, "rate 500kbit burst 1600 limit 1m")
        self.expect_served()
        self.expect_failover()

    def test_hung(self):
        self.cluster.lease = sample_or_full(SHORT_LEASE, None)
        self.form()
        self.network.shape_towards(self.primary, DROPS_LARGE)
        self.await_warning(f"cannot reach server {self.primary}", "MTU")
        self.cluster.wait_until_served_by(*self.backups)
        self.expect_served()
        self.await_metric(COORDINATOR, "whale_coordinator_failed_links")
        # The only server that could be the second replica is behind the bad path.
        self.cluster.kill(self.backups[0])
        self.network.shape_towards(self.primary)
        self.cluster.wait_until_served_by(self.primary, self.backups[1])
        self.expect_served()

    def drop_for_clients(self, request):
        self.children.launch("stuck", *self.redis_cli(*request))
        self.await_warning("large packets", f"client at {address_of(CLIENTS)}", "MTU")
        self.await_metric(self.primary, "whale_network_trouble", "client_path")
        self.cluster.tool("put", "key", LARGE)
        self.cluster.kill(self.primary)
        self.cluster.wait_until_served_by(*self.backups)

    def test_hung_towards_clients(self):
        self.form()
        self.network.shape_towards(CLIENTS, DROPS_LARGE)
        self.drop_for_clients(["GET", "key"])
        self.network.shape_towards(CLIENTS)
        self.expect_served()

    def test_hung_from_clients(self):
        self.form()
        # The switch's port drops what is larger than its MTU.
        port = ("ip", "-n", self.network.namespace("switch"), "link", "set", f"port{CLIENTS}")
        run(*port, "mtu", 1200)
        self.drop_for_clients(["SET", "key", LARGE])
        run(*port, "mtu", 1500)
        self.expect_served()

    def test_refusing(self):
        self.form()
        # Host 0 becomes a router with a small MTU towards the primary.
        target = address_of(self.primary)
        run(*self.network.at(
            COORDINATOR, "sysctl", "net.ipv4.ip_forward=1", "net.ipv4.conf.all.send_redirects=0",
            "net.ipv4.conf.link0.send_redirects=0"))
        self.network.ip(COORDINATOR, f"route add {target} dev link0 mtu lock 1200")
        for host in CLIENTS, *self.backups:
            self.network.ip(host, f"route add {target} via {address_of(COORDINATOR)}")
        self.network.shape_towards(self.primary, DROPS_LARGE)
        self.expect_served()
        route = run(*self.network.at(CLIENTS, "ip", "route", "get", target))
        self.assertIn(b"mtu 1200", route.stdout)
        self.expect_failover()


if __name__ == "__main__":
    exit_unless_root()
    unittest.main(defaultTest=sample_or_full(SAMPLE, None))
