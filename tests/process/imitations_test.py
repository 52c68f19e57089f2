#!/usr/bin/python3 -B
"""Imitated links and disks do what other tests and the benchmarks assume. Times have only lower
bounds, which a busy machine cannot break.

  imitations_test.py WHALE
"""
import os
import socket
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.disks import Disk, VolatileDisk  # noqa: E402
from support.network import address_of  # noqa: E402
from support.processes import DEADLINE_SECONDS, run  # noqa: E402
from support.zones import Zones, application_host  # noqa: E402

IP_AND_UDP_BYTES = 28


class ImitationsTest(TestCase):
    def on_disk(self, disk, code):
        """The code has `file`, which is open."""
        return run(*disk.prefix(), sys.executable, "-c", "import os, sys, time\n"
                   "file = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)\n" + code,
                   self.directory / "file").stdout

    def test_both_kinds_of_sync_wait(self):
        took = self.on_disk(Disk(sync_us=100_000), "begin = time.monotonic(); os.fsync(file); "
                            "os.fdatasync(file); print(time.monotonic() - begin)")
        self.assertGreater(float(took), 0.199)

    def test_power_loss_keeps_what_is_synced_and_tears_the_rest(self):
        disk = VolatileDisk(self.directory / "file")
        disk.file.write_bytes(bytes(1024))
        self.on_disk(disk, "os.pwrite(file, b'a' * 1024, 0); os.fdatasync(file); "
                     "os.pwrite(file, b'b' * 512 + b'c' * 512, 0); os.pwrite(file, b'd' * 512, 0)")
        self.assertEqual(disk.lose_power(lambda sector: b"c" not in sector), 2)
        self.assertEqual(disk.file.read_bytes(), b"a" * 512 + b"c" * 512)

    def test_zones_delay_count_and_drop_only_what_crosses(self):
        if run("unshare", "--net", "true", code=None).returncode or not os.access(
                "/dev/net/tun", os.W_OK):
            self.skipTest("needs root and /dev/net/tun")
        zones = self.enterContext(Zones(round_trip_ms=200))
        near, sockets = application_host(1), {}
        for host in 1, 2, 3, near:
            with zones.on(host):
                sockets[host] = self.enterContext(socket.socket(type=socket.SOCK_DGRAM))
            sockets[host].bind((address_of(host), PORT))
        sockets[1].settimeout(DEADLINE_SECONDS)
        zones.switch.links[2, 1].loss = 1
        begin = time.monotonic()
        for host, text in (near, b"near"), (2, b"lost"), (3, b"far 1"), (3, b"far 2"):
            sockets[host].sendto(text, (address_of(1), PORT))
        self.assertEqual([sockets[1].recv(9) for _ in range(3)], [b"near", b"far 1", b"far 2"])
        self.assertGreater(time.monotonic() - begin, 0.099)
        self.assertEqual(zones.crossed_bytes(), 2 * (len("far 1") + IP_AND_UDP_BYTES))


if __name__ == "__main__":
    unittest.main()
