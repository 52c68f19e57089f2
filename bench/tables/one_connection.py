"""Bulk writes, counters and a rate limiter on one Redis connection, on disks, beside Valkey."""
import os
import socket
import time
from functools import partial
from typing import Iterator, Sequence

from publishing.best_valkey import keep_better, valkeys
from publishing.lab import Lab
from publishing.rows import Median, Ratio, Row
from publishing.stores import Conditions, Store, Whale
from support.processes import DEADLINE_SECONDS, Failure

PAGES = {"one_connection": "docs/benchmarks.md"}
TURNS, REQUESTS, IN_FLIGHT = 16, 1000, 64
SHARDED, BY_GROUP = "three shards, ms", "three shards with `--pipeline-order group`, ms"
SETS, BULK = "`SET`", "that `MULTI` with `--bulk-multi`"
HIT = ("redis.call('set', KEYS[1], 0, 'ex', 600, 'nx') "
       "local n = redis.call('incr', KEYS[1]) redis.call('pttl', KEYS[1]) return n")
# Each turn replaces it, since an HSET that changes nothing needs no commit.
STAMP = "########"
# Commands that are sent together, and the number of lines of their replies.
Pipeline = tuple[list[Sequence[str]], int]


def loads(count: int) -> dict[str, list[Pipeline]]:
    keys = [f"visitor:{number}" for number in range(count)]
    sets: list[Sequence[str]] = [("SET", key, "1") for key in keys]
    pairs: list[Sequence[str]] = [
        command for key in keys for command in (("INCR", key), ("EXPIRE", key, "600"))]
    hits: list[Sequence[str]] = [("EVAL", HIT, "1", key) for key in keys]
    parts = [hits[at:at + IN_FLIGHT] for at in range(0, count, IN_FLIGHT)]
    multi: list[Pipeline] = [([("MULTI",), *sets, ("EXEC",)], 2 * count + 2)]
    return {SETS: [(sets, count)],
            "`HSET`": [([("HSET", f"{key}:profile", "seen", STAMP) for key in keys], count)],
            "`INCR` and `EXPIRE`": [(pairs, 2 * count)],
            f"a limiter's script, {IN_FLIGHT} at a time": [(part, len(part)) for part in parts],
            "`SET`, all in one `MULTI`": multi,
            BULK: multi}


def encode(words: Sequence[str]) -> str:
    return f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)


def milliseconds(store: Store, pipelines: list[Pipeline]) -> float:
    stamp = os.urandom(len(STAMP) // 2).hex()
    encoded = [("".join(map(encode, commands)).replace(STAMP, stamp).encode(), lines)
               for commands, lines in pipelines]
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
    whale, sharded = Whale(lab, conditions), Whale(lab, conditions, shards=3)
    default = whale.gateway()

    def gateways(number: int, *flags: str) -> dict[str, Store]:
        # With several shards, the MULTI has keys of many groups, and would be refused.
        flags += ("--cross-group", "allow")
        return {"Whale": default, SHARDED: sharded.gateway(*flags, number=number),
                BY_GROUP: sharded.gateway("--pipeline-order", "group", *flags, number=number + 1)}

    plain, bulk, rivals = gateways(1), gateways(3, "--bulk-multi", "17"), valkeys(lab, conditions)
    by_title = loads(lab.size(REQUESTS, 20))
    for title, pipelines in by_title.items():
        stores = {**(bulk if title == BULK else plain), **rivals}
        turns = lab.alternate(title, {
            SETS: partial(milliseconds, stores["Whale"], by_title[SETS]),
            **{name: partial(milliseconds, store, pipelines) for name, store in stores.items()}},
            TURNS)
        sets = turns.pop(SETS)
        times = keep_better(lab, title, turns, lambda own: [1 / one for one in own])
        yield Row({f"ms for {REQUESTS:,} keys": title}, {
            **{name: Median(own) for name, own in times.items()},
            "Whale to its `SET`s": Ratio(times["Whale"], sets),
            "Whale to Valkey": Ratio(times["Whale"], times["Valkey"], title, lower_wins=True)})
    for store in whale, sharded, *plain.values(), *bulk.values(), *rivals.values():
        store.check()
