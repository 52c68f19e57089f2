#!/usr/bin/python3 -B
"""With `--syncs majority`, writes pass a stalled disk, and survive a power loss everywhere together
with the loss of one disk.

  majority_test.py WHALE

  WHALE_POWER_CUTS     the number of power cuts; after every second one, a disk is lost, and after
                       some others, a server boots late
  WHALE_POWER_SEED     draws other cuts
  WHALE_LAST_RELEASE   another `whale`, which some servers run after each cut, and whose client
                       verifies the cluster
"""
import os
import random
import signal
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE  # noqa: E402
from support.cluster import COORDINATOR, SERVERS, Cluster, import_sdk, sample_or_full  # noqa: E402
from support.disks import Disk, VolatileDisk  # noqa: E402
from support.ledger import Ledger  # noqa: E402
from support.processes import DEADLINE_SECONDS, run, wait_for  # noqa: E402

sdk = import_sdk(WHALE)
CUTS = int(os.environ.get("WHALE_POWER_CUTS", sample_or_full(4, 24)))
SEED = int(os.environ.get("WHALE_POWER_SEED", 1))
LAST_RELEASE = os.environ.pop("WHALE_LAST_RELEASE", WHALE)
SIZES = (0, 100, 450, 1000, 3900, 4100, 9000, 70_000)


class MajorityTest(unittest.TestCase):
    def start(self, *flags, servers=SERVERS, loses_power=True, founder=WHALE):
        # Domain disk refuses a tmpfs, which /tmp may be.
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp")))
        cluster = self.cluster = self.enterContext(Cluster(WHALE, self.directory, PORT))
        cluster.domain = "disk"
        cluster.use_tcp()
        cluster.server_flags += ["--spin", "0"]
        cluster.coordinator_flags += ["--syncs", "majority", *flags]
        cluster.disks = {server: VolatileDisk(self.pool(server)) if loses_power else Disk()
                         for server in servers}
        cluster.start(COORDINATOR, *servers, whale=founder)
        cluster.wait_until_served_by(*servers)
        return cluster

    def pool(self, server):
        return self.directory / f"server-{server}" / "pool"

    def shard(self):
        return wait_for("the status", lambda: self.cluster.status().get("shards"))[0]

    def power_off(self):
        self.cluster.children.close()
        self.cluster.processes.clear()

    def test_power_cuts_beside_a_stalled_disk_lose_nothing(self):
        cluster = self.start(founder=LAST_RELEASE)
        ledger, draws = Ledger(cluster.address, SEED), random.Random(SEED)
        lost_sectors = 0
        for cut in range(CUTS):
            disks = draws.sample(list(cluster.disks.values()), len(SERVERS))
            for disk in disks:
                disk.state.sync_us = draws.choice((0, 1000, 5000))
            with ledger.writing(draws.choice((1, 8)), SIZES) as is_writing:
                for stalls in (False, True):
                    if stalls:
                        disks[0].stall()
                    goal = ledger.acknowledged + draws.randrange(10, 60)
                    wait_for("writes", lambda: is_writing() and ledger.acknowledged > goal)
                for disk in disks:
                    disk.stall()
                self.power_off()
            for disk in disks:
                share = draws.choice((1, 1, 0.5, 0.1))
                lost_sectors += disk.lose_power(lambda _: draws.random() < share)
            *early, late = draws.sample(SERVERS, len(SERVERS))
            if cut % 2 == 1:
                cluster.wipe(late)
            cluster.start(COORDINATOR)
            for server in early:
                cluster.start(server, whale=draws.choice((WHALE, LAST_RELEASE)))
            if cut % 4 == 2:
                cluster.wait_until_served_by(*early)
            cluster.start(late, whale=draws.choice((WHALE, LAST_RELEASE)))
            cluster.wait_until_served_by(*SERVERS)
            self.assertEqual(ledger.check(SERVERS), [])
            self.assertEqual(self.shard()["lost_writes"], [])
        print(f"{CUTS} cuts, {ledger.acknowledged} writes, {lost_sectors} lost sectors")
        self.assertGreater(lost_sectors, 0)

    def test_snapshots_beside_a_lagging_disk_need_consent_and_name_the_loss(self):
        cluster = self.start()
        with sdk.connect(cluster.address, timeout=DEADLINE_SECONDS) as client:
            client.put("before", "the snapshots")
            client.wait_replicated()
            cluster.pause(1, 2)
            for server in (1, 2):
                run("cp", "--sparse=always", self.pool(server), self.directory / f"copy-{server}")
            cluster.resume(1, 2)
            cluster.wait_until_served_by(*SERVERS)
            for key in ("first", "second", "third"):
                client.put(key, "on all disks")
                client.wait_replicated()
            cluster.disks[3].stall()
            lost = client.put("last", "on two disks")
            self.power_off()
        for disk in cluster.disks.values():
            disk.lose_power(lambda _: True)
        for server in (1, 2):
            (self.directory / f"copy-{server}").replace(self.pool(server))

        cluster.start()
        wait_for("the advice", lambda: any("--min-replicas 1" in warning
                                           for warning in cluster.status().get("warnings", ())))
        self.assertFalse(cluster.status()["all_active"])
        cluster.tool("admin", "set-policy", "--min-replicas", 1, "--shards", 0)
        cluster.wait_until_served_by(*SERVERS)
        self.assertEqual(len(self.shard()["lost_writes"]), 1)
        with sdk.connect(cluster.address, timeout=DEADLINE_SECONDS) as client:
            self.assertIsNotNone(client.get("third"))
            self.assertGreater(client.put("next", "write"), lost)

    def test_status_and_dump_know_that_a_disk_lags(self):
        cluster = self.start()
        self.assertEqual([replica["role"] for replica in self.shard()["replicas"]],
                         ["primary", "mirror", "mirror"])
        self.assertIn(b"a write waits for 2 of 3 disks", cluster.tool("status").stdout)
        with sdk.connect(cluster.address, timeout=DEADLINE_SECONDS) as client:
            client.put("first", "write")
            cluster.disks[3].stall()
            client.put("last", "write")
            wait_for("the lag", lambda: [server["unwritten_bytes"] > 0 for server in
                                         cluster.status()["servers"]] == [False, False, True])
            self.power_off()
        for disk in cluster.disks.values():
            disk.lose_power(lambda _: True)

        def dump(*servers, flags=(), code=0):
            pools = [word for server in servers for word in ("--pool", self.pool(server))]
            return run(WHALE, "dump", *pools, *flags, "-", code=code)
        self.assertIn(b"at least 2 of its servers", dump(3, code=2).stderr)
        self.assertNotIn(b"last", dump(3, flags=["--salvage"]).stdout)
        self.assertIn(b"last", dump(3, 1).stdout)
        self.assertNotIn(b"warning", dump(3, 1).stderr)

        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        cluster.stop_all()
        self.assertNotIn(b"warning", dump(3).stderr)

    def test_verify_passes_while_five_replicas_switch_the_policy(self):
        servers = (1, 2, 3, 4, 5)
        cluster = self.start("--replicas", "5", "--min-replicas", "3", servers=servers,
                             loses_power=False)
        verify = cluster.spawn("verify", "bench", "verify", "--seconds", 3600, "--rate", 500,
                               "--timeout", "60s", whale=LAST_RELEASE)
        draws = random.Random(SEED)
        for syncs in ("majority", "all") * sample_or_full(2, 10):
            for server in draws.sample(servers, 2):
                cluster.disks[server].stall(0.3)
            cluster.tool("admin", "set-policy", "--syncs", syncs, "--wait")
            cluster.wait_until_served_by(*servers)
            self.assertEqual(self.shard()["disks_per_write"], 3 if syncs == "majority" else 5)
            for server in draws.sample(servers, 2):
                cluster.disks[server].stall(0.2)
            goal = self.shard()["replicas"][0]["committed"] + 50_000
            wait_for("writes", lambda: self.shard()["replicas"][0].get("committed", 0) > goal)
        verify.send_signal(signal.SIGINT)
        self.assertEqual(verify.wait(DEADLINE_SECONDS), 0, cluster.log("verify"))


if __name__ == "__main__":
    unittest.main()
