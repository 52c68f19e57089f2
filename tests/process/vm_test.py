#!/usr/bin/python3
"""`whale vm run` with a guest that has only firmware: takeover, stops and bad input.

    vm_test.py WHALE

tests/guest/vm/kills.py tests a guest with Linux, a file system and a network.
"""
import ctypes
import json
import os
import re
import signal
import socket
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "guest" / "vm"))
from harness import QEMU, Cluster, Run  # noqa: E402
from support.cluster import wait_for  # noqa: E402
from volume_standbys import KILLS, Standbys  # noqa: E402

if os.uname().machine != "x86_64":
    print("skipped: VMs are refused on arm64")
    sys.exit(77)
WHALE = sys.argv.pop(1)
SMALL = [*QEMU, "-m", "16"]
# Counts its boots in its own sector, shows the count, and powers off.
BOOT_SECTOR = bytes.fromhex(
    "fe06007d a0007d e6e9"  # inc byte [0x7d00]; mov al, [0x7d00]; out 0xe9, al
    "b80103 b90100 b600 bb007c cd13"  # BIOS: write sector 1 from 0x7c00
    "ba0406 b80020 ef f4 ebfd"  # ACPI: sleep state S5; hlt
).ljust(510, b"\0") + b"\x55\xaa"


def kernel_reports_dirty_pages():
    version = tuple(int(part) for part in re.findall(r"\d+", os.uname().release)[:2])
    userfaultfd = ctypes.CDLL(None).syscall(323, 1)  # containers may forbid it
    if userfaultfd >= 0:
        os.close(userfaultfd)
    return version >= (6, 7) and userfaultfd >= 0


class Monitor:
    """An operator's QMP connection."""

    def __init__(self, path):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(120)
        self.socket.connect(str(path))
        self.lines = self.socket.makefile()
        self.call("qmp_capabilities")

    def close(self):
        self.lines.close()
        self.socket.close()

    def call(self, command, **arguments):
        self.socket.sendall(json.dumps({"execute": command, "arguments": arguments}).encode())
        while not {"return", "error"} & (reply := json.loads(self.lines.readline())).keys():
            pass
        return reply.get("return")

    def human(self, line):
        return self.call("human-monitor-command", **{"command-line": line})

    def state(self):
        return self.call("query-status")["status"]


class VmTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.directory = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.cluster = cls.enterClassContext(Cluster(WHALE, cls.directory, "--replicas", "1"))

    def start(self, *flags, qemu=()):
        run = Run(self.cluster, self._testMethodName, flags, [*SMALL, *qemu])
        self.addCleanup(run.kill)
        return run

    def refused(self, message, *flags, qemu=SMALL):
        result = self.cluster.command("vm", "run", "--volume", self._testMethodName, *flags,
                                      "--", *qemu)
        self.assertEqual(result.returncode, 2, result.stderr)
        self.assertRegex(result.stderr, message)

    def await_checkpoints(self, run):
        target = run.checkpoint() + 2
        run.wait_until("checkpoints", lambda: run.checkpoint() >= target)

    def test_a_second_host_takes_over(self):
        first = self.start("--verify-memory", "--dirty-pages", "hash")
        self.assertEqual((first.start["event"], first.start["dirty_pages"]), ("booted", "hash"))
        self.await_checkpoints(first)
        second = self.start("--checkpoint", "zero-copy", "--verify-memory")
        self.assertEqual(first.wait(), 2)
        self.assertRegex(first.errors.read_text(), "another writer.*no longer runs here")
        self.assertGreaterEqual(second.start["checkpoint"], first.checkpoint())
        self.assertTrue(second.start["memory_verified"])
        self.assertEqual(second.start["dirty_pages"] == "scan", kernel_reports_dirty_pages())

        self.await_checkpoints(second)
        last = second.stop()
        self.assertEqual(last["event"], "stopped")
        for key in "checkpoints_per_second", "pause_mean_ms", "pause_max_ms", "bytes":
            self.assertGreater(last[key], 0, key)
        third = self.start()
        self.assertEqual(third.start["checkpoint"], last["checkpoint"])
        self.assertTrue(third.start["memory_verified"])

    def test_a_guest_that_powers_off_keeps_its_disk(self):
        image, console = self.directory / "boot", self.directory / "count"
        image.write_bytes(BOOT_SECTOR.ljust(1 << 20, b"\0"))
        for count in b"\1", b"\2":
            result = self.cluster.command("vm", "run", "--volume", "off", "--disk", str(image),
                                          "--", *SMALL, "-debugcon", f"file:{console}")
            self.assertRegex(result.stderr, "(?s)vm: booting.*vm: powered off at checkpoint")
            self.assertEqual((result.returncode, console.read_bytes()), (0, count))
        self.assertEqual(image.read_bytes()[:512], BOOT_SECTOR)

    def test_the_monitor_is_private_and_obeyed(self):
        path = self.directory / "monitor"
        # QEMU 7.2 sometimes aborts if it quits during a migration, which each checkpoint is.
        run = self.start("--interval", "10m", qemu=["-qmp", f"unix:{path},server=on,wait=off"])
        self.assertEqual(os.stat(path).st_mode & 0o777, 0o600)
        with socket.socket(socket.AF_UNIX) as monitor:
            monitor.connect(str(path))
            for command in "qmp_capabilities", "quit":
                monitor.sendall(json.dumps({"execute": command}).encode())
            self.assertEqual(run.wait(), 0, run.errors.read_text())

    def start_with_monitor(self, *flags, qemu=()):
        path = self.directory / "operator"
        run = self.start(*flags, qemu=[*qemu, "-qmp", f"unix:{path},server=on,wait=off"])
        monitor = Monitor(path)
        self.addCleanup(monitor.close)
        return run, monitor

    def test_a_stop_during_a_checkpoint_holds_and_a_reset_is_survived(self):
        # So nearly all time is spent in checkpoints.
        run, monitor = self.start_with_monitor("--interval", "1ms", "--verify-memory")
        for number in range(6):
            self.await_checkpoints(run)
            monitor.human("stop") if number % 2 else monitor.call("stop")
            # Each reply takes a turn of QEMU's main loop, as each step of a checkpoint does.
            wait_for("the pause", lambda: {monitor.state() for _ in range(200)} == {"paused"})
            if number == 0:
                monitor.call("system_reset")
                wait_for("the reset", lambda: monitor.state() == "prelaunch")
            monitor.call("cont")
        for _ in range(20):
            monitor.call("cont")
            monitor.call("system_reset")
        self.await_checkpoints(run)
        self.assertGreater(run.stop()["clock_lag_seconds"], 0)
        self.assertTrue(self.start().start["memory_verified"])

    def test_a_guest_that_has_crashed_boots_from_its_disk(self):
        panic = ["-device", "pvpanic"]
        run, monitor = self.start_with_monitor(qemu=panic)
        self.await_checkpoints(run)
        monitor.socket.sendall(json.dumps({"execute": "human-monitor-command", "arguments": {
            "command-line": "o /b 0x505 1"}}).encode())
        self.assertEqual((run.wait(), run.events()[-1]["event"]), (2, "crashed"))

        run, monitor = self.start_with_monitor(qemu=[*panic, "-action", "panic=pause"])
        self.assertEqual(run.start["event"], "booted")
        monitor.human("o /b 0x505 1")
        run.wait_until("the warning", lambda: "has crashed" in run.errors.read_text())
        monitor.call("system_reset")
        monitor.call("cont")
        self.await_checkpoints(run)
        run.stop()
        self.assertEqual(self.start("--boot").start["event"], "booted")

    def test_a_large_thin_disk_is_created_zeroed_and_discarded(self):
        image, copy = self.directory / "thin", self.directory / "thin-copy"
        with open(image, "wb") as file:
            for at in 1, 50, 99:
                file.seek(at << 30)
                file.write(b"data" * 1024)
            file.truncate(100 << 30)
        run, monitor = self.start_with_monitor("--disk", str(image), "--interval", "1h", qemu=[
            "-device", "virtio-blk-pci,drive=whale-disk,share-rw=on"])
        for command in "write -q -z 1G 1G", "discard -q 50G 1G":
            self.assertEqual(monitor.human(f'qemu-io whale-disk "{command}"'), "")
        run.stop()
        self.cluster.command("volume", "export", self._testMethodName, str(copy)).check_returncode()
        with open(copy, "rb") as file:
            found = [os.pread(file.fileno(), 4, (at << 30) + (1 << 20)) for at in (1, 50, 99)]
        self.assertEqual(found, [bytes(4), bytes(4), b"data"])

    def test_a_resume_keeps_the_version_of_the_machine_type(self):
        self.start(qemu=["-machine", "pc-i440fx-6.2"]).stop()
        run, monitor = self.start_with_monitor()
        self.assertEqual(run.start["event"], "resumed")
        self.assertEqual(monitor.call("qom-get", path="/machine", property="type"),
                         "pc-i440fx-6.2-machine")

    def test_standbys_resume_the_guest(self):
        group = self.enterContext(Standbys(self.directory, lambda _: (
            WHALE, "vm", "run", "--volume", "standby", "--standby", "--json", "--verify-memory",
            "--report-interval", "1ms", "--", *SMALL), {"WHALE_CLUSTER": self.cluster.address}))

        def events(number):
            return [json.loads(line) for line in group.log(number).split("\n")[:-1]
                    if line.startswith("{")]

        for how in [signal.SIGKILL] * KILLS + [signal.SIGTERM]:
            old = group.writer
            wait_for("checkpoints", lambda: len(events(old)) > 2)
            self.assertEqual(group.end_writer(how), -9 if how == signal.SIGKILL else 0)
            group.await_takeover()
            wait_for("the resume", lambda: events(group.writer))
            start = events(group.writer)[0]
            self.assertEqual((start["event"], start["memory_verified"]), ("resumed", True))
            self.assertIn(start["checkpoint"] - events(old)[-1]["checkpoint"], (0, 1))
            group.fill()
        self.assertEqual(sum(group.turns()), KILLS + 2)

    def test_mistakes_do_not_disturb_the_guest(self):
        run = self.start()
        self.refused("has 16.0 MiB of memory; give QEMU -m 16", qemu=[*QEMU, "-m", "32"])
        self.refused("created without a disk", "--disk", "a.img")
        self.refused("'-hda a.img' cannot be replicated.*--disk", qemu=[*SMALL, "-hda", "a.img"])
        self.refused("apt install qemu-system-x86", qemu=["qemu-system-absent"])
        self.refused(r"not one of copy\|zero-copy", "--checkpoint", "none")
        self.await_checkpoints(run)
        self.refused("QEMU has ended with exit code 1", qemu=[*SMALL, "-device", "absent"])
        self.refused("QEMU has ended", "--standby", "--take-over",
                     qemu=[*SMALL, "-device", "absent"])
        self.refused("devices that the guest was started with", qemu=[*SMALL, "-machine", "q35"])
        self.await_checkpoints(run)

        last = run.stop()
        self.assertEqual(self.start().start["checkpoint"], last["checkpoint"])

    def test_other_data_is_not_overwritten(self):
        data, copy = self.directory / "data", self.directory / "copy"
        data.write_bytes(bytes(8192) + b"precious".ljust(4096))
        name = self._testMethodName
        self.cluster.command("volume", "import", name, str(data)).check_returncode()
        self.refused("holds data, but no guest")
        self.cluster.command("volume", "export", name, str(copy)).check_returncode()
        self.assertEqual(copy.read_bytes(), data.read_bytes())

    def test_an_empty_volume_gets_a_guest(self):
        image = self.directory / "image"
        self.refused("cannot read .*image", "--disk", str(image))
        image.write_bytes(b"QFI\xfb" + bytes(508))
        self.refused("qemu-img convert", "--disk", str(image))
        self.cluster.command("volume", "create", self._testMethodName,
                             "--size", "1MiB").check_returncode()
        image.write_bytes(b"\x1f\x8b\x08" + bytes(997))
        self.refused("format gzip.*--raw", "--disk", str(image))
        self.assertEqual(self.start("--disk", str(image), "--raw").start["disk_bytes"], 1024)


if __name__ == "__main__":
    unittest.main()
