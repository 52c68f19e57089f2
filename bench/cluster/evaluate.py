"""bench/cluster.sh: runs the steps, and keeps their results in DIR/results.json."""
import argparse
import json
import shutil
import signal
import sys
import time
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Callable, Iterator

import methods
import report
import settings
import steps
from markup import plots
from remote import Failure
from testbed import Testbed, note
from verdict import as_json, has_large_values, judge

EXIT_FAILED, EXIT_NOT_STARTED, EXIT_INTERRUPTED = 1, 2, 130
LOGS = "logs"


class Evaluation:
    def __init__(self, flags: argparse.Namespace) -> None:
        self.bed = Testbed(flags)
        self.steps = [step for step in settings.STEPS if step in flags.steps
                      and (step != "persist" or flags.fabric == "verbs")]
        self.results: dict[str, Any] = {
            "date": time.strftime("%Y-%m-%d %H:%M %Z"), "fabric": flags.fabric,
            "tls": bool(flags.tls), "link_gbit": flags.link_gbit,
            "servers": [host.name for host in flags.servers],
            "clients": [host.name for host in flags.clients], "hosts": [],
            "outcomes": dict.fromkeys(self.steps, "not run")}

    def examine_hosts(self) -> None:
        note("== hosts ==")
        for host in dict.fromkeys(self.bed.flags.servers + self.bed.flags.clients):
            note(f"  {host.name}")
            found = self.bed.examine(host)
            self.results["hosts"].append(found)
            for finding in found["doctor"]:
                if finding["verdict"] == "PROBLEM":
                    note(f"    {finding['what']}: {finding['text']}; {finding['cure']}")

    @contextmanager
    def _attempt(self, name: str) -> Iterator[None]:
        try:
            yield
        except Failure as failure:
            self.results["outcomes"][name] = str(failure)
            note(f"  {failure}")

    def measure(self, name: str) -> None:
        getattr(steps, name)(self.bed, self.results.setdefault(name, []))

    def _step(self, name: str) -> None:
        if name not in self.steps:
            return
        note(f"== {name}: step {self.steps.index(name) + 1} of {len(self.steps)} ==")
        self.results["outcomes"][name] = "interrupted"
        with self._attempt(name):
            self.measure(name)
            self.results["outcomes"][name] = "passed"

    def run(self) -> int:
        self._step("persist")
        if {"verify", "ycsb"} & set(self.steps):
            note("== starting a temporary cluster ==")
            with self._attempt("cluster"), self.bed.cluster() as status:
                self.results["status"] = status
                self._step("verify")
                self._step("ycsb")
        self._step("replication")
        return 0 if set(self.results["outcomes"].values()) == {"passed"} else EXIT_FAILED


def check_is_empty(out: Path) -> None:
    if out.exists() and any(out.iterdir()):
        raise Failure(f"{out} is not empty; give --out a new directory")


def measure(flags: argparse.Namespace, evaluation: Evaluation) -> int:
    check_is_empty(flags.out)
    (flags.out / LOGS).mkdir(parents=True)
    try:
        evaluation.examine_hosts()
    except BaseException:
        shutil.rmtree(flags.out / LOGS)  # so that the same command works after the fix
        raise
    try:
        return evaluation.run()
    except KeyboardInterrupt:
        return EXIT_INTERRUPTED
    finally:
        evaluation.results["verdict"] = as_json(judge(evaluation.results))
        for comparison in filter(has_large_values, evaluation.results.get("replication", [])):
            evaluation.results["large_values"] = methods.summary(comparison)
        (flags.out / "results.json").write_text(json.dumps(evaluation.results, indent=1))


def conduct(flags: argparse.Namespace, kind: type[Evaluation]) -> int:
    if not shutil.which("gnuplot"):
        note("gnuplot is missing, so the report will have only tables. To add the plots, run "
             "--report-only on a machine that has it.")
    code = 0 if flags.report_only else measure(flags, kind(flags))
    source, page = flags.out / "results.json", flags.out / "report.html"
    try:
        results = json.loads(source.read_text())
        if flags.link_gbit:
            results["link_gbit"] = flags.link_gbit
        page.write_text(report.page(results), encoding="utf-8")
        note(report.headline(judge(results)))
    except (ValueError, LookupError, TypeError, ArithmeticError, AttributeError) as error:
        raise Failure(f"{source} is not a result of this release: {error!r}") from None
    if code != 0:
        note(f"Not all steps passed. The programs' output is in {flags.out / LOGS}.")
    print(source.read_text() if flags.json else page)
    return code


def exit_after(program: str, main: Callable[[], int]) -> None:
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(EXIT_INTERRUPTED)
    except (Failure, OSError, plots.PlotError) as problem:
        note(f"{program}: {problem}")
        sys.exit(EXIT_NOT_STARTED)


if __name__ == "__main__":
    exit_after("cluster.sh", lambda: conduct(settings.parse(), Evaluation))
