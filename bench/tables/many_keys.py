"""MGET, pipelines, Python's get_many, and single elements of hashes and sets, beside Valkey."""
import json
import sys
from functools import partial
from pathlib import Path
from typing import Callable, Iterator

from publishing.best_valkey import keep_better, valkeys
from publishing.lab import Lab
from publishing.rows import Median, Ratio, Row
from publishing.stores import Conditions, Store, Whale
from support.cluster import ROOT
from support.processes import Failure, run

PAGES = {"many_keys": "docs/benchmarks.md"}
TURNS, TURN_SECONDS = 16, 0.2
KEYS, VALUE, BATCH = 10_000, "v" * 100, 100
KEY = "key:__rand_int__"
# The keys of one command, the commands in flight, and the command.
COMMANDS = {f"`MGET` of {BATCH} keys": (BATCH, 1, ["MGET"] + [KEY] * BATCH),
            "`GET`, `-P 16`": (1, 16, ["GET", KEY]),
            "`SET`, `-P 16`, for which Valkey waits for no replica": (1, 16, ["SET", KEY, VALUE]),
            "`MSET` of 10 keys (Valkey waits for no replica), in pipelines of 16":
                (10, 16, ["MSET"] + [KEY, VALUE] * 10)}
CLIENTS = 50
# The number of hashes and of sets, by their elements.
COLLECTIONS = {10: 2000, 1000: 1, 50_000: 1}
Load = tuple[int, int, list[str]]
RateOf = Callable[[int], float]  # takes a count of keys


def fill(store: Store, lines: list[str]) -> None:
    """redis-benchmark would take an absent key for a quick reply."""
    commands = "".join(f"{line}\r\n" for line in lines)
    output = run("redis-cli", "-p", store.endpoint["port"], "--pipe", stdin=commands.encode())
    if f"errors: 0, replies: {len(lines)}".encode() not in output.stdout:
        raise Failure(f"the keys were not stored: {output.stdout!r}")


def benchmark(store: Store, load: Load, choices: int, count: int) -> float:
    keys, depth, command = load
    # It counts whole milliseconds, so a shorter run could have an infinite rate.
    commands = max(count // keys, 10 * CLIENTS * depth)
    output = run("redis-benchmark", "-p", store.endpoint["port"], "-c", CLIENTS, "-P", depth,
                 "-n", commands, "-r", choices, "--csv", *command).stdout.decode()
    return keys * float(output.splitlines()[-1].split('","')[1])


def python(lab: Lab, store: Store) -> RateOf:
    setup = {"is_whale": isinstance(store, Whale), "port": store.endpoint["port"], "keys": KEYS,
             "value": VALUE, "batch": BATCH}
    processes = lab.processes()
    processes.launch(
        "reader", sys.executable, "-B", ROOT / "bench/publishing/python_reader.py",
        json.dumps(setup), piped=True, environment={
            "PYTHONPATH": ROOT / "client/python",
            "LD_LIBRARY_PATH": Path(lab.program("client/c/libwhale.so.0")).parent})
    return lambda count: float(processes.ask("reader", calls=max(20, count // BATCH)))


def compare(lab: Lab, title: str, contenders: dict[str, RateOf]) -> Row:
    turns = {name: lab.timed(rate_of, TURN_SECONDS) for name, rate_of in contenders.items()}
    rates = keep_better(lab, title, lab.alternate(title, turns, TURNS, warm_up=False), list)
    return Row({"keys/s, in memory, no TLS": title}, {
        **{name: Median(own) for name, own in rates.items()},
        "Whale to Valkey": Ratio(rates["Whale"], rates["Valkey"], title)})


def elements(lab: Lab, stores: dict[str, Store], size: int, keys: int) -> Iterator[Row]:
    """redis-benchmark has one range of numbers, so it draws either the key or the element."""
    value = VALUE if keys > 1 else VALUE[:10]
    names = [f"f:{number:012}" for number in range(size)]
    for store in stores.values():
        fill(store, [f"{start}{size}:{key:012} " + "".join(n + end for n in names[at:at + 1000])
                     for start, end in (("HSET h", f" {value} "), ("SADD s", " "))
                     for key in range(keys) for at in range(0, size, 1000)])
    key, name = ("__rand_int__", names[3]) if keys > 1 else (f"{0:012}", "f:__rand_int__")
    hash_key, set_key = f"h{size}:{key}", f"s{size}:{key}"
    for what, command in (("`HGET`", ["HGET", hash_key, name]),
                          ("`HSET` (Valkey waits for no replica)", ["HSET", hash_key, name, value]),
                          ("`SISMEMBER`", ["SISMEMBER", set_key, name]),
                          ("`SADD` of a member that exists", ["SADD", set_key, name])):
        yield compare(lab, f"{what}, {size:,} elements" + ", one key" * (keys == 1), {
            system: partial(benchmark, store, (1, 1, command), keys if keys > 1 else size)
            for system, store in stores.items()})


def rows(lab: Lab) -> Iterator[Row]:
    conditions = Conditions(tls=False)
    whale = Whale(lab, conditions)
    stores = {"Whale": whale.gateway(), **valkeys(lab, conditions)}
    for store in stores.values():
        fill(store, [f"SET key:{number:012} {VALUE}" for number in range(KEYS)])
    yield compare(lab, f"Python: `get_many` or `mget` of {BATCH} keys", {
        name: python(lab, whale if name == "Whale" else store) for name, store in stores.items()})
    for title, load in COMMANDS.items():
        yield compare(lab, title, {name: partial(benchmark, store, load, KEYS)
                                   for name, store in stores.items()})
    for size in lab.size(list(COLLECTIONS), [10]):
        yield from elements(lab, stores, size, lab.size(COLLECTIONS[size], 2))
    for store in whale, *stores.values():
        store.check()
