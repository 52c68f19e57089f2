#!/usr/bin/python3 -B
"""Runs examples of the pages on configuration, deployment, backups and troubleshooting.

  setup_pages_test.py WHALE [TEST...]

All of them use the cluster of the first page. Only ports and times differ from the pages.
"""
import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from life import manual  # noqa: E402
from support.cluster import DEADLINE_SECONDS, reserve_ports  # noqa: E402
from support.examples import as_trial, blocks_of  # noqa: E402

TOOLS = Path(sys.argv.pop(1)).resolve().parent
PORT = reserve_ports()
(SETTINGS,) = blocks_of("configuration.md", "toml")
# The last block starts another cluster.
START, *CHANGES, STOP, _ = blocks_of("configuration.md", "sh")
# The other pages expect a shell in which `whale` reaches the cluster without flags.
CONNECT = "export WHALE_CLUSTER=127.0.0.1:7700\n"


def commands_of(block: str) -> list[str]:
    return [command.text for command in manual.commands_of(manual.all_blocks()[block])]


class PagesTest(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def follow(self, *blocks):
        """Runs the blocks in one shell, and looks for the output that their comments show."""
        script = as_trial(f"cat >whale.toml <<'END'\n{SETTINGS}END\n{''.join(blocks)}", PORT,
                          "WHALE_TIMEOUT=60s WHALE_LEASE=10s")
        environment = {**os.environ, "PATH": f"{TOOLS}:{os.environ['PATH']}"}
        with open(self.work / "output", "w") as file, subprocess.Popen(
                ["bash", "-ec", script], cwd=self.work, env=environment,
                stdout=file, stderr=file, start_new_session=True) as shell:
            try:
                shell.wait(5 * DEADLINE_SECONDS)
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(shell.pid, signal.SIGKILL)
        output = rest = (self.work / "output").read_text()
        self.assertEqual(shell.returncode, 0, output)
        for shown in re.findall(r"^# (.*)", "".join(blocks), re.M):
            self.assertIn(shown, rest, output)
            rest = rest.partition(shown)[2]

    def test_configuration(self):
        status = "whale status --config whale.toml\n# old keys are deleted when full\n"
        self.follow(START, *CHANGES, status, STOP)
        self.assertTrue((self.work / "server1/pool").exists())

    def test_checklist_passes_except_that_one_host_is_not_enough(self):
        wait, status, host_loss = commands_of("deploy#before-production/1")
        (verify,) = commands_of("deploy#before-production/2")
        self.follow(START, CONNECT,
                    f"{wait}\n{status}\n# healthy: every shard serves with all its replicas\n",
                    f'{host_loss} || echo "exit code $?"\n# exit code 1\n',
                    re.sub(r"--seconds \d+", "--seconds 1", f"{verify}\n"), STOP)

    def test_deleted_keys_come_back_and_later_writes_stay(self):
        (command,) = commands_of("backups#get-back-deleted-keys/1")
        step = command.replace("DIRECTORY", "backups").replace("NUMBER", "1")
        self.follow(START, CONNECT, "whale put user/a old; whale put user/b old\n",
                    "whale backup backups; whale delete --prefix user/; whale put user/b new\n",
                    f'{step} || echo "exit code $?"\n# exit code 2\n', "whale dump after.tsv\n")
        self.assertCountEqual((self.work / "after.tsv").read_text().splitlines(),
                              ["greeting\thello", "user/a\told", "user/b\tnew"])

    def test_bug_report_has_the_state_and_no_keys_or_values(self):
        collect, check_pool = blocks_of("troubleshooting.md", "sh")
        self.follow(START, CONNECT, collect, STOP, "POOL=server1/pool\n", check_pool)
        report = {file.name: file.read_text() for file in (self.work / "whale-report").iterdir()}
        self.assertIn("verdict", json.loads(report["status.json"]))
        for name, text in report.items():
            self.assertTrue(text, name)
            self.assertNotRegex(text, "greeting|hello", name)


if __name__ == "__main__":
    unittest.main()
