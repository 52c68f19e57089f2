#!/usr/bin/python3
"""Gateways with --sentinel-peers, in the conversations of Jedis, Lettuce, Redisson and
StackExchange.Redis. The test of an isolated host needs root.

  redis_sentinel_test.py WHALE [TEST...]
"""
import contextlib
import ctypes
import socket
import ssl
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import ROOT, SERVERS  # noqa: E402
from support.network import Network, address_of  # noqa: E402
from support.peers import tls_flags  # noqa: E402
from support.processes import DEADLINE_SECONDS, run, wait_for  # noqa: E402

ASK = "SENTINEL get-master-addr-by-name mymaster"


class Line(contextlib.ExitStack):
    """A connection from the IP `source`. An error is a text that begins with "-"."""

    def __init__(self, address, source, tls=None):
        super().__init__()
        self.socket = socket.create_connection(address, DEADLINE_SECONDS, (source, 0))
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=address[0])
        self.replies = self.enter_context(self.enter_context(self.socket).makefile("rb"))

    def __call__(self, command):
        self.socket.sendall(command.encode() + b"\r\n")
        return self.read()

    def read(self):
        line = self.replies.readline().decode().strip()
        if not line:
            raise ConnectionError("closed")
        if line[0] == "*":
            return [self.read() for _ in range(int(line[1:]))]
        if line[0] == "$":
            return self.replies.read(int(line[1:]) + 2)[:-2].decode()
        return line.lstrip("+:")


def address_in(words):
    return (words[-2], int(words[-1])) if words else None


class SentinelTest(TestCase):
    tls = None

    def say(self, address, source, *commands):
        """The last reply, or None if the gateway is down."""
        with contextlib.suppress(OSError), Line(address, source, self.tls) as line:
            return [line(command) for command in commands][-1]

    def agreed(self, sentinels, source):
        """Redisson asks any sentinel, and fails over whenever the reply differs."""
        named = {address_in(self.say(sentinel, source, ASK)) for sentinel in sentinels}
        return named.pop() if len(named) == 1 else None

    def client_of(self, master, sentinels, sources):
        return wait_for(f"a client of {master}", lambda: next(
            (source for source in sources if self.agreed(sentinels, source) == master), None))

    def listen_as_jedis(self, sentinel, source):
        """Returns the masters that the sentinel names: first when asked, then by events."""
        def subscribe():
            with contextlib.suppress(OSError):
                line = self.enterContext(Line(sentinel, source, self.tls))
                line("SUBSCRIBE +switch-master")
                return line, address_in(self.say(sentinel, source, ASK))

        def masters(line, first):
            while True:
                if first:
                    yield first
                # On a starved machine, a gateway may lose its readiness, and disconnect.
                with contextlib.suppress(ConnectionError):
                    while True:
                        yield address_in(line.read()[2].split())
                line, first = wait_for("the sentinel", subscribe)
        return masters(*wait_for("the sentinel", subscribe))

    def test_gateways_agree_and_announce_with_tls_and_no_token(self):
        access = self.directory / "access"
        run(ROOT / "deploy/make_access.sh", access, "localhost")
        cluster = self.new_cluster()
        cluster.use_tls(access)
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        self.tls = ssl.create_default_context(cafile=access / "ca.pem")
        masters = [("127.0.0.1", PORT + n) for n in (1, 2, 3)]
        sentinels = [("127.0.0.1", PORT + n) for n in (4, 5, 6)]
        sources = [f"127.0.0.{n}" for n in range(2, 250)]

        def start(n):
            return cluster.start_gateway(
                masters[n][1], *tls_flags(access), "--tls", "--no-client-cert", "--timeout", "60s",
                "--sentinel-port", sentinels[n][1], "--sentinel-peers",
                ",".join(f"{host}:{port}" for host, port in masters[n:] + masters[:n]))
        gateways = [start(n) for n in range(3)]
        source, *_ = (self.client_of(master, sentinels + masters, sources) for master in masters)

        # Lettuce with RESP2 begins with PING, and StackExchange.Redis reads redis_mode.
        login = "AUTH " + (access / "read-write.token").read_text().strip()
        self.assertEqual(self.say(sentinels[0], source, "PING"), "PONG")
        self.assertIn("redis_mode:sentinel", self.say(sentinels[0], source, "INFO server"))
        self.assertIn("NOAUTH", self.say(masters[0], source, "PING"))
        for ports in sentinels, masters:
            wait_for("the other sentinels", lambda: ports[1:] == [
                (fields[3], int(fields[5]))
                for fields in self.say(ports[0], source, "SENTINEL sentinels mymaster")])

        # Without a token, a gateway learns nothing from the coordinator.
        heard = self.listen_as_jedis(sentinels[1], source)
        gateways[0].kill()
        gateways[0].wait()
        successor = next(master for master in heard if master != masters[0])
        self.assertIn("redis_mode:standalone", self.say(successor, source, login, "INFO server"))
        self.assertEqual(self.say(successor, source, login, "INCR visits"), "1")
        wait_for("agreement", lambda: self.agreed(sentinels[1:], source) in masters[1:])
        gateways[1].terminate()
        for source in sources[:8]:
            wait_for("the last one", lambda: self.agreed(sentinels[2:], source) == masters[2])
        start(0)
        source = self.client_of(masters[0], sentinels[::2], sources)

        # The gateway that a client uses outranks the one that its hash prefers.
        wait_for("the client to stay", lambda: self.say(masters[2], source, login, "INCR visits")
                 and self.agreed(sentinels[::2], source) == masters[2])

    def enter(self, namespace):
        """This thread's new sockets are in that network until the test ends."""
        def switch(file):
            self.assertEqual(ctypes.CDLL(None).setns(file.fileno(), 0), 0)
        self.addCleanup(switch, self.enterContext(open("/proc/thread-self/ns/net")))
        switch(self.enterContext(open(f"/run/netns/{namespace}")))

    def test_isolated_host_sends_its_clients_away(self):
        if run("unshare", "--net", "true", code=None).returncode != 0:
            self.skipTest("needs root, to make network namespaces")
        network = self.enterContext(Network(servers=4, mbit=1000))
        cluster = self.new_cluster()
        cluster.use_network(network)
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        first, second = gateways = [(address_of(host), 6379) for host in (1, 2)]
        for host in 1, 2:
            cluster.children.launch(f"gateway-{host}", *network.at(
                host, cluster.whale, "redis", "--host", "0.0.0.0", "--cluster", cluster.address,
                "--allow-plaintext", "--sentinel-peers", f"{first[0]}:6379,{second[0]}:6379"))
        self.enter(network.namespace(4))
        sources = [address_of(n) for n in range(10, 50)]
        run("ip", "-batch", "-", stdin="".join(
            f"address add {source}/24 dev link0\n" for source in sources).encode())
        source, _ = (self.client_of(master, gateways, sources) for master in gateways)
        heard = self.listen_as_jedis(second, source)
        idle = self.enterContext(Line(first, source))

        def change_cut(verb):
            for host in 0, 2, 3:
                run(*network.at(1, "ip", "route", verb, "blackhole", address_of(host)))
        change_cut("add")
        self.assertIn(second, heard)
        # Lettuce asks again when it loses its connection, and only its first sentinel.
        self.assertRaises(ConnectionError, idle.read)
        wait_for("the other master", lambda: self.agreed(gateways, source) == second)
        wait_for("a write", lambda: self.say(second, source, "SET k v") == "OK")

        late = self.enterContext(Line(first, source))
        with self.assertRaises(ConnectionError):
            wait_for("a late client to be disconnected", lambda: not late("GET k"))
        change_cut("delete")
        wait_for("the return", lambda: self.agreed(gateways, source) == first)


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
