#!/usr/bin/python3 -B
"""transact() of Python and C repeats after conflicts, and after nothing else.

  python_transact_test.py WHALE [TEST...]
"""
import asyncio
import contextlib
import ctypes
import importlib
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import SERVERS, growing_timeouts, import_sdk  # noqa: E402

whale = import_sdk(WHALE)
aio = importlib.import_module("whale.aio")
CANCELLED, NOT_FOUND, FAILED_PRECONDITION = 1, 5, 9


def count(transaction):
    number = int(transaction.get("count") or 0) + 1
    transaction.put("count", str(number))
    return number


async def count_async(transaction):
    number = int(await transaction.get("count") or 0) + 1
    transaction.put("count", str(number))
    return number


class TransactTest(TestCase):

    def setUp(self):
        self.cluster = self.serving_cluster()
        self.client = self.enterContext(whale.connect(self.cluster.address, timeout=60))
        self.runs = 0

    def test_competing_transactions_each_count_once(self):
        async def compete():
            async with aio.connect(self.cluster.address, timeout=60) as client:
                return await asyncio.gather(*(client.transact(count_async) for _ in range(20)))

        with ThreadPoolExecutor(8) as pool:
            numbers = pool.map(self.client.transact, [count] * 40)
            self.assertCountEqual([*asyncio.run(compete()), *numbers], range(1, 61))

    def test_attempts_are_limited_and_an_error_commits_nothing(self):
        def conflict(transaction):
            count(transaction)
            self.client.increment("count", 10)

        def fail(transaction):
            count(transaction)
            raise whale.Conflict("of another commit")

        self.assertRaises(whale.Conflict, self.client.transact, conflict, max_attempts=3)
        self.assertRaisesRegex(whale.Conflict, "another commit", self.client.transact, fail)
        self.assertEqual(self.client.get("count"), b"30")

    def test_a_read_or_write_that_would_run_after_the_commit_raises(self):
        def generator(transaction):
            yield transaction.put("k", "late")

        async def coroutine(transaction):
            transaction.delete("k")

        async def async_generator(transaction):
            yield transaction.delete("k")

        async def drain(items):
            return [item async for item in items]

        async def forgets_await(transaction):
            return coroutine(transaction)

        async def returns_get(transaction):
            return transaction.get("k")

        async def with_aio(function):
            async with aio.connect(self.cluster.address, timeout=60) as client:
                await (await client.transact(function))

        transact = self.client.transact
        kept = transact(lambda transaction: transaction)
        kept.put("k", "reused")
        kept.commit()
        for finish, lazy in ((list, transact(generator)), (asyncio.run, transact(coroutine)),
                             (asyncio.run, drain(transact(async_generator))),
                             (asyncio.run, with_aio(forgets_await)),
                             (asyncio.run, with_aio(returns_get)),
                             (list, transact(lambda t: (t.get(key) for key in ["k"]))),
                             (list, transact(lambda t: map(t.delete, ["k"])))):
            self.assertRaisesRegex(TypeError, "outside its transaction", finish, lazy)
        self.assertEqual(list(transact(lambda t: map(bytes.upper, [t.get("k")]))), [b"REUSED"])

    def test_an_error_after_torn_reads_is_a_conflict(self):
        def fail(transaction, error):
            self.runs += 1
            if self.runs <= 2:
                self.client.increment("a")
            transaction.put("b", "never")
            raise error

        def blocking(error, **options):
            def function(transaction):
                transaction.get("a")
                transaction.get("b")
                fail(transaction, error)
            self.client.transact(function, **options)

        async def awaiting(error, **options):
            async def function(transaction):
                await asyncio.gather(transaction.get("a"), transaction.get("b"))
                fail(transaction, error)
            async with aio.connect(self.cluster.address, timeout=60) as client:
                await client.transact(function, **options)

        for transact in (blocking, lambda *a, **k: asyncio.run(awaiting(*a, **k))):
            for error, runs in ((ValueError, 3), (whale.WrongType, 3), (KeyboardInterrupt, 1),
                                (asyncio.CancelledError, 1), (whale.DeadlineExceeded, 1)):
                self.runs = 0
                self.assertRaises(error, transact, error)
                self.assertEqual(self.runs, runs, error)
            self.runs = 0
            self.assertRaises(whale.Conflict, transact, ValueError, max_attempts=2)
        self.assertIsNone(self.client.get("b"))

        def close_and_fail(transaction):
            transaction.get("a")
            transaction.get("b")
            self.client.close()
            raise KeyError("the check fails, too")

        self.assertRaises(KeyError, self.client.transact, close_and_fail)

    def test_a_reader_ends_beside_any_writer(self):
        def write():
            self.runs += 1
            self.client.commit([whale.Put(key, str(self.runs)) for key in ("{t}a", "{t}b")])

        def read(transaction):
            first = transaction.get("{t}a")
            write()
            return first, transaction.get("{t}b")

        async def read_async(transaction):
            first = await transaction.get("{t}a")
            write()
            return first, await transaction.get("{t}b")

        async def awaiting():
            async with aio.connect(self.cluster.address, timeout=60) as client:
                return await client.transact(read_async)

        def read_further(transaction):
            result = read(transaction)
            transaction.get("{t}" + "x" * self.runs)
            return result

        self.assertEqual(self.client.transact(read), (b"4", b"4"))
        self.assertEqual(asyncio.run(awaiting()), (b"9", b"9"))
        self.assertRaises(whale.Conflict, self.client.transact, read_further, max_attempts=9)

    def test_a_reader_reads_together_again_if_its_keys_have_changed(self):
        def read(transaction):
            self.runs += 1
            transaction.get("{t}busy")
            self.client.increment("{t}busy")
            transaction.get("{t}early" if self.runs < 5 else "{t}late")

        self.client.transact(read)
        self.assertEqual(self.runs, 7)

    def test_a_reader_of_many_and_long_values_ends_on_a_busy_shard(self):
        values = {f"{{t}}{i}": bytes([i]) * (1 << 20 if i < 3 else i) for i in range(200)}
        self.client.put_many(values)
        keys = ["{t}busy", "{t}absent", *values]
        has_ended = threading.Event()

        def write():
            while not has_ended.is_set():
                self.client.increment("{t}busy")

        def lose(found):
            self.runs += 1
            self.client.increment("{t}busy")
            return found[1:]

        async def read_async(transaction):
            return lose(await transaction.get_many(keys))

        async def awaiting():
            async with aio.connect(self.cluster.address, timeout=60) as client:
                return await client.transact(read_async, max_attempts=5)

        with ThreadPoolExecutor(4) as pool:
            writers = [pool.submit(write) for _ in range(4)]
            try:
                for _ in range(3):
                    found = self.client.transact(lambda t: lose(t.get_many(keys)), max_attempts=5)
                    self.assertTrue(found == asyncio.run(awaiting()) == [None, *values.values()])
            finally:
                has_ended.set()
        self.assertEqual((self.runs, [writer.result() for writer in writers]), (30, [None] * 4))

    def test_an_unknown_outcome_is_not_repeated(self):
        def stall(transaction):
            count(transaction)
            self.runs += 1
            self.cluster.pause(*SERVERS)

        for timeout in growing_timeouts():
            with contextlib.suppress(whale.Unavailable, whale.DeadlineExceeded):
                hasty = self.enterContext(whale.connect(self.cluster.address, timeout=timeout))
                hasty.put("session", "open")
                hasty.transact(stall)
            if self.runs:
                break
        self.cluster.resume(*SERVERS)
        self.assertEqual(self.runs, 1)

    def test_c(self):
        library = ctypes.CDLL("libwhale.so.0")

        def transact(conflicts, max_attempts, error=0):
            @ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p)
            def function(_, transaction):
                self.runs += 1
                status = library.whale_transaction_get(ctypes.c_void_p(transaction), b"count",
                                                       ctypes.c_size_t(5), None)
                if self.runs <= conflicts:
                    self.client.increment("count")
                if error:
                    library.whale_transaction_get(ctypes.c_void_p(transaction), b"other",
                                                  ctypes.c_size_t(5), None)
                return error or status

            self.runs = 0
            handle = self.client._session.handle()
            return library.whale_transact(handle, function, None, max_attempts, 0), self.runs

        self.assertEqual(transact(9, 0), (NOT_FOUND, 1))
        self.assertEqual(transact(2, 0), (0, 3))
        self.assertEqual(transact(9, 4), (FAILED_PRECONDITION, 4))
        self.assertEqual(transact(99, 0), (0, 5))
        self.assertEqual(transact(2, 0, NOT_FOUND), (NOT_FOUND, 3))
        self.assertEqual(transact(9, 4, NOT_FOUND), (FAILED_PRECONDITION, 4))
        self.assertEqual(transact(9, 0, CANCELLED), (CANCELLED, 1))


if __name__ == "__main__":
    unittest.main()
