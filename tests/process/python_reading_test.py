#!/usr/bin/python3 -B
"""get_many(), and watches with expiry in Python, asyncio and `whale watch`.

  python_reading_test.py WHALE [TEST...]
"""
import asyncio
import contextlib
import importlib
import json
import shlex
import sys
import time
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import (DEADLINE_SECONDS, SERVERS, growing_timeouts,  # noqa: E402
                             import_sdk, wait_for)
from support.examples import command_of  # noqa: E402

whale = import_sdk(WHALE)
aio = importlib.import_module("whale.aio")


class ReadingTest(TestCase):

    def setUp(self):
        self.cluster = self.new_cluster(shards=2)
        self.cluster.server_flags[-1] = "256MiB"
        self.cluster.use_tcp()
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        self.client = self.enterContext(whale.connect(self.cluster.address, timeout=60))
        self.wait = self.enterContext(
            contextlib.closing(asyncio.new_event_loop())).run_until_complete
        self.aio = self.connect_aio(60)

    def connect_aio(self, timeout):
        client = self.wait(aio.connect(self.cluster.address, timeout=timeout))
        self.addCleanup(lambda: self.wait(client.close()))
        return client

    def check_values(self, get_many, stored):
        keys = [*stored, "absent"] * 7  # three operations, and over 16 MiB in the first
        keys[:0] = ["large"] * 20
        self.assertTrue(get_many(iter(keys)) == [stored.get(key) for key in keys])
        self.assertEqual(get_many([bytearray(b"k2"), b"k0"], consistency="session"),
                         [b"\0\2" * 4, b""])
        self.assertEqual(get_many([]), [])
        self.assertRaises(whale.WrongType, get_many, ["k1", "typed"])
        self.assertRaises(whale.InvalidArgument, get_many, ["k1", ""])
        self.assertRaises(whale.InvalidArgument, get_many, ["k1", "k" * 5000])
        self.assertRaises(TypeError, get_many, ["k1", 7])

    def test_get_many(self):
        stored = {f"k{i}": bytes([0, i]) * i * i for i in range(80)}
        stored["large"] = b"large" * 200_000
        for key, value in stored.items():
            self.client.put(key, value)
            self.wait(self.aio.get(key))  # its session has seen the value
        self.client.write(whale.Put("typed", "value", typed=True))
        self.check_values(self.client.get_many, stored)
        self.check_values(lambda *a, **k: self.wait(self.aio.get_many(*a, **k)), stored)

        keys = ["k1", "k2", "absent", "k3"] * 50
        for get_many in (self.client.get_many, lambda keys: self.wait(self.aio.get_many(keys))):
            with mock.patch.object(whale._library, "start", wraps=whale._library.start) as start:
                get_many(keys)
            self.assertEqual(start.call_count, 1)

        for timeout in growing_timeouts():
            with contextlib.suppress(whale.Unavailable, whale.DeadlineExceeded):
                hasty = self.connect_aio(timeout)
                break
        patient = self.connect_aio(3600)
        self.cluster.pause(*SERVERS)
        with self.assertRaises((whale.Unavailable, whale.DeadlineExceeded)):
            self.wait(hasty.get_many(keys))
        canceled, kept = patient.get_many(keys * 2), patient.get_many(keys)
        self.wait(asyncio.sleep(0))
        canceled.cancel()
        wait_for("the end of the canceled gets",
                 lambda: self.wait(asyncio.sleep(0.01)) or len(patient._driver._waiting) == 1)
        self.cluster.resume(*SERVERS)
        self.assertEqual(self.wait(kept), [stored.get(key) for key in keys])

    def test_get_many_ends_in_the_turn_of_its_result_or_of_the_close(self):
        async def main():
            gets = self.aio.get_many(["a", "b"])
            while self.aio._driver._waiting:
                await asyncio.sleep(0)
            self.assertEqual(gets.result(), [None, None])
            unfinished = self.aio.get_many(["a"] * 1000), self.aio.put_many({"a": "", "b": ""})
            await self.aio.close()
            for call in unfinished:
                self.assertRaisesRegex(whale.Error, "closed before the answer", call.result)
            self.assertEqual(len(unfinished[1].exception().outcomes), 2)
        self.wait(main())

    def test_call_from_another_loop_raises_and_writes_nothing(self):
        async def call(function):
            await function()

        transaction = self.aio.transaction()
        transaction.put("committed", "later")
        position = self.client.watch().position
        for function in (lambda: self.aio.increment("n"), lambda: self.aio.get_many(["n"]),
                         lambda: self.aio.watch(position=position), transaction.commit,
                         self.aio.lock("lock").acquire):
            self.assertRaisesRegex(RuntimeError, "another event loop", asyncio.run, call(function))
        self.assertEqual(self.wait(self.aio.increment("n")), 1)
        self.assertEqual(self.client.get_many(["lock", "committed"]), [None, None])
        self.wait(transaction.commit())
        self.assertEqual(self.client.get("committed"), b"later")

    def test_watch_with_expiry(self):
        self.client.put("services/a", "up", ttl=3600)
        self.client.put("other", "up")
        words = shlex.split(command_of("data.md", "watch .*--with-expiry"))[1:]
        self.cluster.spawn("text", *words, "--quiet")
        self.cluster.spawn("json", *words, "--quiet", "--json")
        blocking = self.client.watch("services/", with_expiry=True)
        awaited = self.wait(self.aio.watch("services/", with_expiry=True))

        def expect(line, *wanted):
            for change in (blocking.next(DEADLINE_SECONDS),
                           self.wait(awaited.next(DEADLINE_SECONDS))):
                key, _, value, _, _, _ = change
                self.assertEqual((key, value, change.expired, change.synced), wanted)
            wait_for(line, lambda: line in self.cluster.log("text"))
            return change

        present = expect("put\tservices/a\tup\t", b"services/a", b"up", False, False)
        self.assertAlmostEqual(present.expires, time.time() + 3600, delta=600)
        expect("\nsynced\n", b"", None, False, True)
        wait_for("the mark", lambda: "synced" in self.cluster.log("json"))
        self.client.delete("services/a")
        expect("delete\tservices/a\n", b"services/a", None, False, False)
        version = self.client.put("services/b", "up", ttl=0.05)
        expect("put\tservices/b", b"services/b", b"up", False, False)
        expired = expect("expire\tservices/b\n", b"services/b", None, True, False)
        self.assertEqual(expired.version, version)
        wait_for("the expiry", lambda: "expired" in self.cluster.log("json"))
        lines = [json.loads(line) for line in self.cluster.log("json").splitlines()
                 if line.startswith("{")]
        self.assertEqual([(line["change"], line.get("expired")) for line in lines],
                         [("put", None), ("synced", None), ("delete", None), ("put", None),
                          ("delete", True)])

        self.assertEqual(blocking.position, "")
        with self.assertRaisesRegex(whale.InvalidArgument, "cannot continue at a position"):
            self.client.watch(position=self.client.watch().position, with_expiry=True)
        refused = self.cluster.tool(*words, "--position-file", self.directory / "p", code=2)
        self.assertIn(b"leave out --position-file", refused.stderr)


if __name__ == "__main__":
    unittest.main()
