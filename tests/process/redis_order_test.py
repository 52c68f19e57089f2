#!/usr/bin/python3
"""Connections at three gateways send random pipelines while primaries are killed. One Redis must
be able to produce their history, with the commands of each connection in their order.

Each write counts something up, so a reply says after which write its command took effect. The
history is therefore right if all these constraints together have no cycle.

  redis_order_test.py WHALE [KILLS [SEED]] [TEST...]    2 kills and seed 1 by default
"""
import collections
import concurrent.futures
import contextlib
import graphlib
import itertools
import os
import random
import signal
import sys
import threading
import unittest

import redis

sys.dont_write_bytecode = True
from volume_users import (  # noqa: E402
    DEADLINE_SECONDS, PORT, WHALE, ClusterTest, sample_or_full, wait_for)

KILLS = int(sys.argv.pop(1)) if sys.argv[1:] and sys.argv[1].isdigit() else 2
SEED = int(sys.argv.pop(1)) if sys.argv[1:] and sys.argv[1].isdigit() else 1
GATEWAY_PORTS = [PORT + 20 + i for i in range(3)]
CLIENTS = 6
PIPELINES_PER_KILL = sample_or_full(100, 400)
SCRIPT = "return {redis.call('incr', KEYS[1]), redis.call('get', KEYS[2])}"
COUNTERS = [f"{{{tag}}}{name}" for tag in "ab" for name in range(3)]
HASHES = ["small", "large"]


class Step:
    """A command or transaction. `uses` has the key of each number in its last reply, and whether
    the step has written that number."""

    def __init__(self, commands, uses):
        self.commands = commands
        self.uses = uses
        self.numbers = []

    def __repr__(self):
        return f"{self.commands} -> {self.numbers}"


class Client:
    def __init__(self, number, events):
        self.random = random.Random(f"{SEED} {number}")
        self.port = GATEWAY_PORTS[number % len(GATEWAY_PORTS)]
        self.own_key = f"own{number}"
        self.own_values = itertools.count(1)
        self.events = events
        self.steps = []

    def two_of_a_group(self):
        return self.random.sample(self.random.choice([COUNTERS[:3], COUNTERS[3:]]), 2)

    def read(self):
        a, b = self.two_of_a_group()
        own, name = f"own{self.random.randrange(CLIENTS)}", self.random.choice(HASHES)
        return self.random.choices([
            Step([("GET", a)], [(a, False)]),
            Step([("GET", own)], [(own, False)]),
            Step([("HGET", name, "n")], [(name, False)]),
            Step([("MGET", a, b)], [(a, False), (b, False)])], [4, 4, 2, 1])[0]

    def write(self):
        if self.random.random() < 0.3:
            return Step([("SET", self.own_key, next(self.own_values))], [(self.own_key, True)])
        a, b = self.two_of_a_group()
        name = self.random.choices(HASHES, [4, 1])[0]
        return self.random.choice([
            Step([("INCR", a)], [(a, True)]),
            Step([("HINCRBY", name, "n", 1)], [(name, True)]),
            Step([("EVAL", SCRIPT, 2, a, b)], [(a, True), (b, False)]),
            Step([("MULTI",), ("GET", a), ("INCR", b), ("EXEC",)], [(a, False), (b, True)])])

    def send_pipeline(self, connection):
        writes = self.random.choice([0, 0.1, 0.5, 1])
        steps = [self.write() if self.random.random() < writes else self.read()
                 for _ in range(self.random.choice([1, 2, 5, 30]))]
        self.events.append(("sent", steps[0]))
        connection.send_packed_command(
            connection.pack_commands([words for step in steps for words in step.commands]))
        for step in steps:
            try:
                reply = [connection.read_response() for _ in step.commands][-1]
            except redis.ResponseError as error:
                # A script or transaction may starve at a busy key, and then has no effect.
                if "others have changed the keys" not in str(error):
                    raise
                continue
            if reply == b"OK":
                reply = step.commands[0][2]
            step.numbers = [int(n or 0) for n in (reply if isinstance(reply, list) else [reply])]
        self.events.append(("done", steps[-1]))
        self.steps += steps

    def run(self, stop):
        connection = redis.Connection("127.0.0.1", self.port, socket_timeout=DEADLINE_SECONDS)
        try:
            while not stop.is_set():
                self.send_pipeline(connection)
        finally:
            connection.disconnect()


def check(connections, events):
    """`events` says in which order pipelines were sent and had all their replies."""
    order = graphlib.TopologicalSorter()
    for steps in connections:
        for earlier, later in itertools.pairwise(steps):
            order.add(later, earlier)
    for moment, (event, step) in enumerate(events):
        order.add(moment + 1, moment)
        order.add(*((step, moment) if event == "sent" else (moment, step)))
    uses = [(step, key, number, is_write) for steps in connections for step in steps
            for (key, is_write), number in zip(step.uses, step.numbers)]
    writers = {}
    for step, key, number, is_write in uses:
        if is_write:
            assert writers.setdefault((key, number), step) is step, f"a lost write: {step}"
    for step, key, number, is_write in uses:
        if seen := number - is_write:
            assert (key, seen) in writers, f"nobody has written what this has seen: {step}"
            order.add(step, writers[key, seen])
        if (key, number + 1) in writers:
            order.add(writers[key, number + 1], step)
    order.prepare()
    return collections.Counter(key for key, _ in writers)


class CheckerTest(unittest.TestCase):
    def test_write_that_has_passed_another_is_found(self):
        def step(key, is_write, number):
            result = Step([], [(key, is_write)])
            result.numbers = [number]
            return result
        writer = [step("data", True, 1), step("flag", True, 1)]
        check([writer, [step("flag", False, 1), step("data", False, 1)]], [])
        with self.assertRaises(graphlib.CycleError):
            check([writer, [step("flag", False, 1), step("data", False, 0)]], [])
        stale = step("data", False, 0)
        with self.assertRaises(graphlib.CycleError):
            check([writer, [stale]], [("done", writer[1]), ("sent", stale)])


class OneShardTest(ClusterTest):
    cluster_flags = ["--shards", "1", "--pool-bytes", "256MiB", "--key-tags"]

    def kill_a_primary(self, turn):
        self.expect(WHALE, "status", "--wait-whole")
        shards = self.cluster.status()["shards"]
        primary = shards[turn % len(shards)]["replicas"][0]["server"]
        os.kill(self.cluster.server_pid(primary), signal.SIGKILL)

    def test_one_redis_could_have_produced_the_history(self):
        for port in GATEWAY_PORTS:
            self.cluster.start_gateway(port, "--timeout", "60s")
        store = self.enterContext(contextlib.closing(redis.Redis("127.0.0.1", GATEWAY_PORTS[0])))
        store.hset("large", "filler", "x" * 50_000)
        events, stop = [], threading.Event()
        clients = [Client(number, events) for number in range(CLIENTS)]
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            runs = [pool.submit(client.run, stop) for client in clients]
            try:
                for turn in range(KILLS + 1):
                    goal = len(events) + 2 * PIPELINES_PER_KILL
                    wait_for("pipelines", lambda goal=goal: len(events) >= goal or any(
                        run.done() for run in runs))
                    if turn < KILLS:
                        self.kill_a_primary(turn)
            finally:
                stop.set()
        for run in runs:
            run.result()
        writes = check([client.steps for client in clients], events)
        self.assertGreater(len(writes), len(COUNTERS))
        for key, count in writes.items():
            self.assertEqual(int(store.hget(key, "n") if key in HASHES else store.get(key)), count)


class SeveralShardsTest(OneShardTest):
    cluster_flags = ["--shards", "2", "--pool-bytes", "256MiB", "--key-tags"]


class DefaultsTest(ClusterTest):
    cluster_flags = ["--pool-bytes", "256MiB"]

    def test_large_commands_are_atomic_or_refused(self):
        self.cluster.start_gateway(GATEWAY_PORTS[0], "--timeout", "60s")
        store = self.enterContext(contextlib.closing(redis.Redis("127.0.0.1", GATEWAY_PORTS[0])))
        keys = [f"user:{n}" for n in range(20_000)]
        store.mset(dict.fromkeys(keys, 1))
        pipeline = store.pipeline()
        for key in keys:
            pipeline.incr(key)
        self.assertEqual(pipeline.execute(), [2] * len(keys))
        self.assertEqual(store.mget(keys), [b"2"] * len(keys))
        self.assertEqual(store.delete(*keys), len(keys))
        self.assertEqual(store.info("stats")["cross_group_commands"], 0)
        with self.assertRaisesRegex(redis.ResponseError, "too large.*transaction=False"):
            store.pipeline().set("a", b"v" * (3 << 20)).set("b", b"v" * (3 << 20)).execute()
        self.assertEqual(store.pipeline().dbsize().execute(), [0])


if __name__ == "__main__":
    unittest.main()
