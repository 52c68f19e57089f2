#!/usr/bin/python3 -B
"""Measures the manual's tables, saves each in docs/results/, and writes it into its pages.

Run it on an idle machine, as root, after `deploy/install_packages.sh --bench` and
`deploy/build.sh --all`. A table that fails stays as it was, and the others continue.

Exit code 1: a table has failed, or --check has found something. 2: bad arguments or files.
"""
import argparse
import contextlib
import datetime
import os
import re
import resource
import shlex
import signal
import sys
import time
import traceback
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path += [str(ROOT / "tests"), str(ROOT / "tests/guest/vm")]
from plots import PlotError  # noqa: E402
from publishing.lab import Lab, say  # noqa: E402
from publishing.machine import busy_cores, machine, wait_until_idle  # noqa: E402
from publishing.pages import README_WORDS, Manual, module_of, render, stamps  # noqa: E402
from publishing.rows import HEADLINE, Saved, summarize  # noqa: E402
from support.processes import Failure, run  # noqa: E402
from tables import NAMES  # noqa: E402


def release_of_source() -> str:
    header = (ROOT / "client/include/whale/version.h").read_text()
    return ".".join(re.findall(r"#define \w+_(?:MAJOR|MINOR|PATCH) (\d+)", header))


def version_of(lab: Lab) -> tuple[str, str]:
    """Returns the release and the commit that the program was built from."""
    text = run(lab.whale, "--version").stdout.decode()
    if not (found := re.match(r"whale (\S+) .*commit (\S+)\)", text)):
        raise Failure(f"`{lab.whale} --version` printed {text[:80]!r}; check --build")
    return found[1], found[2]


def build_of(lab: Lab) -> str:
    """Names the preset by its settings, since a directory may have any name."""
    cache = (lab.build / "CMakeCache.txt").read_text().splitlines()
    chosen = [f"{option}:BOOL=ON" in cache for option in ("WHALE_OPTIMIZE_ALL", "WHALE_LTO")]
    if "CMAKE_BUILD_TYPE:STRING=Release" not in cache or any(chosen) != all(chosen):
        return "custom"
    return "shipped" if all(chosen) else "default"


def measure(table: str, lab: Lab) -> Saved:
    release, commit = version_of(lab)
    is_timed = not (lab.quick or getattr(module_of(table), "IS_SIMULATED", False))
    busy = wait_until_idle(busy_cores) if is_timed else busy_cores()
    began = time.monotonic()
    lab.peers.clear()
    lab.thread_gains.clear()
    # A cluster that fails prints its logs.
    with contextlib.redirect_stdout(sys.stderr), lab.scope():
        rows = summarize(table, module_of(table).rows(lab))
    return {"command": f"bench/publish.py {table}", "release": release, "commit": commit,
            "build": build_of(lab),
            "peers": sorted(lab.peers, key=str.lower, reverse=True), "machine": machine(),
            "date": str(datetime.date.today()), "busy_cores_before": round(busy, 2),
            "seconds": round(time.monotonic() - began), "rows": rows,
            **({"gain_of_io_threads": dict(lab.thread_gains)} if lab.thread_gains else {})}


def publish(tables: list[str], lab: Lab, manual: Manual) -> int:
    if (release := version_of(lab)[0]) != release_of_source() and not lab.quick:
        raise Failure(f"{lab.whale} is of {release}; run deploy/build.sh --all")
    manual.differences()  # a missing marker is to fail now, and not after the measurement
    max_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    for name in "WHALE_FABRIC", "WHALE_VERBS", "WHALE_PLANTED_BUG", "TEST_PORT":
        os.environ.pop(name, None)  # they are for tests
    failed = []
    for number, table in enumerate(tables, 1):
        say(f"{table} ({number} of {len(tables)})")
        try:
            results = measure(table, lab)
            for marker in module_of(table).PAGES:
                # The README chooses its rows by labels that name the full sizes.
                if not (lab.quick and marker in README_WORDS):
                    print(render(marker, {table: results}))
            print(stamps({table: results}), flush=True)
            if not lab.quick:
                manual.save(table, results)
        except Exception as error:  # the other tables still run
            if not isinstance(error, (Failure, PlotError, OSError)):
                traceback.print_exc()
            say(f"{table} FAILED: {error}")
            failed.append(table)
    if failed:
        say(f"failed: {shlex.join(failed)}")
    return 1 if failed else 0


def stale(tables: list[str], manual: Manual) -> list[str]:
    return [table for table in tables
            if (manual.results(table) or {}).get("release") != release_of_source()]


def measurable(tables: list[str]) -> list[str]:
    kept = []
    for table in tables:
        variable = getattr(module_of(table), "NEEDS_VARIABLE", None)
        if variable and not os.environ.get(variable):
            say(f"{table} is left as it is, because {variable} is not set (bench/README.md)")
        else:
            kept.append(table)
    return kept


def check(tables: list[str], manual: Manual) -> int:
    """The README's rows must be of this release. Any other table may keep an older result while
    its subject has not changed, since its page names the release that it measured."""
    problems, release = manual.differences(), release_of_source()
    older = stale(tables, manual)
    due = [table for table in older
           if HEADLINE in module_of(table).PAGES or manual.results(table) is None]
    if due:
        problems.append(f"not measured with {release}: run bench/publish.py {shlex.join(due)}")
    if kept := [table for table in older if table not in due]:
        print(f"older than {release}; measure those whose subject has changed: {shlex.join(kept)}")
    print("\n".join(problems) or f"the pages show their results, and the README is of {release}")
    return 1 if problems else 0


def parse_flags() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="tables:\n" + "\n".join(
            f"  {name:15}{str(module_of(name).__doc__).splitlines()[0]}" for name in NAMES))
    add = parser.add_argument
    add("tables", nargs="*", metavar="TABLE", help="(default: all)")
    add("--build", type=Path, default=ROOT / "build/release", help="(default: build/release)")
    add("--valkey", default=Lab.valkey, help="the program (default: %(default)s)")
    add("--etcd", default=Lab.etcd, help="the program (default: %(default)s)")
    add("--dir", type=Path, default=Lab.disk, help="for data on disk (default: %(default)s)")
    add("--stale", action="store_true", help="skip tables that are of this release")
    add = parser.add_mutually_exclusive_group().add_argument
    add("--quick", action="store_true", help="try the tables with tiny sizes, and save nothing")
    add("--render", action="store_true", help="only write the pages from the saved results")
    add("--check", action="store_true",
        help="fail if a page differs from the results, or the README is not of this release")
    flags = parser.parse_intermixed_args()
    if unknown := set(flags.tables) - set(NAMES):
        parser.error(f"no table is called {unknown.pop()}; there are {', '.join(NAMES)}")
    return flags


def main() -> int:
    flags, manual = parse_flags(), Manual(ROOT)
    tables = flags.tables or list(NAMES)
    if flags.check:
        return check(tables, manual)
    if flags.render:
        for table in tables:
            manual.write(table)
        return 0
    lab = Lab(flags.build.resolve(), flags.valkey, flags.etcd, flags.dir.resolve(), flags.quick)
    tables = stale(tables, manual) if flags.stale else tables
    return publish(tables if flags.tables else measurable(tables), lab, manual)


def stop(number: int, _: object) -> None:
    signal.signal(number, signal.SIG_IGN)  # the clean-up must finish
    say("interrupted; --stale continues")
    sys.exit(128 + number)


if __name__ == "__main__":
    for each in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(each, stop)
    try:
        sys.exit(main())
    except (Failure, PlotError, OSError) as failure:
        print(f"publish.py: {failure}", file=sys.stderr)
        sys.exit(2)
