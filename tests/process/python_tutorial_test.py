#!/usr/bin/python3 -B
"""Follows the README's first steps, and the commands of docs/tutorial.md and docs/durability.md.

Only ports and timeouts differ.

  python_tutorial_test.py WHALE [TEST...]
"""
import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import DEADLINE_SECONDS, ROOT, reserve_ports, run, wait_for  # noqa: E402
from support.deployed import deployed_environment  # noqa: E402
from support.examples import as_trial, blocks_of  # noqa: E402

BUILD = Path(sys.argv.pop(1)).resolve().parents[1]
PORT = reserve_ports()
README_PORT, REDIS_PORT = PORT + 20, PORT + 21
SETTINGS = "WHALE_TIMEOUT=60s WHALE_LEASE=10s"
TUTORIAL = as_trial("".join(blocks_of("tutorial.md", "sh")), PORT, SETTINGS)
os.environ.update(WHALE_LEASE="10s", PYTHONDONTWRITEBYTECODE="1")


class TutorialTest(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    @contextlib.contextmanager
    def terminal(self, script):
        script = re.sub(r"(\$PWD/)?build/release", str(BUILD), script)
        with open(self.work / "output", "w") as output, subprocess.Popen(
                ["bash", "-ec", script], cwd=ROOT, env={**os.environ, "TMPDIR": str(self.work)},
                stdout=output, stderr=output, start_new_session=True) as shell:
            try:
                yield shell
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(shell.pid, signal.SIGTERM)
                    os.killpg(shell.pid, signal.SIGCONT)

    def output(self):
        return " ".join((self.work / "output").read_text().split())

    def follow_readme(self):
        dev, *commands = re.findall(r"^    (\S+/whale dev|redis-cli [^#\n]*)",
                                    (ROOT / "README.md").read_text(), re.M)
        with self.terminal(f"exec {dev} --port {README_PORT} --redis-port {REDIS_PORT}") as cluster:
            wait_for("whale dev", lambda: "Ctrl-C" in self.output() or cluster.poll() is not None)
            self.assertIsNone(cluster.poll(), self.output())
            self.assertEqual([run("redis-cli", "-p", REDIS_PORT, *command.split()[1:]).stdout
                              for command in commands], [b"OK\n", b"hello\n"])
            # A reader who starts a second cluster on these ports is told so.
            refused = run(BUILD / "tools/whale", "dev", "--port", README_PORT, code=2)
            self.assertIn(b"is in use", refused.stderr)
            cluster.send_signal(signal.SIGINT)
            cluster.wait(DEADLINE_SECONDS)

    def missing_output(self, script):
        """Comments show parts of the output. Returns those that did not appear in order."""
        with self.terminal(script) as shell:
            self.assertEqual(shell.wait(5 * DEADLINE_SECONDS), 0, self.output())
        rest, missing = self.output(), []
        for shown in re.findall(r"^# (.*)", script, re.M):
            if shown in rest:
                rest = rest.partition(shown)[2]
            else:
                missing.append(shown)
        return missing

    def test_readme_then_tutorial(self):
        self.follow_readme()
        with deployed_environment(self.work) as variables, mock.patch.dict(os.environ, variables):
            self.assertEqual(self.missing_output(TUTORIAL), [], self.output())

    def test_tutorial_without_a_failover_fails(self):
        script = re.sub(r"^(pkill|sleep) .*| --rate \d+", "", TUTORIAL, flags=re.M)
        script = script.replace("--operations 20000", "--operations 200")
        self.assertIn("its process is gone", self.missing_output(script), self.output())

    def test_durability(self):
        paths = blocks_of("tutorial.md", "sh")[0]
        script = as_trial(paths + "".join(blocks_of("durability.md", "sh")), PORT, SETTINGS)
        self.assertEqual(self.missing_output(script), [], self.output())


if __name__ == "__main__":
    unittest.main()
