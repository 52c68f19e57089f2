#!/usr/bin/python3 -B
"""The status and `--wait-all` miss gateways, coordinators, etcd members and backups.

  missing_services_test.py WHALE [unittest's arguments]
"""
import shutil
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import COORDINATOR, wait_for  # noqa: E402
from support.peers import Etcd  # noqa: E402
from support.processes import http_get  # noqa: E402

STANDBY_PORT, GATEWAY_PORT, UNLISTED_PORT, METRICS_PORT = range(PORT + 1, PORT + 5)
ETCD_PORT = PORT + 20


class MissingServices(TestCase):
    in_memory = True

    def setUp(self) -> None:
        self.cluster = self.new_cluster()
        self.cluster.coordinator_flags += ["--replicas", "1"]

    def publish(self, name: str, text: object) -> str:
        draft = self.directory / f"{name}.new"
        draft.write_text(f"{text}\n")
        return str(draft.replace(self.directory / name))

    def await_status(self, text: str) -> None:
        wait_for(text, lambda: text.encode() in self.cluster.tool("status", code=None).stdout)

    def expect_wait_to_fail(self, missing: str) -> None:
        def names_it() -> bool:
            done = self.cluster.tool("status", "--wait-all", "--max-wait", "100ms", code=None)
            self.assertNotEqual(done.returncode, 0, done.stdout)
            return done.returncode == 1 and missing.encode() in done.stderr
        wait_for(f"a wait that misses {missing}", names_it)
        self.cluster.tool("status", "--wait-whole")

    def test_listed_gateway_is_missed_until_it_leaves_the_list(self) -> None:
        # The gateway learns only from its own reply that this entry means it.
        cluster, entry = self.cluster, f"localhost:{GATEWAY_PORT}"
        config = self.publish("whale.toml", f'[redis]\nsentinel-peers = ["{entry}"]')
        cluster.coordinator_flags += ["--config", config]
        cluster.start(COORDINATOR, 1)
        unlisted = cluster.start_gateway(UNLISTED_PORT)
        self.expect_wait_to_fail(entry)
        listed = cluster.start_gateway(GATEWAY_PORT, "--config", config,
                                       "--metrics-port", METRICS_PORT)
        unlisted.terminate()
        self.assertNotIn(b"not checked", cluster.tool("status", "--wait-all").stdout)
        self.assertIn("whale_gateway_ready 1", http_get(METRICS_PORT, "/metrics"))

        self.publish("whale.toml", "a mistake")
        listed.terminate()
        listed.wait()
        self.expect_wait_to_fail(entry)
        self.await_status(f"warning: no report from the gateway at {entry};")
        status = cluster.status()
        self.assertEqual(status["listed_gateways"]["silent"], [entry])
        self.assertEqual(status["verdict"]["level"], "healthy")
        self.publish("whale.toml", "")
        wait_for("no warning", lambda: cluster.status().get("warnings") == [])

    def test_second_process_with_a_servers_id_is_named(self) -> None:
        cluster = self.cluster
        cluster.start(COORDINATOR, 1)
        cluster.wait_until_served_by(1)
        cluster.spawn("rival", "serve", "--id", 1, "--coordinator", cluster.address,
                      "--dir", self.directory / "rival", "--domain", "shm", "--machine", "host5",
                      "--http-port", METRICS_PORT, *cluster.server_flags)
        self.await_status("a second process with server id 1 was refused on host5")
        self.assertEqual(cluster.status()["refused_rivals"][0]["machine"], "host5")

    @unittest.skipUnless(shutil.which("etcd"), "needs etcd")
    def test_standby_with_the_backups_and_an_etcd_member(self) -> None:
        cluster = self.cluster
        etcd = self.enterContext(Etcd(self.directory, ETCD_PORT, members=3))
        cluster.store = etcd.store
        cluster.address += f",127.0.0.1:{STANDBY_PORT}"
        cluster.coordinator_flags += ["--backup-record", f"{self.directory}/absent"]
        cluster.start(COORDINATOR, 1)
        cluster.wait_until_served_by(1)
        standby = cluster.spawn("standby", "coordinator", "--store", etcd.store, "--port",
                                STANDBY_PORT, "--backup-record", self.publish("record", "off"))
        self.await_status("last backup: none scheduled")
        began_s = int(time.time()) - 30 * 86400 - 3600
        self.publish("record", began_s)
        self.await_status("warning: the last complete backup is 30 days old")
        self.assertIn(b"not checked: gateways", cluster.tool("status", "--wait-all").stdout)
        self.assertEqual(cluster.status()["backup"]["last_complete_s"], began_s)

        # The first wait begins while the status may still show both.
        for process in standby, etcd.members[etcd.leader() - 1]:
            process.kill()
            process.wait()
        self.expect_wait_to_fail(f"the coordinator at 127.0.0.1:{STANDBY_PORT}")
        self.expect_wait_to_fail("the etcd member etcd-")
        self.await_status("last backup: 30 days ago")


if __name__ == "__main__":
    unittest.main()
