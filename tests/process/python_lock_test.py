#!/usr/bin/python3 -B
"""Locks of the Python package, and so of the C library, on a real cluster.

  python_lock_test.py WHALE [TEST...]
"""
import asyncio
import ctypes
import importlib
import os
import signal
import sys
import unittest
import warnings
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import DEADLINE_SECONDS, SERVERS, import_sdk, run, wait_for  # noqa: E402
from support.processes import cpu_seconds  # noqa: E402

whale = import_sdk(WHALE)
aio = importlib.import_module("whale.aio")
TTL = 6
INVALID_ARGUMENT = 3


class LockTest(TestCase):

    def setUp(self):
        self.cluster = self.new_cluster()
        # So that backups may serve the waiters' gets.
        self.cluster.use_tcp()
        self.cluster.coordinator_flags += ["--reads", "leased"]
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        self.client = self.connect()

    def connect(self):
        return self.enterContext(whale.connect(self.cluster.address, timeout=60))

    def requests(self):
        return sum(sum(self.cluster.samples(server, "whale_requests_total")) for server in SERVERS)

    def test_work_of_three_ttls_keeps_the_lock(self):
        async def work():
            async with aio.connect(self.cluster.address, timeout=60) as client:
                async with client.lock("asyncio", ttl=TTL):
                    await asyncio.sleep(3 * TTL)

        command = self.cluster.spawn("lock", "lock", "command", "--ttl", f"{TTL}s", "--timeout",
                                     "60s", "--", "sleep", 3 * TTL)
        with self.client.lock("thread", ttl=TTL) as lock:
            token, cpu = lock.token, cpu_seconds(os.getpid())
            asyncio.run(work())
            self.assertLess(cpu_seconds(os.getpid()) - cpu, TTL, "a renewing client spins")
            self.assertTrue(lock.held)
            self.assertEqual(lock.token, token)
            self.assertFalse(self.connect().lock("thread").acquire(0))
        self.assertFalse(lock.held)
        self.assertEqual(command.wait(DEADLINE_SECONDS), 0, self.cluster.log("lock"))

    def test_100_waiters_cost_little_and_all_get_their_turn(self):
        turns = []

        def take_turn(client):
            with client.lock("turn", ttl=600) as lock:
                self.assertEqual(client.increment("inside"), 1)
                turns.append(lock.token)
                client.increment("inside", -1)

        clients = [self.connect() for _ in range(10)]
        with ThreadPoolExecutor(100) as pool:
            with self.client.lock("turn", ttl=600) as first:
                before = self.requests()
                waiters = [pool.submit(take_turn, clients[i % 10]) for i in range(100)]
                wait_for("a put and a get of each client", lambda: self.requests() >= before + 20)
                before = self.requests()
                first.hold(3)
                # Servers do not count the reads of the log that wait; the simulator does.
                self.assertLess(self.requests() - before, 100)
                self.assertEqual(turns, [])
            for waiter in waiters:
                waiter.result(DEADLINE_SECONDS)
        self.assertEqual(len(turns), 100)
        self.assertEqual(turns, sorted(set(turns)))
        self.assertGreater(turns[0], first.token)

    def test_the_holder_learns_of_a_loss(self):
        with self.assertRaisesRegex(whale.LockLost, "deleted or overwritten"):
            with self.client.lock("lost", ttl=10) as lock:
                self.client.put("lost", "another")
                self.assertRaises(whale.LockLost, lock.hold, DEADLINE_SECONDS)
                self.assertFalse(lock.held)
        self.assertEqual(self.client.get("lost"), b"another")
        self.client.delete("lost")
        with self.assertRaises(KeyError), lock:
            self.client.delete("lost")
            raise KeyError("of the block")

    def test_timeouts_and_misuse(self):
        with self.client.lock("a") as lock:
            with self.assertRaises(whale.LockTimeout), self.client.lock("a", timeout=0.1):
                self.fail("two hold it")
            self.assertRaisesRegex(whale.FailedPrecondition, "not reentrant", lock.acquire)
            self.assertTrue(lock.held)
        self.assertRaisesRegex(whale.FailedPrecondition, "not held", lock.release)
        for ttl in (-1, 0, 4.9, 1e12):
            with self.assertRaisesRegex(whale.InvalidArgument, "5 s to 10 years"):
                self.client.lock("a", ttl=ttl).acquire()
        self.assertRaises(whale.InvalidArgument, self.client.lock, "")

    def test_c_refuses_bad_arguments(self):
        lib, session = whale._library, self.client._session.handle()
        lock, none = self.client.lock("a"), ctypes.c_void_p()
        statuses = (lib.lock_open(None, b"a", 1, 0, 0, none),
                    lib.lock_open(session, None, 1, 0, 0, none),
                    lib.lock_open(session, b"a", 1, 0, 2, none),
                    lib.lock_open(session, b"a", 1, 0, 0, None),
                    lib.lock_acquire(lock._handle, -1), lib.lock_release(None),
                    lib.start_lock_hold(None, 0, None, None))
        self.assertEqual(set(statuses), {INVALID_ARGUMENT})
        self.assertEqual((none.value, lib.lock_token(None)), (None, 0))

    def test_an_interrupted_waiter_does_not_take_the_lock(self):
        def interrupt(*_):
            holder.release()  # in the middle of another call
            raise KeyboardInterrupt

        async def cancel():
            async with aio.connect(self.cluster.address, timeout=60) as client:
                lock = client.lock("a")
                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(lock.acquire(), 0.1)
                self.assertFalse(await lock.acquire(0))

        holder, waiter = self.client.lock("a", ttl=600), self.client.lock("a", ttl=600)
        self.assertTrue(holder.acquire())
        asyncio.run(cancel())
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, interrupt))
        with self.assertRaises(KeyboardInterrupt):
            signal.setitimer(signal.ITIMER_REAL, 0.3)
            waiter.acquire()
        self.assertTrue(holder.acquire(DEADLINE_SECONDS))

    def test_a_dropped_lock_is_released_and_one_may_outlive_its_client(self):
        with self.assertWarnsRegex(RuntimeWarning, "b'a' was garbage-collected"):
            self.assertTrue(self.client.lock("a", ttl=600).acquire())
        lock = self.client.lock("a")
        self.assertTrue(lock.acquire(DEADLINE_SECONDS))
        with self.assertWarnsRegex(RuntimeWarning, "closed while it held the lock b'a'"):
            self.client.close()
        remaining = lock.remaining
        wait_for("its time to run", lambda: lock.remaining < remaining)
        self.assertRaisesRegex(whale.Error, "closed", lock.release)
        with warnings.catch_warnings(record=True, action="always") as further:
            lock = None
            with self.connect() as client, client.lock("b"):
                self.connect().close()
        self.assertEqual([w for w in further if w.category is RuntimeWarning], [])

    def test_only_the_owner_holds_and_releases(self):
        async def cancel_second_acquire():
            async with aio.connect(self.cluster.address, timeout=60) as client:
                lock = client.lock("a", ttl=600)
                first = asyncio.create_task(lock.acquire())
                for _ in "while the first waits", "while it holds":
                    second = asyncio.create_task(lock.acquire())
                    await asyncio.sleep(0)
                    second.cancel()
                    await asyncio.gather(second, return_exceptions=True)
                    self.assertTrue(await first and lock.held)

        with self.assertWarnsRegex(RuntimeWarning, "closed while it held"):
            asyncio.run(cancel_second_acquire())
        with self.client.lock("b", ttl=600) as lock:
            if not (child := os.fork()):
                os._exit(lock.held)
            self.assertEqual(os.waitpid(child, 0)[1], 0)
            self.assertTrue(lock.held)

    def test_a_waiter_outlasts_an_outage(self):
        hasty = wait_for("a client", self.try_hasty_client)
        lock = hasty.lock("a", ttl=600)
        self.cluster.pause(*SERVERS)
        with self.assertRaises((whale.Unavailable, whale.DeadlineExceeded)):
            lock.acquire(0)
        self.cluster.resume(*SERVERS)
        # A put that has landed late must not block it for the TTL.
        self.assertTrue(lock.acquire(DEADLINE_SECONDS))

    def try_hasty_client(self):
        try:
            client = self.enterContext(whale.connect(self.cluster.address, timeout=1))
            client.put("connect", "now")
            return client
        except (whale.Unavailable, whale.DeadlineExceeded):
            return None


class EvictionTest(TestCase):

    def test_a_cluster_that_evicts_needs_consent(self):
        cluster = self.new_cluster()
        cluster.coordinator_flags += ["--when-full", "evict"]
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        client = self.enterContext(whale.connect(cluster.address, timeout=60))
        self.assertRaisesRegex(whale.InvalidArgument, "evicts", client.lock("a").acquire)
        self.assertTrue(client.lock("a", allow_eviction=True).acquire())
        refused = run(*cluster.command_line("lock", "b"), "--", "true", code=2)
        self.assertIn(b"--allow-eviction", refused.stderr)
        run(*cluster.command_line("lock", "b", "--allow-eviction"), "--", "true")


if __name__ == "__main__":
    unittest.main()
