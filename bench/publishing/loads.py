"""The two loads that run on every store: independent clients, and YCSB."""
import itertools
import json
from dataclasses import dataclass
from functools import partial
from typing import Any, Mapping, Optional, Sequence, TypeVar

from publishing.lab import TURN_SECONDS, TURNS, Lab
from publishing.rows import Figure, Histogram, LatencyContest, Note, Percentile, percentile_ms
from publishing.stores import DRIVER, POOL_MIB, WITH_LEASES, Store, Whale
from support.network import address_of
from support.processes import Failure, cpu_seconds, run

K = TypeVar("K")
WARM_UP_PUTS = 30  # per client, which connects to a server when it first needs it
# Keys that are written again in the same order would leave whole segments dead, which cost
# nothing to clean.
_seeds = itertools.count(1)


@dataclass(frozen=True)
class Shape:
    """Each client has its own connections, and `depth` requests in flight."""
    clients: int = 64
    depth: int = 1
    value_bytes: int = 1000

    @property
    def in_flight(self) -> int:
        return self.clients * self.depth

    def __str__(self) -> str:
        return (f"{self.clients} clients" if self.depth == 1 else
                f"{self.clients} client{'s' * (self.clients > 1)}, {self.depth} in flight")


@dataclass
class Turn:
    operations: int
    rate: float
    is_overloaded: bool
    histogram: Histogram
    busiest_us: float  # CPU time per request of the server that had most


def rates(turns: Sequence[Turn]) -> list[float]:
    return [turn.rate for turn in turns]


def busiest_us(turns: Sequence[Turn]) -> list[float]:
    return [turn.busiest_us for turn in turns]


def medians_ms(turns: Sequence[Turn]) -> list[float]:
    return [percentile_ms([turn.histogram], 50) for turn in turns]


def promptness(turns: Sequence[Turn]) -> list[float]:
    """Higher is better, as for a rate."""
    return [1 / median for median in medians_ms(turns)]


def latency(turns: Sequence[Turn], percent: float) -> Percentile | Note:
    """An overloaded turn leaves out the requests that would have waited longest."""
    if any(turn.is_overloaded for turn in turns):
        return Note("overloaded")
    return Percentile([turn.histogram for turn in turns], percent)


def contest_of(store: str, what: str) -> str:
    """How a page names this store's loss. Empty if the store is not ours."""
    if store.endswith(WITH_LEASES):
        return contest_of(store.removesuffix(WITH_LEASES), what + WITH_LEASES)
    return {"Whale": what, "gateway": f"the gateway's {what}"}.get(store, "")


def latency_among(turns: Mapping[str, Sequence[Turn]], store: str, percent: float,
                  where: str) -> Figure:
    own = latency(turns[store], percent)
    if not (contest := contest_of(store, f"p{percent} {where}")):
        return own
    return LatencyContest(own, [latency(turns[name], percent) for name in ("Valkey", "etcd")],
                          contest)


class Clients:
    """One thread drives them all, and checks every reply. Keys are uniformly random."""

    def __init__(self, lab: Lab, store: Store, shape: Shape,
                 warm_up_puts: int = WARM_UP_PUTS) -> None:
        self.store, self.shape = store, shape
        self._processes = lab.processes()
        self._processes.launch("driver", lab.program(DRIVER), piped=True)
        self._processes.ask("driver", clients=shape.clients, value_bytes=shape.value_bytes,
                            **store.endpoint)
        if not store.keys:
            # So few that a segment has hardly a live record by the time it is reused.
            self.add_keys(min(lab.size(10_000, 100), (POOL_MIB << 20) // 36 // shape.value_bytes))
        for _ in range(lab.size(warm_up_puts, 1)):
            self.turn("put", operations=shape.clients, depth=1)

    def ask(self, operation: str, **plan: object) -> Any:
        """`whale_deployed_driver --help` lists the plan's fields."""
        plan = {"clients": self.shape.clients, "depth": self.shape.depth, "keys": self.store.keys,
                "seed": next(_seeds), **plan}
        return self._processes.ask("driver", operation=operation, **plan)

    def turn(self, operation: str, **plan: object) -> Turn:
        plan.setdefault("operations", 1)
        before = [cpu_seconds(server.pid) for server in self.store.servers]
        result = self.ask(operation, **plan)
        spent = [cpu_seconds(server.pid) - earlier
                 for server, earlier in zip(self.store.servers, before)]
        if result["errors"] or not (count := result["operations"]):
            raise Failure(f"{result['errors']} {operation}s have failed: {result['first_error']}")
        return Turn(count, count / result["seconds"], result["overloaded"],
                    result["histogram_ns"], 1e6 * max(spent) / count)

    def add_keys(self, count: int) -> None:
        self.turn("put", operations=count, first_key=self.store.keys, keys=count, sequential=True)
        self.store.keys += count


def connect(lab: Lab, stores: Mapping[K, Store], shape: Shape) -> dict[K, Clients]:
    return {name: Clients(lab, store, shape) for name, store in stores.items()}


def compete(lab: Lab, crowds: Mapping[K, Clients], operation: str, turns: int = TURNS,
            seconds: float = TURN_SECONDS, **plan: int) -> dict[K, list[Turn]]:
    """Without a `rate` in the plan, the loop is closed."""
    (shape, _), = {(crowd.shape, crowd.store.conditions.on_disk) for crowd in crowds.values()}
    what = ", ".join([f"{operation}s", str(shape), *(f"{key} {plan[key]}" for key in plan)])
    results = lab.alternate(what, {
        name: partial(crowd.turn, operation, seconds=lab.size(seconds, 0.02), **plan)
        for name, crowd in crowds.items()}, turns)
    for crowd in crowds.values():
        crowd.store.check()
    return results


def workload_flags(store: Store, shape: Shape, workload: str, records: int,
                   distribution: str = "") -> list[object]:
    """The same load for each store, with YCSB's distribution of keys unless one is given."""
    flags = ["--workload", workload, "--threads", shape.clients, "--pipeline", shape.depth,
             "--value-bytes", shape.value_bytes, "--records", records,
             "--distribution", distribution or ("latest" if workload == "d" else "zipfian")]
    if isinstance(store, Whale):
        return [*flags, "-p", "dataintegrity=true"]  # the others always fail for an absent record
    # Without --gather, each operation in flight would have a connection of its own.
    return [*flags, *["--gather"] * (shape.depth > 1), *["--index"] * (workload == "e")]


def ycsb_command(lab: Lab, store: Store, *flags: object, warm_up_ms: int = 0, host: int = 0,
                 member: Optional[int] = None, awaited_replicas: int = 0) -> list[object]:
    """The same harness on each store. It prints JSON. The store has no TLS.

    It runs on `host`. By default it asks a rival's leader, and Valkey waits for all replicas."""
    flags += ("--seed", next(_seeds))
    if isinstance(store, Whale):
        return store.cluster.command_line("bench", "ycsb", "--quiet", "--json-only",
                                          "--warmup", f"{warm_up_ms}ms", *flags, host=host)
    remote = store.network.at(host) if store.network else []
    return [*remote, lab.program("bench/whale_bench_peer"),
            "--store", "etcd" if store.endpoint["role"] == "etcd" else "redis",
            *(("--host", address_of(member or store.leader)) if remote else ()),
            "--port", store.ports[member - 1] if member else store.endpoint["port"],
            "--wait", awaited_replicas or store.conditions.replicas - 1,
            "--warmup-ms", warm_up_ms, *flags]


def ycsb_rate(lab: Lab, store: Store, *flags: object, warm_up_ms: int = 0,
              awaited_replicas: int = 0) -> float:
    output = run(*ycsb_command(lab, store, *flags, warm_up_ms=warm_up_ms,
                               awaited_replicas=awaited_replicas)).stdout
    return float(json.loads(output)["phases"][-1]["operations_per_second"])
