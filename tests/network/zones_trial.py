#!/usr/bin/python3 -B
"""`whale bench verify` and checked scans in three zones with TLS and slow disks, while servers
are killed, paused and cut off. Needs root.

  tests/network/zones_trial.py WHALE OLD_WHALE [unittest's arguments]
"""
import json
import re
import signal
import sys
import tempfile
import unittest
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, next_program  # noqa: E402
from support.cluster import COORDINATOR, ROOT, SERVERS, Cluster  # noqa: E402
from support.disks import Disk  # noqa: E402
from support.network import address_of  # noqa: E402
from support.processes import DEADLINE_SECONDS, pause, run, wait_for  # noqa: E402
from support.zones import ZONES, Zones, application_host  # noqa: E402

OLD_WHALE = next_program()
MEMBERS = (COORDINATOR, *SERVERS)
# So long that a client finds the near replica on a busy machine, too.
ROUND_TRIP_MS = 6
# Of each zone's client. The larger ones are pushed or read, and forwarded in pieces.
MAX_VALUES = ("256KiB", "32KiB", "256KiB")
GETS, SCANNED_KEYS = 'whale_requests_total{type="get"}', "whale_scanned_keys_total"


class ZonesTrial(unittest.TestCase):
    def start(self, *policy, old_members=()):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp")))
        self.access = directory / "access"
        run(ROOT / "deploy/make_access.sh", self.access, *map(address_of, MEMBERS))
        self.zones = self.enterContext(Zones(ROUND_TRIP_MS))
        cluster = self.cluster = self.enterContext(Cluster(WHALE, directory, PORT, shards=3))
        cluster.lease, cluster.domain = None, "disk"
        cluster.coordinator_flags += policy
        cluster.disks = {server: Disk(sync_us=2000) for server in SERVERS}
        cluster.use_network(self.zones)
        cluster.use_tls(self.access)
        self.programs = {member: OLD_WHALE if member in old_members else WHALE
                         for member in MEMBERS}
        for member, whale in self.programs.items():
            cluster.start(member, whale=whale)
        cluster.wait_until_served_by(*SERVERS)

    @contextmanager
    def killed(self, server):
        self.cluster.kill(server)
        yield
        self.cluster.start(server, whale=self.programs[server])

    @contextmanager
    def paused(self, server):
        self.cluster.pause(server)
        yield
        self.cluster.resume(server)

    @contextmanager
    def cut_off(self, server):
        """Clients still reach all servers, so this one could serve them what is overwritten."""
        links = [link for ends, link in self.zones.switch.links.items()
                 if server in ends and set(ends) <= set(MEMBERS)]
        for link in links:
            link.loss = 1
        yield
        for link in links:
            link.loss = 0

    def count(self, server, metric):
        with self.zones.on(server):
            return sum(wait_for("metrics", lambda: self.cluster.samples(server, re.escape(metric))))

    def commits(self, server):
        return self.count(server, "whale_commits_total")

    def growth_of(self, metric):
        """Returns each server's part of the next 1,000."""
        before = {server: self.count(server, metric) for server in SERVERS}

        def grown():
            parts = {server: self.count(server, metric) - before[server] for server in SERVERS}
            return sum(parts.values()) >= 1000 and parts
        return self.cluster.children.wait_for(metric, grown, self.clients)

    def require_near_reads(self, name, zone, metric, factor):
        """Runs one client alone. Each server is the primary of one shard, so the server in the
        client's zone does clearly more than the others only if it also serves as a backup."""
        others = [process for other, process in self.clients.items() if other != name]
        for process in others:
            pause(process.pid)
        # A client leaves a backup that is slow to reply, as it may be on a busy machine.
        for _ in range(10):
            parts = self.growth_of(metric)
            print(name, metric, parts)
            if parts.pop(zone) > factor * max(parts.values()):
                break
        else:
            self.fail(f"the backups in zone {zone} do not serve {name}")
        for process in others:
            process.send_signal(signal.SIGCONT)

    def wait_for_writes_at(self, servers):
        self.cluster.wait_until_served_by(*servers)
        goal = sum(map(self.commits, servers)) + 800
        self.cluster.children.wait_for("writes", lambda: sum(map(self.commits, servers)) > goal,
                                       self.clients)

    def verify(self, *clients):
        """Takes the program of each zone's client. So each fault is near one, and far from two."""
        cluster = self.cluster
        verifiers = {f"verify-{zone}": cluster.children.launch(
            f"verify-{zone}", *cluster.command_line(
                "bench", "verify", "--json", "--quiet", "--seconds", 3600, "--rate", 600,
                "--keys", 16, "--max-value-bytes", MAX_VALUES[zone - 1], "--gets-in-flight", zone,
                whale=whale, host=application_host(zone)), piped=True)
            for zone, whale in enumerate(clients, 1)}
        scanners = {f"scan-{zone}": cluster.children.launch(
            f"scan-{zone}", *self.zones.at(
                application_host(zone), ROOT / "tests/network/scanner.py", WHALE, cluster.address,
                self.access, f"scan-{zone}."), piped=True) for zone in ZONES}
        self.clients = verifiers | scanners
        self.wait_for_writes_at(SERVERS)
        for zone in ZONES:
            # Three of a verifier's four gets go to any replica, or to one that it names.
            self.require_near_reads(f"verify-{zone}", zone, GETS, factor=1.5)
            self.require_near_reads(f"scan-{zone}", zone, SCANNED_KEYS, factor=4)
        # A server that fails twice would have to wait before it rejoins.
        for victim, fault in zip(SERVERS, (self.killed, self.paused, self.cut_off)):
            with fault(victim):
                self.wait_for_writes_at(set(SERVERS) - {victim})
            self.wait_for_writes_at(SERVERS)
        for name, scanner in scanners.items():
            output = scanner.communicate(timeout=2 * DEADLINE_SECONDS)[0]
            self.assertEqual(scanner.returncode, 0, cluster.log(name))
            print(name, int(output), "scans")
        for verifier in verifiers.values():
            verifier.send_signal(signal.SIGINT)
        for name, verifier in verifiers.items():
            output = verifier.communicate(timeout=2 * DEADLINE_SECONDS)[0]
            self.assertEqual(verifier.returncode, 0, output.decode() + cluster.log(name))
            report = json.loads(output)
            print(name, {key: report[key] for key in ("verdict", "writes", "reads", "errors")})
            self.assertGreater(min(report["writes"], report["reads"]), 100)

    def test_leased_reads(self):
        self.start("--reads", "leased")
        self.verify(WHALE, WHALE, WHALE)

    def test_confirmed_reads(self):
        self.start("--reads", "confirmed")
        self.verify(WHALE, WHALE, WHALE)

    def test_beside_old_servers_and_clients(self):
        """New clients are near an old and a new server, and an old client is near a new one."""
        self.start(old_members=(COORDINATOR, 2))
        self.verify(OLD_WHALE, WHALE, WHALE)


if __name__ == "__main__":
    unittest.main(verbosity=2)
