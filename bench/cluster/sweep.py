"""Raises the load of a YCSB workload until each setting saturates, and writes DIR/report.html, with
plots of latency against throughput. A setting is a store, a size of values and a number of mirrors.
Each takes about 20 seconds. It needs gnuplot.

Without --cluster, it starts a temporary Whale on this machine, which keeps its data in memory.
--valkey and --etcd do the same if they get no address. The records have the prefix ycsb/sweep-.

Exit code 0: all runs succeeded; 1: a run failed; 2: could not start, or could not clean up."""
import argparse
import json
import os
import re
import shlex
import shutil
import signal
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Union

import evaluate
from curves import Run, setting_text
from loads import rise
from page import Page
from remote import Failure, Launcher
from run_report import add_files, check_gnuplot
from settings import count, counts
from stores import TABLE, Etcd, Peer, Valkey, Whale
from testbed import json_of, note

MAX_VALUE_BYTES = 4 << 20
ACCESS = "tls-ca", "tls-cert", "tls-key", "token-file"
Store = Union[Whale, Peer]


def sizes(text: str) -> list[int]:
    found = set()
    for word in text.split(","):
        match = re.fullmatch(r"(\d+) ?(B|KiB|MiB)?", word)
        size = match and int(match[1]) << {"KiB": 10, "MiB": 20}.get(match[2], 0)
        if not size or size > MAX_VALUE_BYTES:
            raise argparse.ArgumentTypeError(f"{word!r} is no size from 1 to 4MiB, such as 64KiB")
        found.add(size)
    return sorted(found)


def numbers(text: str) -> list[int]:
    if not re.fullmatch(r"\d+(,\d+)*", text):
        raise ValueError(text)
    return sorted(set(map(int, text.split(","))))


def address(text: str) -> str:
    match = re.fullmatch(r"|[\w.-]+:(\d+)|/.*", text)
    if not match or int(match[1] or 0) > 65535:
        raise argparse.ArgumentTypeError("write HOST:PORT, or the absolute path of a Unix socket")
    return text


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="sweep.sh", usage="%(prog)s --out DIR [FLAG...]", description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--out", type=Path, required=True, metavar="DIR", help="a new or empty directory")
    add("--bin", type=Path, metavar="DIR",
        help="has whale and whale_bench_peer, or is a build (default: of this installation)")

    add = parser.add_argument_group("the load; lists have commas").add_argument
    add("--value-bytes", type=sizes, default="1000", metavar="SIZES", help="(default: %(default)s)")
    add("--mirrors", type=numbers, metavar="COUNTS",
        help="Valkey waits for as many replicas (default: as the cluster has)")
    add("--rates", type=counts, help="operations per second (default: from a tenth of each "
        "setting's peak throughput, until it falls behind)")
    add("--workload", choices=list("abcdefw"), default="w", help="(default: w, only updates)")
    add("--depths", type=counts, default="16,64,256", help="operations in flight per thread; the "
        "rates run with the fastest of these (default: %(default)s)")
    for name, default, text in (("threads", 1, "of the client, each with its own connection"),
                                ("records", 1000, "for each size"), ("seconds", 2, "of each run")):
        add(f"--{name}", type=count, default=default, help=f"{text} (default: {default})")
    add("--ycsb-flags", type=shlex.split, default=[], metavar="'FLAGS'",
        help="more for whale bench ycsb, such as '--durability replicated'")

    add = parser.add_argument_group("stores").add_argument
    add("--cluster", metavar="HOST:PORT", help="the coordinators of a running Whale")
    add("--change-policy", action="store_true",
        help="let --mirrors change the policy of that cluster until the sweep ends")
    for name in ACCESS:
        add(f"--{name}", metavar="FILE", help="as for whale, whose variables also apply")
    add("--allow-plaintext", action="store_true", help="as for whale")
    for name, text in (("valkey", "Valkey's primary"), ("etcd", "etcd's leader")):
        add(f"--{name}", nargs="?", const="", type=address, metavar="ADDRESS",
            help=f"also measure {name}; HOST:PORT or the Unix socket of {text}")

    add = parser.add_argument_group("temporary stores").add_argument
    add("--replicas", type=int, choices=range(1, 8), default=3, help="(default: %(default)s)")
    add("--fabric", choices=["tcp", "shm"], default="tcp",
        help="with shm, Valkey's client uses a Unix socket (default: %(default)s)")
    add("--port", type=count, default=7500, help="the first of 54 ports (default: %(default)s)")
    add("--dev-flags", type=shlex.split, default=[], metavar="'FLAGS'", help="more for whale dev")
    return parser


def parse() -> argparse.Namespace:
    parser = make_parser()
    flags = parser.parse_args()
    if flags.cluster and flags.mirrors and not flags.change_policy:
        parser.error("--mirrors would change the policy of this cluster for all its clients, until "
                     "the sweep ends; add --change-policy to allow that")
    if flags.cluster and flags.dev_flags:
        parser.error("--dev-flags is for the temporary cluster, so it cannot go with --cluster")
    flags.access = ["--allow-plaintext"] * flags.allow_plaintext + [
        f"--{name}={file}" for name in ACCESS if (file := vars(flags)[name.replace("-", "_")])]
    return flags


class Sweep:
    def __init__(self, flags: argparse.Namespace) -> None:
        self._flags = flags
        self._files: list[Path] = []
        self._begun = self._total = 0  # settings
        self.problems: list[str] = []

    def _measure(self, store: Store, size: int, needs_load: bool) -> None:
        flags = self._flags

        def run(depth: int, rate: int, phase: str = "run") -> Any:
            job = store.ycsb(
                f"{TABLE}{size}", flags.seconds if phase == "run" else 0, "--phase", phase,
                "--workload", flags.workload, "--value-bytes", size, "--records", flags.records,
                "--distribution", "latest" if flags.workload == "d" else "zipfian",
                "--threads", flags.threads, "--pipeline", depth, "--rate", rate)
            job.finish()
            return json_of(job)

        if needs_load:
            run(min(flags.depths), 0, "load")
        found = []
        try:
            for data in rise(run, flags.depths, flags.rates):
                found.append(data)
        finally:
            # The slower depths would each be a curve of one point.
            unlimited = sorted((one for one in found if not one["rate"]),
                               key=lambda one: -Run("", one).throughput)
            for data in [*(one for one in found if one["rate"]), *unlimited[:1]]:
                self._files.append(flags.out / "runs" / f"{len(self._files) + 1:03}.json")
                self._files[-1].write_text(json.dumps(data, indent=1))

    def _sweep(self, store: Store) -> None:
        loaded = set()
        for variant in store.variants:
            name = store.choose(variant)
            for size in self._flags.value_bytes:
                self._begun += 1
                setting = f"{store.name}, {setting_text('value_bytes', size)}, {name}"
                note(f"== {self._begun} of {self._total}: {setting} ==")
                try:
                    self._measure(store, size, size not in loaded)
                    loaded.add(size)
                except Failure as failure:
                    self.problems.append(f"{setting}: {failure}")
                    note(f"  {failure}")

    def run(self, whale: Whale, peers: list[Peer]) -> None:
        variants = len(whale.variants) + sum(len(peer.variants) for peer in peers)
        self._total = variants * len(self._flags.value_bytes)
        (self._flags.out / "runs").mkdir()
        try:
            with whale.session():
                self._sweep(whale)
            for peer in peers:
                self._sweep(peer)
        except (Failure, KeyboardInterrupt) as cause:
            self.problems.append(f"The sweep has ended early: {str(cause) or 'interrupted'}")
            raise
        finally:
            self._report()

    def _report(self) -> None:
        flags = self._flags
        page = Page(f"YCSB workload {flags.workload.upper()} under a rising load")
        places = {"Whale": flags.cluster or "", "Valkey": flags.valkey, "etcd": flags.etcd}
        lines = [f"{name} was the store at {place}." for name, place in places.items() if place]
        if temporary := [name for name, place in places.items() if place == ""]:
            lines.append(f"{' and '.join(temporary)} ran with {flags.replicas} temporary replicas, "
                         f"which shared {len(os.sched_getaffinity(0))} CPUs with the client.")
        page.text(" ".join(lines))
        for problem in self.problems:
            page.text(problem, "bad")
        if self._files:
            add_files(page, self._files, "rate")
        page.write(flags.out)
        print(flags.out / "report.html")


def main() -> int:
    flags = parse()
    check_gnuplot()
    evaluate.check_is_empty(flags.out)
    if signal.getsignal(signal.SIGHUP) == signal.SIG_DFL:  # nohup ignores it
        signal.signal(signal.SIGHUP, signal.default_int_handler)
    logs = flags.out / evaluate.LOGS
    logs.mkdir(parents=True)
    launcher, sweep = Launcher("", logs), Sweep(flags)
    with ExitStack() as stack:
        note("== preparing the stores ==")
        try:
            whale = Whale(flags, launcher, stack)
            peers: list[Peer] = []
            if flags.valkey is not None:
                peers.append(Valkey(flags, launcher, stack, whale.variants))
            if flags.etcd is not None:
                peers.append(Etcd(flags, launcher, stack))
        except BaseException:
            stack.close()
            shutil.rmtree(logs)  # so that the same command works after the fix
            raise
        sweep.run(whale, peers)
    if flags.valkey or flags.etcd:
        note(f"The other stores still have the records, whose keys begin with ycsb/{TABLE}.")
    if sweep.problems:
        note(f"Not all runs succeeded. The programs' output is in {logs}.")
    return evaluate.EXIT_FAILED if sweep.problems else 0


if __name__ == "__main__":
    evaluate.exit_after("sweep.sh", main)
