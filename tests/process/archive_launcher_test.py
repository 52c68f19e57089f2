#!/usr/bin/python3 -B
"""Runs each command that starts `whale` again through the launcher of the release archive.

  archive_launcher_test.py WHALE [TEST...]

The archive's layout is built around the given program, with this system's dynamic loader and
libraries. deploy/release/files_test.sh tests the real archive.
"""
import json
import os
import re
import shutil
import signal
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import (COORDINATOR, DEADLINE_SECONDS, ROOT, Cluster, DevCluster,  # noqa: E402
                             accepts, children_of, run, wait_for)

ALONE = "--replicas", "1", "--mirrors", "0"


class ArchiveLauncherTest(TestCase):
    in_memory = True

    def setUp(self):
        root = self.directory / "the archive"
        for name in "bin", "lib", "libexec":
            (root / name).mkdir(parents=True)
        self.loader, launcher = root / "libexec/whale", root / "bin/whale"
        libraries = run("ldd", WHALE).stdout.decode()
        shutil.copy(re.search(r"/\S*ld-linux\S*", libraries)[0], self.loader)
        (root / "lib/whale").symlink_to(WHALE)
        script = (ROOT / "deploy/release/launcher.sh").read_text()
        launcher.write_text(script.replace("@DRIVERS@", "libc.so.6"))
        launcher.chmod(0o755)
        self.whale = self.directory / "whale"  # as /usr/bin/whale is
        self.whale.symlink_to(launcher)

    def launched_children(self, parent):
        """Those that run through the archive's loader."""
        def is_launched(pid):
            try:
                return os.readlink(f"/proc/{pid}/exe") == str(self.loader.resolve())
            except (FileNotFoundError, ProcessLookupError):  # it has just ended
                return False
        return set(filter(is_launched, children_of(parent.pid)))

    def check_restart(self, cluster, parent, victim):
        others = self.launched_children(parent) - {victim}
        os.kill(victim, signal.SIGKILL)
        wait_for("the new process", lambda: self.launched_children(parent) - {victim} > others)
        for key in "abcdefgh":
            cluster.tool("put", key, "value")

    def test_host_runs_its_workers_and_restarts_one(self):
        cluster = self.enterContext(Cluster(str(self.whale), self.directory, PORT, shards=2))
        cluster.coordinator_flags += ALONE
        cluster.server_flags += ["--workers", "2"]
        cluster.start(COORDINATOR, 1)
        host = cluster.processes[1]
        cluster.children.wait_for("the shards", lambda: cluster.status().get("all_active"), ["1"])
        workers = self.launched_children(host)
        self.assertEqual(len(workers), 2)
        self.check_restart(cluster, host, min(workers))
        host.terminate()
        self.assertEqual(host.wait(DEADLINE_SECONDS), 0)

    def test_dev_runs_its_members_and_bench_its_clients(self):
        cluster = self.enterContext(DevCluster(str(self.whale), self.directory, PORT, *ALONE,
                                               "--shards", 1, "--pool-bytes", "72MiB",
                                               "--redis-port", PORT + 1))
        wait_for("the gateway", lambda: accepts(PORT + 1))
        self.check_restart(cluster, cluster.process, cluster.server_pid(1))
        report = json.loads(cluster.tool(
            "bench", "ycsb", "--hosts", "a,b", "--launch", "env HOST={host}", "--records", 10,
            "--operations", 10, "--json-only").stdout)
        self.assertEqual(report["client_hosts"], ["a", "b"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
