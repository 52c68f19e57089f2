"""Threads that each wait for their put, beside Valkey."""
from functools import partial
from typing import Iterator

from publishing.best_valkey import keep_better, valkeys
from publishing.lab import Lab
from publishing.rows import Median, Ratio, Row
from publishing.stores import Conditions, Store, Whale
from support.processes import run

PAGES = {"threads": "docs/benchmarks.md"}
TURNS, TURN_SECONDS = 12, 0.2


def rate_of(lab: Lab, store: Store, kind: str, threads: int, puts: int) -> float:
    kind = kind if isinstance(store, Whale) else "redis"
    return float(run(lab.program("bench/whale_blocking_threads"), "--store", kind, "--port",
                     store.endpoint["port"], "--threads", threads, "--puts", puts
                     ).stdout.split()[0])


def rows(lab: Lab) -> Iterator[Row]:
    conditions = Conditions(tls=False)
    whale = Whale(lab, conditions)
    stores: dict[str, Store] = {"own": whale, **valkeys(lab, conditions), "shared": whale}
    for threads in lab.size((1, 8, 64), (1, 4, 8)):
        turns = {kind: lab.timed(partial(rate_of, lab, store, kind, threads), TURN_SECONDS)
                 for kind, store in stores.items()}
        title = f"{threads} thread{'s' * (threads > 1)}"
        rates = keep_better(lab, title, lab.alternate(title, turns, TURNS, warm_up=False), list)
        whale.check()
        yield Row({"puts/s, in memory, no TLS": f"{title}, a client each"}, {
            "Whale": Median(rates["own"]), "Valkey": Median(rates["Valkey"]),
            "Whale to Valkey": Ratio(rates["own"], rates["Valkey"], title),
            "one `SharedClient`, to a client each": Ratio(rates["shared"], rates["own"])})
