#!/usr/bin/python3 -B
"""Clients that were idle continue without a coordinator, and calls have their own timeouts.

  idle_clients_test.py WHALE [unittest's arguments]

Only a call shows what a client knows, and it also ends the idleness. So a test is repeated
with a longer idle time until the background has had its turn.

$OLD_WHALE names the program of an earlier release, whose library the idle programs then use.
"""
import asyncio
import os
import sys
import time
import unittest
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import (COORDINATOR, SERVERS, growing_timeouts, import_sdk,  # noqa: E402
                             wait_for)

whale = import_sdk(WHALE)
TOKENS = {name: f"{name}-token-of-this-test" for name in ("admin", "server", "kept", "revoked")}
PATIENCE = 60
# The children end with their parent, which closes the pipe.
IDLE_PROGRAMS = """
import ctypes, os, signal, sys
library = ctypes.CDLL(sys.argv[1])
pipe, parent = os.pipe()
for _ in range(int(sys.argv[3])):
    if os.fork() == 0:
        os.close(parent)
        words = (ctypes.c_char_p * 5)(b"cluster", sys.argv[2].encode(), b"timeout", b"60s", None)
        os.write(1, b"-" if library.whale_connect(words, ctypes.byref(ctypes.c_void_p())) else b"+")
        os.read(pipe, 1)
        os._exit(0)
signal.pause()
"""


class IdleClientsTest(TestCase):
    in_memory = True

    def accept(self, *applications):
        lines = [f"admin {TOKENS['admin']}", f"server {TOKENS['server']}",
                 *(f"read-write {TOKENS[name]}" for name in applications)]
        (self.directory / "next").write_text("\n".join(lines) + "\n")
        (self.directory / "next").replace(self.directory / "tokens")

    def start(self, *flags):
        for name, token in TOKENS.items():
            (self.directory / name).write_text(token)
        self.accept("kept", "revoked")
        cluster = self.cluster = self.new_cluster()
        cluster.coordinator_flags += ["--replicas", "1", "--tokens", self.directory / "tokens",
                                      *flags]
        cluster.server_flags += ["--token-file", self.directory / "server"]
        cluster.client_flags += ["--token-file", self.directory / "admin"]
        cluster.start(COORDINATOR, 1)
        cluster.wait_until_served_by(1)

    def connect(self, name="kept"):
        return self.enterContext(
            whale.connect(self.cluster.address, token=TOKENS[name], timeout=PATIENCE))

    def survive(self, while_idle):
        """Two clients of the SDK, and the gateway's client for a token, miss `while_idle`."""
        self.cluster.start_gateway(PORT + 1, "--token-file", self.directory / "admin")
        gateway = self.enterContext(redis.Redis("127.0.0.1", PORT + 1, password=TOKENS["kept"]))
        writes = [self.connect().put, self.connect().put, gateway.set]

        def is_served(write):
            try:
                return write("key", "value")
            except redis.RedisError:
                return False

        for seconds in growing_timeouts(2):
            for write in writes:
                wait_for("a write", lambda write=write: is_served(write))
            while_idle()
            time.sleep(seconds)
            self.cluster.kill(COORDINATOR)
            try:
                for write in writes[:2]:
                    write("key", "value", timeout=seconds)
                gateway.set("key", "value")
                return
            except (whale.Error, redis.RedisError) as error:
                print(f"after {seconds} s: {error}", file=sys.stderr)
            self.cluster.start(COORDINATOR)

    def test_server_restarts_while_clients_are_idle(self):
        self.start()

        def restart():
            self.cluster.stop(1)
            self.cluster.start(1)
            self.cluster.wait_until_served_by(1)
        self.survive(restart)

    def test_read_of_changes_does_not_outwait_its_timeout_behind_another(self):
        self.start()

        async def read():
            from whale import aio
            async with aio.connect(self.cluster.address, token=TOKENS["kept"],
                                   timeout=PATIENCE) as client:
                await client.read_changes(0)
                self.cluster.pause(1)
                patient = client.read_changes(0)
                with self.assertRaisesRegex(whale.DeadlineExceeded, "one read_changes at a time"):
                    await client.read_changes(0, timeout=0.05)
                self.assertFalse(patient.done())
                self.cluster.resume(1)
                await patient

            options = {"cluster": self.cluster.address, "token": TOKENS["kept"]}
            for more in {}, {"timeout": "1m30.5s"}, {"timeout": "1d"}:
                async with aio.connect_with({**options, **more}) as client:
                    await client.read_changes(0)
        asyncio.run(read())

    def end_all_tickets(self):
        for _ in range(2):
            self.cluster.tool("admin", "rotate-key")

    def test_tickets_end_while_clients_are_idle(self):
        self.start("--key-life", "10s")
        self.survive(self.end_all_tickets)

    def test_idle_client_of_a_revoked_token_loses_its_access(self):
        self.start("--key-life", "10s")
        kept, revoked = self.connect(), self.connect("revoked")
        revoked.put("key", "value")
        self.accept("kept")
        wait_for("the revocation", lambda: "tokens reloaded" in self.cluster.log(COORDINATOR))
        self.end_all_tickets()

        def is_refused():
            kept.get("key")
            try:
                revoked.get("key", timeout=1)
            except whale.Error as error:
                return isinstance(error, whale.Unauthenticated)
            return False
        wait_for("the refusal", is_refused)

    def test_clients_of_one_token_share_one_thread(self):
        self.start()
        self.connect()
        threads = len(os.listdir("/proc/self/task"))
        for _ in range(30):
            self.connect()
        # gRPC may add a few threads of its own.
        self.assertLess(len(os.listdir("/proc/self/task")), threads + 15)

    def test_calls_end_at_their_own_timeouts_and_name_the_coordinator(self):
        self.start()
        client = self.connect()
        client.put("key", "value", timeout=float("inf"))
        with self.assertRaisesRegex(whale.Unavailable, "within 0 ms, nothing happened"):
            client.put("key", "too late", timeout=0)
        self.assertEqual(client.get("key", timeout=PATIENCE), b"value")

        calls = [("get", "key"), ("get_entry", "key"), ("read", "key"), ("observe", "key"),
                 ("get_many", ["key"]), ("get_many", ["a", "b"]), ("put", "key", "value"),
                 ("delete", "key"), ("compare_and_put", "key", 1, "value"),
                 ("delete_if", "key", 1), ("set_ttl", "key", 5), ("increment", "key"),
                 ("append", "key", "x"), ("write", whale.Put("key", "value")),
                 ("commit", [whale.Delete("key")]), ("scan_page",), ("list_keys",),
                 ("count_keys",), ("read_changes", 0), ("transact", lambda t: t.get("key"))]

        async def fail_in_a_loop():
            from whale import aio
            async with aio.connect(self.cluster.address, token=TOKENS["kept"],
                                   timeout=PATIENCE) as other:
                await other.read_changes(0)  # opens its second connection
                self.cluster.kill(COORDINATOR, 1)
                for name, *arguments in calls:
                    with self.subTest(name), self.assertRaisesRegex(whale.Error, "within 20 ms"):
                        await getattr(other, name)(*arguments, timeout=0.02)
        asyncio.run(fail_in_a_loop())
        for name, *arguments in [*calls, ("keys",), ("keys", "k"), ("scan",)]:
            with self.subTest(name), self.assertRaisesRegex(whale.Error, "within 20 ms"):
                list(getattr(client, name)(*arguments, timeout=0.02))
        # A healthy coordinator may hold a request for 500 ms, so only a longer call blames it.
        with self.assertRaisesRegex(whale.Unavailable, "no coordinator replies"):
            client.get("key", timeout=2)


class IdleProgramsTest(TestCase):
    """Each program is a process of its own, so it has its own background refresh."""

    in_memory = True

    def start_programs(self, cluster, count):
        library = Path(os.environ.get("OLD_WHALE", WHALE)).parents[1] / "client/c/libwhale.so.0"
        self.children.launch("programs", sys.executable, "-c", IDLE_PROGRAMS, library,
                             cluster.address, count)
        self.children.wait_for("the programs", lambda: self.children.log("programs") == "+" * count)

    def test_they_keep_no_server_or_operator_out(self):
        cluster = self.serving_cluster()
        self.start_programs(cluster, 40)
        cluster.stop(3, COORDINATOR)
        cluster.prefix = ["prlimit", "--nofile=64"]
        cluster.start(COORDINATOR)
        cluster.prefix = []
        wait_for("the programs", lambda: "limit of 64 open files" in cluster.log(COORDINATOR))
        cluster.start(3)
        cluster.wait_until_served_by(*SERVERS)
        cluster.tool("put", "key", "value")


if __name__ == "__main__":
    unittest.main()
