#!/usr/bin/python3
"""whale bench verify: each verdict on a real cluster. Ctrl-C ends the load, so no test
depends on time."""
import json
import signal
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import DEADLINE_SECONDS, SERVERS, growing_timeouts, run, wait_for  # noqa: E402

VERIFY = ("bench", "verify", "--quiet", "--json", "--keys", 2, "--max-value-bytes", "128KiB")


class VerifyTest(TestCase):
    in_memory = True

    def setUp(self):
        self.cluster = self.new_cluster()
        self.cluster.server_flags = ["--shards", "1", "--pool-bytes", "144MiB"]  # for a split
        self.cluster.use_tcp()
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)

    def start(self):
        self.verify = self.cluster.spawn("verify", *VERIFY, "--seconds", 1000, "--rate", 400,
                                         "--writers", 2, "--timeout", "60s")
        self.await_writes()

    def keys(self):
        return self.cluster.tool("list").stdout.decode().split()

    def await_writes(self):
        before = len(self.keys())
        wait_for("more keys", lambda: len(self.keys()) > before + 20)

    def finish(self, code):
        self.verify.send_signal(signal.SIGINT)
        self.assertEqual(self.verify.wait(DEADLINE_SECONDS), code, self.cluster.log("verify"))
        return json.loads(self.cluster.log("verify"))

    def test_passes_across_a_failover_and_leaves_other_keys_alone(self):
        self.cluster.tool("put", "whale.verify.mine", "kept")
        self.start()
        primary = self.cluster.status()["shards"][0]["replicas"][0]["server"]
        self.cluster.kill(primary)
        self.await_writes()
        self.cluster.start(primary)
        self.cluster.wait_until_served_by(*SERVERS)
        result = self.finish(0)
        self.assertEqual(result["verdict"], "passed")
        self.assertGreaterEqual(result["final_reads"], 2 * result["keys"])
        self.assertEqual(self.keys(), ["whale.verify.mine"])

    def test_bundles_pass_across_a_paused_backup_a_failover_and_a_split(self):
        self.verify = self.cluster.spawn(
            "verify", "bench", "verify", "--quiet", "--json", "--keys", 16, "--gets-in-flight", 24,
            "--max-value-bytes", "64KiB", "--seconds", 1000, "--rate", 2000, "--writers", 2,
            "--timeout", "60s")
        self.await_writes()
        for rank, fail, repair in ((-1, self.cluster.pause, self.cluster.resume),
                                   (0, self.cluster.kill, self.cluster.start)):
            server = self.cluster.status()["shards"][0]["replicas"][rank]["server"]
            fail(server)
            self.await_writes()
            repair(server)
            self.cluster.wait_until_served_by(*SERVERS)
        self.cluster.tool("admin", "split", "--shards", 2, "--end-atomicity", "--wait")
        self.await_writes()
        result = self.finish(0)
        self.assertEqual(result["verdict"], "passed")
        self.assertGreaterEqual(result["reads"], 24)

    def test_fails_for_a_lost_and_a_corrupt_write(self):
        self.start()
        lost, corrupt, intact, *_ = (key for key in self.keys() if "/once/" in key)
        self.cluster.tool("delete", lost)
        self.cluster.tool("put", corrupt, "other bytes")
        result = self.finish(1)
        self.assertEqual((result["keys_with_lost_writes"], result["keys_not_linearizable"]), (2, 0))
        self.assertIn(f"lost write of {lost}:", str(result["problems"]))
        self.assertIn("11 corrupt bytes", str(result["problems"]))
        self.assertIn(intact, self.keys())

    def test_fails_for_stale_reads(self):
        def finds_one():
            done = self.cluster.tool(*VERIFY, "--stale-reads", "--seconds", 1, code=None)
            result = json.loads(done.stdout)
            self.assertEqual(result["keys_with_lost_writes"], 0)
            return done.returncode == 1 and result["keys_not_linearizable"] > 0
        wait_for("a backup to serve an old value", finds_one)

    def test_is_undecided_without_servers(self):
        self.cluster.kill(*SERVERS)
        for timeout in growing_timeouts():
            done = run(WHALE, *VERIFY, "--cluster", self.cluster.address, "--seconds", 1,
                       "--timeout", f"{timeout}s", "--recovery-timeout", "0s", code=None)
            if done.returncode != 2:  # it has connected
                break
        result = json.loads(done.stdout)
        self.assertEqual((done.returncode, result["verdict"]), (3, "undecided"))
        self.assertIn("no write was acknowledged", result["undecided_because"])
        self.assertEqual(result["keys_left"], result["keys"])


if __name__ == "__main__":
    unittest.main()
