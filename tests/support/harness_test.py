#!/usr/bin/python3 -B
"""What the Python harness promises: a clean environment, and no process left behind."""
import os
import select
import sys
import tempfile
import threading
import unittest
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(TESTS))
from support.cluster import Cluster, reserve_ports  # noqa: E402
from support.processes import DEADLINE_SECONDS, Failure, Processes  # noqa: E402

PRELUDE = """import os, pathlib, sys
from support.processes import Processes
owner = Processes(pathlib.Path(sys.argv[1]))
"""


class ProcessesTest(unittest.TestCase):
    def setUp(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.owner = self.enterContext(Processes(directory))

    def script(self, text, **environment):
        return self.owner.launch(
            "script", sys.executable, "-Bc", PRELUDE + text, self.owner.directory, piped=True,
            environment={"PYTHONPATH": TESTS, **environment})

    def test_children_get_only_the_variables_that_are_meant(self):
        script = self.script(
            "os.environ['WHALE_TIMEOUT'] = os.environ['WHALE_KILLS']\n"
            "owner.launch('env', 'env', environment={'WHALE_GIVEN': 1}).wait()",
            WHALE_TIMEOUT=7, WHALE_KILLS=7, WHALE_LEASE="1s", ETCD_NAME="x", WHALE_FABRIC="tcp",
            WHALE_PLANTED_BUG="bug", MOCK_VERBS="grh")
        self.assertEqual(script.wait(DEADLINE_SECONDS), 0, self.owner.log("script"))
        seen = set(self.owner.log("env").splitlines())
        self.assertLessEqual({"WHALE_TIMEOUT=7", "WHALE_GIVEN=1", "WHALE_FABRIC=tcp",
                              "WHALE_PLANTED_BUG=bug", "MOCK_VERBS=grh"}, seen)
        self.assertFalse(seen & {"WHALE_KILLS=7", "WHALE_LEASE=1s", "ETCD_NAME=x"})

    def test_no_harness_passes_on_a_deployed_cluster(self):
        deployed = dict.fromkeys(
            ("WHALE_CLUSTER", "WHALE_CONFIG", "WHALE_COORDINATOR", "WHALE_STORE", "WHALE_DIR",
             "WHALE_POOL", "WHALE_TOKENS", "WHALE_TOKEN_FILE", "WHALE_TLS_CA", "ETCD_DATA_DIR",
             "ETCDCTL_ENDPOINTS"), "deployed")
        given = {**deployed, "WHALE_FULL_TESTS": "1"}
        for process in (self.script("os.execvpe('env', ['env'], {**os.environ})", **given),
                        self.owner.launch("shell", "bash", "-euc", 'port=1; source "$0"; env',
                                          TESTS / "support/cluster.sh", piped=True,
                                          environment=given)):
            seen = {line.partition("=")[0] for line in process.stdout.read().decode().splitlines()}
            self.assertEqual(seen & set(given), {"WHALE_FULL_TESTS"})

    def test_children_end_with_a_killed_parent(self):
        script = self.script(
            "child = owner.launch('child', 'sh', '-c', 'echo $$; exec sleep 600', piped=True)\n"
            "print(int(child.stdout.readline()), flush=True); input()")
        child = os.pidfd_open(int(script.stdout.readline()))
        self.addCleanup(os.close, child)
        script.kill()
        self.assertTrue(select.select([child], [], [], DEADLINE_SECONDS)[0])

    def test_a_child_outlives_the_thread_that_started_it(self):
        def start():
            self.owner.launch("cat", "cat", piped=True)
            self.owner.ask("cat")
        thread = threading.Thread(target=start)
        thread.start()
        thread.join()
        self.assertEqual(self.owner.ask("cat", word=1), {"word": 1})

    def test_a_cluster_stays_within_the_reserved_ports(self):
        with Cluster("true", self.owner.directory, reserve_ports() + 54) as cluster:
            cluster.start(0)
            self.assertRaisesRegex(ValueError, "not from reserve_ports", cluster.start, 1)

    def test_a_wait_ends_with_the_log_of_a_process_that_died(self):
        self.owner.launch("brief", "sh", "-c", "echo last words; exit 3")
        with self.assertRaisesRegex(Failure, "brief exited with 3: last words"):
            self.owner.wait_for("nothing", lambda: False)


if __name__ == "__main__":
    unittest.main()
