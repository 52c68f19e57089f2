#!/usr/bin/env python3
"""Repeats a sample of each simulated table of the manual. Exits with 1 if a figure
is more than 3 % off, and names the command that makes the table anew."""
import argparse
import json
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable, NamedTuple

TOLERANCE = 0.03
FIGURES = "bench/replication/figures.sh BUILD"
PUBLISH = "bench/publish.py simulated"
PAPER = "--operations 20001 --shards 72 --keys 128 --clients 192"
ONE_PRIMARY = ("--workers 2 --shards 2 --one-primary --workload w --keys 8 --replicas 5 "
               f"--value-bytes 65536 --log-bytes {64 << 20} --segment-bytes {8 << 20}")


class Sample(NamedTuple):
    page: str
    table: str  # its marker
    row: str  # how it begins
    column: int
    measure: Callable[[], list[float]]  # the numbers of that cell
    command: str = FIGURES


def output(*command: object) -> str:
    return subprocess.run([str(word) for word in command], check=True, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL).stdout


def samples(build: Path) -> list[Sample]:
    def run(flags: str, method: str = "whale") -> Any:
        with tempfile.NamedTemporaryFile() as file:
            output(build / "bench/replication/whale_replication", "--method", method,
                   "--json", file.name, *flags.split())
            result = json.loads(Path(file.name).read_text())[0]
        rate = result["operations_per_second"]
        return {**result, "millions": rate / 1e6, "gigabytes": rate * 65536 / 1e9}

    def figures(flags: str, *names: str) -> Callable[[], list[float]]:
        return lambda: [result[name] for result in [run(flags)] for name in names]

    def advantage() -> list[float]:
        rowan, whale = (run(f"{PAPER} --media-gb-per-s 6", name) for name in ("rowan", "whale"))
        return [rowan["millions"] / whale["millions"], whale["put_p50_us"] / rowan["put_p50_us"]]

    def printed(pattern: str, unit: float, program: str, *flags: str) -> Callable[[], list[float]]:
        return lambda: [float(re.findall(pattern, output(build / program, *flags))[0]) / unit]

    def mirror() -> list[float]:
        results = json.loads(output(build / "bench/whale_sim_mirror", "--transactions", 50,
                                    "--power-losses", 1, "--json"))["results"]
        return [[one["p50_us"] for one in results if (one["stores"], one["epochs"]) == (4, 16)][-1]]

    return [
        Sample("replication", "sustained", "whale", 4, figures(
            f"{ONE_PRIMARY} --clients 32 --operations 5001", "gigabytes", "put_p99_us")),
        Sample("replication", "unloaded", "whale", 4, figures(
            f"{ONE_PRIMARY} --clients 2 --operations 626", "put_p50_us", "put_p99_us")),
        Sample("replication", "headline", "whale, one shard per worker", 2, figures(
            PAPER.replace("72", "24") + " --by-value-max-bytes 1024 --media-gb-per-s 3",
            "millions")),
        Sample("replication", "paper", "whale", 4, advantage),
        Sample("replication", "assumptions", "3 GB/s, a doorbell or message per record", 8,
               figures(f"{PAPER} --media-gb-per-s 3 --no-coalescing", "millions")),
        Sample("replication", "receiver", "whale", 2,
               figures(f"{PAPER} --receiver-flush", "millions")),
        Sample("replication", "shards", "Whale's amplification", 3, figures(
            "--operations 5001 --workers 8 --shards 24 --workload w --clients 32 --keys 300",
            "amplification")),
        Sample("replication", "by-value", "256", 3, figures(
            f"--operations 4001 --workers 8 --workload w --keys 32 --window-bytes {1 << 20} "
            "--value-bytes 1024 --by-value-max-bytes 256", "millions")),
        Sample("replication", "latency", "1 ms", 4, printed(
            r"1 ms one way, 5 replicas: .* replicated ([\d.]+)", 1, "sim/links/sim_links_tests",
            "--gtest_filter=*OptimisticCommit*"), PUBLISH),
        Sample("benchmarks", "simulated-mirror", "16", 5, mirror, PUBLISH),
        Sample("benchmarks", "scale", "stored state, kB", 1, printed(
            r"stored state: (\d+)", 1000, "sim/whale_scale", "10", "256"), PUBLISH),
    ]


def cell_of(page: str, sample: Sample) -> str:
    table = page.partition(f"<!-- {sample.table} -->")[2].partition("<!-- /")[0]
    rows = [line for line in table.splitlines() if line.startswith(f"| {sample.row} |")]
    return rows[0].split("|")[sample.column + 1].strip() if rows else "nothing"


def agrees(cell: str, measured: list[float]) -> bool:
    """A figure that is rounded correctly agrees, however few digits it has."""
    numbers = re.findall(r"\d+(?:\.\d+)?", cell)
    return len(numbers) == len(measured) and all(
        abs(float(text) - value) <= max(TOLERANCE * value, 0.5 / 10 ** len(text.partition(".")[2]))
        for text, value in zip(numbers, measured))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="a build with tests and benchmarks")
    parser.add_argument("--docs", type=Path, default=Path(__file__).resolve().parents[1] / "docs")
    flags = parser.parse_args()
    chosen = samples(flags.build)
    stale = 0
    with ThreadPoolExecutor(2) as pool:
        for sample, future in [(one, pool.submit(one.measure)) for one in chosen]:
            measured = future.result()
            cell = cell_of((flags.docs / f"{sample.page}.md").read_text(), sample)
            is_right = agrees(cell, measured)
            stale += not is_right
            print(f"{sample.page}.md, table {sample.table}: has {cell}, measured",
                  ", ".join(f"{value:.4g}" for value in measured) +
                  ("" if is_right else f". STALE: run {sample.command}"), flush=True)
    return 1 if stale else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"{error}. Build all targets first: tests/run.sh", file=sys.stderr)
        sys.exit(2)
