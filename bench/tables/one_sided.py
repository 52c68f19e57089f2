"""The one-sided path over shared memory, beside two Valkeys and a floor that only copies."""
import time
from dataclasses import dataclass, replace
from functools import partial
from typing import Callable, Iterator, NamedTuple

from publishing import valkey_benchmark
from publishing.best_valkey import WITH_THREADS, for_workload, valkeys
from publishing.copy_floor import CopyFloor
from publishing.lab import Lab, say
from publishing.loads import Shape, workload_flags, ycsb_rate
from publishing.rows import Figure, Median, Note, Ratio, Row, headline
from publishing.stores import Conditions, Store, Whale

PAGES = {"one_sided": "docs/performance.md", "headline": "README.md", "summary": "README.md"}
WHALE, REPLICATED, ALONE, FLOOR = "Whale", "Valkey", "Valkey alone", "floor"
HARNESS, BENCHMARK = "the YCSB harness", "valkey-benchmark"
SIZES = {100: "100 B", 1000: "1,000 B", 16 << 10: "16 KiB", 64 << 10: "64 KiB", 1 << 20: "1 MiB"}
# Two defaults of `whale dev`.
POOL_MIB, BY_VALUE_MAX_BYTES = 512, 4096
# A record's header and key together are no shorter than this.
MIN_OVERHEAD_BYTES = 64
# The floor's gets and puts for each operation of a workload. It has no scans, which E needs.
MIXES = {"w": {"put": 1.0}, "c": {"get": 1.0}, "a": {"get": 0.5, "put": 0.5},
         "b": {"get": 0.95, "put": 0.05}, "d": {"get": 0.95, "put": 0.05},
         "f": {"get": 1.0, "put": 0.5}}
# A first turn knows no rate yet, so it ends at one of these limits.
FIRST_OPERATIONS, FIRST_BYTES = 300, 8 << 20


@dataclass(frozen=True)
class Stage:
    """Short trials choose each store's set-up, and longer rounds then give the figures."""
    rounds: int
    seconds: float
    # Requests that are in flight when the warm-up ends take measured time, but do not count.
    # So a turn has at least this many operations for each of them, however slow the store is.
    min_operations_per_request: int


TRIALS, TIMED, QUICK = Stage(3, 0.04, 4), Stage(7, 0.15, 16), Stage(1, 0.01, 1)


@dataclass(frozen=True)
class Load:
    workload: str  # the harness's letter
    shape: Shape
    is_ycsb: bool = False  # otherwise only puts or gets, of uniformly random keys

    @property
    def name(self) -> str:
        if self.is_ycsb:
            return f"YCSB {self.workload.upper()}"
        return f"{'puts' if self.workload == 'w' else 'gets'} of {SIZES[self.shape.value_bytes]}"

    @property
    def clients(self) -> str:
        return "1 client" if self.shape.in_flight == 1 else str(self.shape)

    def __str__(self) -> str:
        return f"{self.name}, {self.clients}"


HEADLINE_LOAD = Load("w", Shape(clients=1))


class SetUp(NamedTuple):
    """One way to run a load. As a tuple, it tells `Lab.alternate` which store is to run."""
    column: str
    store: str
    client: str
    shape: Shape


def pipelined(value_bytes: int) -> Shape:
    """32 values of 1 MiB would not fit into the buffer of Whale's client."""
    return Shape(1, 32 if value_bytes < 1 << 20 else 4, value_bytes)


def loads_of(value_bytes: int) -> list[Load]:
    threads = Shape(16, 1, value_bytes)
    loads = [Load(workload, shape) for workload in "wc"
             for shape in (Shape(1, 1, value_bytes), pipelined(value_bytes), threads)]
    if value_bytes == Shape().value_bytes:
        # E is last, because from then on Whale keeps its keys sorted.
        loads += [Load(workload, threads, is_ycsb=True) for workload in "abcdfe"]
    return loads


def set_ups(load: Load, store_name: str) -> list[SetUp]:
    column = store_name.removesuffix(WITH_THREADS)
    shapes, clients = [load.shape], [HARNESS]
    if column != WHALE and load.shape.depth > 1:
        # Valkey idles while its only client reads a batch of replies. Two clients overlap.
        shapes.append(replace(load.shape, clients=2 * load.shape.clients,
                              depth=load.shape.depth // 2))
    # valkey-benchmark runs no mix, and its puts wait for no replica.
    if not load.is_ycsb and (column == ALONE or (column, load.workload) == (REPLICATED, "c")):
        clients.append(BENCHMARK)
    return [SetUp(column, store_name, client, shape) for client in clients for shape in shapes]


def awaited_replicas(store: Store, value_bytes: int) -> int:
    """Whale waits for both backups of a small record, but only for the mirror of a large one."""
    is_small = value_bytes + MIN_OVERHEAD_BYTES <= BY_VALUE_MAX_BYTES
    return min(2 if is_small else 1, store.conditions.replicas - 1)


def floor_of(workload: str, rate_of: Callable[[str], float]) -> float:
    """An operation of a mix takes the time of its gets plus that of its puts."""
    return 1 / sum(count / rate_of(operation) for operation, count in MIXES[workload].items())


class Contest:
    """All stores, with values of one size. Whale has filled its log, so it cleans as it writes."""

    def __init__(self, lab: Lab, floor: CopyFloor, value_bytes: int) -> None:
        self._lab, self._floor = lab, floor
        self._benchmark = valkey_benchmark.program_of(lab)
        self._records = min(lab.size(20_000, 200), (32 << 20) // value_bytes)
        self._last_rates: dict[tuple[Load, SetUp], float] = {}
        conditions, shape = Conditions(tls=False), pipelined(value_bytes)
        whale = Whale(lab, conditions, fabric="shm", pool_mib=POOL_MIB)
        self.stores: dict[str, Store] = {
            WHALE: whale, **valkeys(lab, conditions, REPLICATED),
            **valkeys(lab, replace(conditions, replicas=1), ALONE)}
        for store in self.stores.values():
            self._harness(store, Load("e", shape, is_ycsb=True), "load", 1)
            if store is not whale:
                valkey_benchmark.fill(store, self._records, value_bytes)
        pool_puts = (POOL_MIB << 20) // (value_bytes + MIN_OVERHEAD_BYTES)
        self._harness(whale, Load("w", shape), "run", lab.size(pool_puts, shape.depth))

    def _harness(self, store: Store, load: Load, phase: str, operations: int,
                 warm_up_ms: int = 0) -> float:
        flags = workload_flags(store, load.shape, load.workload, self._records,
                               "" if load.is_ycsb else "uniform")
        if store.socket:
            flags += ["--socket", store.socket]
        return ycsb_rate(self._lab, store, "--phase", phase, "--operations", operations, *flags,
                         warm_up_ms=warm_up_ms,
                         awaited_replicas=awaited_replicas(store, load.shape.value_bytes))

    def _turn(self, load: Load, stage: Stage, set_up: SetUp) -> float:
        """The programs take a count of operations, which follows from the previous turn's rate."""
        if set_up.column == FLOOR:
            return floor_of(load.workload, partial(self._floor.rate, shape=load.shape,
                                                   records=self._records,
                                                   seconds=stage.seconds / 4))
        store, last_rate = self.stores[set_up.store], self._last_rates.get((load, set_up))
        operations = max(round(last_rate * stage.seconds) if last_rate else
                         min(FIRST_OPERATIONS, FIRST_BYTES // load.shape.value_bytes),
                         stage.min_operations_per_request * load.shape.in_flight)
        if set_up.client == BENCHMARK:
            rate = valkey_benchmark.rate(self._benchmark, store,
                                         "set" if load.workload == "w" else "get", set_up.shape,
                                         self._records, operations)
        else:
            rate = self._harness(store, replace(load, shape=set_up.shape), "run", operations,
                                 warm_up_ms=round(1000 * stage.seconds / 3))
        self._last_rates[load, set_up] = rate
        if load.workload != "c" and store.conditions.replicas > 1:
            # A replica that the writes did not wait for would take time from the next store.
            time.sleep(stage.seconds / 3)
        return rate

    def _run(self, what: str, load: Load, stage: Stage,
             contenders: list[SetUp]) -> dict[SetUp, list[float]]:
        stage = self._lab.size(stage, QUICK)
        turns = {one: partial(self._turn, load, stage, one) for one in contenders}
        return self._lab.alternate(what, turns, stage.rounds, warm_up=False)

    def measure(self, load: Load) -> dict[str, list[float]]:
        """Returns the rates of each column, by round."""
        trials = self._run(f"{load}: trials", load, TRIALS, [
            one for name in for_workload(self.stores, load.workload)
            for one in set_ups(load, name)])
        chosen = fastest(self._lab, load, trials)
        if load.workload in MIXES:
            chosen.append(SetUp(FLOOR, FLOOR, "", load.shape))
        rates = self._run(str(load), load, TIMED, chosen)
        for store in self.stores.values():
            store.check()
        return {one.column: own for one, own in rates.items()}


def fastest(lab: Lab, load: Load, trials: dict[SetUp, list[float]]) -> list[SetUp]:
    """Returns one set-up for each column, and records the gain of Valkey's I/O threads.

    The trials are not among the published rounds, so a lucky one does not count as speed."""
    # A set-up's first turn only finds the count of operations for its next one.
    speeds = {one: max(rates[1:] or rates) for one, rates in trials.items()}
    chosen = []
    for column in WHALE, REPLICATED, ALONE:
        own = [one for one in speeds if one.column == column]
        chosen.append(best := max(own, key=speeds.__getitem__))
        if threaded := [speeds[one] for one in own if one.store != column]:
            lab.thread_gains[f"{load}, {column}"] = max(threaded) / max(
                speeds[one] for one in own if one.store == column)
        if len(own) > 1:
            say(f"    {best.store}, under {best.client}, with {best.shape}")
    return chosen


def row_of(load: Load, rates: dict[str, list[float]]) -> Row:
    assert FLOOR in rates or load.workload == "e"
    absent = Note("no scans")
    figures: dict[str, Figure] = {
        f"{name}, operations/s": Median(rates[name]) if name in rates else absent
        for name in (WHALE, REPLICATED, ALONE, FLOOR)}
    for name in REPLICATED, ALONE:
        figures[f"Whale ÷ {name}"] = Ratio(rates[WHALE], rates[name], f"{load}, against {name}")
    figures["Whale ÷ floor"] = Ratio(rates[WHALE], rates[FLOOR]) if FLOOR in rates else absent
    return Row({"load": load.name, "clients": load.clients}, figures)


def rows(lab: Lab) -> Iterator[Row]:
    floor = CopyFloor(lab)
    rates: dict[Load, dict[str, list[float]]] = {}
    for value_bytes in lab.size(list(SIZES), [1000, 1 << 20]):
        with lab.scope():
            contest = Contest(lab, floor, value_bytes)
            rates.update({load: contest.measure(load) for load in loads_of(value_bytes)})
    yield headline("puts/s, shared memory, 1 client", rates[HEADLINE_LOAD])
    for load in sorted(rates, key=lambda one: (one.is_ycsb, "wabcdef".index(one.workload))):
        yield row_of(load, rates[load])
