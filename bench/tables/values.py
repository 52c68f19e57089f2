"""Rates by the size of values, beside Valkey."""
from typing import Iterator

from publishing.best_valkey import keep_better, valkeys
from publishing.lab import Lab
from publishing.loads import Shape, compete, connect, rates
from publishing.rows import Median, Ratio, Row
from publishing.stores import Conditions, Whale

PAGES = {"values": "docs/benchmarks.md"}
SHAPES = {"100 B": Shape(value_bytes=100), "4 KiB": Shape(value_bytes=4 << 10),
          "16 KiB": Shape(value_bytes=16 << 10), "64 KiB": Shape(value_bytes=64 << 10),
          "1 MiB": Shape(clients=8, value_bytes=1 << 20)}


def rows(lab: Lab) -> Iterator[Row]:
    conditions = Conditions()
    for size, shape in SHAPES.items():
        with lab.scope():
            crowds = connect(lab, {"Whale": Whale(lab, conditions),
                                   **valkeys(lab, conditions)}, shape)
            for operation in "put", "get":
                title = f"{operation}s of {size}"
                turns = keep_better(lab, title, compete(lab, crowds, operation, turns=24), rates)
                ours, theirs = rates(turns["Whale"]), rates(turns["Valkey"])
                yield Row({f"{conditions.place}, TLS": f"{size}, {shape}"}, {
                    f"Whale's {operation}s/s": Median(ours),
                    f"{operation}s, to Valkey": Ratio(ours, theirs, title)})
