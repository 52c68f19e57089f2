#!/usr/bin/python3
"""Groups of keys through four gateways, while primaries and gateways are killed: no MGET
sees half an MSET, MULTI or RENAME, and counters with WATCH are exact. Hashes and sets
through dump and backup.

  redis_groups_test.py WHALE [KILLS] [TEST...]    2 kills by default
"""
import concurrent.futures
import contextlib
import itertools
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest

import redis

sys.dont_write_bytecode = True
from volume_users import (  # noqa: E402
    DEADLINE_SECONDS, PORT, WHALE, ClusterTest, sample_or_full, wait_for)

KILLS = int(sys.argv.pop(1)) if sys.argv[1:] and sys.argv[1].isdigit() else 2
MGETS_PER_KILL = sample_or_full(500, 2000)
GATEWAY_PORTS = [PORT + 20 + i for i in range(4)]
# After these, a write may have taken effect or not.
LOSSES = (redis.ConnectionError, redis.TimeoutError)


def connect(port):
    return redis.Redis("127.0.0.1", port, socket_timeout=DEADLINE_SECONDS)


def is_listening(port):
    with contextlib.suppress(ConnectionError), socket.create_connection(("127.0.0.1", port)):
        return True
    return False


class Users:
    """Each method is one step of a client."""

    def __init__(self):
        self.numbers = itertools.count(1)
        self.mgets = []
        self.counted = []
        self.uncertain = []

    def mset(self, client):
        client.mset(dict.fromkeys(("{g}a", "{g}b", "{g}c"), next(self.numbers)))

    def multi(self, client):
        client.pipeline().incr("{g}a").incr("{g}b").incr("{g}c").execute()

    def rename(self, client):
        for old, new in itertools.permutations(("{g}left", "{g}right")):
            try:
                client.rename(old, new)
            except redis.ResponseError as error:
                if "no such key" not in str(error):
                    raise

    def mget(self, client):
        a, b, c, left, right = client.mget("{g}a", "{g}b", "{g}c", "{g}left", "{g}right")
        assert a == b == c and {left, right} == {b"ball", None}, (a, b, c, left, right)
        self.mgets.append(a)

    def count(self, client):
        # redis-py's pipeline would report a lost connection as a changed key.
        connection = client.connection_pool.get_connection("WATCH")

        def say(*words):
            connection.send_command(*words)
            return connection.read_response()

        try:
            say("WATCH", "{g}count", "{g}twice")
            number = int(say("GET", "{g}count") or 0) + 1
            say("MULTI")
            say("MSET", "{g}count", number, "{g}twice", 2 * number)
            self.uncertain.append(number)
            is_done = say("EXEC") is not None
            self.uncertain.remove(number)
            if is_done:
                self.counted.append(number)
        except redis.ResponseError:
            connection.disconnect()
            raise
        finally:
            client.connection_pool.release(connection)


def repeat(step, port, stop):
    with contextlib.closing(connect(port)) as client:
        while not stop.is_set():
            try:
                step(client)
            except LOSSES:
                wait_for("the gateway", lambda: stop.is_set() or is_listening(port))
            except redis.ResponseError as error:
                if not any(code in str(error) for code in ("TRYAGAIN", "UNCERTAIN")):
                    raise


class GroupsTest(ClusterTest):
    cluster_flags = ["--shards", "2", "--pool-bytes", "256MiB", "--key-tags"]

    def start_gateway(self, port):
        gateway = self.enterContext(subprocess.Popen(
            [WHALE, "redis", "--port", str(port), "--allow-flush"],
            stderr=subprocess.DEVNULL))
        self.addCleanup(gateway.kill)
        wait_for("the gateway", lambda: is_listening(port) or gateway.poll() is not None)
        self.assertIsNone(gateway.poll())
        return gateway

    def kill_a_primary(self, turn):
        """Of each shard in turn, so also that of the group."""
        self.expect(WHALE, "status", "--wait-whole")
        status = json.loads(self.expect(WHALE, "status", "--json"))
        primary = status["shards"][turn % len(status["shards"])]["replicas"][0]["server"]
        os.kill(self.cluster.server_pid(primary), signal.SIGKILL)

    def test_groups_are_atomic_while_primaries_and_gateways_are_killed(self):
        gateways = [self.start_gateway(port) for port in GATEWAY_PORTS]
        connect(GATEWAY_PORTS[0]).set("{g}left", "ball")
        users = Users()
        stop = threading.Event()
        steps = [users.count] * 4 + [users.mget] * 5 + [users.mset, users.multi, users.rename]
        with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
            clients = [pool.submit(repeat, step, port, stop)
                       for step, port in zip(steps, itertools.cycle(GATEWAY_PORTS))]

            def let_them_work():
                mgets, counted = len(users.mgets) + MGETS_PER_KILL, len(users.counted) + 20
                wait_for("progress", lambda: any(client.done() for client in clients) or (
                    len(users.mgets) > mgets and len(users.counted) > counted))

            try:
                for turn in range(KILLS):
                    let_them_work()
                    self.kill_a_primary(turn)
                    gateways[turn % 4].kill()
                    gateways[turn % 4].wait()
                    gateways[turn % 4] = self.start_gateway(GATEWAY_PORTS[turn % 4])
                let_them_work()
            finally:
                stop.set()
        for client in clients:
            client.result()
        count, twice = map(int, connect(GATEWAY_PORTS[0]).mget("{g}count", "{g}twice"))
        self.assertEqual(twice, 2 * count)
        self.assertEqual(len(set(users.counted)), len(users.counted))
        self.assertLessEqual(max(users.counted), count)
        self.assertLessEqual(set(range(1, count + 1)), {*users.counted, *users.uncertain})
        self.assertGreater(len(set(users.mgets)), 10)
        print(f"{KILLS} kills, {len(users.mgets)} MGETs, counted to {count}", file=sys.stderr)

    def test_hashes_and_sets_survive_dump_and_backup(self):
        self.start_gateway(GATEWAY_PORTS[0])
        client = connect(GATEWAY_PORTS[0])
        fields = {b"name": bytes(range(256)), b"": b""}
        client.flushall()
        client.hset("hash", mapping=fields)
        client.sadd("set", "a", "b")
        moment = int(time.time()) + 3600
        client.expireat("set", moment)
        client.set("text", b"s\x01\x01x")
        self.expect(WHALE, "dump", "keys.tsv")
        self.expect(WHALE, "backup", "backups")
        for command in (["load", "keys.tsv"], ["restore", "backups"]):
            client.flushall()
            self.expect(WHALE, *command)
            self.assertEqual(client.hgetall("hash"), fields)
            self.assertEqual(client.smembers("set"), {b"a", b"b"})
            self.assertGreater(client.ttl("set"), 3000)
            self.assertEqual(client.type("text"), b"string")


if __name__ == "__main__":
    unittest.main()
