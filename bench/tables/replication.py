"""In simulated time: Whale and eight other methods of replication."""
from dataclasses import dataclass, replace
from functools import partial
from typing import Iterator, Optional

from plots import Plot
from publishing.lab import Lab
from publishing.rows import Exact, Note, Points, Row
from publishing.simulator import MIB, OTHER_METHODS, Case, Simulator
from support.processes import Failure

PAGES = dict.fromkeys(("paper", "assumptions", "shards", "unloaded"), "docs/replication.md")
IS_SIMULATED = True
PLOTS = {
    "replication-claim": Plot("Five replicas, one primary, values of 64 KiB (simulated)",
                              "GB/s of values", "median put, µs"),
    "replication-shards": Plot("Write amplification against shards (simulated)",
                               "shards", "amplification", "steps"),
    "replication-sizes": Plot("Puts against value size (simulated)",
                              "size of a value", "GB/s of values", "bytes"),
    "replication-busy": Plot("Busy backups (simulated)", "length of a stall, µs",
                             "99th percentile of puts, µs", y_scale="log")}

METHODS = (*OTHER_METHODS, "whale")
# Rowan's advantage in Wang et al., OSDI 2023.
PUBLISHED = {"rpc": "1.22, 1.77", "write": "1.39, 2.11", "batch": "the highest latency",
             "hermes": "1.98 in throughput"}
NO_MIRROR = "whale, `--mirrors 0 --by-value-max-bytes 0`"
PAPER = Case(20_000, dict(keys=128, clients=192, media_gb_per_s=6))
SHAPES = {f"{workers}, {shards}": Case(5000, dict(
    workers=workers, shards=shards, workload="w", clients=4 * workers, keys=2400 // workers,
    spread_shards=False))
    for workers, shards in ((1, 3), (4, 12), (8, 24), (24, 72), (24, 144), (24, 288))}

# The results that a cell shows, and their decimals.
RATE, P50_P99 = {"millions": 1}, {"put_p50_us": 1, "put_p99_us": 1}


@dataclass
class Cell:
    marker: str
    heading: str  # of the first column
    row: str
    column: str
    case: Case
    shown: dict[str, int]
    rival: Optional[Case] = None  # shows the factors by which that is better

    def figures(self, simulator: Simulator, operations: int) -> list[float]:
        own = simulator.result(replace(self.case, operations=operations))
        if self.rival:
            rival = simulator.result(replace(self.rival, operations=operations))
            own = {"millions": rival["millions"] / own["millions"],
                   "put_p50_us": own["put_p50_us"] / rival["put_p50_us"]}
        return [own[name] for name in self.shown]

    def measure(self, simulator: Simulator) -> Exact:
        figures = partial(self.figures, simulator)
        for operations in self.case.lengths():
            if simulator.is_long_enough(figures, operations):
                return Exact(figures(operations), list(self.shown.values()))
        raise Failure(f"the figures of {' '.join(self.case.words())} do not settle")


def sized(value_bytes: int) -> Case:
    """Has few workers, since the simulator holds all logs of the run."""
    flags = dict(workers=8, workload="w", keys=32, window_bytes=MIB, value_bytes=value_bytes)
    return Case(4000, flags) if value_bytes <= 4096 else Case(1000, flags).but(log_bytes=16 * MIB)


def busy_primary(operations: int, **flags: object) -> Case:
    return Case(operations, dict(
        workers=2, one_primary=True, workload="w", keys=8, log_bytes=30 * MIB,
        segment_bytes=8 * MIB, replicas=5, value_bytes=65536)).but(**flags)


def against_paper() -> Iterator[Cell]:
    for method in (one for one in METHODS if one != "rowan"):
        for records, case in ("128 B", PAPER.but(value_bytes=68)), ("mixed", PAPER):
            for media in 3, 6:
                own = case.but(method=method, media_gb_per_s=media)
                yield Cell("paper", "Rowan's advantage over", method, f"{records}, {media} GB/s",
                           own, {"millions": 2, "put_p50_us": 2}, own.but(method="rowan"))


def assumptions() -> Iterator[Cell]:
    slow = PAPER.but(media_gb_per_s=3)
    cases = {"3 GB/s, a doorbell or message per record": slow.but(no_coalescing=True),
             "3 GB/s, whole slots of 192 B as on `verbs`": slow.but(whole_slots=True),
             **{f"6 GB/s, a message costs {ns} ns": replace(PAPER, costs={"message_ns": ns})
                for ns in (150, 700)},
             "6 GB/s, five replicas": PAPER.but(replicas=5)}
    for row, case in cases.items():
        for method in ["rowan"] if "whole_slots" in case.flags else METHODS:
            yield Cell("assumptions", "million operations/s", row, method,
                       case.but(method=method), RATE)


def settings() -> Iterator[Cell]:
    for shape, case in SHAPES.items():
        yield Cell("shards", "workers, shards", "Whale's amplification", shape,
                   case.but(method="whale"), {"amplification": 2})


def one_primary() -> Iterator[Cell]:
    for name in "rpc", "rowan", "chain", "pipeline", "whale", "whale, all mirrors", NO_MIRROR:
        for replicas in 3, 5:
            for kib, operations in (4, 1000), (64, 100):
                flags = dict(method=name.split(",")[0], replicas=replicas, value_bytes=kib << 10)
                if name.endswith("all mirrors"):
                    flags["mirrors"] = replicas - 1
                if name == NO_MIRROR:
                    flags.update(mirrors=0, by_value_max_bytes=0)
                column = f"{replicas} replicas, {kib} KiB"
                yield Cell("unloaded", "p50, p99 in us", name, column,
                           busy_primary(operations, workers=1, clients=1, **flags), P50_P99)


def cells() -> Iterator[Cell]:
    for table in against_paper, assumptions, settings, one_primary:
        yield from table()


def curves() -> Iterator[tuple[str, str, str, str, list[Case]]]:
    """Yields each curve's plot and name, the results that are x and y, and its points."""
    for method in "rowan", "chain", "pipeline", "whale":
        yield "claim", method, "gigabytes", "put_p50_us", [
            busy_primary(1000, method=method, clients=clients, window_bytes=4 * MIB)
            for clients in (2, 3, 4, 6, 8, 12)]
    for method in METHODS:
        if method not in ("chain", "craq"):
            yield "shards", method, "shards", "amplification", [
                case.but(method=method) for case in SHAPES.values()]
        yield "sizes", method, "value_bytes", "gigabytes", [
            sized(size).but(method=method) for size in (64, 256, 1024, 4096, 16384, 65536)]
        yield "busy", method, "backup_pause_us", "put_p99_us", [
            Case(3000, dict(method=method, workers=4, workload="w", one_primary=True, clients=8,
                            backup_pause_us=pause)) for pause in (0, 10, 50, 200)]
    # With smaller values, it is the chain.
    yield "sizes", "pipeline", "value_bytes", "gigabytes", [
        sized(size).but(method="pipeline") for size in (4096, 16384, 65536)]


def rows(lab: Lab) -> Iterator[Row]:
    simulator = Simulator(lab)
    for cell in cells():
        yield Row({cell.heading: cell.row}, {cell.column: cell.measure(simulator)}, cell.marker)
    for method, text in PUBLISHED.items():
        yield Row({"Rowan's advantage over": method}, {"published": Note(text)}, "paper")
    for plot, name, x, y, cases in curves():
        points = [(result[x], result[y]) for result in map(simulator.result, cases)]
        yield Row({"curve": name}, {name: Points(points)}, f"replication-{plot}")
