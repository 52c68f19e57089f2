#!/usr/bin/python3 -B
"""Two coordinators on etcd: a revocation reaches both, and a copy of their store restores it.

  revocation_test.py WHALE [unittest's arguments]
"""
import hashlib
import shutil
import sys
import unittest
from pathlib import Path

import grpc
import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, DEADLINE_SECONDS, run, wait_for  # noqa: E402
from support.peers import Etcd  # noqa: E402

STANDBY_PORT, GATEWAY_PORT, ETCD_PORT = PORT + 1, PORT + 2, PORT + 20
TOKENS = {role: f"{role}-token-of-this-test"
          for role in ("admin", "read-only", "read-write", "server")}
LINES = "".join(f"{role} {token}\n" for role, token in TOKENS.items())


def without(role: str) -> str:
    return LINES.replace(f"{role} {TOKENS[role]}\n", "")


def ask(connection: redis.Connection, *command: str) -> str:
    """Returns the reply, or the text of the error."""
    connection.send_command(*command)
    try:
        return str(connection.read_response().decode())
    except redis.RedisError as error:
        return str(error)


def raw_reply(method: str, role: str) -> bytes:
    with grpc.insecure_channel(f"127.0.0.1:{PORT}", [("grpc.enable_http_proxy", 0)]) as channel:
        return bytes(channel.unary_unary(f"/whale.proto.Cluster/{method}")(
            b"", DEADLINE_SECONDS, [("authorization", f"Bearer {TOKENS[role]}")]))


class SharedStore(TestCase):
    in_memory = True

    def write(self, name: str, text: str) -> str:
        (self.directory / "next").write_text(text)
        return str((self.directory / "next").replace(self.directory / name))

    def setUp(self) -> None:
        self.etcd = self.enterContext(Etcd(self.directory, ETCD_PORT))
        self.files = {role: self.write(role, token) for role, token in TOKENS.items()}
        cluster = self.cluster = self.new_cluster()
        cluster.store = self.etcd.store
        cluster.address += f",127.0.0.1:{STANDBY_PORT}"
        cluster.coordinator_flags += ["--replicas", "1", "--tokens", self.write("first", LINES)]
        cluster.server_flags += ["--token-file", self.files["server"]]
        cluster.client_flags += ["--token-file", self.files["admin"]]
        cluster.start(COORDINATOR, 1)
        cluster.wait_until_served_by(1)

    def await_difference(self, differ: bool) -> None:
        status = wait_for(f"tokens_differ to be {differ}", lambda: (
            found := self.cluster.status()).get("tokens_differ") == differ and found)
        warning = f"127.0.0.1:{PORT} and 127.0.0.1:{STANDBY_PORT} accept different tokens"
        self.assertEqual(any(warning in text for text in status["warnings"]), differ)
        self.assertNotIn("token-of-this-test", str(status))

    def test_status_warns_of_each_difference(self) -> None:
        standby = self.cluster.spawn(
            "standby", "coordinator", "--store", self.etcd.store, "--port", STANDBY_PORT,
            "--tokens", self.write("second", LINES))
        for other in without("read-write"), without("server"):
            self.write("second", other)
            self.await_difference(True)
            self.write("second", "# the same\n" + "".join(reversed(LINES.splitlines(True))))
            self.await_difference(False)
        self.write("second", LINES.replace("read-only ", "admin "))
        self.await_difference(True)
        # Either may lead on a busy machine. Without the second, the first one does.
        standby.terminate()
        self.await_difference(False)

        digest = hashlib.sha256(LINES.encode()).digest()[:8]
        self.assertIn(digest, raw_reply("GetLeader", "server"))
        self.assertNotIn(digest, raw_reply("GetLeader", "read-write"))
        self.assertNotIn(digest, raw_reply("GetStatus", "read-only"))

    def test_only_the_leader_judges_a_token(self) -> None:
        cluster, ports = self.cluster, {"first": PORT, "second": STANDBY_PORT}
        cluster.spawn("standby", "coordinator", "--store", self.etcd.store, "--port", STANDBY_PORT,
                      "--tokens", self.write("second", without("read-write")))
        self.write("first", without("read-only"))
        wait_for("the revocation", lambda: "tokens reloaded" in cluster.log(COORDINATOR))
        self.await_difference(True)
        tokens = {"first": self.files["read-write"], "second": self.files["read-only"],
                  "nobody": self.write("wrong", "token-that-no-list-has")}

        def is_accepted(port: int, token: str) -> bool:
            done = run(WHALE, "status", "--cluster", f"127.0.0.1:{port}", "--timeout", "1h",
                       "--token-file", token, code=None)
            self.assertEqual(b"token is not known" in done.stderr, done.returncode != 0)
            return done.returncode == 0

        # Either may lead on a busy machine, and that may change meanwhile.
        def all_follow_the_leader() -> bool:
            leader, = (one["address"] for one in cluster.status()["coordinators"] if one["leads"])
            return all(is_accepted(port, token) == (leader == f"127.0.0.1:{ports.get(owner)}")
                       for owner, token in tokens.items() for port in ports.values())
        wait_for("the leader's word at both coordinators", all_follow_the_leader)

    def test_wrong_token_waits_for_no_election(self) -> None:
        self.etcd.close()
        wrong = self.write("wrong", "token-that-no-list-has")

        def error_of(addresses: str, timeout: str) -> bytes:
            return run(WHALE, "status", "--cluster", addresses, "--timeout", timeout,
                       "--token-file", wrong, code=2).stderr

        # One of two does not decide: the other may know the token.
        wait_for("a standby without a leader",
                 lambda: b"nobody leads yet; also" in error_of(self.cluster.address, "2s"))
        error = error_of(f"127.0.0.1:{PORT}", "1h")
        self.assertIn(b"token is not known", error)
        self.assertNotIn(b"stands by", error)
        error = run(WHALE, "admin", "balance", "--cluster", f"127.0.0.1:{PORT}", "--timeout", "1h",
                    "--token-file", self.write("reader", TOKENS["read-only"]), code=2).stderr
        self.assertIn(b"needs the role", error)
        self.assertNotIn(b"stands by", error)

    def test_open_connections_of_a_revoked_token_end(self) -> None:
        cluster = self.cluster
        # A request without a ticket waits for this time. So the others need retries.
        cluster.start_gateway(GATEWAY_PORT, "--timeout", "3s")
        revoked, kept = (redis.Connection("127.0.0.1", GATEWAY_PORT) for _ in range(2))
        for connection, role in (revoked, "read-write"), (kept, "read-only"):
            self.addCleanup(connection.disconnect)
            wait_for("the login", lambda: ask(connection, "AUTH", TOKENS[role]) == "OK")
        wait_for("a write", lambda: ask(revoked, "SET", "key", "old") == "OK")

        self.write("first", without("read-write"))
        wait_for("the revocation", lambda: "tokens reloaded" in cluster.log(COORDINATOR))
        wait_for("the refusal", lambda: "token is not known" in ask(revoked, "GET", "key"))
        self.assertNotEqual(ask(revoked, "SET", "key", "new"), "OK")
        wait_for("the other token's read", lambda: ask(kept, "GET", "key") == "old")

    def test_saved_store_returns_into_an_empty_etcd(self) -> None:
        cluster, copy = self.cluster, self.directory / "copy"
        config = "--config", self.write("whale.toml", f'[coordinator]\nstore = "{cluster.store}"')
        cluster.tool("put", "key", "value")
        run(WHALE, "admin", "save-store", *config, copy)
        self.assertEqual(copy.stat().st_mode & 0o777, 0o600)
        Path(config[1]).chmod(0o644)
        self.assertIn(b"not a private file",
                      run(WHALE, "admin", "save-store", *config, config[1], code=2).stderr)
        # A scheduled copy is usually older than the newest ticket key.
        cluster.tool("admin", "rotate-key")
        cluster.stop(COORDINATOR)
        self.etcd.close()
        self.enterContext(Etcd(self.directory / "new", ETCD_PORT))
        self.assertIn(b"is empty", run(WHALE, "admin", "save-store", *config, copy, code=2).stderr)
        run(WHALE, "admin", "restore-store", *config, copy)
        cluster.start(COORDINATOR)
        cluster.wait_until_served_by(1)
        self.assertEqual(cluster.tool("get", "key").stdout.strip(), b"value")
        cluster.tool("put", "key", "later")


if __name__ == "__main__":
    if shutil.which("etcd") is None:
        print("skipped: needs etcd")
        sys.exit(77)
    unittest.main()
