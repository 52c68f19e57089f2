"""Eight methods of replication on real processes."""
import json
from functools import partial
from typing import Iterator

from publishing.lab import Lab
from publishing.rows import Median, Row
from support.processes import run

PAGES = {"real": "docs/evaluation/replication.md"}
METHODS = ("rpc", "write", "batch", "rowan", "chain", "craq", "hermes", "whale")


def rows(lab: Lab) -> Iterator[Row]:
    file = lab.directory() / "result.json"

    def turn(method: str, fabric: str, clients: int, operations: int, field: str) -> float:
        run(lab.program("bench/replication/whale_replication"), "--method", method, "--on", fabric,
            "--clients", clients, "--operations", lab.size(operations, 200),
            "--keys", lab.size(10_000, 100), "--json", file)
        return float(json.loads(file.read_text())[0][field])
    for fabric in "shm", "tcp":
        for title, *plan in (("lone put, µs", 1, 2000, "put_p50_us"),
                             ("operations/s, 32 clients", 32, 30_000, "operations_per_second")):
            column = f"`{fabric}`: {title}"
            for method, samples in lab.alternate(column, {
                    method: partial(turn, method, fabric, *plan) for method in METHODS},
                    turns=5, warm_up=False).items():
                yield Row({"method": method}, {column: Median(samples)})
