#!/usr/bin/python3 -B
"""Repeats a sample of each simulated table, and compares it with docs/results/. Exits with 1 if
a figure is more than 3 % off, and names the command that makes the table anew."""
import argparse
import json
import math
import sys
from pathlib import Path
from typing import Iterator

from experiments import LOADS
from publish import ROOT
from publishing.lab import Lab
from publishing.pages import Manual
from publishing.rows import Exact, Median, Row, Saved, summarize
from publishing.simulator import Simulator
from support.processes import Failure, run
from tables import authors, hot_spells, matrix, replication, simulated
from tables.mirror import METHODS

TOLERANCE = 0.03
# The row and column that are repeated, by marker.
SAMPLES = {"unloaded": ("whale", "5 replicas, 64 KiB"),
           "paper": ("whale", "mixed, 6 GB/s"),
           "assumptions": ("3 GB/s, a doorbell or message per record", "whale"),
           "shards": ("Whale's amplification", "8, 24")}


def of_replication(lab: Lab) -> Iterator[Row]:
    cells = {(cell.marker, (cell.row, cell.column)): cell for cell in replication.cells()}
    for marker in replication.PAGES:
        cell = cells[marker, SAMPLES[marker]]
        yield Row({cell.heading: cell.row}, {cell.column: cell.measure(Simulator(lab))}, marker)


def of_matrix(lab: Lab) -> Iterator[Row]:
    """The first row of each group, at its saved length."""
    saved = numbers_by_cell((Manual(ROOT).results("matrix") or {}).get("rows", []))
    for group, loads in matrix.LOADS.items():
        name, load = next(iter(loads.items()))
        (operations,) = saved.get(f"matrix | {group} | {name} | operations", [load.case.operations])
        ratio = load.ratio(Simulator(lab), "chain", int(operations))
        yield Row({"load": group, "": name}, {matrix.NAMED["chain"]: Exact([ratio], [2])})


def of_authors(lab: Lab) -> Iterator[Row]:
    group, name = "size of puts", "4 KiB"
    rate = authors.thousands(Simulator(lab), LOADS[group][name], "whale")
    yield Row({"experiment": group, "load": name}, {"whale": Exact([rate], [0])})


def of_hot_spells(lab: Lab) -> Iterator[Row]:
    yield hot_spells.row(Simulator(lab), hot_spells.ALTERNATING)


def of_simulated(lab: Lab) -> Iterator[Row]:
    yield from simulated.durabilities(lab)
    yield next(simulated.large_clusters(lab))
    results = json.loads(run(lab.program("bench/whale_sim_mirror"), "--transactions", 50,
                             "--power-losses", 1, "--json").stdout)["results"]
    point = [one for one in results if (one["stores"], one["epochs"]) == (4, 16)][-1]
    yield Row({"epochs": "16"}, {METHODS[point["method"]]: Median([point["p50_us"]])},
              "simulated-mirror")


def numbers_by_cell(rows: list[Saved]) -> dict[str, list[float]]:
    return {" | ".join([row["marker"], *row["labels"].values(), column]):
            [figure["value"]] if "value" in figure else figure.get("values", [])
            for row in rows for column, figure in row["figures"].items()}


def agrees(saved: list[float], measured: list[float]) -> bool:
    return len(saved) == len(measured) and all(
        math.isclose(old, new, rel_tol=TOLERANCE) for old, new in zip(saved, measured))


def text(numbers: list[float]) -> str:
    return ", ".join(f"{number:.4g}" for number in numbers) or "nothing"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="a build with tests and benchmarks")
    lab = Lab(parser.parse_args().build.resolve())
    stale = 0
    for table, sample in (("matrix", of_matrix), ("replication", of_replication),
                          ("authors", of_authors), ("simulated", of_simulated),
                          ("hot_spells", of_hot_spells)):
        saved = numbers_by_cell((Manual(ROOT).results(table) or {}).get("rows", []))
        for cell, measured in numbers_by_cell(summarize(table, sample(lab))).items():
            is_right = agrees(saved.get(cell, []), measured)
            stale += not is_right
            print(f"{cell}: has {text(saved.get(cell, []))}, measured {text(measured)}"
                  + ("" if is_right else f". STALE: run bench/publish.py {table}"), flush=True)
    return 1 if stale else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (Failure, OSError) as failure:
        print(f"check_figures.py: {failure}", file=sys.stderr)
        sys.exit(2)
