#!/usr/bin/python3 -B
"""Runs the drill of docs/recovery.md word for word. Variables choose its ports and sizes.

  recovery_drill_test.py WHALE
"""
import contextlib
import os
import re
import signal
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import DEADLINE_SECONDS, LONG_LEASE, ROOT  # noqa: E402

DRILL = "".join(re.findall(r"```sh\n(.*?)```", (ROOT / "docs/recovery.md").read_text(), re.S))


class DrillTest(TestCase):
    def test_drill_brings_the_data_back(self):
        shell = self.children.launch(
            "drill", "setsid", "bash", "-ec", DRILL, cwd=self.directory, environment={
                "PATH": f"{Path(WHALE).parent}:{os.environ['PATH']}", "WHALE_PORT": PORT,
                "WHALE_CLUSTER": f"127.0.0.1:{PORT}", "WHALE_REDIS_PORT": 0, "WHALE_SHARDS": 1,
                "WHALE_POOL_BYTES": "72MiB", "WHALE_LEASE": LONG_LEASE, "WHALE_TIMEOUT": "60s"})
        try:
            code = shell.wait(5 * DEADLINE_SECONDS)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGTERM)
        output = self.children.log("drill")
        self.assertEqual(code, 0, output)
        rest = output
        for shown in re.findall(r"^# (.*)", DRILL, re.M):
            self.assertIn(shown, rest, output)
            rest = rest.partition(shown)[2]
        self.assertNotIn("break", rest)
        self.assertNotIn("fencing", output)
        self.assertRegex(output,
                         r"before it, .*\n +whale restore backups/full-000001-\S+ --backup 1\n")


if __name__ == "__main__":
    unittest.main()
