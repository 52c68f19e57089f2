#!/usr/bin/python3
"""Transactions and typed values on a real cluster with key tags: through Python
and C, in changes, and in dumps and backups. The environment is that of
python_test.py.

  python_transactions_test.py WHALE [TEST...]
"""
import asyncio
import ctypes
import glob
import json
import os
import subprocess
import tempfile
import threading
import time
import unittest

import whale
import whale.aio
from python_test import ADDRESS, PORT, Cluster, connect, program
from whale import _library as lib
from whale._mutations import struct_of

ACCOUNTS = [f"{{bank}}{i}" for i in range(4)]


def setUpModule():
    global cluster
    cluster = Cluster(PORT, "--shards", "3")


def tearDownModule():
    cluster.stop()


def run(command, *arguments):
    return subprocess.run([program, command, "--cluster", ADDRESS, "--timeout", "60s", *arguments],
                          capture_output=True, check=True).stdout


class TransactionsTest(unittest.TestCase):
    def setUp(self):
        self.client = connect()
        self.addCleanup(self.client.close)
        folder = tempfile.TemporaryDirectory(prefix="whale-transactions-test.")
        self.addCleanup(folder.cleanup)
        self.folder = folder.name

    def test_groups(self):
        self.assertTrue(self.client.cluster().key_tags)
        self.assertTrue(json.loads(run("status", "--json"))["key_tags"])
        self.assertTrue(self.client.same_group("{a}1", "x{a}"))
        self.assertFalse(self.client.same_group("{}1", "{}2"))
        with self.assertRaisesRegex(whale.InvalidArgument, "the same tag"):
            self.client.commit([whale.Put("{a}1", "v"), whale.Put("{b}1", "v")])
        with self.assertRaisesRegex(whale.InvalidArgument, "without conditions"):
            self.client.commit([whale.Put("{a}1", "v", if_absent=True)])
        self.assertIsNone(self.client.get("{a}1"))

    def test_conflict_names_its_condition(self):
        transaction = self.client.transaction()
        self.assertIsNone(transaction.get("{c}1"))
        self.assertIsNone(transaction.get("{c}2"))
        transaction.put("{c}1", "mine")
        self.assertEqual(transaction.get("{c}1"), b"mine")
        self.client.put("{c}2", "came")
        self.client.delete("{c}2")
        with self.assertRaises(whale.Conflict) as caught:
            transaction.commit()
        self.assertEqual(caught.exception.condition, 1)
        self.assertIsNone(self.client.get("{c}1"))

    def test_batch_at_its_limits(self):
        puts = [whale.Put(f"{{big}}{i:04}", bytes([i % 256]) * 950) for i in range(4096)]
        versions = self.client.commit(puts, replicated=True).versions
        self.assertEqual(self.client.read(puts[-1].key)[:2], (puts[-1].value, versions[-1]))
        self.client.commit([whale.Delete(put.key) for put in puts])
        self.assertEqual(list(self.client.keys("{big}")), [])

    def test_changes_wait_and_show_batches(self):
        ends = [self.client.read_changes(s).next for s in range(self.client.cluster().shards)]
        self.client.commit([whale.Put("{w}1", "v", ttl=60, typed=True), whale.Delete("{w}2")])
        reads = [self.client.read_changes(s, end) for s, end in enumerate(ends)]
        self.assertEqual([(c.key, c.typed, c.batch_continues) for r in reads for c in r.changes],
                         [(b"{w}1", True, True), (b"{w}2", False, False)])
        begin = time.monotonic()
        self.client.read_changes(0, reads[0].next, wait=0.2)
        self.assertGreater(time.monotonic() - begin, 0.15)

    def test_asyncio(self):
        async def move():
            async with whale.aio.connect(ADDRESS, timeout=60) as client:
                await client.put("{m}from", "thing")
                async with client.transaction() as transaction:
                    transaction.put("{m}to", await transaction.get("{m}from"))
                    transaction.delete("{m}from")
        asyncio.run(move())
        self.assertEqual(self.client.get_many(["{m}from", "{m}to"]), [None, b"thing"])

    def test_transaction_of_c(self):
        c = ctypes.CDLL("libwhale.so.0")
        c.whale_transaction_begin.restype = ctypes.c_void_p
        handle = ctypes.c_void_p(c.whale_transaction_begin(self.client._session._handle))
        self.addCleanup(c.whale_transaction_free, handle)

        def attempt(interfere):
            result = ctypes.POINTER(lib.Result)()
            c.whale_transaction_get(handle, b"{k}1", ctypes.c_size_t(4), ctypes.byref(result))
            seen = ctypes.string_at(result[0].value, result[0].value_bytes)
            lib.free(result)
            for put in (whale.Put("{k}2", "", ttl=60), whale.Put("{k}2", seen, keep_ttl=True)):
                mutation = ctypes.byref(struct_of(put, False))
                self.assertEqual(c.whale_transaction_write(handle, mutation), 0)
            if interfere:
                self.client.put("{k}1", "other")
            return c.whale_transaction_commit(handle, 0, None)

        self.assertEqual(attempt(interfere=True), 9)
        self.assertIsNone(self.client.get("{k}2"))
        self.assertEqual(attempt(interfere=False), 0)
        self.assertEqual(self.client.get("{k}2"), b"other")
        self.assertIsNotNone(self.client.read("{k}2").ttl)

    def test_typed_value_is_not_shown_as_a_string(self):
        self.client.write(whale.Put("typed", b"h\x01a\x01b", typed=True))
        for get in (self.client.get, self.client.get_entry, self.client.transaction().get,
                    lambda key: self.client.get_many([key, "other"])):
            with self.assertRaisesRegex(whale.WrongType, "typed value"):
                get("typed")

        async def get_in_loop():
            async with whale.aio.connect(ADDRESS, timeout=60) as client:
                await client.get("typed")

        with self.assertRaises(whale.WrongType):
            asyncio.run(get_in_loop())
        self.assertTrue(self.client.read("typed").typed)
        command = [program, "get", "--cluster", ADDRESS, "--timeout", "60s", "typed"]
        plain = subprocess.run(command, capture_output=True, check=False)
        self.assertEqual((plain.returncode, plain.stdout), (2, b""))
        self.assertIn(b"typed value (hash)", plain.stderr)
        shown = json.loads(subprocess.check_output([*command, "--json"]))
        self.assertEqual((shown["type"], shown["typed_value_base64"], "value" in shown),
                         ("hash", "aAFhAWI=", False))
        self.client.delete("typed")

    def test_elements_are_decoded(self):
        def decoded(decode):
            try:
                return decode()
            except whale.WrongType:
                return None

        self.addCleanup(self.client.delete, "typed")
        malformed = (b"", b"h", b"s\0", b"h\1\1a", b"h\1\1a\5b", b"s\1\0x", b"s\x81\0\0",
                     b"h" + b"\xff" * 9, b"s\xff\xff\xff\x7f\0", b"x\1\0")
        for value, fields, members, added in (
                (b"h\2\3key\x80\1" + b"v" * 128 + b"\2\xc3\xa9\0",
                 {b"key": b"v" * 128, b"\xc3\xa9": b""}, None,
                 {"fields": {"key": "v" * 128, "\xe9": ""}}),
                (b"h\1\1a\1\xff", {b"a": b"\xff"}, None, {"fields_base64": {"YQ==": "/w=="}}),
                (b"s\2\1b\0", None, {b"b", b""}, {"members": ["b", ""]}),
                (b"s\2\1a\1\xff", None, {b"a", b"\xff"}, {"members_base64": ["YQ==", "/w=="]}),
                *((value, None, None, {}) for value in malformed)):
            with self.subTest(value):
                self.client.write(whale.Put("typed", value, typed=True))
                for found in self.client.read("typed"), next(self.client.scan(prefix="typed")):
                    self.assertEqual((decoded(found.fields), decoded(found.members)),
                                     (fields, members))
                shown = json.loads(subprocess.check_output(
                    [program, "get", "--cluster", ADDRESS, "--timeout", "60s", "--json", "typed"]))
                for released in "key", "typed_value_base64", "type", "version":
                    del shown[released]
                self.assertEqual(shown, added)
        self.client.put("typed", b"h\1\1a\1b")
        self.assertIsNone(decoded(self.client.read("typed").fields))

    def test_type_survives_dumps_and_backups(self):
        self.client.commit([whale.Put("{t}hash", b"\\!\t\xff", ttl=600, typed=True),
                            whale.Put("{t}text", b"\\!")], replicated=True)
        with self.assertRaises(whale.WrongType):
            self.client.write(whale.Put("{t}hash", "v", return_old=True))
        pools = [word for pool in glob.glob(self.pools()) for word in ("--pool", pool)]
        self.assertTrue(pools)
        for name, save, load in (("d.tsv", ["dump"], ["load"]), ("d.json", ["dump"], ["load"]),
                                 ("p.tsv", ["dump", *pools], ["load"]),
                                 ("backup", ["backup"], ["restore", "--overwrite"])):
            with self.subTest(name):
                path = os.path.join(self.folder, name)
                run(*save, path)
                self.client.commit([whale.Put("{t}hash", "x"), whale.Delete("{t}text")])
                run(*load, path)
                typed, text = self.client.read("{t}hash"), self.client.read("{t}text")
                self.assertEqual((typed.value, typed.typed), (b"\\!\t\xff", True))
                self.assertEqual((text.value, text.typed), (b"\\!", False))
                self.client.wait_replicated()
        with self.assertRaises(subprocess.CalledProcessError) as caught:
            run("dump", "--format", "csv", "-")
        self.assertIn(b"CSV cannot hold", caught.exception.stderr)

    def pools(self):
        with open(f"/proc/{cluster.process.pid}/task/{cluster.process.pid}/children") as children:
            for child in children.read().split():
                with open(f"/proc/{child}/cmdline") as line:
                    words = line.read().split("\0")
                if "serve" in words:
                    return os.path.dirname(words[words.index("--dir") + 1]) + "/*/*pool"
        return ""

    def test_transfers_keep_their_sum_in_backups(self):
        stop = threading.Event()
        done = []

        def transfer(number):
            with connect() as client:
                while not stop.is_set() or len(done) < 50:
                    number += 1
                    try:
                        with client.transaction() as t:
                            for key, amount in ((ACCOUNTS[number % 4], 1),
                                                (ACCOUNTS[(number + 1) % 4], -1), ("{bank}n", 1)):
                                t.put(key, str(int(t.get(key) or 0) + amount))
                        done.append(number)
                    except whale.Conflict:
                        pass

        threads = [threading.Thread(target=transfer, args=(i,)) for i in range(3)]
        self.client.commit([whale.Put(key, "0") for key in ACCOUNTS])
        for thread in threads:
            thread.start()
        try:
            for _ in range(3):
                run("backup", self.folder + "/bank")
        finally:
            stop.set()
            for thread in threads:
                thread.join()
        self.assertEqual(int(self.client.get("{bank}n")), len(done))
        for number in "123":
            run("restore", "--overwrite", "--backup", number, self.folder + "/bank")
            self.assertEqual(sum(map(int, self.client.get_many(ACCOUNTS))), 0)


if __name__ == "__main__":
    unittest.main()
