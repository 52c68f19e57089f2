"""Eight methods of replication on real processes."""
import json
from functools import partial
from typing import Iterator

from publishing.lab import Lab
from publishing.rows import Median, Ratio, Row
from publishing.simulator import OTHER_METHODS
from support.processes import run

PAGES = {"real": "docs/replication.md"}
METHODS = (*OTHER_METHODS, "whale")


def rows(lab: Lab) -> Iterator[Row]:
    file = lab.directory() / "result.json"

    def turn(method: str, fabric: str, clients: int, seconds: float, field: str) -> float:
        run(lab.program("bench/replication/whale_replication"), "--method", method, "--on", fabric,
            "--clients", clients, "--seconds", lab.size(seconds, 0.01), "--default-reads",
            "--keys", lab.size(10_000, 100), "--json", file)
        return float(json.loads(file.read_text())[0][field])
    for fabric in "shm", "tcp":
        for title, *plan in (("lone put, µs", 1, 1, "put_p50_us"),
                             ("operations/s, 32 clients", 32, 2, "operations_per_second")):
            column = f"`{fabric}`: {title}"
            turns = lab.alternate(column, {method: partial(turn, method, fabric, *plan)
                                           for method in METHODS}, turns=5, warm_up=False)
            for method, samples in turns.items():
                yield Row({"method": method}, {column: Median(samples, shows_range=True)})
            yield Row({"method": "whale to chain"}, {column: Ratio(turns["whale"], turns["chain"])})
