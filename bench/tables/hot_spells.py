"""In simulated time: puts that alternate between all keys and one hot key, beside the chain."""
from typing import Iterator

from publishing.lab import Lab
from publishing.rows import Exact, Ratio, Row
from publishing.simulator import Case, Simulator

PAGES = {"hot_spells": "docs/replication.md"}
IS_SIMULATED = True
EVEN = Case(24_000, dict(workers=1, workload="w", clients=24, value_bytes=700, replicas=4,
                         shards=4, spread_shards=False), {"link_bytes_per_us": 1250})
ALTERNATING = "even and hot in turns of 6 ms"
LOADS = {"always even": EVEN, ALTERNATING: EVEN.but(hot_key_us=6000)}
SEEDS = (1, 2, 3)


def row(simulator: Simulator, title: str) -> Row:
    ours, theirs = ([simulator.result(LOADS[title].but(method=method, seed=seed))["millions"]
                     for seed in SEEDS] for method in ("whale", "chain"))
    return Row({"keys": title}, {
        "Whale, million puts/s, with each seed": Exact(ours, [2] * len(SEEDS)),
        "Whale ÷ chain": Ratio(ours, theirs, title)})


def rows(lab: Lab) -> Iterator[Row]:
    return (row(Simulator(lab), title) for title in LOADS)
