#!/usr/bin/python3
"""Control bytes of keys, values and paths reach no terminal and no log.

  terminal_test.py WHALE
"""
import json
import os
import pty
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import Cluster, reserve_ports  # noqa: E402

WHALE = sys.argv.pop(1)
HOSTILE = "\x1b]0;title\x07\x9b2J"


def on_terminal(cluster, *words):
    ours, theirs = pty.openpty()
    subprocess.run([WHALE, *words, "--cluster", cluster.address, "--timeout", "60s"],
                   stdout=theirs, stderr=theirs, check=False)
    os.write(theirs, b"END")
    shown = b""
    while not shown.endswith(b"END"):
        shown += os.read(ours, 65536)
    os.close(ours)
    os.close(theirs)
    return shown[:-3].decode()


class TerminalTest(unittest.TestCase):
    def assert_escaped(self, text):
        self.assertIn("0;title", text)
        self.assertNotRegex(text, "[\x1b\x07\x9b]")

    def test_people_get_escapes_and_programs_get_bytes(self):
        work = Path(self.enterContext(tempfile.TemporaryDirectory())) / HOSTILE
        cluster = self.enterContext(Cluster(WHALE, work, reserve_ports()))
        cluster.start()
        cluster.wait_until_served_by(1, 2, 3)
        cluster.tool("put", HOSTILE, HOSTILE)
        backup = str(work / "backup")
        for words in (["list"], ["get", HOSTILE], ["dump", "-"], ["status"],
                      ["backup", backup], ["restore", backup],
                      ["load", HOSTILE]):
            with self.subTest(words[0]):
                self.assert_escaped(on_terminal(cluster, *words))
        shown = on_terminal(cluster, "get", "--json", HOSTILE)
        self.assert_escaped(shown)
        self.assertEqual(json.loads(shown)["value"], HOSTILE)
        self.assert_escaped(cluster.tool("status").stdout.decode())
        self.assert_escaped((work / "log" / "1.log").read_text())
        self.assertEqual(cluster.tool("get", HOSTILE).stdout.decode(), HOSTILE)
        for words in (["list"], ["scan"], ["dump", "-"]):
            self.assertIn(HOSTILE, cluster.tool(*words).stdout.decode())
        for flags in ([], ["--verify"]):
            logged = cluster.tool("backup", work / "two\nlines", *flags).stdout.decode()
            self.assert_escaped(logged)
            self.assertEqual(logged.count("\n"), 1)

    def test_reports_take_any_path(self):
        work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        work /= HOSTILE + os.fsdecode(b"\xff")
        work.mkdir()
        for flags in ([], ["--json"]):
            report = subprocess.run([WHALE, "doctor", "--dir", work, *flags],
                                    stdout=subprocess.PIPE, check=False).stdout.decode()
            self.assert_escaped(report)
        self.assertTrue(json.loads(report))


if __name__ == "__main__":
    unittest.main()
