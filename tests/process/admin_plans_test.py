#!/usr/bin/python3 -B
"""The exit codes, replies and warnings of `whale admin` say what has happened.

  admin_plans_test.py WHALE [TEST...]
"""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, run, wait_for  # noqa: E402


class AdminPlansTest(TestCase):

    def start(self, shards=1):
        self.cluster = self.new_cluster(shards=shards)
        self.cluster.start()
        self.cluster.wait_until_served_by(1, 2, 3)

    def admin(self, *words, code=0):
        """Returns all that the command has printed."""
        result = self.cluster.tool("admin", *words, code=code)
        return (result.stdout + result.stderr).decode()

    def waiting(self, *words):
        command = self.cluster.spawn("wait", "admin", *words, "--wait", "--interval", "20ms")
        wait_for("the request", lambda: "to come" in self.cluster.log("wait"))
        return command

    def test_server_stands_in_and_an_undone_plan_fails(self):
        self.start()
        command = self.waiting("replace-server", 3, 4)
        self.cluster.stop(3)
        self.cluster.start(3)
        wait_for("server 3", lambda: [
            replica["server"] for replica in self.cluster.status()["shards"][0]["replicas"]
            if replica["state"] == "active"].count(3) == 1 and self.cluster.status()["all_active"])
        self.assertIsNone(command.poll())
        self.admin("add-server", 3)
        self.assertEqual(command.wait(120), 2)
        self.assertIn("server 3 is in service", self.cluster.log("wait"))

    def test_drain_is_not_done_by_an_empty_store(self):
        self.start()
        self.admin("add-server", 4)
        command = self.waiting("drain", 3)
        self.assertIn("server 3 is being drained", self.admin("drain", 3))
        status = self.cluster.status()
        self.assertEqual((status["draining"], status["drained"]), ([3], []))
        self.cluster.kill(COORDINATOR)
        self.cluster.wipe(COORDINATOR)
        self.cluster.start(COORDINATOR)
        wait_for("all servers", lambda: len(self.cluster.status().get("servers", [])) == 3)
        self.admin("recover", "--confirm")
        self.assertEqual(command.wait(120), 2)
        self.assertNotIn("done\n", self.cluster.log("wait"))

    def test_policy_of_one_shard_while_another_waits(self):
        self.start(shards=2)
        self.admin("set-policy", "--min-replicas", 3, "--shards", 0)
        self.cluster.kill(3)
        wait_for("shard 1 to go on", lambda: [
            (shard["active"], len(shard["replicas"]))
            for shard in self.cluster.status()["shards"]] == [(False, 3), (True, 2)])
        self.assertRegex(self.admin("set-policy", "--shards", 1, "--mirrors", 0, "--wait"),
                         "^the policy is in force\ndone\nthe change applies to shard 1\n"
                         "whale: warning: durability is lower.*\n$")
        late = run(WHALE, "admin", "set-policy", "--shards", 0, "--mirrors", 0,
                   "--timeout", "2s", "--cluster", self.cluster.address, code=2)
        self.assertNotIn(b"is in force", late.stdout)
        unknown = run(WHALE, "admin", "declare-lost", 0, "--timeout", "1s",
                      "--cluster", self.cluster.address, code=2)
        self.assertNotIn(b"lacks no values", unknown.stdout)

    def test_each_flag_takes_effect_or_is_named(self):
        self.start(shards=2)
        for flags, why in ((["--if-epoch", 999, "--mirrors", 0], "is for epoch 999"),
                           (["--shards", "", "--mirrors", 0], "the list is empty"),
                           (["--copy-bytes-per-second", 0], "cannot be 0"),
                           (["--window-bytes", 0], "cannot be 0"),
                           (["--lease", "0s"], "--lease")):
            self.assertIn(why, self.admin("set-policy", *flags, code=2))
        self.admin("set-policy", "--shards", 0, "--shards", 1, "--window-bytes", "1MiB")
        self.assertEqual([(shard["policy"]["mirrors"], shard["policy"]["window_bytes"])
                          for shard in self.cluster.status()["shards"]], [(1, 1 << 20)] * 2)

        for flag, *words in (
                ("--json", "admin", "add-server", 1),
                ("--wait", "admin", "add-server", 4, "--dry-run"),
                ("--interval=1s", "admin", "balance"),
                ("--end-old-clients", "admin", "split", "--cancel"),
                ("--end-atomicity", "admin", "split", "--cancel"),
                ("--json", "status", "--wait-whole"),
                ("--watch", "status", "--wait-whole"),
                ("--interval=1s", "status")):
            self.assertIn(f"warning: {flag.partition('=')[0]} has no effect".encode(),
                          self.cluster.tool(*words, flag).stderr)
            self.assertEqual(self.cluster.tool(*words).stderr, b"")

        self.cluster.stop(COORDINATOR)
        self.cluster.coordinator_flags += ["--lease", "3s", "--mirrors", "1"]
        self.cluster.start(COORDINATOR)
        wait_for("a warning", lambda: "--lease has no effect" in self.cluster.log(COORDINATOR))
        self.assertNotIn("--mirrors", self.cluster.log(COORDINATOR))


if __name__ == "__main__":
    unittest.main()
