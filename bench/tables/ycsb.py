"""YCSB's workloads A to F, beside Valkey and etcd."""
from functools import partial
from typing import Iterator

from publishing.best_valkey import for_workload, keep_better, valkeys
from publishing.lab import Lab
from publishing.loads import Shape, workload_flags, ycsb_rate
from publishing.rows import Median, Ratio, Row
from publishing.stores import LEASED, LEASED_FLAGS, WITH_LEASES, Conditions, Store, Whale, etcd

PAGES = {"ycsb": "docs/benchmarks.md"}
TURNS, TURN_SECONDS, WARM_UP_MS = 16, 0.2, 100
INDEPENDENT, PIPELINED = Shape(clients=16), Shape(clients=1, depth=32)


def rate_of(lab: Lab, store: Store, shape: Shape, phase: str, workload: str,
            operations: int = 1) -> float:
    return ycsb_rate(lab, store, "--phase", phase, "--operations", operations,
                     *workload_flags(store, shape, workload, lab.size(20_000, 200)),
                     warm_up_ms=WARM_UP_MS)


def compare(lab: Lab, stores: dict[str, Store], shape: Shape, workload: str) -> Iterator[Row]:
    turns = {name: lab.timed(partial(rate_of, lab, store, shape, "run", workload), TURN_SECONDS)
             for name, store in for_workload(stores, workload).items()}
    title = f"{workload.upper()}, {shape}"
    rates = keep_better(lab, title, lab.alternate(title, turns, TURNS, warm_up=False), list)
    yield Row({"in memory, no TLS": str(shape), "operations/s": workload.upper()}, {
        **{name: Median(rates[name]) for name in ("Whale", "Valkey", "etcd")},
        **{f"Whale to {name}": Ratio(rates["Whale"], rates[name], f"{title}, against {name}")
           for name in ("Valkey", "etcd")},
        f"{LEASED} to Valkey": Ratio(rates[LEASED], rates["Valkey"],
                                     f"{title}{WITH_LEASES}, against Valkey")})


def rows(lab: Lab) -> Iterator[Row]:
    conditions = Conditions(tls=False)
    # E is last, because from then on Whale keeps its keys sorted. Valkey's scan takes two
    # requests that depend on each other, so one connection cannot pipeline it.
    for shape, workloads in (INDEPENDENT, "abcdfe"), (PIPELINED, "abcdf"):
        with lab.scope():
            stores = {"Whale": Whale(lab, conditions),
                      LEASED: Whale(lab, conditions, *LEASED_FLAGS),
                      **valkeys(lab, conditions), "etcd": etcd(lab, conditions)}
            for store in stores.values():
                rate_of(lab, store, PIPELINED, "load", "e")
            done = {one: list(compare(lab, stores, shape, one)) for one in workloads}
            for store in stores.values():
                store.check()
        yield from (row for workload in sorted(done) for row in done[workload])
