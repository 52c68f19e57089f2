#!/usr/bin/python3 -B
"""Volumes across recoveries of the configuration store: lost data stays an error,
and intact data stays readable.

  loss_mark_test.py WHALE [TEST...]

With WHALE_LAST_RELEASE, the path of the last release's `whale`, that release
suffers the loss, and the cluster is upgraded afterwards.
"""
import os
import random
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, SERVERS, SHORT_LEASE, wait_for  # noqa: E402

FIRST = os.environ.pop("WHALE_LAST_RELEASE", WHALE)
IMAGE = random.Random(1).randbytes(64 << 10)


class LossMarkTest(TestCase):

    def setUp(self):
        self.cluster = self.new_cluster(shards=2)
        self.cluster.lease = SHORT_LEASE  # each recovery waits for it
        self.cluster.start(whale=FIRST)
        self.cluster.wait_until_served_by(*SERVERS)

    def create(self, name):
        (self.directory / "image").write_bytes(IMAGE)
        self.cluster.tool("volume", "import", name, self.directory / "image", whale=FIRST)

    def exported(self, name, whale):
        """Returns the bytes, or the error's text."""
        path = self.directory / "export"
        path.unlink(missing_ok=True)
        result = self.cluster.tool("volume", "export", name, path, code=None, whale=whale)
        return path.read_bytes() if result.returncode == 0 else result.stderr.decode()

    def lose_shard_1(self):
        """It waits for server 3, and the operator gives it up."""
        self.cluster.tool("admin", "set-policy", "--min-replicas", 3, "--shards", 1)
        self.cluster.kill(3)
        wait_for("the loss", lambda: self.cluster.tool(
            "admin", "declare-lost", 1, "--discard-remains", "--confirm",
            code=None).returncode == 0)
        self.cluster.start(3, whale=FIRST)
        self.cluster.tool("admin", "set-policy", "--min-replicas", 2)
        self.cluster.wait_until_served_by(*SERVERS)

    def restart(self, member, whale=WHALE):
        self.cluster.stop(member)
        self.cluster.start(member, whale=whale)
        self.cluster.wait_until_served_by(*SERVERS)

    def recover(self, restarted=(), wiped=()):
        members = (COORDINATOR, *restarted, *wiped)
        self.cluster.kill(*members)
        for member in (COORDINATOR, *wiped):
            self.cluster.wipe(member)
        self.cluster.start(*members)
        wait_for("all servers", lambda: len(self.cluster.status().get("servers", [])) == 3)
        if len(wiped) > 1:
            self.assertIn(b"volume export", self.cluster.tool("admin", "recover").stdout)
            self.assertIn(b"volume export",
                          self.cluster.tool("admin", "recover", "--confirm", code=2).stderr)
        self.cluster.tool("admin", "recover", "--confirm", "--accept-loss")
        self.cluster.wait_until_served_by(*SERVERS)

    def test_volume_returns_after_a_loss_that_took_nothing(self):
        if FIRST != WHALE:
            self.skipTest("it has no upgrade")
        self.create("disk")
        # With one mirror, the last values could still be on their way to the survivor.
        self.cluster.tool("admin", "set-policy", "--mirrors", 2, "--wait")
        self.cluster.wait_until_served_by(*SERVERS)
        self.recover(wiped=[2, 3])
        for piped, says in (b"", b"only 0 of"), (b"x" * 600, b"only from a file"):
            self.assertIn(says, self.cluster.tool("volume", "import", "disk", "-", "--size", 700,
                                                  "--replace", stdin=piped, code=2).stderr)
        saved = self.directory / "saved"
        done = self.cluster.tool("volume", "export", "disk", saved, "--accept-loss", "--json")
        self.assertIn(b"may be torn: the last writes", done.stderr)
        self.assertIn(b'"lost":true', done.stdout)
        self.assertIn("--accept-loss` before any restore", self.exported("disk", WHALE))
        self.cluster.tool("volume", "import", "disk", saved, "--replace")
        self.assertEqual(self.exported("disk", WHALE), IMAGE)

    def test_mark_stays_as_it_was(self):
        names = [f"before{i}" for i in range(6)]
        for name in names:
            self.create(name)
        self.lose_shard_1()
        self.create("after")

        def check():
            for whale in {FIRST, WHALE}:
                self.assertEqual(self.exported("after", whale), IMAGE)
                for name in names:
                    self.assertIsInstance(self.exported(name, whale), str)

        if FIRST != WHALE:
            for member in (COORDINATOR, *SERVERS):
                self.restart(member)
                check()
        self.recover(wiped=[1])
        check()
        self.cluster.tool("admin", "raise-version")
        version = self.cluster.status()["cluster_version"]
        wait_for("the pools", lambda: all(
            server["pool_version"] == version for server in self.cluster.status()["servers"]))
        self.recover(restarted=SERVERS)
        check()


if __name__ == "__main__":
    unittest.main()
