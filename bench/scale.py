#!/usr/bin/python3
"""Measures Whale with many keys, clients and servers, at a tenth of each size and in full.

Each row is a module in bench/scale_rows/ that starts its own cluster and checks its own
requirement. Results are saved, so rows can be run one at a time. All rows take about six
minutes, 5 GiB in /dev/shm, and a limit of 20,000 open files.

Exit code: 0 if all requirements hold, 1 if one fails, 2 if a row could not be measured.
"""
import argparse
import ast
import contextlib
import importlib
import json
import os
import resource
import sys
import tempfile
import time
import traceback
from multiprocessing import Pipe, Process
from pathlib import Path
from typing import TypedDict

ROOT = Path(__file__).resolve().parents[1]
MODULES = ROOT / "bench" / "scale_rows"
sys.dont_write_bytecode = True
sys.path += [str(ROOT / "tests"), str(MODULES)]
from support.cluster import reserve_ports  # noqa: E402

ROWS = ("restart", "clients", "workers", "storm", "watchers", "backups")
SIZES = {"tenth": 0.1, "full": 1.0}
PAGE = ROOT / "docs" / "performance.md"
BEGIN, END = "<!-- sizes -->\n", "<!-- /sizes -->"


class Result(TypedDict):
    figures: dict[str, float]
    failure: str  # empty if the requirement holds


Results = dict[str, dict[str, Result]]  # by row and size


def note(text: str) -> None:
    print(f"scale: {text}", file=sys.stderr, flush=True)


def title(row: str) -> str:
    docstring = ast.get_docstring(ast.parse((MODULES / f"{row}.py").read_text()))
    return (docstring or row).splitlines()[0].rstrip(".")


def run_row(row: str, whale: str, port: int, fraction: float) -> Result:
    """Needs a process of its own, so that no row inherits another's memory or threads."""
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())  # a failing cluster prints its logs
    max_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    module = importlib.import_module(f"scale_rows.{row}")
    with tempfile.TemporaryDirectory(prefix="whale-scale-") as directory:
        try:
            return Result(figures=module.measure(whale, Path(directory), port, fraction),
                          failure="")
        except AssertionError as error:
            return Result(figures={}, failure=" ".join(str(error).split()) or "assertion failed")


def measure(row: str, size: str, whale: str, port: int) -> Result:
    note(f"{row}, {size}: {title(row)}")
    began = time.monotonic()
    reader, writer = Pipe(duplex=False)
    process = Process(target=lambda: writer.send(run_row(row, whale, port, SIZES[size])))
    process.start()
    writer.close()
    try:
        while not reader.poll(15):
            note(f"{row}, {size}: running for {time.monotonic() - began:.0f} s")
        result: Result = reader.recv()
    finally:
        process.join()
    verdict = f"FAILS: {result['failure']}" if result["failure"] else "holds"
    note(f"{row}, {size}: {verdict} ({time.monotonic() - began:.0f} s)")
    return result


def cells(result: Result) -> dict[str, str]:
    if result["failure"]:
        return {"**fails**": result["failure"].replace("|", "\\|")}
    return {name: f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"
            for name, value in result["figures"].items()}


def table(results: Results) -> str:
    text = "| case | figure | at a tenth | in full |\n|---|---|---|---|\n"
    for row in filter(results.get, ROWS):
        tenth, full = (cells(results[row][size]) if size in results[row] else {} for size in SIZES)
        for i, name in enumerate({**tenth, **full}):
            text += (f"| {'' if i else title(row)} | {name} | {tenth.get(name, '-')} "
                     f"| {full.get(name, '-')} |\n")
    return text


def write_page(results: Results) -> None:
    before, _, rest = PAGE.read_text().partition(BEGIN)
    if END not in rest:
        raise ValueError(f"{PAGE} needs the markers {BEGIN.strip()} and {END}")
    if not any(results.values()):
        raise ValueError("there are no saved results to write; measure some rows first")
    for row in ROWS:
        for size in SIZES.keys() - results.get(row, {}).keys():
            note(f"warning: the table has no result for {row}, {size}")
    PAGE.write_text(before + BEGIN + table(results) + rest[rest.index(END):])


def load(path: Path) -> Results:
    results: Results = {}
    try:
        with contextlib.suppress(FileNotFoundError):
            results = json.loads(path.read_text())
        table(results)
    except (ValueError, TypeError, KeyError, AttributeError) as error:
        raise ValueError(f"{path} has no results of this script ({error}); delete it") from None
    return results


def parse_flags() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path, help="build directory, such as build/release")
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=ROWS, metavar="ROW",
                        help=f"of {', '.join(ROWS)} (default: all)")
    parser.add_argument("--size", choices=SIZES, help="only this size (default: both)")
    parser.add_argument("--results", type=Path, metavar="FILE",
                        help="where results are saved (default: BUILD/scale.json)")
    parser.add_argument("--saved", action="store_true", help="measure nothing; use saved results")
    parser.add_argument("--write", action="store_true",
                        help="put all saved results into docs/performance.md")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    parser.add_argument("--port", type=int, help="first port to use (default: a free one)")
    flags = parser.parse_args()
    flags.whale = str((flags.build / "tools" / "whale").resolve())
    flags.results = flags.results or flags.build / "scale.json"
    if not flags.saved and not os.access(flags.whale, os.X_OK):
        parser.error(f"{flags.whale} is missing; build it with deploy/build.sh")
    return flags


def main() -> int:
    flags = parse_flags()
    saved = load(flags.results)
    shown: Results = {}
    code = 0
    for row in flags.rows:
        for size in [flags.size] if flags.size else SIZES:
            if not flags.saved:
                saved.setdefault(row, {}).pop(size, None)
                try:
                    saved[row][size] = measure(
                        row, size, flags.whale, flags.port or reserve_ports())
                except Exception:  # the other rows still run
                    traceback.print_exc()
                flags.results.write_text(json.dumps(saved, indent=1) + "\n")
            if result := saved.get(row, {}).get(size):
                shown.setdefault(row, {})[size] = result
                code = max(code, 1 if result["failure"] else 0)
            else:
                note(f"{row}, {size}: no result")
                code = 2
    print(json.dumps(shown) if flags.json else table(shown).rstrip())
    if flags.write:
        write_page(saved)
    return code


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        note("interrupted; finished rows are saved")
        sys.exit(130)
    except (OSError, ValueError) as failure:
        note(str(failure))
        sys.exit(2)
