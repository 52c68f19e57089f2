#!/usr/bin/python3 -B
"""Pools on ext4, XFS and btrfs that another file has filled, and the doctor's warnings of pools
whose space is not reserved. Pools on a mirrored btrfs. Needs root, loop devices, and
`deploy/install_packages.sh --disks`.

  tests/disks/file_systems_trial.py WHALE [unittest's arguments]
"""
import contextlib
import json
import os
import re
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE  # noqa: E402
from support.cluster import COORDINATOR, SERVERS, Cluster  # noqa: E402
from support.processes import DEADLINE_SECONDS, run, wait_for  # noqa: E402

MIB = 1 << 20
VALUE = bytes(range(256)) * 2048


class FileSystemsTrial(unittest.TestCase):
    def mount(self, kind):
        """Makes a cluster of one server, whose directory is a new file system."""
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp")))
        self.disk, image = directory / "server-1", directory / "image"
        self.pool = self.disk / "pool"
        cluster = self.cluster = Cluster(WHALE, directory, PORT)
        cluster.domain, cluster.lease = "disk", "2s"
        cluster.coordinator_flags += ["--replicas", "1"]
        cluster.use_tcp()  # the fabric shm would need space for its socket
        self.disk.mkdir()
        run("truncate", "--size", 400 * MIB, image)
        run(f"mkfs.{kind}", "-q", image)
        run("mount", "-o", "loop", image, self.disk)
        self.addCleanup(run, "umount", self.disk)
        self.enterContext(cluster)

    def start(self):
        self.cluster.start(COORDINATOR, 1)
        self.cluster.wait_until_served_by(1)
        self.cluster.tool("put", "key", "value")

    def restart(self):
        self.cluster.start(1)
        self.cluster.wait_until_served_by(1)
        self.assertEqual(self.cluster.tool("get", "key").stdout.strip(), b"value")

    def fill(self):
        with open(self.disk / "other", "ab", buffering=0) as other:
            for size in MIB, 4096:
                with contextlib.suppress(OSError):
                    while other.write(os.urandom(size)):
                        pass
                with contextlib.suppress(OSError):
                    os.fsync(other.fileno())

    def free(self, length_bytes):
        other = self.disk / "other"
        os.truncate(other, other.stat().st_size - length_bytes)
        run("sync", "--file-system", self.disk)

    def warning(self):
        """What the doctor says of the pool's space, or None."""
        findings = json.loads(run(WHALE, "doctor", "--json", "--dir", self.disk, code=None).stdout)
        return next((found for found in findings if found["what"] == f"space of {self.pool}"), None)

    def serves_and_restarts_when_full(self, kind):
        self.mount(kind)
        self.start()
        self.assertIsNone(self.warning())
        self.fill()
        for number in range(20):
            self.cluster.tool("put", f"key{number}", "-", stdin=VALUE)
        self.cluster.kill(1)
        self.restart()
        self.assertEqual(self.cluster.tool("get", "key19").stdout[:len(VALUE)], VALUE)

    def test_full_ext4(self):
        self.serves_and_restarts_when_full("ext4")

    def test_full_xfs(self):
        self.serves_and_restarts_when_full("xfs")

    def test_full_btrfs(self):
        self.serves_and_restarts_when_full("btrfs")

    def test_sparse_pool_needs_space_only_for_its_holes(self):
        self.mount("xfs")
        self.start()
        self.cluster.stop(1)
        run("fallocate", "--punch-hole", "--offset", 40 * MIB, "--length", 4 * MIB, self.pool)
        self.fill()
        self.cluster.start(1)
        self.assertNotEqual(self.cluster.processes.pop(1).wait(DEADLINE_SECONDS), 0)
        self.assertRegex(self.cluster.log(1), r"no room for .*: needed 41\d{5} bytes")
        self.free(8 * MIB)
        self.restart()

    def test_btrfs_directory_with_compression(self):
        self.mount("btrfs")
        run("chattr", "+c", self.disk)
        self.start()
        self.assertIsNone(self.warning())

    def test_doctor_warns_of_copy_on_write_and_its_advice_works(self):
        self.mount("btrfs")
        self.start()
        self.cluster.stop(1)
        run("cp", "--reflink=never", self.pool, self.disk / "copy")
        (self.disk / "copy").rename(self.pool)
        warning = self.warning()
        self.assertIn("copy-on-write", warning["text"])
        run("env", "-C", self.disk, "sh", "-c", warning["cure"].partition("directory: ")[2])
        self.assertIsNone(self.warning())
        self.restart()

    def test_doctor_warns_of_a_clone(self):
        self.mount("xfs")
        self.start()
        run("cp", "--reflink=always", self.pool, self.disk / "clone")
        self.assertIn("with a clone or a snapshot", self.warning()["text"])
        (self.disk / "clone").unlink()
        wait_for("the clone's blocks to be released", lambda: self.warning() is None)

    def test_doctor_warns_of_a_snapshot(self):
        self.mount("btrfs")
        self.start()
        run("btrfs", "subvolume", "snapshot", self.disk, self.disk / "snapshot")
        self.assertIn("with a clone or a snapshot", self.warning()["text"])


class MirrorTrial(unittest.TestCase):
    """The directory of server 1 is a btrfs RAID 1 of two disks."""

    def setUp(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp")))
        self.disk, self.images = directory / "server-1", [directory / "a", directory / "b"]
        self.pool, self.devices = self.disk / "pool", []
        cluster = self.cluster = Cluster(WHALE, directory, PORT)
        cluster.domain, cluster.lease = "disk", "2s"
        cluster.use_tcp()
        self.disk.mkdir()
        run("truncate", "--size", 2048 * MIB, *self.images)
        self.addCleanup(self.switch_off)
        self.attach(self.images)
        run("mkfs.btrfs", "-q", "--data", "raid1", "--metadata", "raid1", *self.devices)
        self.boot()
        self.enterContext(cluster)

    def attach(self, images):
        for image in images:
            self.devices.append(run("losetup", "--find", "--show", image).stdout.decode().strip())

    def switch_off(self):
        if self.disk.is_mount():
            run("umount", self.disk)
        while self.devices:
            run("btrfs", "device", "scan", "--forget", self.devices[-1], code=None)
            run("losetup", "--detach", self.devices.pop())

    def boot(self, *options, disks=2):
        self.switch_off()
        self.attach(self.images[:disks])
        devices = [f"device={device}" for device in self.devices]
        run("mount", "-o", ",".join([*devices, *options]), self.devices[0], self.disk)

    def start(self, *servers):
        self.cluster.coordinator_flags += ["--replicas", str(len(servers))]
        self.cluster.start(COORDINATOR, *servers)
        self.cluster.wait_until_served_by(*servers)

    def findings(self):
        found = json.loads(run(WHALE, "doctor", "--json", "--dir", self.disk, code=None).stdout)
        return {one["what"].removesuffix(f" of {self.pool}"): one for one in found}

    def survives_an_absent_disk(self):
        """Without checksums, the scrub finds nothing, and the second disk keeps its old blocks."""
        cluster = self.cluster
        self.start(1)
        cluster.tool("put", "key", "old")
        cluster.kill(1)
        self.boot("degraded", disks=1)
        cluster.start(1)
        cluster.wait_until_served_by(1)
        cluster.tool("put", "key", "new")
        cluster.kill(1)
        self.boot()
        run("btrfs", "scrub", "start", "-B", self.disk, code=None)
        self.images.reverse()
        self.boot("degraded", disks=1)
        cluster.start(1)
        cluster.wait_until_served_by(1)
        self.assertEqual(cluster.tool("get", "key").stdout.strip(), b"new")
        self.assertNotIn("checksums", self.findings())
        self.assertNotIn("no checksums", cluster.log(1))

    def test_absent_disk_loses_no_write(self):
        self.survives_an_absent_disk()
        self.assertNotIn("chattr +C new", self.findings()["space"]["cure"])

    def test_pool_inherits_nothing_from_its_directory(self):
        run("chattr", "+C", self.disk)
        self.survives_an_absent_disk()

    def test_mount_option_that_forbids_checksums_is_named(self):
        self.boot("nodatacow")
        self.start(1)
        self.assertIn("no checksums", self.cluster.log(1))
        self.assertIn("nodatacow", self.findings()["checksums"]["cure"])

    def start_without_checksums(self, *servers):
        """Gives server 1 a pool as release 0.20.0 has made them."""
        self.start(*servers)
        self.cluster.tool("put", "key", "value")
        self.cluster.stop(1)
        run("env", "-C", self.disk, "sh", "-c", "touch new && chattr +C new && "
            "cp -p --reflink=never --sparse=never pool new && mv new pool")
        self.cluster.start(1)
        self.cluster.wait_until_served_by(*servers)
        self.assertRegex(self.cluster.log(1), f"no checksums.*{self.pool}")
        self.assertIn("refill", self.findings()["checksums"]["cure"])

    def may_stop(self):
        return bool(re.search(rb"may be stopped now.*\b1\b", self.cluster.tool("status").stdout))

    def convert(self, *servers):
        """The steps that `whale doctor` prints for a pool without checksums."""
        cluster = self.cluster
        cluster.tool("status", "--wait-all")
        self.assertTrue(self.may_stop())
        cluster.stop(1)
        self.pool.rename(self.disk / "pool.old")
        cluster.start(1)
        cluster.tool("status", "--wait-all")
        cluster.wait_until_served_by(*servers)
        self.assertNotIn("checksums", self.findings())
        self.assertEqual(cluster.tool("get", "key", "--replica", 1).stdout.strip(), b"value")

    def test_old_pool_is_named_and_refilled(self):
        self.start_without_checksums(*SERVERS)
        self.convert(*SERVERS)

    def test_only_replica_gets_a_second_before_it_is_refilled(self):
        self.start_without_checksums(1)
        self.assertFalse(self.may_stop())
        self.cluster.tool("admin", "add-server", 2)
        self.cluster.start(2)
        self.cluster.tool("admin", "set-replicas", 2, "--wait")
        self.convert(1, 2)


if __name__ == "__main__":
    unittest.main(verbosity=2)
