#!/usr/bin/python3 -B
"""Commands on single elements of hashes and sets, through several gateways.

  redis_elements_test.py WHALE [unittest's arguments]
"""
import sys
import threading
import unittest
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import DEADLINE_SECONDS, SERVERS, sample_or_full, wait_for  # noqa: E402

TAKE = "local n = redis.call('hget', KEYS[1], 'n') redis.call('del', KEYS[1]) return n"


def connect(gateway: int) -> Any:
    return redis.Redis("127.0.0.1", PORT + 1 + gateway, socket_timeout=DEADLINE_SECONDS)


@contextmanager
def repeating(step: Callable[[Any], None], clients: int) -> Iterator[None]:
    """Clients of gateways 1 and 2 repeat the step meanwhile. None may get an error."""
    is_over = threading.Event()

    def repeat(number: int) -> None:
        with connect(1 + number % 2) as client:
            while not is_over.is_set():
                step(client)
    with ThreadPoolExecutor(clients) as pool:
        results = pool.map(repeat, range(clients))
        try:
            yield
        finally:
            is_over.set()
            list(results)


def patiently(command: Callable[[], Any]) -> Any:
    """On a busy machine, a try may outlast the longest hold. sim/edits_test.cc counts tries."""
    def attempt() -> list[Any]:
        try:
            return [command()]
        except redis.ResponseError as error:
            if "TRYAGAIN" not in str(error):
                raise
            return []
    return wait_for("a try without a conflict", attempt)[0]


class Elements(TestCase):
    def start(self, domain: str, gateways: int) -> Any:
        self.cluster = self.new_cluster()
        self.cluster.domain = domain
        self.cluster.use_tcp()
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        for gateway in range(gateways):
            self.cluster.start_gateway(PORT + 1 + gateway, "--timeout", "60s")
        return self.enterContext(connect(0))

    def shard(self) -> Any:
        return self.cluster.status()["shards"][0]

    def read_bytes(self) -> float:
        return sum(sum(self.cluster.samples(server, "whale_read_bytes_total"))
                   for server in SERVERS)

    def test_a_busy_counter_is_collected_exactly_across_a_failover(self) -> None:
        client = self.start("disk", gateways=3)
        counted: list[int] = []
        taken = []

        def await_counts() -> None:
            goal = len(counted) + 16
            wait_for("more increments", lambda: len(counted) >= goal)
        with repeating(lambda other: counted.append(other.hincrby("h", "n")), clients=8):
            for _ in range(sample_or_full(3, 100)):
                await_counts()
                taken.append(patiently(lambda: client.eval(TAKE, 1, "h")))
                await_counts()
                taken.append(patiently(
                    lambda: client.pipeline().hget("h", "n").delete("h").execute()[0]))
            self.cluster.kill(self.shard()["replicas"][0]["server"])
            await_counts()
        taken.append(client.hget("h", "n"))
        self.assertEqual(sorted(counted),
                         sorted(n + 1 for total in taken for n in range(int(total or 0))))

    def test_pipelines_on_a_set_of_4_mib_move_no_set_and_leave_time_for_other_keys(self) -> None:
        client = self.start("shm", gateways=3)
        width = sample_or_full(4000, 14)
        members = [str(i).zfill(width) for i in range(4_190_000 // (width + 2))]
        client.sadd("s", *members)
        epoch = self.shard()["epoch"]
        pipelines: list[int] = []

        def ask_and_add(other: Any) -> None:
            pipeline = other.pipeline(transaction=False)
            for member in range(100):
                pipeline.sismember("s", member)
            for _ in range(32):
                pipeline.sadd("s", members[-1])
            self.assertEqual(pipeline.scard("s").execute(), [0] * 132 + [len(members)])
            pipelines.append(1)
        with repeating(ask_and_add, clients=4), connect(1) as beside:
            count = 0
            while count < 20 or not pipelines:
                count += 1
                self.assertEqual(beside.hincrby("small", "n"), count)
        self.assertEqual((client.sadd("s", "new"), client.sismember("s", "new")), (1, 1))
        self.assertEqual(self.shard()["epoch"], epoch)
        self.assertLess(wait_for("the metrics", self.read_bytes), 1 << 20)

    def test_large_fields_move_without_their_hash(self) -> None:
        client = self.start("shm", gateways=1)
        fields = {size: bytes([size % 251]) * size for size in (1, 9000, 50_000, 200_000)}
        client.hset("h", mapping={**fields, "rest": bytes(3 << 20)})
        pipeline = client.pipeline(transaction=False)
        for size, value in fields.items():
            self.assertEqual(client.hget("h", size), value)
            pipeline.hget("h", size)
        self.assertEqual(pipeline.execute(), list(fields.values()))
        wait_for("the metrics", lambda: self.read_bytes() >= 2 * sum(fields))
        self.assertLess(self.read_bytes(), 1 << 20)


if __name__ == "__main__":
    unittest.main()
