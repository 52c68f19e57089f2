#!/usr/bin/python3 -B
"""Ctrl-C ends each blocking call of the Python package while the whole cluster is stalled.

The calls have a timeout of an hour, so one that ignores Ctrl-C outlasts the test's deadline.

  python_interrupt_test.py WHALE [TEST...]
"""
import contextlib
import os
import signal
import subprocess
import sys
import threading
import time
import unittest
import weakref
from pathlib import Path
from typing import Any, Callable, Iterator
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, DEADLINE_SECONDS, ROOT, SERVERS, import_sdk  # noqa: E402

whale = import_sdk(WHALE)
HOUR = 3600
# The arguments of each method of the client that waits for the cluster.
CALLS: dict[str, tuple[object, ...]] = {
    "append": ("k", "v"), "commit": ([whale.Put("k", "v")],), "compare_and_put": ("k", 1, "v"),
    "count_keys": (), "delete": ("k",), "delete_if": ("k", 1), "delete_many": (["a", "b"],),
    "get": ("k",), "get_entry": ("k",), "get_many": (["a", "b"],), "head": ("k",),
    "increment": ("n",), "keys": (), "list_keys": (), "observe": ("k",), "put": ("k", "v"),
    "put_many": ({"a": "v", "b": "v"},), "read": ("k",), "read_changes": (0,), "scan": (),
    "scan_page": (), "set_ttl": ("k", 5), "transact": (lambda t: t.get("k"),),
    "wait_replicated": (), "watch": (), "write": (whale.Put("k", "v"),)}
NEVER_WAIT = {"close", "cluster", "lock", "same_group", "transaction"}

# The cluster is stalled during stall(). A program must also clean up and exit in time.
PROGRAM = """
import asyncio, signal, sys, whale, whale.aio
from whale import Volume
signal.signal(signal.SIGINT, signal.default_int_handler)
address, name, options = sys.argv[1], sys.argv[2], {{"timeout": 3600}}
def stall():
    print(flush=True)
    input()
    print(flush=True)
{definition}
try:
    {run}
except KeyboardInterrupt:
    sys.exit(0)
sys.exit("the call has not waited")
"""
CLIENT = "with whale.connect(address, **options) as client:\n  "
VOLUME = "with Volume.open(name, address, size=1 << 26, **options) as v:\n  "
AIO = "async with whale.aio.connect(address, **options) as client:\n  "
PROGRAMS = {
    "connect": "stall(); whale.connect(address, **options)",
    "get": CLIENT + "stall(); client.get('k')",
    "read_changes": CLIENT + "stall(); client.read_changes(0)",
    "watch": CLIENT + "stall(); client.watch()",
    "watch.next": CLIENT + "watch = client.watch(name); stall(); next(watch)",
    "acquire": CLIENT + "stall(); client.lock(name).acquire()",
    "hold": CLIENT + "with client.lock(name, ttl=3600) as lock: stall(); lock.hold()",
    "release": CLIENT + "with client.lock(name, ttl=3600): stall()",
    "volume.create": "stall(); Volume.create(name, 1, address, **options)",
    "volume.open": "stall(); Volume.open(name, address, **options)",
    "volume.delete": "stall(); Volume.delete(name, address, **options)",
    "volume.list": "stall(); Volume.list(address, **options)",
    "volume.wait": VOLUME + "stall(); v.write(0, 'v'); v.wait(v.commit())",
    "volume.read": f"Volume.create(name, 1 << 26, address, **options)\n {VOLUME}"
                   "stall(); v.read(0, 1)",
    "volume.write": VOLUME + "stall()\n  while True: v.write(0, bytes(1 << 20)); v.commit()",
    "volume.zero": VOLUME + "stall()\n  while True: v.zero(0, 1); v.commit()",
    "aio.connect": "stall(); await whale.aio.connect(address, **options)",
    "aio.get": AIO + "stall(); await client.get('k')",
    "aio.first_read_changes": AIO + "stall(); await client.read_changes(0)",
    "aio.read_changes": AIO + "await client.read_changes(0); stall(); await client.read_changes(0)",
    "aio.watch": AIO + "stall(); await client.watch()",
    "aio.watch.next": AIO + "watch = await client.watch(name); stall(); await watch.next()",
    "aio.acquire": AIO + "stall(); await client.lock(name).acquire()",
    "aio.hold": AIO + "async with client.lock(name, ttl=3600) as lock: stall(); await lock.hold()",
    "aio.release": AIO + "async with client.lock(name, ttl=3600): stall()"}


class InterruptTest(TestCase):

    def setUp(self) -> None:
        self.cluster = self.new_cluster()
        self.cluster.use_tcp()
        self.cluster.lease = "60s"
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        self.addCleanup(signal.signal, signal.SIGALRM,
                        signal.signal(signal.SIGALRM, signal.default_int_handler))

    @contextlib.contextmanager
    def stalled(self) -> Iterator[None]:
        self.cluster.pause(COORDINATOR, *SERVERS)
        yield
        self.cluster.resume(COORDINATOR, *SERVERS)

    def interrupt(self, call: Callable[..., Any], *arguments: object, after: float = 0.1) -> None:
        with self.assertRaises(KeyboardInterrupt):
            signal.setitimer(signal.ITIMER_REAL, after)
            list(call(*arguments))  # some return iterators

    def start(self, name: str) -> "subprocess.Popen[bytes]":
        is_async = name.startswith("aio")
        text = PROGRAM.format(definition="async " * is_async + "def main():\n " + PROGRAMS[name],
                              run="asyncio.run(main())" if is_async else "main()")
        child = self.enterContext(subprocess.Popen(
            [sys.executable, "-B", "-c", text, self.cluster.address, name],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0,
            env={**os.environ, "PYTHONPATH": str(ROOT / "client/python"),
                 "LD_LIBRARY_PATH": str(Path(WHALE).parents[1] / "client/c")}))
        self.addCleanup(child.kill)
        return child

    def test_each_method_of_the_client(self) -> None:
        self.assertEqual({name for name in vars(whale.Client) if not name.startswith("_")},
                         {*CALLS, *NEVER_WAIT})
        client = self.enterContext(whale.connect(self.cluster.address, timeout=HOUR))
        client.put("first", "v")
        with self.stalled():
            for name, arguments in CALLS.items():
                with self.subTest(name):
                    self.interrupt(getattr(client, name), *arguments)
        self.assertEqual(client.get("first"), b"v")

    def test_programs_end(self) -> None:
        children: dict[str, Any] = {name: self.start(name) for name in PROGRAMS}
        for name, child in children.items():
            if not child.stdout.readline():
                self.fail(f"{name}: {child.stderr.read()}")
        with self.stalled():
            for child in children.values():
                child.stdin.write(b"\n")
                child.stdout.readline()
            for name, child in children.items():
                with self.subTest(name):
                    self.assertRaises(subprocess.TimeoutExpired, child.wait, 0.3)
                    began = time.monotonic()
                    child.send_signal(signal.SIGINT)
                    self.assertEqual((child.wait(DEADLINE_SECONDS), child.stderr.read()), (0, b""))
                    print(f"{name} has ended {time.monotonic() - began:.2f} s after Ctrl-C")

    def test_lock_is_usable_and_free_afterwards(self) -> None:
        client = self.enterContext(whale.connect(self.cluster.address, timeout=HOUR))
        again, dropped = client.lock("again", ttl=HOUR), client.lock("dropped", ttl=HOUR)
        self.assertTrue(dropped.acquire())
        dropped.release()
        with self.stalled():
            self.interrupt(again.acquire)
            self.interrupt(dropped.acquire)
        with again, client.lock("dropped", timeout=DEADLINE_SECONDS):
            self.assertFalse(dropped.held)

    def test_interrupted_write_does_not_follow_later_calls(self) -> None:
        volume = whale.Volume.open("v", self.cluster.address, size=1 << 26, timeout=HOUR)

        def write_until_full() -> None:
            while True:
                volume.write(0, "old")
                volume.commit()

        with self.stalled():
            self.interrupt(write_until_full, after=2)  # the last write has a thread by then
        volume.write(0, "new")
        volume.wait(volume.commit())
        self.assertEqual(volume.read(0, 3), b"new")
        handle = weakref.ref(volume._handle)
        try:
            volume.read(1 << 26, 1)
        except whale.OutOfRange:
            volume.close()
            self.assertIsNone(handle(), "the error keeps the volume open")

    def test_only_a_slow_call_on_a_volume_gets_a_thread(self) -> None:
        volume = self.enterContext(
            whale.Volume.open("v", self.cluster.address, size=1 << 20, timeout=HOUR))
        self.cluster.pause(COORDINATOR, *SERVERS)
        with mock.patch("whale._volume.CallThread", side_effect=AssertionError):
            volume.write(0, bytes(4096))
            self.assertEqual(volume.read(0, 4096), bytes(4096))
            volume.wait(0)
            number = volume.commit()
        resume = threading.Timer(1, self.cluster.resume, (COORDINATOR, *SERVERS))
        resume.start()
        self.addCleanup(resume.join)
        volume.wait(number)

    def test_a_slow_call_on_a_volume_waits_also_without_a_thread(self) -> None:
        patient, hasty = (
            self.enterContext(whale.Volume.open(name, self.cluster.address, size=4096, timeout=t))
            for name, t in (("patient", HOUR), ("hasty", 2)))
        self.cluster.pause(COORDINATOR, *SERVERS)
        patient.write(0, bytes([1] * 4096))
        hasty.write(0, bytes([1] * 4096))
        self.enterContext(mock.patch("sys.is_finalizing", return_value=True))
        self.assertRaises(whale.DeadlineExceeded, hasty.wait, hasty.commit())
        resume = threading.Timer(2, self.cluster.resume, (COORDINATOR, *SERVERS))
        resume.start()
        self.addCleanup(resume.join)
        patient.wait(patient.commit())

    def test_the_pieces_of_a_long_read_of_a_volume_fit_together(self) -> None:
        with whale.Volume.open("long", self.cluster.address, size=16 << 20) as volume:
            image = bytearray(volume.size)
            for offset in range(0, volume.size - 8, (1 << 20) - 3):
                image[offset:offset + 8] = offset.to_bytes(8, "little")
                volume.write(offset, bytes(image[offset:offset + 8]))
            volume.wait(volume.commit())
            self.assertTrue(volume.read(5, volume.size - 7) == image[5:-2])
            self.assertEqual(volume.read(volume.size, 0), b"")


if __name__ == "__main__":
    unittest.main(verbosity=2)
