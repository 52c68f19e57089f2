#!/usr/bin/python3 -B
"""Tokens are added and removed while programs use the cluster.

  token_changes_test.py WHALE [unittest's arguments]
"""
import signal
import sys
import threading
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import (COORDINATOR, DEADLINE_SECONDS, SERVERS, import_sdk,  # noqa: E402
                             wait_for)

whale = import_sdk(WHALE)


def token(name):
    return f"{name}-token-of-this-test"


class TokenChangesTest(TestCase):
    in_memory = True

    def write(self, name, text):
        (self.directory / "next").write_text(text)
        return str((self.directory / "next").replace(self.directory / name))

    def list_tokens(self, **changes):
        self.roles = {name: role for name, role in (self.roles | changes).items() if role}
        return self.write("tokens", "".join(
            f"{role} {token(name)}\n" for name, role in self.roles.items()))

    def start(self, *coordinator_flags):
        self.roles = {"admin": "admin", "server": "server", "old": "read-write",
                      "kept": "read-write"}
        cluster = self.cluster = self.new_cluster()
        cluster.coordinator_flags += ["--tokens", self.list_tokens(), *coordinator_flags]
        cluster.server_flags += ["--token-file", self.write("server", token("server")),
                                 "--pool-bytes", "144MiB"]
        cluster.client_flags += ["--token-file", self.write("admin", token("admin"))]
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)

    def connect(self, name="", **options):
        def attempt():
            try:
                return [whale.connect(self.cluster.address, **{
                    "timeout": DEADLINE_SECONDS, **({"token": token(name)} if name else {}),
                    **options})]
            except whale.Unauthenticated:
                return None
        return self.enterContext(wait_for("the token to be known", attempt)[0])

    def await_refusal(self, client):
        def is_refused():
            try:
                client.get("key", timeout=1)
            except whale.Error as error:
                return "token is not known" in str(error)
            return False
        wait_for("the end of the access", is_refused)

    def test_removal_ends_open_connections_and_no_call_of_other_tokens(self):
        self.start()
        path = self.write("application", token("old"))
        revoked, idle, rotated = self.connect("old"), self.connect("kept"), self.connect(
            token_file=path)
        idle.put("key", "idle")
        watch, done, sums, seen = rotated.watch("sum"), threading.Event(), [], []

        def count():
            while not done.wait(0.01):
                sums.append(rotated.increment("sum"))
                seen.append(int(watch.next(DEADLINE_SECONDS).value))

        # The log has one line for all changes of a second.
        def await_reloads(times):
            wait_for("the new list",
                     lambda: self.cluster.log(COORDINATOR).count("tokens reloaded") >= times)

        def count_on():
            before = len(seen)
            wait_for("further increments", lambda: len(seen) > before + 10)
        counter = threading.Thread(target=count)
        counter.start()
        self.addCleanup(counter.join)
        self.addCleanup(done.set)

        self.list_tokens(new="read-write")
        self.connect("new")
        await_reloads(1)
        count_on()

        self.write("application", token("new"))
        revoked.put("key", "revoked")
        self.list_tokens(old=None)
        await_reloads(2)

        self.cluster.kill(COORDINATOR)
        self.cluster.start(COORDINATOR)
        self.await_refusal(revoked)
        with self.assertRaises(whale.Error):
            revoked.put("key", "too late", timeout=1)

        self.assertEqual(idle.get("key"), b"revoked")
        idle.put("key", "idle")
        count_on()
        done.set()
        counter.join()
        self.assertEqual(sums, list(range(1, len(sums) + 1)))
        self.assertEqual(seen, sums)

    def test_removed_token_of_the_servers_delays_a_revocation(self):
        self.start("--key-life", "1s")
        revoked = self.connect("old")
        revoked.put("key", "value")
        # The next key is overdue when the coordinator finds the new list.
        coordinator = self.cluster.processes[COORDINATOR]
        coordinator.send_signal(signal.SIGSTOP)
        self.list_tokens(server=None, old=None)
        time.sleep(1.5)
        coordinator.send_signal(signal.SIGCONT)
        wait_for("the verdict",
                 lambda: self.cluster.status()["verdict"]["cause"] == "token_removed")
        self.assertIn("all revocations wait", str(self.cluster.status()["warnings"]))
        # This outlives several keys.
        kept = self.connect("kept")
        kept.put("clock", "", ttl=4)
        wait_for("the expiry", lambda: kept.get("clock") is None)
        self.assertEqual(self.cluster.status()["verdict"]["cause"], "token_removed")
        self.assertNotIn("token is not known", "".join(map(self.cluster.log, SERVERS)))
        self.list_tokens(server="server")
        self.await_refusal(revoked)

    def test_new_token_reads_only_changes_after_it_came(self):
        self.start()
        old = self.connect("old")
        early, position = old.watch().position, old.read_changes(0).next
        old.put("password", "secret")
        old.put("password", "see the vault")
        caught_up = old.watch().position
        self.list_tokens(new="read-only")
        new = self.connect("new")
        old.put("later", "value")

        def check():
            with self.assertRaises(whale.OutOfRange):
                new.read_changes(0, position, follows_splits=True)
            with self.assertRaisesRegex(whale.OutOfRange, "older than this client's token"):
                new.watch(position=early).next(DEADLINE_SECONDS)
            self.assertEqual(new.watch(position=caught_up).next(DEADLINE_SECONDS).key, b"later")
            self.assertEqual(old.watch(position=early).next(DEADLINE_SECONDS).value, b"secret")

        check()
        self.cluster.stop_all()
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        check()

    def test_watch_of_a_new_token_follows_a_split(self):
        self.start()
        self.list_tokens(new="read-write")
        new = self.connect("new")
        watch = new.watch()
        self.cluster.tool("admin", "split", "--shards", 2, "--end-atomicity", "--wait")
        self.cluster.wait_until_served_by(*SERVERS)
        keys = {b"key%d" % number for number in range(20)}
        for key in keys:
            new.put(key, "value")
        self.assertEqual({watch.next(DEADLINE_SECONDS).key for _ in keys}, keys)

    def test_token_file_is_checked_when_the_client_connects(self):
        for options, cause in (({"token_file": "/nowhere/app.token"}, "/nowhere/app.token"),
                               ({"token_file": token("old")}, r"token-file \*\*\*"),
                               ({"token_file": "file", "token": "token"}, "leave one of them out")):
            with self.assertRaisesRegex(whale.InvalidArgument, cause):
                whale.connect(self.new_cluster().address, **options)


if __name__ == "__main__":
    unittest.main()
