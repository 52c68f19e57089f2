#!/usr/bin/python3 -B
"""Backups and restores of real clusters across losses. tools/backup/years_test.cc has the rules.

  backup_breaks_test.py WHALE [TEST...]
"""
import json
import os
import re
import shlex
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import (COORDINATOR, ROOT, SERVERS, SHORT_LEASE,  # noqa: E402
                             growing_timeouts, run, wait_for)
from support.pools import needs_pools_in_memory  # noqa: E402

KEYS = [f"key{i}" for i in range(20)]
NEW_SERIES = ("--full-every", "1ns", "--keep-full", 1)


class BreaksTest(TestCase):
    def setUp(self):
        self.backups = self.directory / "backups"
        self.clusters = 0

    def start(self, *flags, servers=(1,), lease=None, splits=False):
        """Each server has the only replica of one shard."""
        self.clusters += 1
        cluster = self.new_cluster(f"cluster-{self.clusters}", PORT + 16 * self.clusters,
                                   len(servers))
        cluster.lease = lease or cluster.lease
        if splits:
            cluster.server_flags = ["--shards", "1", "--pool-bytes", "200MiB"]
        cluster.coordinator_flags += ["--replicas", "1", *map(str, flags)]
        cluster.start(COORDINATOR, 1)
        self.await_shards(cluster)
        for server in servers[1:]:
            cluster.tool("admin", "add-server", server)
            cluster.start(server)
            cluster.tool("admin", "add-server", server, "--wait")
        return cluster

    def await_shards(self, cluster):
        wait_for("all shards", lambda: cluster.status().get("all_active"))

    def fill(self, cluster):
        cluster.tool("load", "-", "--format", "tsv",
                     stdin="".join(f"{key}\tvalue\n" for key in KEYS).encode())

    def keys(self, cluster):
        return sorted(cluster.tool("list").stdout.decode().split())

    def version(self, cluster):
        return json.loads(cluster.tool("put", "lock", "me", "--json").stdout)["version"]

    def lose_pools(self, cluster, *servers):
        cluster.kill(*servers)
        for server in servers:
            cluster.wipe(server)
        cluster.start(*servers)
        self.declare_lost(cluster)

    def declare_lost(self, cluster, *flags):
        def is_declared():
            cluster.tool("admin", "declare-lost", "all", "--confirm", *flags, code=None)
            status = cluster.status()
            return status.get("all_active") and any(s["lost_writes"] for s in status["shards"])
        wait_for("the loss", is_declared)

    def listed(self):
        output = run(WHALE, "backup", self.backups, "--list", "--json", "--all").stdout
        return [json.loads(line) for line in output.splitlines()]

    def choices(self, cluster):
        """The commands that a plain restore offers."""
        refusal = cluster.tool("restore", self.backups, "--overwrite", code=2).stderr.decode()
        return [shlex.split(line)[1:] for line in re.findall(r"^ +whale restore .*", refusal, re.M)]

    def roll_back(self, has_write, *flags, splits=False, deletes=False):
        """The pool and the store go back to a snapshot. The log then grows past the backup, with
        no key to show for it. Returns the result of the next backup."""
        cluster = self.start(lease=SHORT_LEASE, splits=splits)
        self.fill(cluster)
        cluster.kill(COORDINATOR, 1)
        snapshot = self.directory / "snapshot"
        run("cp", "-a", cluster.directory, snapshot)
        cluster.start(COORDINATOR, 1)
        if deletes:
            for key in KEYS:
                cluster.tool("delete", key)
        elif has_write:
            cluster.tool("put", "only-in-the-backup", "value")
        else:
            cluster.tool("delete", "absent", code=None)  # opens a session
        cluster.tool("backup", self.backups)
        cluster.kill(COORDINATOR, 1)
        for member, name in (COORDINATOR, "coordinator"), (1, "server-1"):
            cluster.wipe(member)
            (snapshot / name).rename(cluster.directory / name)
        cluster.start(COORDINATOR, 1)
        cluster.tool("put", "filler", "x" * 20_000)
        cluster.tool("delete", "filler")
        if splits:
            cluster.tool("admin", "split", "--shards", 2, "--end-atomicity", "--wait")
        self.assertEqual(self.keys(cluster), sorted(KEYS))
        return cluster.tool("backup", self.backups, *flags, code=None)

    def test_cut_that_the_cluster_has_not_noticed_opens_a_break(self):
        done = self.roll_back(True)
        self.assertIn(b"shard 0 does not continue backup 1", done.stderr)
        self.assertEqual(done.returncode, 2)

    def test_split_hides_no_such_cut(self):
        done = self.roll_back(True, splits=True)
        self.assertIn(b"shard 0 does not continue backup 1", done.stderr)
        self.assertEqual(done.returncode, 2)

    def test_split_hides_no_lost_delete(self):
        done = self.roll_back(True, splits=True, deletes=True)
        self.assertIn(b"shard 0 does not continue backup 1", done.stderr)
        self.assertIn(b"shard 1 does not continue backup 1", done.stderr)
        self.assertEqual(done.returncode, 2)

    def test_cut_without_a_write_is_no_break_after_a_split(self):
        done = self.roll_back(False, splits=True)
        self.assertEqual((done.returncode, done.stderr), (0, b""))

    def test_such_a_cut_keeps_the_old_series(self):
        self.assertEqual(self.roll_back(True, *NEW_SERIES).returncode, 2)
        self.assertEqual(len(self.listed()), 2)

    def test_cut_without_a_write_is_no_break(self):
        done = self.roll_back(False)
        self.assertEqual((done.returncode, done.stderr), (0, b""))

    def test_restarts_and_a_split_are_no_break(self):
        cluster = self.start(lease=SHORT_LEASE, splits=True)
        for step in "first", "restart", "split", "restart":
            if step == "split":
                cluster.tool("admin", "split", "--shards", 2, "--end-atomicity", "--wait")
            elif step == "restart":
                cluster.kill(COORDINATOR, 1)
                cluster.start(COORDINATOR, 1)
            self.fill(cluster)
            self.assertEqual(cluster.tool("backup", self.backups).stderr, b"")

    def test_declared_loss_keeps_the_last_backup_until_it_is_restored(self):
        self.backups = self.directory / "it's here"
        cluster = self.start()
        self.fill(cluster)
        cluster.tool("backup", self.backups, *NEW_SERIES)
        self.lose_pools(cluster, 1)
        self.assertIn(b"has lost data",
                      cluster.tool("backup", self.backups, *NEW_SERIES, code=2).stderr)
        self.assertIn(b"--close-break 1.1",
                      cluster.tool("backup", self.backups, "--quiet", *NEW_SERIES).stderr)
        self.assertEqual([(one["id"], one["entries"], one["open_breaks"]) for one in self.listed()],
                         [("1.1", len(KEYS), ["1.1"]), ("3.1", 0, ["1.1"])])
        newest = run(WHALE, "backup", self.backups, "--list", "--json").stdout
        self.assertEqual(json.loads(newest)["id"], "3.1")

        refill, before, _ = self.choices(cluster)
        self.assertEqual(refill, ["restore", str(self.backups), "--lost"])
        self.assertNotIn(b"fencing", cluster.tool(*before).stderr)
        self.assertEqual(self.keys(cluster), sorted(KEYS))
        self.assertNotIn(b"break", cluster.tool("backup", self.backups, *NEW_SERIES).stderr)
        self.assertEqual([(one["id"], one["entries"]) for one in self.listed()],
                         [("4.1", len(KEYS))])
        pool = run(WHALE, "dump", "--pool", cluster.pools()[0], "--format", "json", "-")
        self.assertEqual(len(pool.stdout.splitlines()), len(KEYS))

    def test_operator_closes_a_break_and_verify_reads_all_series(self):
        cluster = self.start()
        self.fill(cluster)
        cluster.tool("backup", self.backups, *NEW_SERIES)
        cluster = self.start()
        cluster.tool("backup", self.backups, code=2)
        self.assertIn(b"no open break",
                      cluster.tool("backup", self.backups, "--close-break", "7.7", code=2).stderr)
        cluster.tool("backup", self.backups, "--close-break", "1.1")
        cluster.tool("restore", self.backups)

        verify = (WHALE, "backup", self.backups, "--verify")
        self.assertEqual(run(*verify).stdout.count(b"all files are intact"), 2)
        self.assertEqual(json.loads(run(*verify, "--json").stdout)["backup"], 2)
        oldest = Path(self.listed()[0]["directory"]) / "000001/shard-0"
        oldest.write_bytes(oldest.read_bytes()[:-1] + b"?")
        self.assertIn(f"{oldest} is damaged".encode(), run(*verify, code=2).stderr)

    def test_stopped_shard_stays_in_the_series_and_interrupts_a_restore(self):
        cluster = self.start(servers=(1, 2))
        self.fill(cluster)
        cluster.tool("backup", self.backups, *NEW_SERIES)
        # Shard 1 has the receipt of a restore.
        [server] = (replica["server"] for replica in cluster.status()["shards"][0]["replicas"])
        cluster.kill(server)
        wait_for("a shard to wait", lambda: not cluster.status()["all_active"])

        def fail_until(text, *words):
            for timeout in growing_timeouts(1):
                if text in run(WHALE, *words, "--cluster", cluster.address,
                               "--timeout", f"{timeout}s", code=2).stderr:
                    return

        fail_until(b"shard 0 was unavailable", "backup", self.backups, *NEW_SERIES)
        self.assertEqual([(one["id"], one["partial"]) for one in self.listed()],
                         [("1.1", False), ("1.2", True)])
        verified = run(WHALE, "backup", self.backups, "--verify", "--json").stdout
        self.assertEqual(json.loads(verified)["keys"], len(KEYS))

        fail_until(b"run the same command again", "restore", self.backups, "--overwrite")
        cluster.start(server)
        self.await_shards(cluster)
        self.assertIn(b"a restore had not finished",
                      cluster.tool("backup", self.backups, *NEW_SERIES, code=2).stderr)
        complete, partial, _ = self.choices(cluster)
        self.assertIn(shlex.join(complete).encode(),
                      cluster.tool(*partial, "--overwrite", code=2).stderr)
        cluster.tool(*complete, "--overwrite")
        cluster.tool("backup", self.backups, *NEW_SERIES)
        cluster.tool("restore", self.backups, "--overwrite")

    def test_new_series_notices_a_rollback(self):
        cluster = self.start()
        self.fill(cluster)
        snapshot = self.directory / "snapshot"

        def restart(source, target):
            cluster.stop(1, COORDINATOR)
            shutil.rmtree(target, ignore_errors=True)
            run("cp", "-a", "--sparse=always", source, target)
            cluster.start(COORDINATOR, 1)
            self.await_shards(cluster)

        cluster.tool("backup", self.backups, *NEW_SERIES)
        restart(cluster.directory, snapshot)
        cluster.tool("put", "key0", "lost")
        cluster.tool("backup", self.backups, *NEW_SERIES)
        verified = run(WHALE, "backup", self.backups, "--verify", "--json").stdout
        self.assertEqual(json.loads(verified)["keys"], len(KEYS))
        restart(snapshot, cluster.directory)
        cluster.tool("put", "key0", "longer than the lost write" * 100)
        self.assertIn(b"the cluster was rolled back",
                      cluster.tool("backup", self.backups, *NEW_SERIES, code=2).stderr)

    @needs_pools_in_memory
    def test_power_loss_only_warns(self):
        cluster = self.new_cluster()
        cluster.coordinator_flags += ["--replicas", "1"]
        cluster.server_flags += ["--domain", "disk", "--persist", "interval"]
        cluster.start(COORDINATOR, 1)
        self.await_shards(cluster)
        self.fill(cluster)
        cluster.tool("backup", self.backups, *NEW_SERIES)
        maps = Path(f"/proc/{cluster.processes[1].pid}/maps").read_text()
        cluster.kill(1)
        os.unlink(re.search(r"/dev/shm/whale-[^/\s]+$", maps, re.M)[0])
        cluster.start(1)
        wait_for("the loss", lambda: (status := cluster.status()).get("all_active")
                 and status["shards"][0]["lost_writes"])
        self.assertIn(b"a power loss", cluster.tool("backup", self.backups, *NEW_SERIES).stderr)
        self.assertEqual(len(self.listed()), 2)
        cluster.tool("restore", self.backups, "--overwrite")

    def test_versions_keep_growing_across_restore_recovery_loss_and_split(self):
        old = self.start()
        self.fill(old)
        old.tool("backup", self.backups)
        self.lose_pools(old, 1)  # after the last backup
        token = self.version(old)
        copy = self.start()
        refusal = copy.tool("restore", self.backups, "--quiet", code=2).stderr.decode()
        flag = re.search(r"fencing tokens.* (--first-version \d+)", refusal)[1].split()
        self.assertEqual(self.keys(copy), [])
        copy.tool("restore", self.backups, "--overwrite", code=2)
        copy.tool("restore", self.backups, "--allow-lower-versions")
        self.assertEqual(self.keys(copy), sorted(KEYS))

        cluster = self.new_cluster("new")
        cluster.lease = SHORT_LEASE  # a recovery waits for it
        cluster.coordinator_flags += flag
        cluster.server_flags = ["--shards", "1", "--pool-bytes", "200MiB"]
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        self.assertFalse(cluster.status()["shards"][0]["lost_writes"])
        self.assertEqual(cluster.tool("restore", self.backups, "--quiet").stderr, b"")

        def check_grows():
            nonlocal token
            cluster.wait_until_served_by(*SERVERS)
            earlier, token = token, self.version(cluster)
            self.assertTrue(earlier < token < 2**53, (earlier, token))

        check_grows()
        cluster.kill(COORDINATOR, 3)
        cluster.wipe(COORDINATOR)
        cluster.wipe(3)
        cluster.coordinator_flags = ["--shards", "1"]
        cluster.start(COORDINATOR, 3)
        wait_for("all servers", lambda: len(cluster.status().get("servers", ())) == 3)
        cluster.tool("admin", "recover", "--confirm", "--accept-loss")
        check_grows()
        self.assertEqual(self.keys(cluster), sorted([*KEYS, "lock"]))
        self.lose_pools(cluster, *SERVERS)
        check_grows()
        cluster.tool("admin", "split", "--shards", 2, "--end-atomicity", "--wait")
        check_grows()

    def test_versions_keep_growing_if_store_and_shard_are_lost_together(self):
        first = 2**50
        cluster = self.start("--first-version", first, servers=(1, 2), lease=SHORT_LEASE)
        cluster.kill(COORDINATOR, 2)
        cluster.wipe(COORDINATOR)
        cluster.wipe(2)
        del cluster.coordinator_flags[-2:]
        cluster.start(COORDINATOR)
        wait_for("server 1", lambda: cluster.status().get("servers"))
        cluster.tool("admin", "recover", "--confirm", "--accept-loss")
        cluster.start(2)
        self.declare_lost(cluster, "--discard-remains")
        self.fill(cluster)
        for key in KEYS[:8]:
            self.assertGreater(json.loads(cluster.tool("get", key, "--json").stdout)["version"],
                               first)

    def test_jobs_of_the_chart_follow_the_same_rules(self):
        def job(name, cluster, code=0, **variables):
            files = ROOT / "deploy/helm/whale/files"
            script = (files / "api.sh").read_text() + (files / f"{name}.sh").read_text()
            script = re.sub("/tmp|/var/lib/whale", str(self.directory), script)
            variables = {"PATH": f"{Path(WHALE).parent}:{os.environ['PATH']}", "BACKUP": 0,
                         "WHALE_CLUSTER": cluster.address, "DIRECTORY": "backups",
                         "FULL_HOURS": 720, "KEEP_FULL": 1, "CLOSE_BREAK": "", **variables}
            done = run("env", *(f"{key}={value}" for key, value in variables.items()), "bash",
                       "-c", script.replace("/dev/termination-log", "/dev/null"), code=code)
            return (done.stdout + done.stderr).decode()

        old = self.start()
        self.fill(old)
        job("backup", old)
        new = self.start("--first-version", self.listed()[0]["first_version"])
        job("backup", new, code=3)  # for which the Job is not tried again
        self.assertIn("restore.backup", job("restore", new, code=2))
        good = Path(self.listed()[0]["directory"]).relative_to(self.directory)
        self.assertIn(f"{len(KEYS)} keys", job("restore", new, DIRECTORY=good, BACKUP=1))
        self.assertIn("already restored", job("restore", new, DIRECTORY=good, BACKUP=1))
        self.assertNotIn("break", job("backup", new))
        job("backup", old, code=3)
        for _ in range(2):
            self.assertNotIn("break", job("backup", old, CLOSE_BREAK="2.2"))


if __name__ == "__main__":
    unittest.main()
