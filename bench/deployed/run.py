#!/usr/bin/python3 -B
"""Measures Whale as it is deployed, beside Valkey, etcd and a floor: many
independent clients with TLS, at fixed rates and saturated, on disk and in memory.

Run it on an idle machine. It needs the targets whale and whale_deployed_driver.
Progress goes to standard error, and tables to standard output.
docs/performance.md describes the method.

Exit code 1: a store or a request failed. 2: bad flags, or something is missing.
"""
import argparse
import os
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import plot
import tables
from flags import parse
from measure import Run, measure_round
from processes import Failure
from results import Results, figures_of, this_machine
from setups import DEFAULT_SETUPS, DISK, ROOT, SETUPS, Host

ATTEMPTS = 2
BEGIN = time.monotonic()


def say(text: str) -> None:
    print(f"[{time.monotonic() - BEGIN:4.0f} s] {text}", file=sys.stderr, flush=True)


def show(run: Run) -> None:
    figures = figures_of([run])
    say(f"  {run['operation']} {run['rate'] or 'max':>6}: {figures.per_second:9,.0f}/s, "
        + ("overloaded" if figures.overloaded else tables.latencies(figures) + " ms")
        + (f", {run['errors']} errors, first: {run['first_error']}" if run["errors"] else ""))


def require(program: object, fix: str) -> None:
    if not shutil.which(str(program)):
        raise Failure(f"{program} is missing; {fix}")


def check_host(host: Host, names: list[str]) -> None:
    for program in (host.whale, host.driver):
        require(program, f"run `cmake --build {host.build} --target {program.name}`")
    for system, peer in (("valkey", host.valkey), ("etcd", host.etcd)):
        if any(SETUPS[name].system == system for name in names):
            require(peer, f"install it (bench/README.md), or name it with --{system}")
    if any(SETUPS[name].group == DISK for name in names):
        kind = subprocess.run(["stat", "-fc", "%T", host.disk], capture_output=True).stdout
        if not host.disk.is_dir() or kind.strip() in (b"tmpfs", b"ramfs"):
            raise Failure(f"{host.disk} is not a directory on a disk; name one with --dir")


def order(names: list[str], rounds: int) -> list[str]:
    """Rounds alternate in direction, so that a drift of the machine's speed cancels out.
    Cleaned pools have their one round at the first turn."""
    fresh = [name for name in names if not SETUPS[name].cleaned]
    sequence = fresh[::-1] + [name for name in names if SETUPS[name].cleaned]
    for number in range(1, rounds):
        sequence += fresh if number % 2 else fresh[::-1]
    return sequence


def measure_all(names: list[str], results: Results, host: Host,
                flags: argparse.Namespace) -> set[str]:
    """Returns the stores that failed. The others continue."""
    failed = set()
    durations: dict[str, float] = {}
    sequence = order(names, results.conditions.rounds)
    for place, name in enumerate(sequence, 1):
        if name in failed:
            continue
        for _ in range(ATTEMPTS):
            begin = time.monotonic()
            if (flags.time_limit and name in durations
                    and begin + durations[name] > BEGIN + flags.time_limit):
                say(f"{name}: no time for another round")
                break
            say(f"{name} ({place} of {len(sequence)})")
            try:
                version, runs = measure_round(SETUPS[name], results.conditions, host, say, show)
            except (Failure, OSError) as error:
                say(f"{name} failed: {error}")
                continue
            if name not in durations:
                results.stores.pop(name, None)  # what --redo replaces
            results.add_round(name, version, runs)
            results.save(flags.json)
            durations[name] = time.monotonic() - begin
            break
        else:
            failed.add(name)
    return failed


def measure(results: Results, flags: argparse.Namespace) -> set[str]:
    if results.machine != this_machine():
        raise Failure(f"{flags.json} is from a machine with {results.machine}; omit --redo")
    names = flags.redo or flags.stores
    max_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    port = flags.port or int(subprocess.check_output(
        [ROOT / "tests/reserve_ports.py", str(os.getpid())]))
    with tempfile.TemporaryDirectory(prefix="whale-deployed.") as work:
        host = Host(flags.build.resolve(), flags.valkey, flags.etcd, flags.dir.resolve(),
                    Path(work) / "access", port)
        check_host(host, names)
        subprocess.run([ROOT / "deploy/make_access.sh", host.access, "localhost"], check=True)
        if flags.json.exists():
            shutil.copy(flags.json, f"{flags.json}.old")
        results.save(flags.json)
        return measure_all(names, results, host, flags)


def write_manual(results: Results) -> None:
    plot.draw(results, ROOT / "docs" / tables.PLOT)
    for name, text_of in tables.PAGES.items():
        page = ROOT / name
        page.write_text(tables.with_tables(page.read_text(), text_of(results)))
    say(f"wrote {', '.join(tables.PAGES)} and docs/{tables.PLOT}")


def main(flags: argparse.Namespace) -> int:
    if flags.write or flags.plot:
        require("gnuplot", "run `deploy/install_packages.sh --bench`")
    results = Results.load(flags.json) if flags.redo or flags.report else Results(flags.conditions)
    failed = set() if flags.report else measure(results, flags)
    failed.update(filter(results.errors, results.stores))
    if flags.write:
        failed.update(set(DEFAULT_SETUPS) - set(results.stores))
    if results.stores:
        print(tables.performance(results), end="", flush=True)
        if flags.plot:
            plot.draw(results, flags.plot)
    if failed:
        say(f"{flags.json} is incomplete or has errors; use --redo {','.join(sorted(failed))}")
        return 1
    if flags.write:
        write_manual(results)
    return 0


def stop(number: int, _: object) -> None:
    signal.signal(number, signal.SIG_IGN)  # the clean-up must finish
    sys.exit(128 + number)


if __name__ == "__main__":
    for each in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(each, stop)
    try:
        sys.exit(main(parse(__doc__)))
    except (Failure, OSError, subprocess.CalledProcessError) as failure:
        print(f"run.py: {failure}", file=sys.stderr)
        sys.exit(2)
