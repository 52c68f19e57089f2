"""Compares Whale with chain replication and seven other methods on this machine, and writes
DIR/report.html. That takes about five minutes, in which the machine should be idle.

Each replica, and the client, is a process in a network namespace of its own. Its link is so slow
that the link limits puts of 64 KiB, and the shared CPUs do not. All methods first run without a
delay. Then the main ones make lone puts to 3, 5 and 7 replicas that are far apart.

No packet leaves this machine. It needs no root where user namespaces are allowed. For real hosts,
use cluster.sh.

Exit code 0: all ran, whatever the verdict is; 1: a run failed; 2: could not start."""
import argparse
import subprocess
import sys
from pathlib import Path

import distance
import evaluate
import methods
import settings
import slow_network
import steps
from remote import Failure
from testbed import note

BUILD_SCRIPT = Path(__file__).resolve().parents[2] / "deploy/build.sh"
DISTANT_REPLICAS = 3, 5, 7
# Small values would measure the scheduler, and the simulator has other links.
LOAD = steps.Load(steps.LARGE_TITLE, 1, 1, [*steps.LARGE_VALUES, *steps.DEFAULTS])


class OnOneMachine(evaluate.Evaluation):
    def examine_hosts(self) -> None:
        facts = self.bed.facts_of(self.bed.flags.clients[0])
        self.results["is_one_machine"] = True
        self.results["hosts"] = [{
            "name": "this machine", "boot_id": facts["boot_id"][0], "doctor": [],
            "facts": {name: facts[name] for name in ("Whale", "kernel", "CPU", "memory")}}]

    def measure(self, name: str) -> None:
        flags = self.bed.flags
        self.results["delay_ms"] = flags.delay_ms
        steps.compare(self.bed, self.results.setdefault(name, []), LOAD)
        if not flags.delay_ms:
            return
        if reason := slow_network.why_no_delay():
            self.results["distant_skipped"] = f"skipped the runs with a delay: {reason}"
            note(self.results["distant_skipped"])
            return
        with slow_network.delayed(self.bed.here["whale_replication"], flags.holders, flags.mbit,
                                  flags.delay_ms):
            self._measure_distant()

    def _measure_distant(self) -> None:
        flags, found = self.bed.flags, self.results.setdefault("distant", [])
        client, *servers = slow_network.hosts(slow_network.FAR)
        for replicas in DISTANT_REPLICAS:
            # A median of lone puts settles sooner than a rate.
            own = dict(vars(flags), clients=[client], servers=servers[:replicas], depths=[1],
                       run_seconds=flags.run_seconds / 2)
            steps.compare(self.bed, found, LOAD._replace(
                title=f"{replicas} replicas, {flags.delay_ms:g} ms apart",
                methods=[one for one in methods.DECIDING if one != methods.WAITING]),
                argparse.Namespace(**own))
        self.results["distant_values"] = distance.summary(found)


def parse() -> argparse.Namespace:
    """Returns the flags of cluster.sh, and those of the network."""
    parser = argparse.ArgumentParser(prog="here.sh", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    settings.add_shared_flags(parser)
    add = parser.add_argument
    add("--replicas", type=int, choices=range(2, 8), default=5,
        help="of the runs without a delay (default: %(default)s)")
    add("--mbit", type=settings.positive, default=100,
        help="what each host can send, in Mbit/s (default: %(default)s)")
    add("--delay-ms", type=float, default=5, metavar="MS",
        help="one way between distant hosts; 0 skips those runs (default: %(default)s)")
    add("--depths", type=settings.counts, default="1,4,8",
        help="numbers of clients (default: %(default)s)")
    add("--runs", type=settings.count, default=3,
        help="of each case; a verdict needs 3 (default: %(default)s)")
    add("--run-seconds", type=settings.positive, default=1, metavar="SECONDS",
        help="half of it with a delay (default: %(default)s)")
    own = parser.parse_args()
    if not 0 <= own.delay_ms <= 100:
        parser.error("--delay-ms takes 0 to 100")
    flags = settings.make_parser().parse_args([f"--out={own.out}", "--steps=replication"])
    client, *servers = slow_network.hosts(slow_network.NEAR)
    vars(flags).update(vars(own), servers=servers[:own.replicas], clients=[client])
    return flags


def build_if_missing(flags: argparse.Namespace) -> None:
    try:
        for name in settings.BUILT_IN:
            settings.find_program(flags, name)
    except Failure:
        if flags.bin or not BUILD_SCRIPT.exists():
            raise
        note("== building the programs ==")
        if subprocess.call(["env", "WHALE_PRESET=release", str(BUILD_SCRIPT), "--comparison"],
                           stdout=sys.stderr) != 0:
            raise Failure("the build has failed; its messages are above") from None


def main() -> int:
    flags = parse()
    if flags.report_only:
        return evaluate.conduct(flags, OnOneMachine)
    # Both can fail at once, and the build takes minutes.
    evaluate.check_is_empty(flags.out)
    slow_network.check_system()
    build_if_missing(flags)
    flags.link_gbit = flags.mbit / 1000
    with slow_network.network(flags.mbit) as (flags.launch, flags.holders):
        return evaluate.conduct(flags, OnOneMachine)


if __name__ == "__main__":
    evaluate.exit_after("here.sh", main)
