#!/usr/bin/python3
"""Retried commits, watches and threads of the Python package and the C
library, while shards wait, or the cluster is put back to a snapshot.

  python_faults_test.py WHALE [TEST...]
"""
import asyncio
import contextlib
import ctypes
import importlib
import itertools
import os
import shutil
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import (  # noqa: E402
    COORDINATOR, SERVERS, growing_timeouts, import_sdk, wait_for)

whale = import_sdk(WHALE)
aio = importlib.import_module("whale.aio")
STALLS = (whale.Unavailable, whale.DeadlineExceeded)


def retry(call, errors=STALLS):
    """Returns the result of the first call that does not time out."""
    results = []

    def attempt():
        with contextlib.suppress(errors):
            results.append(call())
        return results
    wait_for("a call to end in time", attempt)
    return results[0]


class ClusterTest(TestCase):
    shards = 1

    def setUp(self):
        self.cluster = self.new_cluster(shards=self.shards)
        self.start()
        self.client = self.connect(60)

    def start(self):
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)

    def connect(self, timeout):
        """The client has a longer timeout if the machine needs that to connect."""
        timeouts = itertools.chain([timeout], growing_timeouts(2 * timeout))
        client = retry(lambda: whale.connect(self.cluster.address, timeout=next(timeouts)))
        self.addCleanup(client.close)
        return client

    def put(self, name, count):
        with whale.connect(self.cluster.address, timeout=60) as client:
            for i in range(count):
                client.put(f"{name}{i:03}", "v")


class CommitTest(ClusterTest):

    def test_commit_that_wrote_nothing_is_sent_again(self):
        for timeout in growing_timeouts():
            # A commit that times out on its way has an unknown outcome, and is not repeated.
            with contextlib.suppress(whale.DeadlineExceeded):
                self.repeat_commits(self.connect(timeout), value=b"%g" % timeout)
                break

    def repeat_commits(self, client, value):
        repeated, refilled, handled = (client.transaction() for _ in range(3))
        library = ctypes.CDLL("libwhale.so.0")
        library.whale_transaction_begin.restype = ctypes.c_void_p
        of_c = ctypes.c_void_p(library.whale_transaction_begin(client._session._handle))
        self.addCleanup(library.whale_transaction_free, of_c)
        put = whale._mutations.struct_of(whale.Put("c", value), False)
        self.assertEqual(library.whale_transaction_write(of_c, ctypes.byref(put)), 0)
        repeated.put("repeated", value)
        refilled.put("dropped", value)

        self.cluster.kill(*SERVERS)
        self.assertRaises(whale.Unavailable, repeated.commit)
        self.assertRaises(whale.Unavailable, repeated.commit)
        with self.assertRaises(whale.Unavailable) as refused:
            refilled.commit()
        self.assertIs(refused.exception.outcome, whale.WriteOutcome.NOT_APPLIED)
        self.assertEqual(library.whale_transaction_commit(of_c, 0, None), 14)
        self.assertEqual(library.whale_failure_outcome(), whale.WriteOutcome.NOT_APPLIED.value)
        with handled:
            handled.put("handled", value)
            self.assertRaises(whale.Unavailable, handled.commit)
        self.cluster.start(*SERVERS)
        self.cluster.wait_until_served_by(*SERVERS)
        retry(lambda: client.put("session", "open"))

        self.assertEqual(len(retry(repeated.commit, whale.Unavailable).versions), 1)
        refilled.put("refilled", value)
        retry(refilled.commit, whale.Unavailable)

        def commit_of_c():
            code = library.whale_transaction_commit(of_c, 0, None)
            if code == 4:
                raise whale.DeadlineExceeded("outcome unknown")
            return code == 0
        wait_for("the commit", commit_of_c)
        self.assertEqual(
            self.client.get_many(["repeated", "refilled", "c", "dropped", "handled"]),
            [value, value, value, None, None])

    def test_conflicts_and_unknown_outcomes_stay(self):
        async def commit_twice():
            async with aio.connect(self.cluster.address, timeout=60) as client:
                transaction = client.transaction()
                transaction.put("key", await transaction.get("key") or "mine")
                await client.put("key", "other")
                for _ in range(2):
                    with self.assertRaises(whale.Conflict):
                        await transaction.commit()
                transaction.put("key", "mine")
                first = asyncio.ensure_future(transaction.commit())
                await asyncio.sleep(0)
                first.cancel()
                await asyncio.wait([first])
                with self.assertRaisesRegex(whale.DeadlineExceeded, "outcome unknown") as second:
                    await transaction.commit()
                self.assertIs(second.exception.outcome, whale.WriteOutcome.UNKNOWN)
        asyncio.run(commit_twice())

    def test_version_is_no_position(self):
        version = self.client.put("a", "x" * 100)
        for position in (version + 1, version + 16):
            with self.assertRaisesRegex(whale.InvalidArgument, "no change .* begins at"):
                self.client.read_changes(0, position)


class WaitingShardTest(ClusterTest):
    shards = 2

    def test_it_holds_up_no_other_call_or_change(self):
        keys = {}
        positions = [self.client.read_changes(shard).next for shard in range(2)]
        self.put("key", 20)
        for shard in range(2):
            keys[shard] = self.client.read_changes(shard, positions[shard]).changes[0].key
        hasty = self.connect(0.3)
        watch = retry(hasty.watch)
        self.cluster.tool("admin", "set-policy", "--shards", "0", "--min-replicas", "3", "--wait")
        self.cluster.kill(3)
        wait_for("shard 0 to stop", lambda: not self.cluster.status()["shards"][0]["active"])
        # On one machine, the primary keeps its lease, so a client with an older map may read on.
        # A write always waits, and so do the gets of a new client.
        self.assertRaises(STALLS, hasty.put, keys[0], "late")
        self.client = self.connect(60)

        with ThreadPoolExecutor(8) as pool:
            stalled = [pool.submit(self.client.get, keys[0]) for _ in range(7)]
            self.client.put(keys[1], "new")
            self.assertEqual(retry(lambda: next(watch)).value, b"new")
            self.assertFalse(any(call.done() for call in stalled))
            child = os.fork()
            if child == 0:
                with contextlib.suppress(whale.Unavailable):
                    self.client.get(keys[1])
                    os._exit(1)
                os._exit(0)
            self.assertEqual(os.waitpid(child, 0)[1], 0)
            self.client.close()
            for call in stalled:
                self.assertRegex(str(call.exception()), "the client is closed")


class RollbackTest(ClusterTest):

    def stop_all(self):
        self.cluster.stop(COORDINATOR)
        self.cluster.kill(*SERVERS)

    def copy(self, source, target):
        self.stop_all()
        for name in ("coordinator", *(f"server-{i}" for i in SERVERS)):
            shutil.rmtree(target / name, ignore_errors=True)
            shutil.copytree(source / name, target / name,
                            ignore=shutil.ignore_patterns("*.sock"))
        self.start()

    def test_watches_end_and_clients_continue(self):
        self.client.put("key", "old")
        self.copy(self.directory, self.directory / "snapshot")
        self.stop_all()
        self.start()
        reader = self.client.watch()
        self.put("bad", 20)
        self.client.put("key", "bad")
        self.assertEqual(len(list(itertools.islice(reader, 21))), 21)
        idle = self.client.watch()

        self.copy(self.directory / "snapshot", self.directory)
        self.put("new", 50)
        for watch in (reader, idle, reader):
            with self.assertRaisesRegex(whale.OutOfRange, "put back to an earlier state"):
                retry(lambda: next(watch))
        self.assertEqual(self.client.get("key", consistency="session"), b"old")
        self.client.put("key", "new")

    def test_watch_ends_in_another_cluster(self):
        watch = retry(self.connect(0.5).watch)
        self.stop_all()
        for member in (COORDINATOR, *SERVERS):
            self.cluster.wipe(member)
        self.start()
        with self.assertRaisesRegex(whale.FailedPrecondition, "another cluster"):
            retry(lambda: next(watch))


if __name__ == "__main__":
    unittest.main()
