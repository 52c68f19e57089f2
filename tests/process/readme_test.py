#!/usr/bin/python3 -B
"""Runs the README's examples against `whale dev`. Only the address differs.

  readme_test.py WHALE CPP_EXAMPLE [TEST...]

CPP_EXAMPLE is the README's C++ program, which tests/CMakeLists.txt extracts.
"""
import os
import re
import subprocess
import sys
import tempfile
import textwrap
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import (DEADLINE_SECONDS, ROOT, DevCluster, reserve_ports,  # noqa: E402
                             run, wait_for)

WHALE = Path(sys.argv.pop(1)).resolve()
CPP_EXAMPLE = sys.argv.pop(1)
README = (ROOT / "README.md").read_text()


def section(title):
    return re.search(rf"^#+ {re.escape(title)}\n(.*?)^## ", README, re.M | re.S)[1]


def first_commands(title):
    return textwrap.dedent(re.search(r"\n((?:    .*\n)+)", section(title))[1])


class ReadmeTest(unittest.TestCase):

    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = self.enterContext(DevCluster(str(WHALE), self.work, reserve_ports()))

    def output_of(self, *command):
        environment = {**os.environ, "WHALE_CLUSTER": self.cluster.address, "WHALE_TIMEOUT": "60s",
                       "PATH": f"{WHALE.parent}:{os.environ['PATH']}"}
        result = subprocess.run(command, cwd=self.work, env=environment, text=True,
                                capture_output=True, timeout=5 * DEADLINE_SECONDS)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        return result.stdout

    def test_cpp(self):
        self.assertEqual(self.output_of(CPP_EXAMPLE), "hello\n")

    def test_change_of_the_chain(self):
        run("protoc", "-I", ROOT / "proto", f"--python_out={self.work}", f"--grpc_out={self.work}",
            "--plugin=protoc-gen-grpc=/usr/bin/grpc_python_plugin", "control.proto")
        program = re.search(r"```python\n(.*?)```", README, re.S)[1]
        self.assertNotEqual(self.chain(), [3, 1, 2])
        self.output_of(sys.executable, "-c",
                       program.replace("127.0.0.1:7400", self.cluster.address))
        wait_for("the new chain", lambda: self.chain() == [3, 1, 2])

    def chain(self):
        return [replica["server"] for replica in self.cluster.status()["shards"][0]["replicas"]]

    def test_ycsb(self):
        output = self.output_of("bash", "-ec", first_commands("Measure it with YCSB"))
        shown = re.findall(r"^    # (\[\w+\], [^,]+),", section("Measure it with YCSB"), re.M)
        self.assertTrue(shown)
        for line in shown:
            self.assertIn(line, output)


if __name__ == "__main__":
    unittest.main()
