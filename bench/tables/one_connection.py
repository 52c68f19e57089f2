"""Counters and a rate limiter on one Redis connection, on disks, beside Valkey."""
import socket
import time
from functools import partial
from typing import Iterator, Sequence

from publishing.best_valkey import keep_better, valkeys
from publishing.lab import Lab
from publishing.rows import Median, Ratio, Row
from publishing.stores import Conditions, Store, Whale
from support.processes import DEADLINE_SECONDS, Failure

PAGES = {"one_connection": "docs/evaluation/benchmarks.md"}
TURNS, REQUESTS, IN_FLIGHT = 16, 1000, 64
UNTAGGED, BARRIERS = "without key tags", "with the default order"
HIT = ("redis.call('set', KEYS[1], 0, 'ex', 600, 'nx') "
       "local n = redis.call('incr', KEYS[1]) redis.call('pttl', KEYS[1]) return n")
# Commands that are sent together, and the number of lines of their replies.
Pipeline = tuple[list[Sequence[str]], int]


def loads(count: int) -> dict[str, list[Pipeline]]:
    keys = [f"visitor:{number}" for number in range(count)]
    sets: list[Sequence[str]] = [("SET", key, "1") for key in keys]
    pairs: list[Sequence[str]] = [
        command for key in keys for command in (("INCR", key), ("EXPIRE", key, "600"))]
    hits: list[Sequence[str]] = [("EVAL", HIT, "1", key) for key in keys]
    parts = [hits[at:at + IN_FLIGHT] for at in range(0, count, IN_FLIGHT)]
    return {"`SET`": [(sets, count)],
            "`INCR` and `EXPIRE`": [(pairs, 2 * count)],
            f"a limiter's script, {IN_FLIGHT} at a time": [(part, len(part)) for part in parts],
            "`SET`, all in one `MULTI`": [([("MULTI",), *sets, ("EXEC",)], 2 * count + 2)]}


def encode(words: Sequence[str]) -> str:
    return f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)


def milliseconds(store: Store, pipelines: list[Pipeline]) -> float:
    encoded = [("".join(map(encode, commands)).encode(), lines) for commands, lines in pipelines]
    address = ("127.0.0.1", int(str(store.endpoint["port"])))
    with socket.create_connection(address, DEADLINE_SECONDS) as line, line.makefile("rb") as file:
        line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        began = time.perf_counter()
        for request, lines in encoded:
            line.sendall(request)
            for _ in range(lines):
                if not (reply := file.readline()).startswith((b"+", b":", b"*")):
                    raise Failure(f"a command has failed: {reply!r}")
        return 1000 * (time.perf_counter() - began)


def rows(lab: Lab) -> Iterator[Row]:
    conditions = Conditions(on_disk=True, tls=False)
    tagged, untagged = Whale(lab, conditions, "--key-tags"), Whale(lab, conditions)
    stores = {"Whale": tagged.gateway("--pipeline-order", "group"),
              UNTAGGED: untagged.gateway("--pipeline-order", "group"),
              BARRIERS: tagged.gateway(number=2), **valkeys(lab, conditions)}
    for title, pipelines in loads(lab.size(REQUESTS, 20)).items():
        turns = lab.alternate(title, {name: partial(milliseconds, store, pipelines)
                                      for name, store in stores.items()}, TURNS)
        times = keep_better(lab, title, turns, lambda own: [1 / one for one in own])
        yield Row({f"ms for {REQUESTS:,} keys": title}, {
            **{name: Median(own) for name, own in times.items()},
            "Whale to Valkey": Ratio(times["Whale"], times["Valkey"], title, lower_wins=True)})
    for store in tagged, untagged, *stores.values():
        store.check()
