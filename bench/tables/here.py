"""bench/here.sh with three and five replicas: large puts on slow links."""
import json
from statistics import median
from typing import Any, Iterator

from plots import Plot
from publishing.lab import Lab, say
from publishing.rows import Exact, Median, Points, Row
from support.cluster import ROOT
from support.processes import run

PAGES = {"here": "docs/evaluation/replication.md"}
PLOTS = {f"here-{replicas}": Plot(
    f"Puts of 64 KiB by 1, 4 and 8 clients: {replicas} replicas, links of 100 Mbit/s",
    "MB/s of values", "median put, ms", y_scale="log") for replicas in (3, 5)}


def rows_of(replicas: int, summary: list[Any]) -> Iterator[Row]:
    for method in summary:
        megabytes = [[rate * 65536 / 1e6 for rate in load["operations_per_second"]]
                     for load in method["loads"]]
        latencies = [[us / 1000 for us in load["put_p50_us"]] for load in method["loads"]]
        yield Row({"method": method["method"]}, {
            f"{replicas} replicas: copies at the reply": Exact([method["copies"]], [0]),
            f"{replicas}: lone put, ms": Median(latencies[0]),
            f"{replicas}: peak, MB/s": Median(max(megabytes, key=median))})
        if name := method["curve"]:
            points = [(median(x), median(y)) for x, y in zip(megabytes, latencies)]
            yield Row({"curve": name}, {name: Points(points)}, f"here-{replicas}")


def rows(lab: Lab) -> Iterator[Row]:
    for replicas in 3, 5:
        say(f"  {replicas} replicas")
        results = run(ROOT / "bench/here.sh", "--out", lab.directory(), "--bin", lab.build,
                      "--replicas", replicas, "--json",
                      "--runs", lab.size(3, 1), "--run-seconds", lab.size(1, 0.05),
                      seconds=1800).stdout
        yield from rows_of(replicas, json.loads(results)["large_values"])
