"""The latency of puts at fixed rates, with its tail."""
from typing import Iterator

from plots import Plot
from publishing.best_valkey import keep_better, valkeys
from publishing.lab import Lab
from publishing.loads import Shape, compete, connect, latency_among, promptness
from publishing.rows import Row
from publishing.stores import Conditions, Whale, etcd, floor

PAGES = {"rates": "docs/benchmarks.md"}
RATES = (3000, 10_000, 20_000)
PLOT = Plot("Median latency of puts", "puts per second", "ms", "steps", "log")
X_OF_COLUMN = {f"{rate:,}/s: p50": rate for rate in RATES}


def rows(lab: Lab) -> Iterator[Row]:
    shape = Shape(clients=lab.size(64, 2))
    for conditions in Conditions(on_disk=False), Conditions(on_disk=True):
        with lab.scope():
            crowds = connect(lab, {
                "Whale": Whale(lab, conditions), **valkeys(lab, conditions),
                "etcd": etcd(lab, conditions),
                "floor": floor(lab, conditions, shape.value_bytes)}, shape)
            for rate in RATES:
                # A queue needs long turns to grow.
                turns = compete(lab, crowds, "put", 4, seconds=1, rate=rate)
                where = f"at {rate:,}/s {conditions.place}"
                turns = keep_better(lab, where, turns, promptness)
                for name in turns:
                    yield Row({"ms": f"{conditions.place}, {shape}, TLS", "store": name}, {
                        f"{rate:,}/s: p{percent}": latency_among(turns, name, percent, where)
                        for percent in ((50, 99, 99.9) if rate > RATES[0] else (50, 99))
                    }, curve=f"{name}, {conditions.place}")
