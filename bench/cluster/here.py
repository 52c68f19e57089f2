"""Compares Whale with chain replication and six other methods on this machine, and writes
DIR/report.html. That takes about three minutes, in which the machine should be idle.

Each replica is a process in a network namespace of its own. Its link is so slow that the link
limits puts of 64 KiB, and the shared CPUs do not. No packet leaves this machine. It needs no root
where user namespaces are allowed. For real hosts, use cluster.sh.

Exit code 0: all ran, whatever the verdict is; 1: a run failed; 2: could not start."""
import argparse
import subprocess
import sys
from pathlib import Path

import evaluate
import settings
import slow_network
import steps
from remote import Failure
from testbed import note

BUILD_SCRIPT = Path(__file__).resolve().parents[2] / "deploy/build.sh"


class OnOneMachine(evaluate.Evaluation):
    def examine_hosts(self) -> None:
        facts = self.bed.facts_of(slow_network.CLIENT)
        self.results["is_one_machine"] = True
        self.results["hosts"] = [{
            "name": "this machine", "boot_id": facts["boot_id"][0], "doctor": [],
            "facts": {name: facts[name] for name in ("Whale", "kernel", "CPU", "memory")}}]

    def measure(self, name: str) -> None:
        # Small values would measure the scheduler, and the simulator has other links.
        steps.compare(self.bed, self.results.setdefault(name, []), steps.Load(
            steps.LARGE_TITLE, 1, 1, [*steps.LARGE_VALUES, *steps.DEFAULTS]))


def parse() -> argparse.Namespace:
    """Returns the flags of cluster.sh, and those of the network."""
    parser = argparse.ArgumentParser(prog="here.sh", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    settings.add_shared_flags(parser)
    add = parser.add_argument
    add("--replicas", type=int, choices=range(2, 8), default=5, help="(default: %(default)s)")
    add("--mbit", type=settings.positive, default=100,
        help="what each replica can send, in Mbit/s (default: %(default)s)")
    add("--depths", type=settings.counts, default="1,4,8",
        help="numbers of clients (default: %(default)s)")
    add("--runs", type=settings.count, default=3,
        help="of each case; a verdict needs 3 (default: %(default)s)")
    add("--run-seconds", type=settings.positive, default=1, metavar="SECONDS",
        help="(default: %(default)s)")
    own = parser.parse_args()
    flags = settings.make_parser().parse_args([f"--out={own.out}", "--steps=replication"])
    vars(flags).update(vars(own), servers=slow_network.servers(own.replicas),
                       clients=[slow_network.CLIENT])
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
    with slow_network.network(flags.servers, flags.mbit) as flags.launch:
        return evaluate.conduct(flags, OnOneMachine)


if __name__ == "__main__":
    evaluate.exit_after("here.sh", main)
