#!/usr/bin/python3
"""A gateway meets what happens around it: a split, a rollback, volumes, and a
key that another gateway never leaves alone.

  redis_events_test.py WHALE [TEST...]
"""
import collections
import concurrent.futures
import contextlib
import shutil
import sys
import threading
import unittest
from pathlib import Path

import redis

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import DEADLINE_SECONDS, SERVERS, wait_for  # noqa: E402

VOLUME_HEADS = b"\xffwhale\xff\x93\xd1\x8e\xb7\xe4\xa9\xc2\xf5/vh"


def connect(gateway=1, database=0):
    return redis.Redis("127.0.0.1", PORT + gateway, database,
                       socket_timeout=DEADLINE_SECONDS)


@contextlib.contextmanager
def repeating(*actions):
    """Yields a counter of their results, which is complete after the block."""
    results, is_over = collections.Counter(), threading.Event()

    def repeat(action):
        seen = [action()]
        while not is_over.is_set():
            seen.append(action())
        return seen

    with concurrent.futures.ThreadPoolExecutor() as pool:
        runs = [pool.submit(repeat, action) for action in actions]
        try:
            yield results
        finally:
            is_over.set()
    for run in runs:
        results.update(run.result())


class EventsTest(TestCase):
    def setUp(self):
        self.cluster = self.new_cluster()
        self.cluster.server_flags = ["--shards", "1", "--pool-bytes", "256MiB"]
        self.start()
        for gateway in (1, 2):
            self.cluster.start_gateway(PORT + gateway, "--timeout", "60s", "--cross-group", "allow")

    def start(self):
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)

    def test_split(self):
        clients = [connect(1, database) for database in (0, 1)]
        for client in clients:
            client.mset({f"k{i}": i for i in range(3000)})
        watcher = connect(2).pipeline()
        watcher.watch("k1")
        with repeating(*(client.dbsize for client in clients),
                       lambda: len(clients[0].keys())) as counts:
            self.cluster.tool("admin", "split", "--shards", 3,
                              "--end-atomicity", "--wait", "--interval", "50ms")
        self.assertEqual(set(counts), {3000})

        # The second gateway has been idle, and has the map of one shard.
        keys = [f"k{i}" for i in range(16)]
        self.assertTrue(connect(2).mset(dict.fromkeys(keys, "new")))
        self.assertEqual(clients[0].mget(keys), [b"new"] * 16)
        watcher.multi()
        self.assertRaises(redis.WatchError, watcher.set("k1", "lost").execute)

    def test_rollback(self):
        def value():
            with contextlib.suppress(redis.RedisError):
                return connect().get("k")
            return None

        connect().set("k", "old")
        self.cluster.stop_all()
        members = ["coordinator", *(f"server-{server}" for server in SERVERS)]
        for member in members:
            shutil.copytree(self.directory / member, self.directory / f"old-{member}")
        for _ in range(2):
            self.start()
            wait_for("the gateway after a restart", value)
            connect().set("k", "new")
            self.cluster.stop_all()
        for member in members:
            shutil.rmtree(self.directory / member)
            (self.directory / f"old-{member}").rename(self.directory / member)
        self.start()
        wait_for("the value of the snapshot", lambda: value() == b"old")

    def test_wait_counts_the_backups_that_serve(self):
        client = connect()
        client.set("k", 1)
        self.assertEqual([client.wait(wanted, 0) for wanted in (1, 2, 5)], [1, 2, 2])
        self.cluster.stop(3)
        client.set("k", 2)
        self.assertEqual(client.wait(2, 0), 1)

    def test_cursor_of_another_cluster_is_refused(self):
        client = connect()
        client.mset({f"k{i}": i for i in range(100)})
        cursor, _ = client.scan(0, count=1)
        self.assertTrue(0 < cursor >> 44 < 256)
        connect(2).scan(cursor)
        other = (cursor >> 44) % 255 + 1 << 44 | cursor % (1 << 44)
        self.assertRaisesRegex(redis.ResponseError, "not of this cluster", client.scan, other)

    def test_no_command_writes_a_key_of_a_volume(self):
        image, head = self.directory / "image", VOLUME_HEADS + b"disk"
        image.write_bytes(b"page" * 4096)
        self.cluster.tool("volume", "import", "disk", image)
        for database, *words in (
                (0, "SET", head, 1), (0, "DEL", "a", head), (0, "MSET", "a", 1, head, 1),
                (0, "RENAME", "a", head), (0, "EXPIRE", head, 1), (0, "SUNIONSTORE", head, "a"),
                (0, "EVAL", "redis.call('del', ARGV[1])", 0, head),
                (1, "EVAL", "redis.call('select', 0) redis.call('del', KEYS[1])", 1, head),
                (1, "COPY", "a", head, "DB", 0, "REPLACE")):
            with self.assertRaisesRegex(redis.ResponseError, "reserved for a volume"):
                connect(1, database).execute_command(*words)
        self.assertTrue(connect(1, 1).set(head, "a key of database 1"))
        self.cluster.tool("volume", "export", "disk", self.directory / "copy")
        self.assertEqual((self.directory / "copy").read_bytes(), image.read_bytes())

    def test_many_keys_beside_a_hot_one(self):
        keys = [f"k{i}" for i in range(2000)]
        client, other = connect(1), connect(2)
        with repeating(lambda: other.incr("k0") > 0):
            client.mset(dict.fromkeys(keys, 0))
            self.assertNotIn(None, client.mget(keys))
            self.assertEqual(client.delete(*keys), len(keys))
        self.assertEqual(client.exists(*keys[1:]), 0)


if __name__ == "__main__":
    unittest.main()
