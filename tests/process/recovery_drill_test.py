#!/usr/bin/python3 -B
"""Runs deploy/restore_drill.sh in an operator's shell. Only ports and sizes differ.

  recovery_drill_test.py WHALE
"""
import contextlib
import os
import signal
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import DEADLINE_SECONDS, LONG_LEASE, ROOT  # noqa: E402
from support.deployed import deployed_environment  # noqa: E402
from support.examples import as_trial  # noqa: E402

SHOWN = ("all files are intact", "has 1 keys", "it follows a break",
         "the last complete backup before it", "$ whale restore backups/full", "1 keys", "hello",
         "backup 2 in")
DRILL = as_trial(
    (ROOT / "deploy/restore_drill.sh").read_text(), PORT,
    f"WHALE_SHARDS=1 WHALE_POOL_BYTES=72MiB WHALE_LEASE={LONG_LEASE} WHALE_TIMEOUT=60s")


class DrillTest(TestCase):
    def test_drill_brings_the_data_back(self):
        shell = self.children.launch(
            "drill", "setsid", "bash", "-ec", DRILL, cwd=self.directory, environment={
                "PATH": f"{Path(WHALE).parent}:{os.environ['PATH']}", "TMPDIR": self.directory,
                **self.enterContext(deployed_environment(self.directory))})
        try:
            code = shell.wait(5 * DEADLINE_SECONDS)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGTERM)
        output = self.children.log("drill")
        self.assertEqual(code, 0, output)
        rest = output
        for shown in SHOWN:
            self.assertIn(shown, rest, output)
            rest = rest.partition(shown)[2]
        self.assertNotIn("break", rest)
        self.assertNotIn("fencing", output)
        self.assertRegex(output,
                         r"before it, .*\n +whale restore backups/full-000001-\S+ --backup 1\n")


if __name__ == "__main__":
    unittest.main()
