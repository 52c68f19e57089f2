#!/usr/bin/python3 -B
"""With default flags and beside busy loops, no server is excluded, and no get fails.

  busy_machine.py WHALE

WHALE_BUSY_SECONDS (600) and WHALE_BUSY_LOOPS (8) say for how long, and beside how many.
"""
import os
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import SERVERS  # noqa: E402
from support.rising_keys import RespStore, RisingKeys  # noqa: E402


class BusyMachineTest(TestCase):
    def test_nobody_is_excluded(self):
        cluster = self.new_cluster()
        cluster.lease = cluster.domain = None
        cluster.use_tcp()
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        cluster.start_gateway(PORT + 1)
        load = self.enterContext(RisingKeys([lambda: RespStore(lambda: PORT + 1)], keys=2))
        load.wait_for_writes(500)  # the servers learn their usual round trips meanwhile
        epoch = cluster.status()["shards"][0]["epoch"]
        for loop in range(int(os.environ.get("WHALE_BUSY_LOOPS", 8))):
            self.children.launch(f"loop-{loop}", "sh", "-c", "while :; do :; done")
        end = time.monotonic() + int(os.environ.get("WHALE_BUSY_SECONDS", 600))
        while time.monotonic() < end:
            load.wait_for_writes(50)
        self.assertEqual((load.finish(), load.failed_reads), ([], 0))
        self.assertEqual(cluster.status()["shards"][0]["epoch"], epoch)


if __name__ == "__main__":
    unittest.main()
