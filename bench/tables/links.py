"""Puts on saturated links, beside Valkey. Needs root."""
from functools import partial
from typing import Iterator

from plots import Plot
from publishing.lab import Lab
from publishing.loads import ycsb_rate
from publishing.rows import Median, Ratio, Row, headline
from publishing.stores import Conditions, Store, Whale, valkey

PAGES = {"links": "docs/replication.md", "headline": "README.md"}
MBIT = 40  # so low that two cores are not the limit
IN_FLIGHT = 64
# A few hundred keys would spread so unevenly over the shards that their names decide the result.
SPREAD_RECORDS = 3000
X_OF_COLUMN = {"100 B": 100, "1,000 B": 1000, "16 KiB": 16 << 10, "64 KiB": 64 << 10}
PLOT = Plot(f"Three replicas, links of {MBIT} Mbit/s", "size of a value",
            "utilization of one link", "bytes")


def puts(size: int, operations: float, records: int = 192) -> list[object]:
    """Flags of YCSB."""
    return ["--workload", "w", "--phase", "run", "--distribution", "uniform", "--records", records,
            "--value-bytes", size, "--operations", max(1, int(operations))]


def utilization(lab: Lab, store: Store, size: int, seconds: float) -> float:
    link_bytes = store.conditions.mbit * 125_000
    is_whale = isinstance(store, Whale)
    copies = 1 if is_whale else store.conditions.replicas - 1  # only to choose the run's length
    operations = lab.size(seconds, 0.1) * link_bytes / copies / (size + 200)
    # What is in flight at the end of a warm-up does not count, which matters for large values.
    return size / link_bytes * ycsb_rate(
        lab, store, *puts(size, operations, SPREAD_RECORDS),
        "--pipeline", IN_FLIGHT, *([] if is_whale else ["--gather"]),
        warm_up_ms=lab.size(1000, 0) if size <= 4096 else 0)


def rows(lab: Lab) -> Iterator[Row]:
    for replicas in 3, 5:
        conditions = Conditions(tls=False, replicas=replicas, mbit=MBIT)
        group = {f"in memory, 1 client, {IN_FLIGHT} in flight, no TLS": f"{replicas} replicas"}
        with lab.scope():
            stores = {"Whale, 1 shard": Whale(lab, conditions, shards=1),
                      "Whale, 3 shards": Whale(lab, conditions, shards=3),
                      "Valkey": valkey(lab, conditions)}
            for column, size in X_OF_COLUMN.items():
                shares = lab.alternate(f"{column}, {replicas} replicas", {
                    name: partial(utilization, lab, store, size, seconds=2)
                    for name, store in stores.items()}, turns=3, warm_up=False)
                for name, own in shares.items():
                    stores[name].check()
                    yield Row({**group, "": name}, {column: Median(own)},
                              curve=name if replicas == 3 else "")
                yield Row({**group, "": "1 shard to Valkey"}, {column: Ratio(
                    shares["Whale, 1 shard"], shares["Valkey"], f"{column}, {replicas} replicas")})
                if (replicas, column) == (3, "64 KiB"):
                    yield headline(f"puts of {column} on a full link: share of it for new values",
                                   {**shares, "Whale": shares["Whale, 1 shard"]})
