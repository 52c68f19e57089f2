#!/usr/bin/python3
"""A cluster of version 20 is raised when this release opens it, but not while it runs.

  old_cluster.py WHALE OLD LAST [TEST...]

OLD is the program of release 0.20.0, and LAST that of release 0.21.0.
"""
import json
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import (  # noqa: E402
    COORDINATOR, DEADLINE_SECONDS, SERVERS, Cluster, reserve_ports, run, wait_for)
from support.peers import Etcd  # noqa: E402

WHALE, OLD, LAST = (str(Path(sys.argv.pop(1)).resolve()) for _ in range(3))
PORT = reserve_ports()


class OldClusterTest(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = self.enterContext(Cluster(OLD, self.work / "cluster", PORT))
        self.state = self.work / "cluster/coordinator/state"

    def form(self):
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        self.cluster.tool("put", "key", "value")

    def assert_serves(self, version, servers=SERVERS):
        self.cluster.wait_until_served_by(*servers)
        status = self.cluster.status()
        self.assertEqual(status["cluster_version"], version)
        self.assertEqual([one["pool_version"] for one in status["servers"]
                          if one["server"] in servers],
                         [version] * len(servers))
        self.assertEqual(self.cluster.tool("get", "key").stdout.strip(), b"value")
        self.cluster.tool("put", "other", "value")

    def assert_exits(self, member, message):
        self.assertEqual(self.cluster.processes.pop(member).wait(DEADLINE_SECONDS), 2)
        self.assertRegex(self.cluster.log(member), message)

    def upgrade_only_the_coordinator(self, cause):
        self.cluster.stop(COORDINATOR)
        stored = self.state.read_bytes()
        self.cluster.start(COORDINATOR, whale=WHALE)
        self.assert_exits(COORDINATOR, f"version 20 and still runs: server . {cause}.*"
                          "`whale admin raise-version` with release 0.21.0")
        self.assertEqual(self.state.read_bytes(), stored)
        self.cluster.start(COORDINATOR)
        self.assert_serves(20)

    def test_running_servers_of_the_old_release_end_the_coordinator(self):
        self.form()
        self.upgrade_only_the_coordinator("has an old release")

    def test_running_servers_of_the_last_release_end_it_until_they_are_raised(self):
        self.form()
        self.cluster.stop_all()
        self.cluster.whale = LAST
        self.cluster.start()
        self.assert_serves(20)
        self.upgrade_only_the_coordinator("has not been stopped")
        self.cluster.tool("admin", "raise-version")
        self.cluster.stop(COORDINATOR)
        self.cluster.start(COORDINATOR, whale=WHALE)
        wait_for("raised pools", lambda: [
            one.get("pool_version")
            for one in self.cluster.status().get("servers", ())] == [21] * 3)
        self.assert_serves(21)

    def test_first_upgraded_host_waits_for_members_that_it_cannot_hear(self):
        self.form()
        self.cluster.stop(1)
        self.cluster.wait_until_served_by(2, 3)
        self.cluster.stop(COORDINATOR)
        stored = self.state.read_bytes()
        self.cluster.pause(2, 3)
        self.cluster.start(COORDINATOR, 1, whale=WHALE)

        def status_with_server():
            status = json.loads(self.cluster.tool("status", "--json", whale=WHALE, code=None).stdout
                                or "{}")
            return status if status.get("servers") else None

        self.assertIn("no member of shard 0 has reported",
                      str(wait_for("server 1", status_with_server)["warnings"]))
        self.assertNotIn(b"not formed", self.cluster.tool("status", whale=WHALE, code=None).stdout)
        self.assertIn(b"no member of shard 0 has reported",
                      self.cluster.tool("get", "key", whale=WHALE, code=2).stderr)
        self.cluster.resume(2, 3)
        self.assert_exits(COORDINATOR, "still runs")
        self.assertEqual(self.state.read_bytes(), stored)
        self.cluster.stop(1)
        self.cluster.start(COORDINATOR, 1)
        self.assert_serves(20)

    def test_standby_that_wins_the_lead_leaves_it_to_the_old_release(self):
        etcd = self.enterContext(Etcd(self.work / "etcd", PORT + 30))
        self.cluster.store = etcd.store
        self.cluster.address += f",127.0.0.1:{PORT + 1}"
        self.form()
        standby = self.cluster.children.launch(
            "standby", WHALE, "coordinator", "--port", PORT + 1, "--store", etcd.store,
            "--shards", 1)
        wait_for("the standby", lambda: "serving" in self.cluster.log("standby"))
        self.assert_serves(20)
        self.cluster.stop(COORDINATOR)
        self.assertEqual(standby.wait(DEADLINE_SECONDS), 2)
        self.assertIn("version 20 and still runs", self.cluster.log("standby"))
        self.cluster.start(COORDINATOR)
        self.assert_serves(20)

    def test_new_programs_inspect_a_running_cluster_and_name_the_way_forward(self):
        self.form()
        self.assertIn(b"healthy", self.cluster.tool("status", whale=WHALE).stdout)
        self.cluster.tool("admin", "set-policy", "--mirrors", 2, whale=WHALE)
        self.assertIn(b"0.21.0 if it runs an older one, and run `whale admin raise-version`",
                      self.cluster.tool("get", "key", whale=WHALE, code=2).stderr)
        self.cluster.stop(1)
        self.cluster.start(1, whale=WHALE)
        self.assert_exits(1, "raise-version")
        self.cluster.start(1)
        self.assert_serves(20)

    def test_pool_that_this_release_made_does_not_raise_a_running_cluster(self):
        self.form()
        self.cluster.stop_all()
        self.cluster.whale = LAST
        self.cluster.start()
        self.assert_serves(20)
        self.cluster.stop(3)
        self.cluster.wait_until_served_by(1, 2)
        self.cluster.wipe(3)
        self.cluster.start(3, whale=WHALE)
        self.assert_exits(3, "raise-version")
        self.cluster.start(3)
        self.assert_serves(20)

    def test_stopped_cluster_opens_and_can_go_back_to_the_last_release(self):
        self.form()
        self.cluster.stop_all()
        self.cluster.whale = WHALE
        self.cluster.start()
        self.assert_serves(21)
        self.assertIn("is raised from version 20 to 21", self.cluster.log(COORDINATOR))
        self.cluster.stop_all()
        self.cluster.whale = LAST
        self.cluster.start()
        self.assert_serves(21)

    def test_late_server_is_refused_until_it_is_upgraded(self):
        self.form()
        self.cluster.stop(3)
        self.cluster.wait_until_served_by(1, 2)
        self.cluster.kill(COORDINATOR, 1, 2)
        self.cluster.whale = WHALE
        self.cluster.start(COORDINATOR, 1, 2)
        self.assert_serves(21, (1, 2))
        self.cluster.start(3, whale=OLD)
        self.assert_exits(3, "upgrade server 3 to a release that speaks version 21")
        self.cluster.start(3)
        self.assert_serves(21)

    def test_saved_store_of_the_old_version_is_restored_and_raised(self):
        self.form()
        self.cluster.kill(COORDINATOR, *SERVERS)
        copy = shutil.copy(self.state, self.work / "copy")
        self.state.unlink()
        run(WHALE, "admin", "restore-store", copy, "--store", self.cluster.store)
        self.cluster.whale = WHALE
        self.cluster.start()
        self.assert_serves(21)


if __name__ == "__main__":
    unittest.main()
