#!/usr/bin/python3 -B
"""A TTL counts by the clock that no time service slews.

  slewed_ttl_test.py WHALE SLEWED_CLOCK_LIBRARY
"""
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import TestCase, next_program  # noqa: E402
from support.cluster import COORDINATOR, wait_for  # noqa: E402

SLEWED_CLOCK = next_program()


class SlewedTtlTest(TestCase):
    def test_key_outlives_the_slewed_clock(self):
        cluster = self.new_cluster()
        cluster.coordinator_flags += ["--replicas", "1"]
        cluster.prefix = ["env", f"LD_PRELOAD={SLEWED_CLOCK}"]
        cluster.start(COORDINATOR, 1)
        cluster.wait_until_served_by(1)
        asked = time.monotonic()
        cluster.tool("put", "key", "value", "--ttl", "2s")
        wait_for("the key to expire", lambda: cluster.tool("get", "key", code=None).returncode == 1)
        # A busy machine only makes this longer. By the slewed clock, it would be 2 s.
        self.assertGreater(time.monotonic() - asked, 3.5)


if __name__ == "__main__":
    unittest.main()
