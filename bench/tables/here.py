"""bench/here.sh: large puts on slow links, with and without a delay between the hosts."""
import json
from statistics import median
from typing import Any, Iterator

from plots import Plot
from publishing.lab import Lab, say
from publishing.rows import Exact, Median, Note, Points, Row
from support.cluster import ROOT
from support.processes import run

PAGES = dict.fromkeys(("here", "here-contests", "here-distant"), "docs/replication.md")
PLOTS = {f"here-{replicas}": Plot(
    f"Puts of 64 KiB by 1, 4 and 8 clients: {replicas} replicas, links of 100 Mbit/s",
    "MB/s of values", "median put, ms", y_scale="log") for replicas in (3, 5)}
PLOTS["here-replicas"] = Plot("A single put of 64 KiB: links of 100 Mbit/s, 5 ms one way",
                              "replicas", "median put, ms", "steps")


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


def distant_rows(summary: list[Any]) -> Iterator[Row]:
    curves: dict[str, list[tuple[float, float]]] = {}
    for one in summary:
        latencies = [us / 1000 for us in one["put_p50_us"]]
        curves.setdefault(one["curve"], []).append((one["replicas"], median(latencies)))
        yield Row({"lone put, ms": one["method"]},
                  {f"{one['replicas']} replicas": Median(latencies)}, "here-distant")
    for name, points in curves.items():
        yield Row({"curve": name}, {name: Points(points)}, "here-replicas")


def contest_rows(contests: list[Any]) -> Iterator[Row]:
    for one in contests:
        ratio = one["ratio"]
        yield Row({"": one["setting"], "measure": one["measure"]}, {
            "Whale to pipeline": Exact([ratio["median"]], [2]),
            "lowest, highest": Exact([ratio["low"], ratio["high"]], [2, 2]),
            "for Whale": Note(one["outcome"])}, "here-contests")


def rows(lab: Lab) -> Iterator[Row]:
    # The runs with a delay choose their own numbers of replicas.
    for replicas, delay_ms in (3, 0), (5, 5):
        say(f"  {replicas} replicas")
        results = json.loads(run(
            ROOT / "bench/here.sh", "--out", lab.directory(), "--bin", lab.build, "--json",
            "--replicas", replicas, "--delay-ms", delay_ms, "--runs", lab.size(3, 1),
            "--run-seconds", lab.size(1, 0.05), seconds=1800).stdout)
        yield from rows_of(replicas, results["large_values"])
        yield from distant_rows(results.get("distant_values", []))
        yield from contest_rows(results["verdict"]["against_pipeline"])
