"""The latency of puts at fixed rates, with its tail."""
from typing import Iterator

from plots import Plot, short
from publishing.best_valkey import keep_better, valkeys
from publishing.lab import Lab
from publishing.loads import Shape, Turn, compete, connect, latency, latency_among, promptness
from publishing.rows import Points, Row
from publishing.stores import Conditions, Whale, etcd, floor

PAGES = {"rates": "docs/benchmarks.md"}
# The lowest rate is only plotted, so that even the slowest store appears.
PERCENTS = {500: (), 3000: (50, 99), 10_000: (50, 99, 99.9), 20_000: (50, 99, 99.9)}
PLACES = {"rates-memory": Conditions(on_disk=False), "rates-disk": Conditions(on_disk=True)}
PLOTS = {plot: Plot(f"Median latency of puts, {conditions.place}", "puts per second", "ms",
                    "steps", "log") for plot, conditions in PLACES.items()}


def curve(plot: str, store: str, turns_by_rate: dict[int, list[Turn]]) -> Row:
    """Its name says why it ends early."""
    points: list[tuple[float, float]] = []
    for rate, turns in turns_by_rate.items():
        if "note" in (median := latency(turns, 50).summarize()):
            store += f", {median['note']} at {short(rate)}"
            break
        points.append((rate, median["value"]))
    return Row({"curve": store}, {store: Points(points)}, plot)


def rows(lab: Lab) -> Iterator[Row]:
    shape = Shape(clients=lab.size(64, 2))
    for plot, conditions in PLACES.items():
        curves: dict[str, dict[int, list[Turn]]] = {}
        with lab.scope():
            whale = Whale(lab, conditions)
            forwarder = floor(lab, conditions, shape.value_bytes, len(whale.primaries()))
            crowds = connect(lab, {"Whale": whale, **valkeys(lab, conditions),
                                   "etcd": etcd(lab, conditions), "forwarder": forwarder}, shape)
            for rate, percents in PERCENTS.items():
                # A queue needs long turns to grow.
                turns = compete(lab, crowds, "put", 4, seconds=1 if percents else 0.25, rate=rate)
                where = f"at {rate:,}/s {conditions.place}"
                turns = keep_better(lab, where, turns, promptness)
                for name in turns:
                    curves.setdefault(name, {})[rate] = turns[name]
                    yield Row({"ms": f"{conditions.place}, {shape}, TLS", "store": name}, {
                        f"{rate:,}/s: p{percent}": latency_among(turns, name, percent, where)
                        for percent in percents})
        yield from (curve(plot, name, own) for name, own in curves.items())
