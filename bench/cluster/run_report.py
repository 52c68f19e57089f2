"""Turns the JSON files of the benchmarks into tables and plots. It writes DIR/report.html, and the
same report as DIR/report.md with a PNG and an SVG file for each plot. It needs gnuplot.

Without --x, each run of YCSB is a bar. With --x, runs whose other settings are equal form one
curve over that field. If the field is rate, pipeline, threads or processes, the latency is drawn
over the achieved throughput."""
import argparse
import json
import shutil
from pathlib import Path
from typing import Any, Sequence

from curves import Run
from evaluate import exit_after
from markup import plots
from page import Page
from remote import Failure
from run_sections import add_runs

MALFORMED = (ValueError, LookupError, TypeError, ArithmeticError, AttributeError)


def check_gnuplot() -> None:
    if not shutil.which("gnuplot"):
        raise Failure("gnuplot is missing; on Debian, install the package gnuplot-nox")


def add_mirroring(page: Page, data: Any, number: int) -> None:
    page.heading(f"Mirroring, fabric {data['fabric']}")
    build = f"; commit {data['commit']}; {data['host']}" if data["commit"] else ""
    page.text(f"Median latency of {data['transactions']} transactions in µs{build}. "
              + " ".join(data["notes"]))
    medians = {(one["stores"], one["epochs"], one["method"]): one["p50_us"]
               for one in data["results"]}
    methods = list(dict.fromkeys(method for _, _, method in medians))
    shapes = sorted({key[:2] for key in medians})
    page.table(["epochs", "stores", *methods],
               [[epochs, stores, *(medians.get((stores, epochs, method)) for method in methods)]
                for stores, epochs in shapes])
    if data["power_losses"]:
        page.table(["losses of power", "runs", "out of order", "lost"],
                   [[one[key] for key in ("method", "runs", "out_of_order", "lost")]
                    for one in data["power_losses"]])
    for count in sorted({stores for stores, _ in shapes}):
        page.plot(f"mirror-{number}-{count}", plots.Plot(
            f"Mirroring, fabric {data['fabric']}, stores per epoch: {count}", "epochs",
            "median transaction, µs", "steps", "log", "volume"), {
                method: [(key[1], us) for key, us in sorted(medians.items())
                         if key[::2] == (count, method)] for method in methods})


def add_files(page: Page, files: Sequence[Path], x: str) -> None:
    files = list({file.resolve(): file for file in files}.values())
    stems = [file.stem for file in files]
    runs = []
    for number, file in enumerate(files, 1):
        try:
            data = json.loads(file.read_bytes())
            if data["benchmark"] == "mirror":
                add_mirroring(page, data, number)
            else:
                runs.append(Run(file.stem if stems.count(file.stem) == 1 else str(file), data))
        except MALFORMED as error:
            raise Failure(f"{file} is not a result of a benchmark of Whale: {error!r}") from None
    if x and not runs:
        raise Failure("--x is for runs of YCSB, and no file has one")
    try:
        if runs:
            add_runs(page, runs, x)
    except MALFORMED as error:
        raise Failure(f"a file is not a complete result of YCSB: {error!r}") from None


def main() -> int:
    parser = argparse.ArgumentParser(prog="report", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("files", nargs="+", type=Path, metavar="FILE",
        help="of whale bench ycsb, whale_bench_peer, whale bench mirror or whale_sim_mirror")
    add("--out", type=Path, default="report", metavar="DIR", help="(default: %(default)s)")
    add("--x", default="", metavar="FIELD", help="such as rate, value_bytes, mirrors or durability")
    flags = parser.parse_intermixed_args()
    check_gnuplot()
    page = Page("Benchmarks")
    add_files(page, flags.files, flags.x)
    page.write(flags.out)
    print(flags.out / "report.md")
    return 0


if __name__ == "__main__":
    exit_after("report", main)
