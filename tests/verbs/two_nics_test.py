#!/usr/bin/python3 -B
"""The benchmarks on a host whose second RoCE NIC has the address of its name.

  on_mock.sh MOCK_LIBRARY two_nics_test.py WHALE WHALE_REPLICATION
"""
import json
import os
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.processes import run  # noqa: E402

UNSHARE = ["unshare", "--map-root-user", "--net", "--mount"]
if "two-devices" not in os.environ.get("MOCK_VERBS", ""):
    if run(*UNSHARE, "true", code=None).returncode != 0:
        print("skipped: namespaces are forbidden")
        sys.exit(77)
    os.execvp(UNSHARE[0], [*UNSHARE, "env", "MOCK_VERBS=two-devices", *sys.argv])

from support.case import PORT, WHALE, TestCase, next_program  # noqa: E402

REPLICATION = next_program()


class TwoNicsTest(TestCase):
    @classmethod
    def setUpClass(cls):
        run("ip", "-batch", "-", stdin=b"""link set lo up
            link add mock0 up type veth peer name mock1
            link set mock1 up
            address add 10.213.0.2/24 dev mock0
            address add 10.213.1.2/24 dev mock1\n""")

    def setUp(self):
        hosts = self.directory / "hosts"
        hosts.write_text("127.0.0.1 localhost\n10.213.1.2 node\n")
        run("mount", "--bind", hosts, "/etc/hosts")
        self.addCleanup(run, "umount", "/etc/hosts")

    def listen(self, *command):
        self.children.launch("listener", *command, "--listen", f"10.213.1.2:{PORT}")
        self.children.wait_for("the listener", lambda: "listening" in self.children.log("listener"))

    def test_persist(self):
        command = WHALE, "bench", "persist"
        self.listen(*command)
        self.assertIn("mock1", self.children.log("listener"))
        result = run(*command, "--connect", f"node:{PORT}", "--operations", 2, "--json")
        self.assertIn("mock1", json.loads(result.stdout)["path"])

    def test_mirror(self):
        command = WHALE, "bench", "mirror", "--fabric", "verbs", "--allow-plaintext"
        self.listen(*command)
        result = run(*command, "--connect", f"node:{PORT}", "--methods", "sm-rc", "--epochs", 1,
                     "--stores", 1, "--transactions", 2, "--json")
        self.assertEqual(json.loads(result.stdout)["results"][-1]["method"], "sm-rc")

    def test_replication(self):
        out = self.directory / "out"
        run(REPLICATION, "--on", "verbs", "--hosts", "node,node", "--launch", "env HOST={host}",
            "--method", "chain,whale", "--keys", 8, "--log-bytes", 1, "--operations", 20,
            "--json", out)
        self.assertEqual([host.split()[0] for case in json.loads(out.read_text())
                          for host in case["hardware"]], ["mock1"] * 4)


if __name__ == "__main__":
    unittest.main()
