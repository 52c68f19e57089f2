"""Valkey takes its turns with and without I/O threads, and each row shows the better one."""
import statistics
from typing import Callable, Sequence, TypeVar

from publishing.lab import Lab
from publishing.stores import Conditions, Store, valkey

T = TypeVar("T")
THREADED = "Valkey with I/O threads"


def valkeys(lab: Lab, conditions: Conditions) -> dict[str, Store]:
    threaded = valkey(lab, conditions, has_threads=True)
    # Its threads poll for seconds after a load, which would take a core from the next store.
    lab.confine(THREADED, threaded.servers[0])
    return {"Valkey": valkey(lab, conditions), THREADED: threaded}


def keep_better(lab: Lab, what: str, turns: dict[str, list[T]],
                speeds: Callable[[list[T]], Sequence[float]]) -> dict[str, list[T]]:
    """Returns the turns with only one Valkey, and records the threads' gain under `what`.

    It chooses once for all turns: the better of each round would count noise as speed."""
    turns = dict(turns)
    threaded = turns.pop(THREADED)
    lab.thread_gains[what] = statistics.median(
        one / other for one, other in zip(speeds(threaded), speeds(turns["Valkey"]), strict=True))
    return {**turns, "Valkey": threaded} if lab.thread_gains[what] > 1 else turns
