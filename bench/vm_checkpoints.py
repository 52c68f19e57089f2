#!/usr/bin/python3
"""Measures a guest's work under `whale vm` with copied and with zero-copy checkpoints.

The guest rewrites 7 MiB without rest and runs 25 ms between checkpoints. The local copy
is made k times slower (emulated), and 1 to 3 sites must have each checkpoint. The two
modes alternate. Takes about 100 s, and prints a table. Needs gnuplot for the plot.
"""
import argparse
import re
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "tests" / "guest" / "vm"))
from harness import Cluster, LinuxGuest, make_guest  # noqa: E402
from plots import Curves, Plot  # noqa: E402

PUBLISHED_PERCENT = 27


@dataclass
class Sample:
    pages_per_second: float  # that the guest's program rewrites
    pause_ms: float
    checkpoint_mib: float


@dataclass
class Point:
    sites: int
    k: int
    copy: Sample
    zero_copy: Sample

    def gain_percent(self) -> float:
        return 100 * (self.zero_copy.pages_per_second / self.copy.pages_per_second - 1)


def measure(guest: LinuxGuest, mode: str, k: int, seconds: float) -> Sample:
    run = guest.run("--checkpoint", mode, "--copy-slowdown", str(k), "--interval", "25ms")
    counter = guest.connect()
    counter.ask("work")
    # Both replies come just after a checkpoint, so whole cycles lie between them.
    first = int(counter.ask("work"))
    begin, warm_up = time.monotonic(), len(run.events())
    time.sleep(seconds)
    last = int(counter.ask("work"))
    elapsed, events = time.monotonic() - begin, run.events()[warm_up:]
    run.kill()
    return Sample((last - first) / elapsed,
                  sum(event["pause_mean_ms"] for event in events) / len(events),
                  sum(event["bytes"] for event in events) / len(events) / 2**20)


def table(points: list[Point]) -> str:
    lines = ["| sites | k | MiB per checkpoint | pause, copy | pause, zero-copy | pages/s, copy "
             "| pages/s, zero-copy | gain |", "|---|---|---|---|---|---|---|---|"]
    lines += [f"| {p.sites} | {p.k} | {p.copy.checkpoint_mib:.1f} | {p.copy.pause_ms:.0f} ms "
              f"| {p.zero_copy.pause_ms:.0f} ms | {p.copy.pages_per_second:,.0f} "
              f"| {p.zero_copy.pages_per_second:,.0f} | {p.gain_percent():+.0f} % |"
              for p in points if p.k == max(point.k for point in points)]
    return "\n".join(lines) + "\n"


def plot(points: list[Point], path: Path) -> None:
    curves: Curves = {}
    for p in points:
        curves.setdefault(f"Whale, {p.sites} site{'s' * (p.sites > 1)}", []).append(
            (p.k, p.gain_percent()))
    curves[f"Sartakov and Kapitza: up to {PUBLISHED_PERCENT} %"] = [
        (end(p.k for p in points), PUBLISHED_PERCENT) for end in (min, max)]
    path.write_bytes(Plot("Work of the guest: zero-copy against copy",
                          "slowdown k of local writes (emulated)",
                          "gain of zero-copy, %").draw(curves))


def write_page(points: list[Point]) -> None:
    plot(points, ROOT / "docs" / "plots" / "vm-checkpoints.svg")
    page = ROOT / "docs" / "performance.md"
    figures = "![The gain of zero-copy by k](plots/vm-checkpoints.svg)\n\n" + table(points)
    text, found = re.subn(r"(?<=<!-- vm-checkpoints -->\n).*?(?=<!-- /vm-checkpoints -->)",
                          figures, page.read_text(), flags=re.DOTALL)
    if not found:
        sys.exit(f"{page} has no marker vm-checkpoints")
    page.write_text(text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, metavar="BUILD_DIRECTORY")
    parser.add_argument("--sites", type=int, nargs="+", default=[1, 2, 3])
    parser.add_argument("-k", type=int, nargs="+", default=[1, 5, 10, 20])
    parser.add_argument("--seconds", type=float, default=2, help="of each sample")
    parser.add_argument("--fabric", default="shm", help="of whale dev")
    parser.add_argument("--plot", type=Path, metavar="SVG", help="write the curves there")
    parser.add_argument("--write", action="store_true", help="update docs/performance.md")
    arguments = parser.parse_args()
    whale = str(arguments.build.resolve() / "tools" / "whale")
    points = []
    with tempfile.TemporaryDirectory() as directory:
        make_guest(Path(directory))
        for sites in arguments.sites:
            # Each server of `whale dev` is a zone of its own.
            with Cluster(whale, Path(directory), "--replicas", str(sites), "--mirrors",
                         str(sites - 1), "--fabric", arguments.fabric) as cluster:
                guest = LinuxGuest(cluster)
                guest.boot().stop()
                for k in arguments.k:
                    print(f"{sites} sites, k = {k}", file=sys.stderr)
                    points.append(Point(sites, k, measure(guest, "copy", k, arguments.seconds),
                                        measure(guest, "zero-copy", k, arguments.seconds)))
    print(table(points), end="")
    if arguments.plot:
        plot(points, arguments.plot)
    if arguments.write:
        write_page(points)


if __name__ == "__main__":
    main()
