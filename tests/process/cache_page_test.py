#!/usr/bin/python3 -B
"""Runs the examples of "Run a cache" in docs/durability.md. Only the ports and the timeouts differ.

  cache_page_test.py WHALE [TEST...]
"""
import os
import re
import shlex
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import DevCluster  # noqa: E402
from support.examples import blocks_of, command_of  # noqa: E402
from support.processes import run, wait_for  # noqa: E402

GATEWAY = PORT + 20
EVICTS = "old keys are deleted when full"


class CachePageTest(TestCase):
    def shell(self, script, code=0):
        return run("env", f"PATH={Path(WHALE).parent}:{os.environ['PATH']}",
                   f"WHALE_CLUSTER=127.0.0.1:{PORT}", "WHALE_TIMEOUT=60s", "bash", "-ec",
                   script.replace("6379", str(GATEWAY)), code=code).stdout.decode()

    def test_page(self):
        # The page's `sh` blocks belong to another cluster, and python_tutorial_test.py runs them.
        fill, inspect, switch = blocks_of("durability.md", "bash")
        flags = shlex.split(command_of("durability.md", "dev "))[2:]
        cluster = self.enterContext(DevCluster(WHALE, self.directory, PORT, *flags))
        cluster.start_gateway(GATEWAY, "--timeout", "60s")

        self.assertRegex(self.shell(fill), r"(?s)^OK\n.*SET: [\d.]+ requests per second")
        wait_for("the count of evictions",
                 lambda: re.search(r"evicted_keys:\d{4}", self.shell(inspect)))
        self.assertIn(int(self.shell(inspect).split()[0]), range(1, 1000))
        self.assertIn(EVICTS, self.shell("whale status"))
        self.assertIn("evicts keys", self.shell("whale lock job -- true 2>&1", code=2))
        self.assertIn("evicts", self.shell("whale volume create v --size 1MiB 2>&1", code=2))

        refuse, evict = switch.splitlines()
        self.shell(refuse)
        self.assertNotIn(EVICTS, self.shell("whale status"))
        self.assertIn("OOM", self.shell(f"exec 2>&1\n{fill}", code=1))
        self.shell(evict)
        self.shell(fill)


if __name__ == "__main__":
    unittest.main()
