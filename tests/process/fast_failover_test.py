#!/usr/bin/python3 -B
"""Servers are excluded by evidence, under a load that loses no write and reads nothing old.

  fast_failover_test.py WHALE [TEST...]

WHALE_FAILOVER_ROUNDS=100 runs so many kills and stops on each fabric.
"""
import os
import random
import signal
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import (  # noqa: E402
    COORDINATOR, LONG_LEASE, SERVERS, SHORT_LEASE, reserve_ports, sample_or_full, wait_for)
from support.faults import FaultyCluster, lose_host, reconnect_host  # noqa: E402
from support.rising_keys import RespStore, RisingKeys  # noqa: E402

WHALE = str(Path(sys.argv.pop(1)).resolve())
PORT = reserve_ports()
ROUNDS = int(os.environ.get("WHALE_FAILOVER_ROUNDS", "3"))


class FastFailoverTest(unittest.TestCase):

    def start(self, *flags, shards=1, tcp=True, disks=False):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp")))
        self.cluster = self.enterContext(FaultyCluster(WHALE, directory, PORT, shards))
        self.cluster.coordinator_flags += flags
        self.cluster.domain = sample_or_full("shm", None)
        if tcp:
            self.cluster.use_tcp()
        if disks:
            self.cluster.use_disks()
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        self.cluster.start_gateway(PORT + 1)
        # It is stopped with each victim, and wakes with its old map.
        self.sleeper = self.cluster.start_gateway(PORT + 2)
        self.load = self.enterContext(RisingKeys(
            [lambda: RespStore(lambda: PORT + 1), lambda: RespStore(lambda: PORT + 2)],
            keys=2 * shards))
        self.load.wait_for_writes()

    def wait_until_excluded(self, victim):
        self.cluster.wait_until_served_by(*(s for s in SERVERS if s != victim))
        self.load.wait_for_writes()

    def suspicion_of(self, server):
        return next((s for s in self.cluster.status()["suspicions"] if s["server"] == server), {})

    def causes(self):
        return {failover["cause"] for failover in self.cluster.status()["failovers"]}

    def kill_or_stop(self, fault, victim):
        pid = self.cluster.processes[victim].pid
        self.sleeper.send_signal(signal.SIGSTOP)
        if fault == "kill":
            self.cluster.kill(victim)
        elif fault == "lose":
            lose_host(pid)
        else:
            self.cluster.pause(victim)
        self.wait_until_excluded(victim)
        if fault == "lose":
            reconnect_host(pid)
        self.sleeper.send_signal(signal.SIGCONT)
        if fault == "kill":
            self.cluster.start(victim)
        else:
            self.cluster.resume(victim)
        self.cluster.wait_until_served_by(*SERVERS)

    def run_rounds(self, faults):
        choice = random.Random(1).choice
        for i in range(ROUNDS):
            self.kill_or_stop(faults[i % len(faults)], choice(SERVERS))
        self.assertEqual(self.load.finish(), [])

    def test_kills_and_stops_over_tcp(self):
        self.start("--lease", SHORT_LEASE, shards=3)
        self.run_rounds(["kill", "stop", "lose"])

    def test_kills_and_stops_over_shared_memory(self):
        self.start("--lease", SHORT_LEASE, shards=3, tcp=False)
        self.run_rounds(["kill", "stop", "kill"])

    def test_killed_process_is_named(self):
        self.start("--lease", "60s", tcp=False)
        victim = self.cluster.members()[0]
        self.cluster.kill(victim)
        self.wait_until_excluded(victim)
        self.assertIn("process_gone", self.causes())
        self.assertEqual(self.load.finish(), [])

    def test_lost_host_is_named(self):
        # This evidence counts only with a lease of at most 2 s, which may end first on
        # a busy machine. sim/failover/ tests that the evidence is faster.
        for _ in range(5):
            self.doCleanups()
            self.start()
            victim = self.cluster.members()[0]
            lose_host(self.cluster.processes[victim].pid)
            self.wait_until_excluded(victim)
            wait_for("the verdict", lambda: self.suspicion_of(victim))
            if self.suspicion_of(victim)["cause"] == "host_gone":
                break
            self.assertEqual(self.load.finish(), [])
        self.assertEqual(self.suspicion_of(victim)["cause"], "host_gone")
        self.assertRegex(self.cluster.tool("status").stdout.decode(),
                         f"server {victim} +host_gone .* its host acknowledged nothing")
        self.assertEqual(self.load.finish(), [])

    def test_primary_whose_disk_hangs_is_excluded(self):
        # The healthy disks have a quarter of the lease for a sync.
        self.start("--lease", LONG_LEASE, disks=True)
        victim = self.cluster.members()[0]
        self.cluster.hang_disk(victim)
        self.wait_until_excluded(victim)
        self.assertIn("its disk has finished no write", self.suspicion_of(victim)["evidence"])
        self.assertEqual(self.causes(), {"disk_hung"})
        metrics = self.cluster.metrics(COORDINATOR)
        self.assertIn('whale_coordinator_suspected_servers{cause="disk_hung"} 1', metrics)
        self.assertIn('whale_coordinator_failover_seconds_count{cause="disk_hung"} 1', metrics)
        self.cluster.repair_disk(victim)
        wait_for("its recovery", lambda: self.suspicion_of(victim).get("rejoin_in_us", 1) > 0)
        self.assertEqual(self.load.finish(), [])

    def test_replace_after_is_a_policy(self):
        self.start("--lease", LONG_LEASE, "--replace-after", "1h")

        def stored():
            return self.cluster.status()["shards"][0]["policy"]["replace_after_us"]
        self.assertEqual(stored(), 3600 * 10**6)
        refused = self.cluster.tool("admin", "set-policy", "--replace-after", "5ms", code=None)
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn(b"at least 1s", refused.stderr)
        self.cluster.tool("admin", "set-policy", "--replace-after", "never")
        self.assertEqual(stored(), 0)

    def test_servers_report_their_load_if_the_policy_asks(self):
        self.start("--lease", LONG_LEASE, "--balance", "load")
        self.assertEqual(self.cluster.status()["shards"][0]["policy"]["balance"], "load")
        wait_for("busy times", lambda: all(
            server.get("busy_us", 0) > 0 for server in self.cluster.status()["servers"]))
        refused = self.cluster.tool("admin", "set-policy", "--balance", "size", code=None)
        self.assertIn(b"`count` or `load`", refused.stderr)
        self.cluster.tool("admin", "set-policy", "--balance", "count")
        self.assertEqual(self.cluster.status()["shards"][0]["policy"]["balance"], "count")


if __name__ == "__main__":
    unittest.main()
