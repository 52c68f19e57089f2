"""In simulated time: large clusters, ways to mirror, and the latency of each durability."""
import json
import re
from typing import Iterator

from publishing.lab import Lab
from publishing.rows import Median, Row
from support.processes import Failure, run
from tables.mirror import EPOCHS, METHODS

PAGES = {**dict.fromkeys(("scale", "simulated-mirror", "power-losses"), "docs/benchmarks.md"),
         "latency": "docs/replication.md"}
IS_SIMULATED = True

# What whale_scale prints for each row, and the row's unit. Several numbers are added.
SCALE = {
    "stored state, kB": (r"stored state: (\d+)", 1e3),
    "idle: reports and directives per second": (r"second: (\d+) reports .* (\d+) directives", 1),
    "idle: their MB per second": (r"second: \d+ reports of (\d+) .* directives of (\d+)", 1e6),
    "idle: writes of the state per second": (r"second: .* (\d+) writes", 1),
    "failover: until all shards serve, ms": (r"(\d+) ms to notice it, (\d+) ms", 1),
    "failover: reports and directives": (r"changes: (\d+) reports .* (\d+) directives", 1),
    "failover: their MB": (r"changes: \d+ reports of (\d+) .* directives of (\d+)", 1e6),
    "failover: writes of the state": (r"changes: .* (\d+) writes", 1),
    "a server's heap for each shard of the cluster, without keys, kB": (r"heap .*: (\d+)", 1e3)}


def numbers(pattern: str, output: bytes) -> list[float]:
    if not (found := re.search(pattern, output.decode())):
        raise Failure(f"no line matches {pattern!r} in:\n{output.decode()}")
    return [float(text) for text in found.groups()]


def large_clusters(lab: Lab) -> Iterator[Row]:
    for servers in lab.size([10, 30], [4]):
        output = run(lab.program("sim/whale_scale"), servers, lab.size(256, 8)).stdout
        for title, (pattern, unit) in SCALE.items():
            yield Row({"what": title},
                      {f"{servers} servers": Median([sum(numbers(pattern, output)) / unit])},
                      marker="scale")


def mirroring(lab: Lab) -> Iterator[Row]:
    results = json.loads(run(
        lab.program("bench/whale_sim_mirror"), "--json", "--stores", 4,
        "--epochs", ",".join(map(str, EPOCHS)), "--power-losses", lab.size(500, 5)).stdout)
    for point in results["results"]:
        yield Row({"epochs": str(point["epochs"])},
                  {METHODS[point["method"]]: Median([point["p50_us"]])}, marker="simulated-mirror")
    for losses in results["power_losses"]:
        method, *variant = losses["method"].split()
        yield Row({f"of {losses['runs']} power losses": " ".join([METHODS[method], *variant])}, {
            "break the order of epochs": Median([losses["out_of_order"]]),
            "lose an acknowledged transaction": Median([losses["lost"]])}, marker="power-losses")


def durabilities(lab: Lab) -> Iterator[Row]:
    output = run(lab.program("sim/links/sim_links_tests"),
                 "--gtest_filter=*OptimisticCommit*").stdout
    for delay in "1 ms", "10 ms":
        for replicas in "3 replicas", "5 replicas":
            committed, replicated = numbers(
                rf"\n{delay} one way, {replicas}: committed (\S+) ms, replicated (\S+)", output)
            yield Row({"one way between hosts": delay}, {
                f"`committed`, {replicas}": Median([committed]),
                f"`replicated`, {replicas}": Median([replicated])}, marker="latency")


def rows(lab: Lab) -> Iterator[Row]:
    for case in large_clusters, mirroring, durabilities:
        yield from case(lab)
