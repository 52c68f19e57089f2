#!/usr/bin/python3 -B
"""Commands in directories of another user, and where directories cannot be synced.
Needs root, to become that user; exits with 77 otherwise.

  directories_test.py WHALE [TEST...]
"""
import os
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, DevCluster, run  # noqa: E402
from support.pools import needs_pools_in_memory  # noqa: E402

SERVICE = 65534
AS_SERVICE = ("setpriv", f"--reuid={SERVICE}", f"--regid={SERVICE}", "--clear-groups",
              "--pdeathsig", "KILL")


class DirectoriesTest(TestCase):
    def setUp(self):
        self.directory.chmod(0o711)
        self.home = self.directory / "home"
        self.home.mkdir()
        os.chown(self.home, SERVICE, SERVICE)

    def service_program(self):
        """Runs `whale` as the service's user, who may not reach the build tree."""
        script = self.children.directory / "as-service"
        script.write_text(f'#!/bin/sh\nexec 9<"{WHALE}"\n'
                          f'exec {" ".join(AS_SERVICE)} /proc/self/fd/9 "$@"\n')
        script.chmod(0o755)
        return str(script)

    def start(self, cluster, whale=""):
        cluster.start(COORDINATOR, 1, whale=whale)
        cluster.wait_until_served_by(1)
        return cluster

    def one_server(self, name="home"):
        cluster = self.new_cluster(name)
        cluster.coordinator_flags += ["--replicas", "1"]
        return cluster

    def assert_service_owns(self, directory):
        """Sockets are replaced, whoever owns them."""
        self.assertEqual([path for path in (directory, *directory.rglob("*"))
                          if path.lstat().st_uid != SERVICE and not path.is_socket()], [])

    def test_service_continues_the_backups_of_root(self):
        service = self.service_program()
        cluster = self.one_server()
        cluster.use_tcp()  # which root reaches without its capabilities
        self.start(cluster, service)
        cluster.tool("put", "key", "value")
        for name, *flags in (["plain"], ["new/rotated", "--full-every", "1ns", "--keep-full", 1]):
            for whale in (WHALE, service, WHALE, service):
                cluster.tool("backup", self.home / name, *flags, whale=whale)
                self.assert_service_owns(self.home / name)
            cluster.tool("restore", self.home / name, "--overwrite", whale=service)
        for whale in (WHALE, service):
            cluster.tool("dump", self.home / "keys.json", whale=whale)

        # Root in a container may be unable to give files away, or to use them afterwards.
        for number, capabilities in enumerate(("-chown", "-dac_override,-fowner")):
            volume = self.home / f"volume-{number}"
            volume.mkdir()
            volume.chmod(0o777)
            os.chown(volume, SERVICE, SERVICE)
            self.home.chmod(0o755)
            for _ in range(2):
                run("setpriv", f"--bounding-set={capabilities}",
                    *cluster.command_line("backup", volume))
        self.assertIn(b"lock belongs to root",
                      cluster.tool("backup", volume, whale=service, code=2).stderr)

        # The lock is written to, so root must not follow a link in its place.
        other = self.directory / "other"
        other.write_text("text")
        (self.home / "plain/lock").unlink()
        (self.home / "plain/lock").symlink_to(other)
        cluster.tool("backup", self.home / "plain", code=2)
        self.assertEqual((other.read_text(), other.stat().st_uid), ("text", 0))

    @needs_pools_in_memory
    def test_service_continues_the_cluster_that_root_began(self):
        cluster = self.one_server()
        cluster.server_flags += ["--domain", "disk", "--persist", "interval"]
        self.start(cluster).tool("put", "key", "value")
        cluster.kill(COORDINATOR, 1)
        for name in ("coordinator", "server-1"):
            self.assert_service_owns(self.home / name)
        self.start(cluster, self.service_program())
        self.assertEqual(cluster.tool("get", "key").stdout, b"value")
        self.assertFalse(cluster.status()["shards"][0]["lost_writes"])
        cluster.stop(1, COORDINATOR)

    def test_whale_dev_leaves_nothing_of_root(self):
        with DevCluster(WHALE, self.directory, PORT, "--dir", self.home / "dev", "--tls",
                        "--replicas", 1, "--shards", 1, "--pool-bytes", "72MiB"):
            pass
        self.assert_service_owns(self.home / "dev")

    def test_only_the_store_needs_to_sync_its_directory(self):
        def without_sync(directories, *words, code=0):
            trace = self.directory / "trace"
            # LeakSanitizer does not work under ptrace.
            done = run("env", f"ASAN_OPTIONS={os.environ.get('ASAN_OPTIONS', '')}:detect_leaks=0",
                       "strace", "-f", "-o", trace, "-e", "inject=fsync:error=EINVAL",
                       *(f"-P{path}" for path in directories), *words, code=code)
            self.assertIn("INJECTED", trace.read_text())
            return done.stderr

        cluster = self.start(self.one_server("cluster"))
        cluster.tool("put", "key", "value")
        plain, rotated = self.home / "plain", self.home / "rotated"
        without_sync([plain, plain / "unfinished-backup"], *cluster.command_line("backup", plain))
        rotate = ("backup", rotated, "--full-every", "1ns", "--keep-full", 1)
        cluster.tool(*rotate)
        self.assertIn(b"pruned", without_sync([rotated], *cluster.command_line(*rotate)))
        without_sync([self.home], *cluster.command_line("dump", self.home / "keys.json"))
        copy = shutil.copy(cluster.directory / "coordinator/state", self.directory)
        self.assertIn(b"Invalid argument", without_sync(
            [self.home], WHALE, "admin", "restore-store", "--store", f"file:{self.home}", copy,
            code=2))


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("skipped: needs root")
        sys.exit(77)
    unittest.main()
