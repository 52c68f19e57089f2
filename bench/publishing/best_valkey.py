"""Valkey takes its turns with and without I/O threads, and each row shows the better one."""
import statistics
from typing import Callable, Sequence, TypeVar

from publishing.lab import Lab
from publishing.stores import Conditions, Store, valkey

T = TypeVar("T")
WITH_THREADS = " with I/O threads"
THREADED = "Valkey" + WITH_THREADS


def valkeys(lab: Lab, conditions: Conditions, name: str = "Valkey") -> dict[str, Store]:
    """If several such pairs run at once, each needs its own `name`."""
    threaded = valkey(lab, conditions, has_threads=True)
    # Its threads poll for seconds after a load, which would take a core from the next store.
    lab.confine(name + WITH_THREADS, threaded.servers[0])
    return {name: valkey(lab, conditions), name + WITH_THREADS: threaded}


def for_workload(contenders: dict[str, T], workload: str) -> dict[str, T]:
    """With I/O threads, Valkey 9.1.0 can leave a connection without a reply in YCSB's E."""
    return {name: one for name, one in contenders.items()
            if not (workload == "e" and name.endswith(WITH_THREADS))}


def keep_better(lab: Lab, what: str, turns: dict[str, list[T]],
                speeds: Callable[[list[T]], Sequence[float]]) -> dict[str, list[T]]:
    """Returns the turns with only one Valkey, and records the threads' gain under `what`.

    It chooses once for all turns: the better of each round would count noise as speed."""
    if THREADED not in turns:
        return turns
    turns = dict(turns)
    threaded = turns.pop(THREADED)
    lab.thread_gains[what] = statistics.median(
        one / other for one, other in zip(speeds(threaded), speeds(turns["Valkey"]), strict=True))
    return {**turns, "Valkey": threaded} if lab.thread_gains[what] > 1 else turns
