#!/usr/bin/python3 -B
"""The quickstart's job and `whale dev`, in a shell that names a deployed cluster.

  trials_test.py WHALE [TEST...]
"""
import os
import re
import shlex
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import DEADLINE_SECONDS, LONG_LEASE, ROOT, run  # noqa: E402
from support.deployed import deployed_environment  # noqa: E402

SMALL = ("--shards", 1, "--pool-bytes", "72MiB", "--redis-port", 0, "--lease", LONG_LEASE)


class TrialsTest(TestCase):
    in_memory = True

    def setUp(self):
        self.deployed = self.enterContext(deployed_environment(self.directory))

    def shell(self, script, *arguments):
        shell = self.children.launch(
            "shell", "bash", "-ec", script, "bash", *arguments, orphan_signal="TERM", environment={
                **self.deployed, "PATH": f"{Path(WHALE).parent}:{os.environ['PATH']}",
                "WHALE_TIMEOUT": "60s", "RECORDS": 10, "OPERATIONS": 10})
        self.assertEqual(shell.wait(5 * DEADLINE_SECONDS), 0, self.children.log("shell"))
        return self.children.log("shell")

    def test_main_job_stays_on_its_own_cluster(self):
        script = (ROOT / "deploy/main_job.sh").read_text().replace("7400", str(PORT))
        output = self.shell(script, WHALE, self.directory / "data", *SMALL)
        self.assertIn("$ whale get greeting\nhello, whale", output)
        self.assertIn('$ whale put greeting "hello, whale"\n', output)
        self.assertRegex(output,
                         r"(?s)with 2 copies .* 1 record of metadata .*\n656\d\d bytes along")
        self.assertIn("Server 3 is now the primary, and returns the same value.", output)
        self.assertNotRegex(output, r"another cluster|\(kept\)|Ctrl-C")

    def test_commands_that_dev_prints_reach_its_own_cluster(self):
        dev = self.children.launch(
            "dev", WHALE, "dev", "--port", PORT, *SMALL, orphan_signal="TERM",
            environment={"WHALE_CLUSTER": self.deployed["WHALE_CLUSTER"]})
        self.addCleanup(dev.wait, DEADLINE_SECONDS)
        self.addCleanup(dev.terminate)
        self.children.wait_for("whale dev", lambda: "Ctrl-C" in self.children.log("dev"))
        said = self.children.log("dev")
        self.shell(re.search(r"terminal:\n(.*? put .*?\n)", said, re.S)[1])
        switch = re.search(r"To use this one, run:\n((?:  .*\n)+)", said)[1]
        self.assertIn("hello", self.shell(switch + "whale get greeting"))

    def test_dev_names_its_program_if_path_has_another(self):
        (self.directory / "whale").touch(0o755)
        dev = self.children.launch(
            "dev", WHALE, "dev", "--port", PORT, *SMALL, orphan_signal="TERM",
            environment={"PATH": f"{self.directory}:{os.environ['PATH']}"})
        self.addCleanup(dev.wait, DEADLINE_SECONDS)
        self.addCleanup(dev.terminate)
        self.children.wait_for("whale dev", lambda: "Ctrl-C" in self.children.log("dev"))
        put = shlex.split(re.search(r".* put .*", self.children.log("dev"))[0])
        self.assertEqual(put[0], os.path.realpath(WHALE))

    def test_dev_warns_only_of_another_cluster(self):
        other = self.deployed["WHALE_CLUSTER"]
        config = self.directory / "client.toml"
        config.write_text(f'cluster = ["{other}"]\n')
        for variables, named in (
                ([], None), ([f"WHALE_CLUSTER=localhost:{PORT}"], None),
                ([f"WHALE_CLUSTER={other}"], "WHALE_CLUSTER"),
                ([f"WHALE_CONFIG={config}"], "WHALE_CONFIG"),
                ([f"WHALE_CONFIG={config}", f"WHALE_CLUSTER=127.0.0.1:{PORT}"], None)):
            # The warning comes even if the start fails, as it does on a file.
            said = run("env", *variables, WHALE, "dev", "--port", PORT, "--dir", config, *SMALL,
                       code=2).stderr.decode()
            self.assertEqual(re.findall(r"(\w+) names another cluster, (\S+),", said),
                             [(named, other)] if named else [], variables)


if __name__ == "__main__":
    unittest.main()
