#!/usr/bin/python3
"""How the gateway admits and refuses clients: no client delays the others, clients leave the
gateway its descriptors, and each refusal is logged.

  redis_admission_test.py WHALE [TEST...]
"""
import contextlib
import os
import re
import select
import signal
import socket
import ssl
import struct
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import COORDINATOR, ROOT, SERVERS  # noqa: E402
from support.native import compiled  # noqa: E402
from support.peers import tls_flags  # noqa: E402
from support.processes import DEADLINE_SECONDS, http_get, pause, run, wait_for  # noqa: E402

REDIS, HTTP = PORT + 1, PORT + 2
FULL = b"-ERR max number of clients reached\r\n"
TOKENS = [f"{i:02d}" * 16 for i in range(17)]
LOGIN = f"AUTH {TOKENS[0]}"


def say(connection, line):
    connection.sendall(line.encode() + b"\r\n")
    return connection.recv(4096)


class AdmissionTest(TestCase):
    def connect(self, user=None, port=REDIS):
        connection = self.enterContext(socket.socket())
        connection.settimeout(DEADLINE_SECONDS)
        if user is not None:
            os.fchown(connection.fileno(), user, user)
        connection.connect(("127.0.0.1", port))
        return connection

    def connect_with_tls(self, max_version=ssl.TLSVersion.TLSv1_3, port=REDIS):
        context = ssl.create_default_context(cafile=self.access / "ca.pem")
        context.load_cert_chain(self.access / "cert.pem", self.access / "key.pem")
        context.maximum_version = max_version
        return self.enterContext(
            context.wrap_socket(self.connect(port=port), server_hostname="localhost"))

    def secure_cluster(self):
        self.access = self.directory / "access"
        run(ROOT / "deploy/make_access.sh", self.access, "localhost")
        with open(self.access / "tokens", "a") as tokens:
            tokens.writelines(f"read-write {token}\n" for token in TOKENS)
        cluster = self.new_cluster()
        cluster.use_tls(self.access)
        cluster.use_tcp()
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        self.secure = (*tls_flags(self.access), "--tls",
                       "--token-file", self.access / "read-write.token")
        return cluster

    def start_gateway(self, cluster, *flags, prefix=()):
        cluster.prefix = list(prefix)
        gateway = cluster.start_gateway(REDIS, "--timeout", "60s", *flags)
        cluster.prefix = []
        self.log = lambda: cluster.log(f"gateway-{REDIS}")
        wait_for("the gateway", lambda: "serving" in self.log())
        return gateway

    def test_reset_connections_cost_no_table_of_sockets(self):
        gateway = self.start_gateway(self.serving_cluster())

        def bytes_read():
            return int(Path(f"/proc/{gateway.pid}/io").read_text().split()[1])
        for _ in range(200):  # they make the table long
            self.connect()
        self.assertEqual(say(self.connect(), "PING"), b"+PONG\r\n")
        table_bytes, before = len(Path("/proc/net/tcp").read_bytes()), bytes_read()
        pause(gateway.pid)
        for _ in range(40):
            with self.connect() as connection:
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        gateway.send_signal(signal.SIGCONT)
        self.assertEqual(say(self.connect(), "PING"), b"+PONG\r\n")
        self.assertLess(bytes_read() - before, table_bytes)
        self.assertNotRegex(self.log(), r"(?<!several_groups=)refused")

    @unittest.skipUnless(os.geteuid() == 0, "needs root, to connect as other users")
    def test_hung_user_database_delays_only_those_who_need_it(self):
        preload = compiled("hung_users", "-shared", "-fPIC")
        self.start_gateway(self.serving_cluster(), "--socket-group", "nogroup", prefix=(
            "env", f"LD_PRELOAD={preload}", "ASAN_OPTIONS=verify_asan_link_order=0"))
        member, stranger = (int(run("id", "-u", name).stdout) for name in ("nobody", "daemon"))
        wait_for("the member", lambda: say(self.connect(member), "PING") == b"+PONG\r\n")
        wait_for("the refusal", lambda: re.match(rb"-NOPERM .* not user daemon",
                                                 self.connect(stranger).recv(4096)))
        wait_for("its line", lambda: re.search("refused.* not user daemon", self.log()))

        # Each of them is awaited for half a second.
        waiting = [self.connect(50000 + i) for i in range(2 * DEADLINE_SECONDS)]
        self.assertEqual(say(self.connect(), "PING"), b"+PONG\r\n")
        self.assertEqual(select.select(waiting[-1:], [], [], 0)[0], [])
        self.assertRegex(waiting[0].recv(4096), b"^-NOPERM .*has not told the groups")

    def test_clients_leave_the_gateway_its_descriptors(self):
        cluster = self.new_cluster()
        cluster.use_tcp()
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        self.start_gateway(cluster, "--metrics-port", HTTP, prefix=("prlimit", "--nofile=256:256"))
        fitting = int(re.search(r"limit of 256 open files fits (\d+) clients", self.log())[1])
        self.assertGreater(fitting, 100)
        clients = [self.connect() for _ in range(300)]
        self.assertEqual([say(client, "PING") for client in clients[:fitting]],
                         [b"+PONG\r\n"] * fitting)
        self.assertEqual({client.recv(4096) for client in clients[fitting:]}, {FULL})
        self.assertIn(f"maxclients:{fitting}\r\n".encode(), say(clients[0], "INFO clients"))
        self.assertEqual(http_get(HTTP, "/healthz"), "ok\n")
        wait_for("a line", lambda: "max number of clients reached" in self.log())
        self.assertLess(self.log().count("max number of clients reached"), 20)

        for server in SERVERS:
            cluster.stop(server)
            cluster.start(server)
            cluster.wait_until_served_by(*SERVERS)
        self.assertEqual(say(clients[0], "INCR visits"), b":1\r\n")

    def test_excess_client_gets_its_error_with_tls_too(self):
        self.start_gateway(self.secure_cluster(), *self.secure, "--max-clients", 1)

        def reply_to_next():
            with contextlib.suppress(OSError), self.connect_with_tls() as connection:
                return say(connection, "PING")

        def admitted():
            with contextlib.suppress(OSError):
                connection = self.connect_with_tls()
                return connection if say(connection, LOGIN) == b"+OK\r\n" else None
        first = wait_for("the first client", admitted)
        # Those that never begin a handshake are closed, too.
        for silent in [self.connect() for _ in range(50)]:
            self.assertEqual(silent.recv(4096), b"")
        self.assertEqual(wait_for("a reply", reply_to_next), FULL)
        self.assertIn(b"connected_clients:1\r\n", say(first, "INFO clients"))
        first.close()
        wait_for("the next client", admitted)

    def test_failed_handshakes_are_logged_and_probes_are_not(self):
        cluster = self.secure_cluster()
        self.start_gateway(cluster, *self.secure)
        probe = self.connect()
        self.assertEqual(say(self.connect_with_tls(), LOGIN), b"+OK\r\n")
        probe.shutdown(socket.SHUT_WR)
        while probe.recv(4096):
            pass

        def refusals():
            return re.findall(r"a client was refused.*", self.log())
        for _ in range(30):
            with self.assertRaises(OSError):
                self.connect_with_tls(ssl.TLSVersion.TLSv1_2)
        self.assertRegex(wait_for("a line", refusals)[0], r"127\.0\.0\.1:\d+: .*need TLS 1\.3")
        self.assertLess(len(refusals()), 20)
        reasons = {re.sub(r":\d+", "", line) for line in refusals()}
        self.assertEqual(len(reasons), 1, reasons)
        self.connect().sendall(b"*1\r\n$4\r\nPING\r\n")
        wait_for("a line for plaintext", lambda: re.sub(r":\d+", "", refusals()[-1]) not in reasons)

        port = re.search(r"fabric\W+\S*:(\d+)", cluster.log(1))[1]
        with self.assertRaises(OSError):
            self.connect_with_tls(ssl.TLSVersion.TLSv1_2, int(port))
        wait_for("the server's line", lambda: "a TLS handshake has failed" in cluster.log(1))

    def test_coordinator_logs_failed_handshakes(self):
        if run("pkg-config", "--max-version=1.64.99", "grpc++", code=None).returncode != 0:
            self.skipTest("this gRPC does not pass its messages on")
        cluster = self.secure_cluster()

        def lines():
            return cluster.log(COORDINATOR).count("a TLS handshake has failed")
        self.assertEqual(lines(), 0)
        for _ in range(30):
            plaintext = self.connect(port=PORT)
            with contextlib.suppress(ConnectionError):
                plaintext.sendall(b"GET / HTTP/1.1\r\n\r\n")
                while plaintext.recv(4096):
                    pass
        self.assertLess(wait_for("a line", lines), 20)

    def test_with_tokens_even_the_gateways_own_user_needs_one(self):
        group = run("id", "-gn").stdout.decode().strip()
        self.start_gateway(self.secure_cluster(), *self.secure, "--socket-group", group)
        client = self.connect_with_tls()
        for attempt in "PING", "AUTH " + "x" * 32, 'AUTH ""', "HELLO 2 AUTH default wrong":
            self.assertRegex(say(client, attempt), b"^-(NOAUTH|WRONGPASS)")
            for command in "GET key", "SET key value", "CLIENT LIST":
                self.assertRegex(say(client, command), b"^-NOAUTH")
        self.assertEqual(say(client, LOGIN), b"+OK\r\n")
        self.assertEqual(say(client, "GET key"), b"$-1\r\n")

    def test_cluster_without_tokens_makes_no_password_valid(self):
        token, tokens = self.directory / "token", self.directory / "tokens"
        token.write_text(TOKENS[0])
        tokens.write_text(f"admin {TOKENS[0]}\nserver {TOKENS[1]}\n")
        (self.directory / "server").write_text(TOKENS[1])
        cluster = self.new_cluster()
        cluster.coordinator_flags += ["--replicas", "1", "--tokens", tokens]
        cluster.server_flags += ["--token-file", self.directory / "server"]
        cluster.client_flags += ["--token-file", token]
        cluster.start(COORDINATOR, 1)
        cluster.wait_until_served_by(1)
        self.start_gateway(cluster, "--token-file", token)
        self.assertEqual(say(self.connect(), LOGIN), b"+OK\r\n")

        cluster.stop(COORDINATOR)
        del cluster.coordinator_flags[-2:]
        cluster.start(COORDINATOR)
        cluster.wait_until_served_by(1)
        client = self.connect()
        self.assertRegex(say(client, "AUTH " + "x" * 32), b"^-ERR the cluster has no tokens")
        self.assertRegex(say(client, "GET key"), b"^-NOAUTH")
        self.assertIn(b"with --tokens", cluster.tool("redis", "--port", HTTP, code=2).stderr)

    def test_sixteen_tokens_work_and_the_next_is_logged(self):
        self.start_gateway(self.secure_cluster(), *self.secure)
        replies = [say(self.connect_with_tls(), f"AUTH {token}") for token in TOKENS]
        self.assertEqual(replies[:16], [b"+OK\r\n"] * 16)
        self.assertIn(b"16 different tokens", replies[16])
        wait_for("a line", lambda: "16 different tokens" in self.log())
        self.assertNotIn(TOKENS[16], self.log())


if __name__ == "__main__":
    unittest.main()
