#!/usr/bin/python3 -B
"""The status of real processes names a starved replica, and stays healthy.

  slow_replica_test.py WHALE

sim/failover/sick_test.cc has the other causes.
"""
import sys
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import TestCase  # noqa: E402
from support.cluster import SERVERS, wait_for  # noqa: E402
from support.processes import http_get  # noqa: E402

NOTICE = "writes wait for the CPU of server 3"


class SlowReplicaTest(TestCase):
    def test_starved_replica_is_named_with_failover_by_lease(self):
        cluster = self.new_cluster()
        cluster.coordinator_flags += ["--failover", "lease"]
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        stop = threading.Event()

        def starve():
            while not stop.wait(0.02):
                cluster.pause(3)
                stop.wait(0.7)
                cluster.resume(3)

        thread = threading.Thread(target=starve)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(stop.set)
        wait_for("the page", lambda: NOTICE in http_get(cluster.http_port(0), "/status.json"))

        def is_a_notice():
            text = cluster.tool("status").stdout.decode()
            return text.startswith("healthy") and f"warning: {NOTICE}" in text
        wait_for("the text", is_a_notice)
        wait_for("the JSON", lambda: (3, "cpu") in [
            (slow["server"], slow["cause"]) for slow in cluster.status()["slow_replicas"]])


if __name__ == "__main__":
    unittest.main(verbosity=2)
