#!/usr/bin/python3 -B
"""put_many(), delete_many() and a transaction's get_many(), also while the cluster changes.

  python_many_writes_test.py WHALE [TEST...]
"""
import asyncio
import importlib
import os
import resource
import signal
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import ROOT, SERVERS, import_sdk, run, wait_for  # noqa: E402

whale = import_sdk(WHALE)
aio = importlib.import_module("whale.aio")
APPLIED, NOT_APPLIED = whale.WriteOutcome.APPLIED, whale.WriteOutcome.NOT_APPLIED
MANY = 40_000  # more than two of the parts that the package hands to the library
MIB = 1 << 20

WITH_GEVENT = """
import gevent.monkey; gevent.monkey.patch_all()
import sys, gevent, whale
client = whale.connect(sys.argv[1], timeout=60)
keys = [b"%d" % i for i in range(40000)]
bulk = gevent.spawn(client.put_many, dict.fromkeys(keys, b"v"))
gets = 0
while not bulk.ready():
    client.get("other")
    gets += 1
assert gets > 1 and len(bulk.get()) == client.delete_many(keys) == len(keys)
"""


def pairs_of(count, prefix=b"k"):
    return {prefix + b"%d" % i: b"v%d" % i for i in range(count)}


class ManyWritesTest(TestCase):
    in_memory = True

    def start(self, shards=1, tcp=True):
        self.cluster = self.new_cluster(shards=shards)
        self.cluster.server_flags[-1] = "256MiB"
        if tcp:
            self.cluster.use_tcp()
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        self.client = self.enterContext(whale.connect(self.cluster.address, timeout=60))

    def check_outcomes(self, keys, error):
        self.assertEqual(len(error.outcomes), len(keys))
        stored = set(self.client.keys())
        by_outcome = {outcome: set() for outcome in whale.WriteOutcome}
        for key, outcome in zip(keys, error.outcomes):
            by_outcome[outcome].add(key)
        self.assertFalse(by_outcome[APPLIED] - stored)
        self.assertFalse(by_outcome[NOT_APPLIED] & stored)

    def check_calls(self):
        client, pairs = self.client, pairs_of(MANY)
        pairs.update({b"empty": b"", b"medium": b"m" * 5000, b"large": b"l" * 4 * MIB,
                      b"K" * 4096: b"long key"})
        versions = dict(zip(pairs, client.put_many(pairs)))
        self.assertTrue(client.get_many(pairs) == list(pairs.values()))
        self.assertTrue({entry.key: entry.version for entry in client.scan()} == versions)
        self.assertEqual(client.delete_many(pairs), len(pairs))
        self.assertEqual((client.put_many({}), client.delete_many([])), ([], 0))

        client.put_many([("a", "ä"), (b"b", bytearray(b"2"))], ttl=3600, replicated=True)
        client.put_many({"a": "new", "c": "3"}, keep_ttl=True)
        client.put_many({"b": memoryview(b"4"), "d": b"5"})
        self.assertEqual([(entry.value, entry.ttl is not None)
                          for entry in map(client.get_entry, "abc")],
                         [(b"new", True), (b"4", False), (b"3", False)])

        # As single deletes, those of absent keys are not changes.
        watch = client.watch()
        self.assertEqual(client.delete_many(["a", *pairs_of(600), "b"]), 2)
        self.assertCountEqual([next(watch).key, next(watch).key], [b"a", b"b"])
        self.assertEqual(client.count_keys().keys, 2)

    def test_one_shard_over_shared_memory(self):
        self.start(tcp=False)
        self.check_calls()

    def test_three_shards_over_tcp(self):
        self.start(shards=3)
        self.check_calls()

    def test_bad_input_writes_nothing(self):
        self.start()
        for count in 3, MANY:
            good = list(pairs_of(count).items())
            for last, text in ((("k0", ""), "twice"), (("", ""), "0 bytes"),
                               (("k" * 4097, ""), "4097 bytes"),
                               (("k", bytes(4 * MIB + 1)), "4194305 bytes")):
                with self.assertRaisesRegex(whale.InvalidArgument, text) as raised:
                    self.client.put_many([*good, last])
                self.assertTrue(raised.exception.outcomes == [NOT_APPLIED] * (count + 1))
            self.assertRaises(TypeError, self.client.put_many, [*good, ("k", 5)])
            self.assertRaises(whale.InvalidArgument, self.client.put_many, good, ttl=0)
            with self.assertRaises(whale.Unavailable) as raised:
                self.client.put_many(good, timeout=0)
            self.assertIs(raised.exception.outcome, NOT_APPLIED)
        self.assertRaises(whale.InvalidArgument, self.client.delete_many, ["a", b"a"])
        self.assertRaises(TypeError, self.client.delete_many, "key")
        self.assertRaises(TypeError, self.client.put_many, ["ab"])
        self.assertEqual(self.client.count_keys().keys, 0)

    def test_generator_may_reuse_its_buffer(self):
        def generate():
            buffer = bytearray(1)
            for buffer[0] in b"ab":
                yield buffer, buffer
        self.start()
        self.client.put_many(generate())
        self.assertEqual(self.client.get_many(["a", "b"]), [b"a", b"b"])

    def test_full_pool_stops_gigabytes_that_were_never_copied(self):
        self.start()
        pairs = dict.fromkeys(pairs_of(500), bytearray(4 * MIB))
        before_kib = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
        with self.assertRaises(whale.ResourceExhausted) as raised:
            self.client.put_many(pairs)
        self.assertLess(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before_kib, 400_000)
        self.assertEqual(set(raised.exception.outcomes), {APPLIED, NOT_APPLIED})
        self.assertIs(raised.exception.outcome, whale.WriteOutcome.UNKNOWN)
        self.check_outcomes(pairs, raised.exception)
        self.assertEqual(self.client.delete_many(pairs), raised.exception.outcomes.count(APPLIED))

    def test_outage_costs_one_timeout(self):
        self.start()
        self.client.put("session", "open")
        pairs = pairs_of(MANY)
        self.cluster.pause(*SERVERS)
        with self.assertRaises((whale.DeadlineExceeded, whale.Unavailable)) as raised:
            self.client.put_many(pairs, timeout=0.5)
        self.cluster.resume(*SERVERS)
        self.assertEqual(set(raised.exception.outcomes[5000:]), {NOT_APPLIED})
        self.check_outcomes(pairs, raised.exception)

    def test_ctrl_c_stops_the_call(self):
        self.start()
        self.client.put("session", "open")
        self.addCleanup(signal.signal, signal.SIGALRM,
                        signal.signal(signal.SIGALRM, signal.default_int_handler))
        pairs = pairs_of(MANY)
        self.cluster.pause(*SERVERS)
        with self.assertRaises(KeyboardInterrupt):
            signal.setitimer(signal.ITIMER_REAL, 0.5)
            self.client.put_many(pairs)
        self.cluster.resume(*SERVERS)
        # A call that still ran would advance beside this one.
        self.client.put_many(pairs_of(MANY, b"other"))
        self.assertLessEqual(self.client.count_keys("k").keys, 4096)

    def test_close_and_fork_fail_the_call(self):
        self.start()
        if (child := os.fork()) == 0:
            try:
                self.client.put_many(pairs_of(2))
            except whale.Unavailable as error:
                os._exit(error.outcomes != [NOT_APPLIED] * 2)
            finally:
                os._exit(2)
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        self.cluster.pause(*SERVERS)
        with ThreadPoolExecutor(1) as pool:
            call = pool.submit(self.client.put_many, pairs_of(MANY))
            wait_for("the call", lambda: self.client._runner._callers)
            self.client.close()
            self.assertIs(call.exception().outcomes[-1], NOT_APPLIED)
        self.cluster.resume(*SERVERS)

    def test_greenlets_run_during_a_call(self):
        self.start()
        run("env", f"LD_LIBRARY_PATH={Path(WHALE).parents[1] / 'client/c'}",
            f"PYTHONPATH={ROOT / 'client/python'}", sys.executable, "-B", "-c", WITH_GEVENT,
            self.cluster.address)

    def test_asyncio(self):
        async def move(transaction):
            values = await transaction.get_many(["k1", "absent", "k1"])
            transaction.put("absent", values[0])
            return values

        async def main():
            async with aio.connect(self.cluster.address, timeout=60) as client:
                pairs = pairs_of(MANY)
                self.assertEqual(len(await client.put_many(pairs)), MANY)
                self.assertEqual(await client.transact(move), [b"v1", None, b"v1"])
                self.assertEqual(await client.delete_many([*pairs, "absent", "none"]), MANY + 1)
                self.assertEqual(await client.put_many({}), [])
                with self.assertRaises(whale.Unavailable) as raised:
                    await client.put_many(pairs, timeout=0)
                self.assertTrue(raised.exception.outcomes == [NOT_APPLIED] * MANY)
                client.put_many(pairs).cancel()
                await client.put_many(pairs_of(MANY, b"other"))
        self.start()
        asyncio.run(main())
        self.assertEqual(self.client.count_keys("k").keys, 0)

    def test_transaction_depends_on_all_keys_of_get_many(self):
        self.start()
        client, pairs = self.client, pairs_of(300)
        pairs[b"large"] = b"l" * MIB
        client.put_many(pairs)
        with client.transaction() as transaction:
            transaction.put("k0", "own")
            transaction.delete("k1")
            transaction.put("k2", "brief", ttl=3600)
            self.assertEqual(transaction.get_many([*pairs, "absent"]),
                             [b"own", None, b"brief", *list(pairs.values())[3:], None])
            self.assertEqual(transaction.get_many([]), [])
        self.assertEqual(client.get_many(["k0", "k1", "k2"]), [b"own", None, b"brief"])
        for changed in "k9", "absent":
            transaction = client.transaction()
            first = transaction.get_many(["k8", "k9", "absent"])
            client.put(changed, "for a moment")
            client.delete(changed)
            self.assertEqual(transaction.get_many(["k8", "k9", "absent"]), first)
            self.assertRaises(whale.Conflict, transaction.commit)
        client.write(whale.Put("hash", b"h", typed=True))
        self.assertRaises(whale.WrongType, client.transaction().get_many, ["k8", "hash"])
        self.assertRaises(whale.Unavailable, client.transaction(timeout=0).get_many, ["a", "b"])

    def check_once_during(self, change):
        """A delete that ran twice would find its key absent. Two threads keep a call in
        flight at all times."""
        stops = threading.Event()
        rounds = {b"a": 0, b"b": 0}

        def repeat(prefix):
            pairs = pairs_of(6000, prefix)
            while not stops.is_set():
                self.client.put_many(pairs)
                self.assertEqual(self.client.delete_many(pairs), len(pairs))
                rounds[prefix] += 1

        def wait_for_progress():
            goal = max(rounds.values()) + 2
            wait_for("progress", lambda: min(rounds.values()) >= goal or
                     any(loop.done() for loop in loops))

        with ThreadPoolExecutor(2) as pool:
            loops = [pool.submit(repeat, prefix) for prefix in rounds]
            try:
                wait_for_progress()
                change()
                wait_for_progress()
            finally:
                stops.set()
            for loop in loops:
                loop.result()
        self.assertEqual(self.client.count_keys().keys, 0)

    def test_failover_during_calls(self):
        self.start(shards=3)
        self.check_once_during(lambda: self.cluster.kill(1))

    def test_splits_during_calls(self):
        self.start()
        self.check_once_during(lambda: self.cluster.tool(
            "admin", "split", "--shards", 3, "--end-atomicity", "--wait", "--interval", "50ms"))


if __name__ == "__main__":
    unittest.main()
