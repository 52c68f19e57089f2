#!/usr/bin/python3
"""What earlier releases stored opens completely: pools, stores and backups.

  samples_test.py WHALE [TEST...]
"""
import base64
import hashlib
import json
import lzma
import re
import shlex
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import (  # noqa: E402
    COORDINATOR, SHORT_LEASE, Cluster, reserve_ports, run, sample_or_full, wait_for)

WHALE = str(Path(sys.argv.pop(1)).resolve())
SAMPLES = Path(__file__).resolve().parent / "samples"
PORT = reserve_ports()
# Every older cluster raises itself to this version when it opens.
OLDEST_SPOKEN = 21
# A sample's list has each TTL as it was written, at most so long before the list.
MAKING_SECONDS = 600


def records(lines, written_at=None):
    """Returns {key: (value, has a TTL, is typed)}, without keys that have expired."""
    def field(record, name):
        if name in record:
            return record[name].encode()
        return base64.b64decode(record[name + "_base64"])

    result = {}
    for line in lines.splitlines():
        record = json.loads(line)
        ttl_ms = record.get("ttl_ms")
        if ttl_ms and written_at and written_at + ttl_ms / 1000 < time.time():
            continue
        is_typed = "typed_value_base64" in record
        result[field(record, "key")] = (field(record, "typed_value" if is_typed else "value"),
                                        bool(ttl_ms), is_typed)
    return result


def expiries(lines, written_at):
    """Returns the Unix times at which keys expire, by the keys."""
    return {record["key"].encode() if "key" in record else base64.b64decode(record["key_base64"]):
            written_at + record["ttl_ms"] / 1000
            for record in map(json.loads, lines.splitlines()) if record.get("ttl_ms")}


def versions(cluster):
    status = cluster.status()
    return {status["cluster_version"], *(server["pool_version"] for server in status["servers"])}


class SamplesTest(unittest.TestCase):
    def setUp(self):
        work = self.enterContext(tempfile.TemporaryDirectory())
        self.work = Path(work)

    def unpack(self, name, shards=1):
        # GNU tar writes sparse files in 512-byte pieces, which takes minutes on a busy machine.
        with tarfile.open(SAMPLES / f"{name}.tar.xz", copybufsize=1 << 20) as archive:
            archive.extractall(self.work, members=iter(archive))
        return self.enterContext(
            Cluster(WHALE, self.work / name, PORT, shards))

    def empty_cluster(self):
        cluster = self.enterContext(Cluster(WHALE, self.work / "new", PORT))
        cluster.start()
        cluster.wait_until_served_by(1, 2, 3)
        return cluster

    def assert_has(self, dump, name):
        path = self.work / f"{name}.jsonl"
        expected = records(path.read_bytes(), path.stat().st_mtime)
        found = records(dump.stdout)
        self.assertGreater(len(expected), 50)
        self.assertEqual(sorted(found), sorted(expected))
        self.assertEqual([k for k in found if found[k] != expected[k]], [])
        listed = expiries(path.read_bytes(), path.stat().st_mtime)
        for key, expiry in expiries(dump.stdout, time.time()).items():
            self.assertAlmostEqual(expiry, listed[key], delta=MAKING_SECONDS, msg=key)

    def open_whole(self, cluster, name):
        """Starts the sample's cluster, and compares what it serves with its pools."""
        before = time.time()
        stored = self.dump_pools(cluster.pools()).stdout
        earliest, latest = expiries(stored, before), expiries(stored, time.time())
        cluster.start()
        cluster.wait_until_served_by(1, 2, 3)
        stored_version = int(re.match(r"format(\d+)", name)[1])
        self.assertEqual(versions(cluster), {max(stored_version, OLDEST_SPOKEN)})
        before = time.time()
        dump = self.dump(cluster)
        after = time.time()
        self.assert_has(dump, name)
        # Each dump has read the clock at some time while it ran.
        remaining = expiries(dump.stdout, 0)
        self.assertTrue(remaining)
        for key, seconds in remaining.items():
            self.assertGreater(after + seconds, earliest[key] - 1, key)
            self.assertLess(before + seconds, latest[key] + 1, key)

    def dump_pools(self, pools, code=0):
        return run(WHALE, "dump", "--format", "json", "-",
                   *(f"--pool={pool}" for pool in pools), code=code)

    def dump(self, cluster):
        return cluster.tool("dump", "--format", "json", "-")

    def migrate(self, name):
        old = self.unpack(name)
        for member in (COORDINATOR, 1):
            old.start(member)
            self.assertEqual(old.processes.pop(member).wait(), 2)
            said = (old.directory / "log" / f"{member}.log").read_text()
            self.assertRegex(said, "whale dump --pool .* `whale load")
        said = run(WHALE, "dev", "--dir", old.directory, "--port", PORT,
                   code=2).stderr.decode()
        dump, dev, load = (shlex.split(line) for line in said.splitlines()
                           if line.startswith("  whale "))

        subprocess.run([WHALE, *dump[1:]], cwd=self.work, check=True)
        with subprocess.Popen(
                [WHALE, *dev[1:], "--port", str(PORT), "--redis-port", "0",
                 "--ready-file", "ready", "--shards", "1", "--pool-bytes",
                 "64MiB"], cwd=self.work, stdout=subprocess.PIPE) as new:
            try:
                wait_for("whale dev", lambda: (self.work / "ready").exists()
                         or new.poll() is not None)
                old.tool(load[1], self.work / load[2])
                self.assert_has(self.dump(old), name)
            finally:
                new.terminate()
            self.assertIn(b"64MiB is below the minimum", new.communicate()[0])
        return old

    def test_samples_are_packed_with_holes(self):
        for sample in SAMPLES.glob("*.tar.xz"):
            with lzma.open(sample) as archive:
                blocks = iter(lambda: archive.read(1 << 16), b"")
                self.assertFalse(bytes(1 << 16) in blocks, f"pack {sample.name} with pack.py")

    def test_format3_migrates(self):
        self.migrate("format3")

    def test_format3_migrates_after_failovers_and_a_crash(self):
        first, stale, third = self.migrate("format3-crash").pools()
        self.assert_has(self.dump_pools([stale, third, first]),
                        "format3-crash")

    def test_pools_of_different_clusters_are_refused(self):
        for version in ("format3", "format11"):
            pools = [self.unpack(name).pools()[0]
                     for name in (version, version + "-crash")]
            self.assertIn(b"different clusters",
                          self.dump_pools(pools, code=2).stderr)

    def serve(self, name, shards):
        cluster = self.unpack(name, shards)
        self.assert_has(self.dump_pools(cluster.pools()), name)
        self.open_whole(cluster, name)
        # The old backups are continued. A new full one would repeat make_sample.py's value of 3 MB.
        backups = self.work / f"{name}-backup"
        summary = json.loads(cluster.tool("backup", "--json", backups).stdout)
        self.assertEqual(summary["forked_shards"], 0)
        self.assertLess(summary["bytes"], 2_000_000)
        cluster.tool("put", "new", "write")
        cluster.stop_all()
        return backups

    def test_format11_is_recovered_without_its_store(self):
        for name, shards in (("format11", 3), ("format11-crash", 1)):
            cluster = self.unpack(name, shards)
            (cluster.directory / "coordinator" / "state").unlink()
            cluster.lease = SHORT_LEASE  # the recovery waits for it
            cluster.start()
            wait_for("all servers",
                     lambda: len(cluster.status().get("servers", ())) == 3)
            cluster.tool("admin", "recover", "--confirm")
            cluster.wait_until_served_by(1, 2, 3)
            self.assertEqual(versions(cluster), {OLDEST_SPOKEN})
            self.assert_has(self.dump(cluster), name)
            cluster.tool("put", "new", "write")
            cluster.stop_all()

    def test_format11_grows_once_the_version_is_raised(self):
        name = "format11-crash"
        cluster = self.unpack(name)
        cluster.server_flags = ["--pool-bytes", "130MiB"]

        def segments():
            return [server.get("pool_segments")
                    for server in cluster.status()["servers"]]

        cluster.start()
        cluster.wait_until_served_by(1, 2, 3)
        self.assertRegex((cluster.directory / "log" / "1.log").read_text(),
                         "--pool-bytes 130MiB is ignored.*restart it once more")
        self.assertLess(max(segments()), 16)
        cluster.stop_all()
        cluster.start()
        cluster.wait_until_served_by(1, 2, 3)
        self.assertEqual(segments(), [16] * 3)
        self.assert_has(self.dump(cluster), name)
        cluster.stop_all()
        self.assert_has(self.dump_pools(cluster.pools()), name)

    def test_format11_is_served_and_its_backups_restore(self):
        backups = self.serve("format11", shards=3)
        cluster = self.empty_cluster()
        for number in (2, 3):
            cluster.tool("restore", backups, "--overwrite", "--backup", number,
                         "--allow-lower-versions")
            self.assert_has(self.dump(cluster), "format11")

    def assert_has_with_volume(self, cluster, name):
        self.assert_has(self.dump(cluster), name)
        volume = json.loads(cluster.tool("volume", "list", "--json").stdout)
        image = self.work / "image"
        image.unlink(missing_ok=True)
        cluster.tool("volume", "export", volume["name"], image)
        self.assertEqual(hashlib.sha256(image.read_bytes()).hexdigest(),
                         (self.work / f"{name}.volume.sha256").read_text().split()[0])

    def test_format12_is_served_raised_and_restored(self):
        self.serve_raise_and_restore(12)

    def test_format13_is_served_raised_and_restored(self):
        self.serve_raise_and_restore(13)

    def test_format14_is_served_raised_and_restored(self):
        self.serve_raise_and_restore(14)

    def test_format15_is_served_raised_and_restored(self):
        self.serve_raise_and_restore(15)

    def test_format15_1_is_served_raised_and_restored(self):
        self.serve_raise_and_restore(15, patch=".1")

    def test_format16_is_served_raised_and_restored(self):
        self.serve_raise_and_restore(16)

    def test_format17_is_served_raised_and_restored(self):
        self.serve_raise_and_restore(17)

    def test_format18_is_served_raised_and_restored(self):
        self.serve_raise_and_restore(18)

    def test_format19_is_served_raised_and_restored(self):
        self.serve_raise_and_restore(19)

    def test_format20_is_served_raised_and_restored(self):
        self.serve_raise_and_restore(20)

    def test_format21_is_served_raised_and_restored(self):
        self.serve_raise_and_restore(21)

    def serve_raise_and_restore(self, version, patch=""):
        name = f"format{version}{patch}"
        cluster = self.unpack(name)
        cluster.coordinator_flags = cluster.server_flags = []
        run(WHALE, "dump", "--pool", ",".join(cluster.pools()), self.work / "pools.jsonl")
        self.open_whole(cluster, name)
        self.assert_has_with_volume(cluster, name)
        cluster.tool("admin", "raise-version")
        wait_for("the raise", lambda: versions(cluster) == {OLDEST_SPOKEN + 1})
        cluster.stop_all()
        cluster.start()
        cluster.wait_until_served_by(1, 2, 3)
        self.assert_has_with_volume(cluster, name)
        cluster.stop_all()
        for words in (("restore", self.work / "backup", "--allow-lower-versions"),
                      ("load", self.work / "pools.jsonl")):
            with Cluster(WHALE, self.work / words[0], PORT) as new:
                new.start()
                new.wait_until_served_by(1, 2, 3)
                new.tool(*words)
                self.assert_has_with_volume(new, name)

    def test_backups_of_all_releases_refill_lost_shards(self):
        for version in sample_or_full(["15.1"], [12, 13, 14, 15, "15.1", 16]):
            name, backups = f"format{version}", self.work / "backup"
            cluster = self.unpack(name)
            cluster.coordinator_flags = cluster.server_flags = []
            cluster.start()
            cluster.wait_until_served_by(1, 2, 3)
            self.assertIn(b"none was emptied",
                          cluster.tool("restore", backups, "--lost", code=2).stderr)
            cluster.tool("admin", "set-policy", "--min-replicas", 3, "--shards", 0)
            cluster.kill(3)
            wait_for("the loss", lambda: b"--lost" in cluster.tool(
                "admin", "declare-lost", 0, "--discard-remains", "--confirm", code=None).stdout)
            cluster.start(3)
            cluster.wait_until_served_by(1, 2, 3)
            report = json.loads(cluster.tool("restore", backups, "--lost", "--json").stdout)
            self.assertGreater(report["keys"], 0)
            self.assert_has_with_volume(cluster, name)
            cluster.stop_all()
            shutil.rmtree(backups)

    def test_directories_of_all_releases_take_new_backups(self):
        for name in sample_or_full(["format15"],
                                   [f"format{version}" for version in (*range(11, 17), "15.1")]):
            self.unpack(name)
            new = self.empty_cluster()
            backups = (self.work / f"{name}-backup" if name == "format11"
                       else (self.work / "backup").rename(self.work / f"{name}-backup"))

            def listed():
                run(WHALE, "backup", backups, "--verify")
                lines = run(WHALE, "backup", backups, "--list", "--json", "--all").stdout
                return [(one["id"], one["open_breaks"])
                        for one in map(json.loads, lines.splitlines())]

            old = listed()
            last = old[-1][0]
            rotate = ("backup", backups, "--full-every", "1ns", "--keep-full", 1)
            new.tool(*rotate, code=2)
            self.assertEqual(listed(), [(one, [last]) for one, _ in (*old, ("1.1", []))])
            self.assertIn(f"whale restore {backups}/. --backup {len(old)}".encode(),
                          new.tool("restore", backups, code=2).stderr)
            new.tool("restore", f"{backups}/.", "--backup", len(old), "--allow-lower-versions")
            self.assert_has(self.dump(new), name)
            new.tool(*rotate)
            self.assertEqual(listed(), [*old, ("2.1", [])])
            new.tool("restore", backups, "--overwrite")
            self.assert_has(self.dump(new), name)
            new.kill(*new.processes)
            shutil.rmtree(new.directory)

    def test_format11_is_served_after_failovers_cleaning_and_a_crash(self):
        self.serve_and_restore("format11-crash")

    def test_format12_is_served_after_failovers_cleaning_and_a_crash(self):
        self.serve_and_restore("format12-crash")

    def test_format13_is_served_after_failovers_cleaning_and_a_crash(self):
        self.serve_and_restore("format13-crash")

    def test_format14_is_served_after_failovers_cleaning_and_a_crash(self):
        self.serve_and_restore("format14-crash")

    def test_format15_is_served_after_failovers_cleaning_and_a_crash(self):
        self.serve_and_restore("format15-crash")

    def test_format16_is_served_after_failovers_cleaning_and_a_crash(self):
        self.serve_and_restore("format16-crash")

    def test_format17_is_served_after_failovers_cleaning_and_a_crash(self):
        self.serve_and_restore("format17-crash")

    def test_format18_is_served_after_failovers_cleaning_and_a_crash(self):
        self.serve_and_restore("format18-crash")

    def test_format19_is_served_after_failovers_cleaning_and_a_crash(self):
        self.serve_and_restore("format19-crash")

    def test_format20_is_served_after_a_power_loss_beside_a_lagging_disk(self):
        self.serve_and_restore("format20-majority")

    def test_format20_keeps_its_policy_and_its_writes_if_a_disk_is_lost(self):
        self.lose_a_disk("format20-majority")

    def test_format21_keeps_its_policy_and_its_writes_if_a_disk_is_lost(self):
        self.lose_a_disk("format21-majority")

    def test_format22_keeps_its_policy_and_its_writes_if_a_disk_is_lost(self):
        self.lose_a_disk("format22-majority")

    def lose_a_disk(self, name):
        cluster = self.unpack(name)
        pool = cluster.pools()[1]
        self.assertIn(b"at least 2 of its servers", self.dump_pools([pool], code=2).stderr)
        lagging = run(WHALE, "dump", "--salvage", "--format", "json", "-", f"--pool={pool}")
        self.assertNotIn(b"key179", records(lagging.stdout))
        cluster.wipe(1)
        cluster.start()
        cluster.wait_until_served_by(1, 2, 3)
        self.assert_has(self.dump(cluster), name)
        self.assertIn(b"key179", records(self.dump(cluster).stdout))
        self.assertIn(b"a write waits for 2 of 3 disks", cluster.tool("status").stdout)

    def test_format21_is_served_after_a_large_batch_and_a_power_loss(self):
        self.serve_and_restore("format21-majority")

    def test_format22_is_served_after_a_large_batch_and_a_power_loss(self):
        self.serve_and_restore("format22-majority")

    def open_store_sample(self, name):
        """Returns the cluster, and what make_store_sample.py has noted."""
        cluster, access = self.unpack(name), self.work / f"{name}-access"
        cluster.coordinator_flags += ["--tokens", access / "tokens"]
        cluster.server_flags += ["--token-file", access / "server.token"]
        cluster.client_flags += ["--token-file", access / "admin.token"]
        cluster.start()
        cluster.wait_until_served_by(2, 3)
        self.assert_has(self.dump(cluster), name)
        return cluster, json.loads((self.work / f"{name}.json").read_text())

    def test_format21_hides_older_changes_from_its_new_token(self):
        self.hide_older_changes("format21-store")

    def test_format22_hides_older_changes_from_its_new_token(self):
        self.hide_older_changes("format22-store")

    def hide_older_changes(self, name):
        cluster, noted = self.open_store_sample(name)
        position = self.work / "position"
        position.write_text(noted["position"])
        new = ("--cluster", cluster.address, "--timeout", "60s",
               "--token-file", self.work / f"{name}-access/new.token")
        self.assertEqual(run(WHALE, "get", "password", *new).stdout, b"see the vault")
        refused = run(WHALE, "watch", "--position-file", position, *new, code=2)
        self.assertIn(b"older than this client's token", refused.stderr)
        cluster.spawn("watch", "watch", "--position-file", position, "--timeout", "60s",
                      *cluster.client_flags)
        wait_for("the old value", lambda: "password\tsecret" in cluster.log("watch"))

    def test_format21_keeps_its_plan_and_its_kept_pool(self):
        self.keep_plan_and_pool("format21-store")

    def test_format22_keeps_its_plan_and_its_kept_pool(self):
        self.keep_plan_and_pool("format22-store")

    def keep_plan_and_pool(self, name):
        cluster, noted = self.open_store_sample(name)
        self.assertEqual(cluster.status()["in_maintenance"], [3])
        guard = "--if-revision", noted["revision"]
        self.assertIn(b"was accepted before",
                      cluster.tool("admin", "replace-server", 3, 4, *guard).stdout)
        self.assertIn(b"read the status",
                      cluster.tool("admin", "cancel", *guard, code=2).stderr)
        self.assertIn(b"stays on servers 3, 2, 1", cluster.tool("admin", "cancel").stdout)
        wait_for("the kept pool", lambda: b"is kept" in cluster.tool("status", code=None).stdout)
        cluster.stop(1)
        salvaged = run(WHALE, "dump", "--salvage", "--pool", cluster.pools()[0], "-")
        self.assertEqual(salvaged.stdout.count(b"\tpaid"), 60)
        cluster.start(1)
        cluster.tool("admin", "choose-branch", 0, 2, "--confirm")
        cluster.wait_until_served_by(1, 2, 3)
        self.assert_has(self.dump(cluster), name)

    def serve_and_restore(self, sample):
        backups = self.serve(sample, shards=1)
        cluster = self.empty_cluster()
        for number in sample_or_full((3, 4), (1, 2, 3, 4)):
            cluster.tool("restore", backups, "--overwrite", "--backup", number,
                         "--allow-lower-versions")
            # A restore deletes nothing.
            name = sample if number == 4 else f"{sample}-backup-{number}"
            wanted = records((self.work / f"{name}.jsonl").read_bytes())
            for key in set(records(self.dump(cluster).stdout)) - set(wanted):
                self.assertGreater(number, 1)
                cluster.tool("delete", key.decode())
            self.assert_has(self.dump(cluster), name)


if __name__ == "__main__":
    unittest.main()
