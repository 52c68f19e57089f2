"""In simulated time: the experiments that Whale's original authors list, in their set-up."""
import statistics
from typing import Iterator

from experiments import LOADS, SET_UP, SIZES, Flags, simulated_operations
from plots import Plot
from publishing.lab import Lab
from publishing.rows import Exact, Figure, Points, Row
from publishing.simulator import OTHER_METHODS, Case, Simulator

PAGES = dict.fromkeys(("authors", "authors-latency"), "docs/replication.md")
IS_SIMULATED = True
PLOTS = {"authors-sizes": Plot("Puts at one primary with five replicas (simulated)",
                               "size of a value", "thousand puts per second", "bytes", "log")}

OTHERS = (*OTHER_METHODS, "pipeline")
METHODS = ("whale", *OTHERS)
SEEDS = (1, 2, 3)


def median(simulator: Simulator, load: Flags, method: str, figure: str) -> float:
    """Over the seeds."""
    flags: Flags = {**SET_UP, **load, "method": method}
    if method != "whale":
        flags.pop("mirrors", None)  # so that one run serves all numbers of mirrors
    case = Case(simulated_operations(load), flags)
    return statistics.median(simulator.result(case.but(seed=seed))[figure] for seed in SEEDS)


def thousands(simulator: Simulator, load: Flags, method: str) -> float:
    return median(simulator, load, method, "millions") * 1000


def throughputs(simulator: Simulator, load: Flags) -> dict[str, Figure]:
    rates = {method: thousands(simulator, load, method) for method in METHODS}
    best = max(rates[method] for method in OTHERS)
    return {**{method: Exact([rate], [0]) for method, rate in rates.items()},
            "whale ÷ best other": Exact([rates["whale"] / best], [2])}


def latencies(simulator: Simulator, load: Flags) -> dict[str, Figure]:
    kind = "get" if load["workload"] == "c" else "put"
    return {method: Exact([median(simulator, load, method, f"{kind}_p{percent}_us")
                           for percent in (50, 99)], [1, 1]) for method in METHODS}


def rows(lab: Lab) -> Iterator[Row]:
    simulator = Simulator(lab)
    for group, loads in LOADS.items():
        for name, load in loads.items():
            labels = {"experiment": group, "load": name}
            yield Row(labels, throughputs(simulator, load))
            yield Row(labels, latencies(simulator, load), "authors-latency")
    for method in METHODS:
        points = [(SIZES[name], thousands(simulator, load, method))
                  for name, load in LOADS["size of puts"].items()]
        yield Row({"curve": method}, {method: Points(points)}, "authors-sizes")
