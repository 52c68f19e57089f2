#!/usr/bin/python3
"""Ordered scans on real processes: Python, whale scan, and listings by prefix."""
import asyncio
import importlib
import json
import re
import sys
import tempfile
import unittest
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import SERVERS, Cluster, import_sdk, reserve_ports, wait_for  # noqa: E402
from support.pools import POOL_DIRECTORY  # noqa: E402

WHALE = str(Path(sys.argv.pop(1)).resolve())
PORT = reserve_ports()
whale = import_sdk(WHALE)
aio = importlib.import_module("whale.aio")


class ScansTest(unittest.TestCase):
    def start(self, *server_flags):
        directory = self.enterContext(tempfile.TemporaryDirectory(dir=POOL_DIRECTORY))
        self.cluster = self.enterContext(Cluster(WHALE, Path(directory), PORT, shards=2))
        self.cluster.server_flags += server_flags
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        self.client = self.enterContext(whale.connect(self.cluster.address, timeout=60))

    def load(self, prefix, count):
        keys = [b"%s%05d" % (prefix, i) for i in range(count)]
        self.cluster.tool("load", "-", stdin=b"".join(b"%s\t%s!\n" % (k, k) for k in keys))
        return keys

    def metric(self, name):
        total = 0
        for server in SERVERS:
            url = f"http://127.0.0.1:{self.cluster.http_port(server)}/metrics"
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as page:
                total += float(re.search(rf"(?m)^whale_{name}\S* (\S+)$", page.read().decode())[1])
        return total

    def lines(self, *words):
        return self.cluster.tool(*words).stdout.splitlines()

    def test_printed_keys_continue_a_scan(self):
        self.start()
        for key in (b"a\\b", b"a\\c", b"b\0", b"b\tc", b"c"):
            self.client.put(key, "")
        printed = self.lines("scan", "--keys-only")
        for at in (0, 1, 3):
            self.assertEqual(self.lines("scan", "--keys-only", "--after-escaped",
                                        printed[at].decode()), printed[at + 1:])
        self.assertEqual(self.lines("scan", "--keys-only", "--after-base64", "YgA="), printed[3:])
        self.assertIn(b"--after-escaped",
                      self.cluster.tool("scan", "--after", printed[0].decode()).stderr)

    def test_bulk_sort_has_all_keys_and_loses_the_expired(self):
        self.start()
        keys = sorted(self.load(b"k", 110_000))
        self.assertTrue(self.lines("scan", "--keys-only") == keys)
        before = self.metric("scan_memory_bytes")
        for i in range(2000):
            self.client.put(b"x%d" % i + b"x" * 1000, "", ttl=0.1)
        wait_for("the sweep", lambda: self.metric("scan_memory_bytes") < before + 10_000)

    def test_python_and_the_command_return_ranges_in_order(self):
        self.start()
        keys = self.load(b"k", 2500)
        long_key = b"l" * 4096
        long_values = {long_key: b"a" * 2048, b"m": b"b" * 2049, b"n": b"c" * (4 << 20)}
        for key, value in long_values.items():
            self.client.put(key, value)
        scan = self.client.scan
        self.assertEqual({e.key: e.value for e in scan("l")}, long_values)
        self.assertEqual([e.key for e in scan("k", long_key)], keys)
        self.assertEqual([(e.key, e.value) for e in scan(prefix="k001", limit=2)],
                         [(k, k + b"!") for k in keys[100:102]])
        self.assertEqual(len(list(scan(limit=1001))), 1001)
        self.assertEqual(list(scan(limit=0)), [])
        page = self.client.scan_page(long_key, limit=1, keys_only=True)
        self.assertEqual((page.entries[0].value, page.entries[0].value_bytes), (b"", 2048))
        self.assertEqual(self.client.scan_page(page.next, limit=1).entries[0].key, b"m")
        with self.assertRaisesRegex(whale.InvalidArgument, "before its start"):
            next(scan("b", "a"))

        async def scan_in_a_loop():
            async with aio.connect(self.cluster.address, timeout=60) as client:
                pages = await asyncio.gather(*(client.scan_page(k, limit=1) for k in keys[:200]))
                self.assertEqual([page.entries[0].key for page in pages], keys[:200])
                self.assertEqual([e.key async for e in client.scan(prefix="k")], keys)
                self.assertEqual([key async for key in client.keys("k")], keys)
        asyncio.run(scan_in_a_loop())

        self.assertEqual(self.lines("scan", "--prefix", "k"), [k + b"\t" + k + b"!" for k in keys])
        self.assertEqual(self.lines("scan", "--after", "k00007", "--end", "k00010", "--keys-only"),
                         keys[8:10])
        (line,) = self.lines("scan", "--start", "k00007", "--limit", 1, "--json")
        self.assertEqual(json.loads(line)["value"], "k00007!")
        self.assertEqual(self.lines("scan", "--database", 1), [])
        refused = self.cluster.tool("scan", "--start", "b", "--end", "a", code=2)
        self.assertIn(b"--end is before", refused.stderr)

    def test_values_of_which_few_fill_a_page_come_with_their_keys(self):
        self.start()
        pairs = {b"k\0%03d" % i: b"%03d" % i * (10 if i % 5 == 0 else 500) for i in range(700)}
        versions = self.client.put_many(pairs)
        wanted = [whale.ScanEntry(key, value, version, len(value), False)
                  for (key, value), version in zip(pairs.items(), versions)]
        for limit in 1, 5, 100, 700:
            entries = list(self.client.scan(limit=limit))
            self.assertTrue(entries == wanted[:limit])
            self.assertIs(type(entries[-1]), whale.ScanEntry)
        self.assertEqual(list(self.client.keys("k")), list(pairs))
        with self.assertRaisesRegex(whale.InvalidArgument, "4097 bytes"):
            next(self.client.keys("k" * 4097))

    def test_entries_have_their_ttls_and_stay_tuples_of_five(self):
        self.start()
        # The longest value is left out of its page, and fetched by a get.
        for key, value in (("a", ""), ("b", "v"), ("c" * 4096, "v" * 2048), ("d", "v" * 5000)):
            self.client.put(key, value, ttl=None if key == "b" else 600)

        async def scan_in_a_loop():
            async with aio.connect(self.cluster.address, timeout=60) as client:
                return [entry async for entry in client.scan()]

        for entries in (list(self.client.scan()), list(self.client.scan(keys_only=True)),
                        asyncio.run(scan_in_a_loop())):
            self.assertEqual([entry.ttl is None for entry in entries], [False, True, False, False])
            for entry in entries:
                key, _, version, _, _ = entry
                head = self.client.head(key)
                self.assertTrue(entry.is_ttl_known)
                self.assertEqual(version, head.version)
                self.assertAlmostEqual(entry.ttl or 0, head.ttl or 0, delta=60)
                self.assertAlmostEqual(entry.expires or 0, head.expires or 0, delta=10)

    def test_listings_use_the_sorted_copy_and_never_build_it(self):
        self.start()
        self.load(b"a", 5000)
        wanted = self.load(b"b", 100)
        self.assertEqual(sorted(self.client.keys("b")), wanted)
        self.assertEqual(sorted(self.lines("list", "--prefix", "b")), wanted)
        self.assertEqual(next(self.client.scan()).key, b"a00000")
        wait_for("the metric", lambda: self.metric("scan_memory_bytes") > 0)
        # Only the sorted copy gives this order.
        self.assertEqual(list(self.client.keys("b")), wanted)
        self.assertEqual(self.lines("list", "--prefix", "b", "--limit", 9), wanted[:9])

    def test_each_key_comes_once_across_a_failover_and_a_split(self):
        self.start("--pool-bytes", "256MiB")
        keys = self.load(b"k", 3500)
        scan, listing = self.client.scan(), self.client.keys("k")
        scanned = [next(scan).key]
        listed = [next(listing)]
        self.cluster.stop(1)
        self.cluster.wait_until_served_by(2, 3)
        listed += listing  # the new primary has no sorted copy
        self.assertEqual(sorted(listed), keys)
        scanned += [next(scan).key for _ in range(1500)]
        self.cluster.start(1)
        self.cluster.wait_until_served_by(*SERVERS)
        self.cluster.tool("admin", "split", "--shards", 3, "--wait")
        self.assertEqual(scanned + [entry.key for entry in scan], keys)

    def test_scan_beyond_the_memory_limit_fails_and_other_calls_work(self):
        self.start("--scan-memory-bytes", "8KiB")
        keys = self.load(b"k", 6000)
        with self.assertRaisesRegex(whale.ResourceExhausted, "--scan-memory-bytes"):
            next(self.client.scan())
        self.assertIn(b"--scan-memory-bytes", self.cluster.tool("scan", code=2).stderr)
        self.assertEqual(sorted(self.client.keys("k")), keys)


if __name__ == "__main__":
    unittest.main()
