#!/usr/bin/python3 -B
"""With one shard, 1,000 pipelined commands share a few syncs of each disk.

Servers also sync for their own purposes, and on a busy machine a pipeline may arrive in parts.
So the best of several tries counts.

  redis_syncs_test.py WHALE [TEST...]
"""
import concurrent.futures
import contextlib
import sys
import threading
import unittest
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import DEADLINE_SECONDS, SERVERS, wait_for  # noqa: E402
from support.disks import Disk  # noqa: E402

TRIES = 20
VALUE = b"v" * 100
LIMITER = ("local n = redis.call('incr', KEYS[1]) "
           "if n == 1 then redis.call('expire', KEYS[1], 600) end return n")
OK, QUEUED = b"OK", b"QUEUED"
# Each returns some commands with their replies, for a new key and the repetition's number from 1.
MIXES = {
    "set": lambda key, n: [(("SET", f"{key}:{n}", VALUE), OK)],
    "get and set": lambda key, n: [(("GET", f"{key}:{n - 1}"), VALUE if n > 1 else None),
                                   (("SET", f"{key}:{n}", VALUE), OK)],
    "web": lambda key, n: [
        (("GET", f"{key}:page:{n}"), None), (("SET", f"{key}:page:{n}", VALUE), OK),
        (("INCR", f"{key}:rate:{n}"), 1), (("EXPIRE", f"{key}:rate:{n}", 600), 1),
        (("HSET", f"{key}:user:{n}", "seen", 1), 1), (("HGET", f"{key}:user:{n}", "seen"), b"1"),
        (("DEL", f"{key}:page:{n}"), 1), (("GET", f"{key}:rate:{n}"), b"1")],
    "one key": lambda key, n: [(("INCR", key), n), (("GET", key), b"%d" % n)],
    "counters": lambda key, n: [(("INCR", f"{key}:{n}"), 1)],
    "large value": lambda key, n: [
        (("SETRANGE", key, 50_000, "x"), 50_001), (("INCR", f"{key}:{n}"), 1)],
    "scripts": lambda key, n: [(("EVAL", LIMITER, 1, f"{key}:{n}"), 1)],
    "transactions": lambda key, n: [
        (("MULTI",), OK), (("INCR", f"{key}:{n}"), QUEUED), (("EXPIRE", f"{key}:{n}", 600), QUEUED),
        (("EXEC",), [1, 1])],
}


class SyncsTest(TestCase):
    def setUp(self):
        self.cluster = self.new_cluster()
        self.cluster.domain = "disk"
        self.cluster.disks = {server: Disk() for server in SERVERS}
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        self.connection = self.connect_to_new_gateway(PORT + 1)
        for disk in self.cluster.disks.values():
            disk.state.sync_us = 50_000

    def connect_to_new_gateway(self, port):
        self.cluster.start_gateway(port, "--timeout", "60s")
        connection = redis.Connection("127.0.0.1", port, socket_timeout=DEADLINE_SECONDS)
        self.addCleanup(connection.disconnect)
        connection.send_command("SET", "first", 1)  # it opens the gateway's session
        self.assertEqual(connection.read_response(), OK)
        return connection

    def send(self, commands):
        """Returns the replies, and the syncs of the busiest disk."""
        packed = b"".join(self.connection.pack_commands(commands))
        before = {disk: disk.state.syncs for disk in self.cluster.disks.values()}
        self.connection.send_packed_command([packed])
        replies = [self.connection.read_response() for _ in commands]
        return replies, max(disk.state.syncs - syncs for disk, syncs in before.items())

    def assert_some_try_takes_at_most(self, limit, syncs_of_try):
        counts = []
        while min(counts, default=limit + 1) > limit:
            self.assertLess(len(counts), TRIES, f"the tries took {counts} syncs")
            counts.append(syncs_of_try(len(counts)))
            self.assertGreater(counts[-1], 0)

    def test_each_mix_takes_at_most_four(self):
        for name, mix in MIXES.items():
            def syncs_of_try(number, name=name, mix=mix):
                commands, expected = zip(*(pair for n in range(1, 1000 // len(mix("", 1)) + 1)
                                           for pair in mix(f"{name}{number}", n)))
                replies, syncs = self.send(commands)
                self.assertEqual(replies, list(expected))
                return syncs
            with self.subTest(name):
                self.assert_some_try_takes_at_most(4, syncs_of_try)

    def test_beside_a_busy_key_it_takes_at_most_eight(self):
        rival = self.connect_to_new_gateway(PORT + 2)
        counted, stop = [], threading.Event()

        def count_up():
            while not stop.is_set():
                rival.send_command("INCR", "busy")
                counted.append(rival.read_response())

        def syncs_of_try(number):
            seen = len(counted)
            wait_for("the rival", lambda: len(counted) > seen)
            replies, syncs = self.send([("SET", f"{number}:{n}", VALUE) if n % 4
                                        else ("INCR", "busy") for n in range(1000)])
            self.assertEqual(replies[::4], sorted(replies[::4]))
            counted.extend(replies[::4])
            return syncs

        with concurrent.futures.ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as stack:
            stack.callback(pool.submit(count_up).result)
            stack.callback(stop.set)
            self.assert_some_try_takes_at_most(8, syncs_of_try)
        self.assertEqual(sorted(counted), list(range(1, len(counted) + 1)))


if __name__ == "__main__":
    unittest.main()
