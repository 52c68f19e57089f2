"""MGET, pipelines and Python's get_many, beside Valkey."""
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

PAGES = {"many_keys": "docs/evaluation/benchmarks.md"}
TURNS, TURN_SECONDS = 16, 0.2
KEYS, VALUE, BATCH = 10_000, "v" * 100, 100
KEY = "key:__rand_int__"
# The keys of one command, the commands in flight, and the command.
COMMANDS = {f"`MGET` of {BATCH} keys": (BATCH, 1, ["MGET"] + [KEY] * BATCH),
            "`GET`, `-P 16`": (1, 16, ["GET", KEY]),
            "`SET`, `-P 16`, for which Valkey waits for no replica": (1, 16, ["SET", KEY, VALUE])}
CLIENTS = 50
RateOf = Callable[[int], float]  # takes a count of keys


def fill(store: Store) -> None:
    """redis-benchmark would take an absent key for a quick reply."""
    commands = "".join(f"SET key:{number:012} {VALUE}\r\n" for number in range(KEYS))
    output = run("redis-cli", "-p", store.endpoint["port"], "--pipe", stdin=commands.encode())
    if f"errors: 0, replies: {KEYS}".encode() not in output.stdout:
        raise Failure(f"the keys were not stored: {output.stdout!r}")


def benchmark(store: Store, title: str, count: int) -> float:
    keys, depth, command = COMMANDS[title]
    # It counts whole milliseconds, so a shorter run could have an infinite rate.
    commands = max(count // keys, 10 * CLIENTS * depth)
    output = run("redis-benchmark", "-p", store.endpoint["port"], "-c", CLIENTS, "-P", depth,
                 "-n", commands, "-r", KEYS, "--csv", *command).stdout.decode()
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


def rows(lab: Lab) -> Iterator[Row]:
    conditions = Conditions(tls=False)
    whale = Whale(lab, conditions)
    stores = {"Whale": whale.gateway(), **valkeys(lab, conditions)}
    for store in stores.values():
        fill(store)
    yield compare(lab, f"Python: `get_many` or `mget` of {BATCH} keys", {
        name: python(lab, whale if name == "Whale" else store) for name, store in stores.items()})
    for title in COMMANDS:
        yield compare(lab, title, {name: partial(benchmark, store, title)
                                   for name, store in stores.items()})
    for store in whale, *stores.values():
        store.check()
