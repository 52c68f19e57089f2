"""In simulated time: Whale's rate to that of the other methods of replication."""
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Iterator

from publishing.lab import Lab
from publishing.rows import Exact, Note, Row
from publishing.simulator import MIB, OTHER_METHODS, Case, Simulator
from support.processes import Failure

PAGES = {"matrix": "docs/replication.md"}
IS_SIMULATED = True
NAMED = {"chain": "to chain", "rowan": "to Rowan", "hermes": "to Hermes"}

# Their backups apply records on threads that the simulator does not charge. Rowan's authors give
# a server five such cores beside its 24 workers.
APPLIES_FOR_FREE = ("write", "batch", "rowan")
EQUAL_WORKERS = 29

Flags = dict[str, object]


@dataclass
class Load:
    case: Case
    whale: Flags = field(default_factory=dict)  # where it does not have its defaults
    # Each method gets its best number of clients among those whose p99 is within this.
    max_p99_us: float = 0
    has_equal_cores: bool = False

    def result(self, simulator: Simulator, method: str, operations: int) -> dict[str, float]:
        case = replace(self.case, operations=operations).but(
            method=method, **(self.whale if method == "whale" else {}))
        if self.has_equal_cores and method not in APPLIES_FOR_FREE:
            case = case.but(workers=EQUAL_WORKERS)
        if not self.max_p99_us:
            return simulator.result(case)
        best = {"millions": 0.0}
        for clients in range(2, 17, 2):
            result = simulator.result(case.but(clients=clients))
            if result["put_p99_us"] > self.max_p99_us:
                break
            best = max(best, result, key=lambda one: one["millions"])
        return best

    def has_pieces(self) -> bool:
        """With smaller values, `pipeline` is the chain."""
        return int(str(self.case.flags.get("value_bytes", 0))) >= 8192

    def columns(self, best: str) -> dict[str, str]:
        """The ratios of its row, and the method of each."""
        if self.has_equal_cores:
            return {f"{EQUAL_WORKERS} workers": best}
        return {"Whale to it": best, **{column: other for other, column in NAMED.items()},
                **({"to pipeline": "pipeline"} if self.has_pieces() else {})}

    def ratio(self, simulator: Simulator, other: str, operations: int) -> float:
        ours, theirs = (self.result(simulator, method, operations)["millions"]
                        for method in ("whale", other))
        if not theirs:
            raise Failure(f"{other} never has a p99 within {self.max_p99_us} µs")
        return ours / theirs

    def ratios(self, simulator: Simulator, best: str, operations: int) -> list[float]:
        return [self.ratio(simulator, other, operations) for other in self.columns(best).values()]


SMALL = Case(20_000, dict(keys=128, clients=192))
YCSB = Case(16_000, dict(workers=8, value_bytes=1000, clients=96))
ONE_PRIMARY = Case(16_000, dict(workers=2, one_primary=True, value_bytes=1000, clients=32))
GETS = ONE_PRIMARY.but(workload="b", keys=1024)
PUTS = replace(ONE_PRIMARY, operations=8000).but(workload="w", keys=8, replicas=5)
SLOW_LINK = replace(PUTS, costs={"link_bytes_per_us": 3125})
ONE_WORKER = replace(PUTS, operations=4000).but(workers=1, replicas=3)
LARGE = PUTS.but(value_bytes=4096, log_bytes=30 * MIB, segment_bytes=8 * MIB)
LOADS = {
    "small values": {
        "slow media": Load(SMALL.but(media_gb_per_s=3)),
        "slow media, 768 clients": Load(SMALL.but(media_gb_per_s=3, clients=768)),
        "fast media": Load(SMALL),
        "fast media, 768 clients": Load(SMALL.but(clients=768)),
        "receiver flush": Load(SMALL.but(receiver_flush=True)),
        "receiver flush, 768 clients": Load(SMALL.but(receiver_flush=True, clients=768))},
    "YCSB, 1 kB": {
        "A": Load(YCSB),
        "A, 5 replicas": Load(YCSB.but(replicas=5)),
        "A, 5 replicas, 5 shards per worker": Load(YCSB.but(replicas=5), {"spread_shards": False}),
        "A, 7 replicas": Load(YCSB.but(replicas=7)),
        "B": Load(YCSB.but(workload="b")),
        "B, independent clients": Load(YCSB.but(workload="b", independent_clients=True)),
        "C": Load(YCSB.but(workload="c")),
        "C, independent clients": Load(YCSB.but(workload="c", independent_clients=True))},
    "one primary": {
        "YCSB B": Load(GETS),
        "YCSB B, independent clients": Load(GETS.but(independent_clients=True)),
        "100 B, one worker, 8 clients": Load(ONE_WORKER.but(value_bytes=100, clients=8)),
        "1 kB, one worker, 4 clients": Load(ONE_WORKER.but(clients=4)),
        "1 kB, 5 replicas, 25 Gbit/s": Load(SLOW_LINK),
        "the same with 1.5 kB, 8 workers, 64 clients": Load(
            SLOW_LINK.but(value_bytes=1500, workers=8, clients=64)),
        "4 KiB, 5 replicas": Load(LARGE),
        "4 KiB, 5 replicas, 96 clients": Load(LARGE.but(clients=96)),
        "16 KiB, 7 replicas, p99 within 30 µs": Load(
            replace(PUTS, operations=400).but(value_bytes=16384, replicas=7), max_p99_us=30),
        "64 KiB": Load(replace(LARGE, operations=600).but(value_bytes=65536, replicas=3)),
        "64 KiB, 5 replicas, one client": Load(
            replace(LARGE, operations=100).but(value_bytes=65536, workers=1, clients=1))}}


def settle(simulator: Simulator, load: Load) -> tuple[int, str]:
    """Returns a number of operations that is large enough, and the best other method there."""
    # Hermes has no primary, so it ignores that flag.
    rivals = [one for one in OTHER_METHODS
              if one != "hermes" or "one_primary" not in load.case.flags]
    if load.has_pieces():
        rivals.append("pipeline")
    for operations in load.case.lengths():
        rates = {one: load.result(simulator, one, operations)["millions"] for one in rivals}
        best = max(rates, key=rates.__getitem__)
        if simulator.is_long_enough(partial(load.ratios, simulator, best), operations):
            return operations, best
        # A longer run changes a rate by a few percent.
        rivals = [one for one in rivals if rates[one] > 0.9 * rates[best]]
    raise Failure(f"the ratios of {' '.join(load.case.words())} do not settle")


def ratio_cells(simulator: Simulator, load: Load, operations: int, best: str) -> dict[str, Exact]:
    return {column: Exact([load.ratio(simulator, other, operations)], [2])
            for column, other in load.columns(best).items()}


def rows(lab: Lab) -> Iterator[Row]:
    simulator = Simulator(lab)
    for group, loads in LOADS.items():
        for name, load in loads.items():
            operations, best = settle(simulator, load)
            ours, theirs = (load.result(simulator, one, operations) for one in ("whale", best))
            cells = ratio_cells(simulator, load, operations, best)
            if group == "small values":
                equal = replace(load, has_equal_cores=True)
                cells |= ratio_cells(simulator, equal, *settle(simulator, equal))
            yield Row({"load": group, "": name}, {
                "best other": Note(best), **cells,
                "Whale, million/s": Exact([ours["millions"]], [2]),
                "p99 of puts, µs: Whale, best other":
                    Exact([ours["put_p99_us"], theirs["put_p99_us"]], [0, 0])
                    if ours["put_p99_us"] else Note(""),
                "operations": Exact([operations], [0])})
