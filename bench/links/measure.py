"""Whale beside Valkey where the links are the limit, with default flags.

A share is bytes of values per second, divided by the rate of one link.

  sizes    share of puts from 100 B to 1 MiB: one shard, three shards, and Valkey with WAIT
  reads    share of linearizable gets, at the primary and at all replicas
  batch    how often the primary sends the bytes of large transactions
  mixed    the median of small puts beside another client's large ones
  refill   how long an empty replica takes to join under load
  slow     share when the mirror's link has a quarter of the rate
  latency  a large put at both durabilities on long links; simulated, so it needs the
           build's tests and no namespaces
"""
import argparse
import os
import shutil
import signal
import subprocess
import sys
import time
from contextlib import contextmanager
from pathlib import Path
from typing import Iterator

from network import Network, NoResult, check_namespaces, run, wait_for
from stores import CONNECTION, Load, Valkey, Whale

sys.path.append(str(Path(__file__).resolve().parents[2]))
from bench import plots  # noqa: E402

KIB = 1024


class Measurements:
    def __init__(self, flags: argparse.Namespace) -> None:
        self.flags = flags
        self.link_bytes: int = flags.mbit * 125_000

    @contextmanager
    def whale(self, replicas: int, shards: int = 1) -> Iterator[Whale]:
        with Network(replicas, self.flags.mbit) as network:
            yield Whale(self.flags.build / "tools/whale", network, shards)

    def operations(self, size: int, share: float = 1) -> float:
        """Returns how many take the wanted time. Small ones are limited by the CPU."""
        return float(self.flags.seconds * share * self.link_bytes / (size + 200))

    def put_share(self, whale: Whale, size: int) -> float:
        # What is in flight at the end of a warmup does not count, which matters for large values.
        warmup = "1s" if size <= 4 * KIB else "0"
        load = whale.puts(size, self.operations(size, 1.5 if whale.shards > 1 else 1),
                          "--pipeline", in_flight(size), "--warmup", warmup, records=192)
        return load.rate() * size / self.link_bytes

    def sizes(self, replicas: int) -> None:
        columns: dict[str, list[float]] = {}
        for shards in self.flags.shards:
            with self.whale(replicas, shards) as whale:
                columns[f"Whale, {shards} shard{'s' * (shards > 1)}"] = [
                    self.put_share(whale, size) for size in self.flags.sizes]
        if self.flags.valkey:
            with Network(replicas, self.flags.mbit) as network:
                valkey = Valkey(self.flags.valkey, network)
                columns["Valkey"] = [
                    valkey.rate(size, in_flight(size), self.flags.seconds) * size / self.link_bytes
                    for size in self.flags.sizes]
        print(f"| {replicas} replicas, value bytes |", " | ".join(map(str, self.flags.sizes)), "|")
        print("|---" * (1 + len(self.flags.sizes)) + "|")
        for name, shares in columns.items():
            print(f"| {name} |", " | ".join(f"{share:.2f}" for share in shares), "|")
        if self.flags.plot:
            plot(self.flags.plot / f"links-{replicas}.svg", self.flags.sizes, columns,
                 f"{replicas} replicas, links of {self.flags.mbit} Mbit/s")

    def reads(self, replicas: int, size: int = 16 * KIB) -> None:
        with self.whale(replicas) as whale:
            whale.fill(size, 256)
            for name, links, flags in (("the primary", 1, ()),
                                       ("all replicas", replicas, ("--any-replica",))):
                load = Load(whale, size, self.operations(size, links), "--workload", "c",
                            "--phase", "run", "--records", 256, "--pipeline", 64, *flags)
                print(f"reads, {replicas} replicas: share "
                      f"{load.rate() * size / self.link_bytes:.2f} at {name}")

    def batch(self, replicas: int, size: int = 16 * KIB) -> None:
        if not shutil.which("redis-benchmark"):
            raise NoResult("redis-benchmark is missing: install the package redis-tools")
        with self.whale(replicas) as whale:
            network = whale.network
            network.start(0, whale.program, "redis", *CONNECTION)
            wait_for("the gateway", lambda: subprocess.run(
                network.at(0, "redis-cli", "ping"), capture_output=True, check=False
            ).stdout.startswith(b"PONG"))
            count, before = int(self.operations(10 * size)), network.sent_bytes(1)
            run(*network.at(0, "redis-benchmark", "-t", "mset", "-d", size, "-n", count,
                            "-c", 8, "-r", 1000, "-q"))
            times = (network.sent_bytes(1) - before) / (count * 10 * size)
            print(f"batch, {replicas} replicas: the primary sends each byte {times:.2f} times")

    def mixed(self, replicas: int, size: int = 64 * KIB) -> None:
        with self.whale(replicas) as whale:
            large = whale.puts(size, 1.5 * self.operations(size), "--pipeline", 64)
            time.sleep(1)
            small = whale.puts(100, 100 * self.flags.seconds, "--rate", 100, "--pipeline", 64)
            median_ms = small.result()["kinds"]["UPDATE"]["p50_us"] / 1000
            print(f"mixed, {replicas} replicas: small puts take {median_ms:.1f} ms; large ones "
                  f"have a share of {large.rate() * size / self.link_bytes:.2f}")

    def refill(self, replicas: int, size: int = 16 * KIB) -> None:
        records = 4 * self.link_bytes // size
        with self.whale(replicas) as whale:
            whale.fill(size, records)
            whale.lose(replicas)
            rate = int(0.6 * self.link_bytes / size)
            whale.puts(size, 150 * rate, "--rate", rate, "--pipeline", 64, records=records)
            time.sleep(2)
            whale.bring_back(replicas)
            begin = time.monotonic()
            wait_for("the empty replica to join", whale.is_complete, 120)
            print(f"refill, {replicas} replicas: a member after {time.monotonic() - begin:.0f} s "
                  "under puts with a share of 0.6")

    def slow(self, replicas: int, size: int = 64 * KIB) -> None:
        with self.whale(replicas) as whale:
            whale.network.set_rate(2, self.flags.mbit / 4)
            first = whale.puts(size, 60 * self.link_bytes / size, "--pipeline", 16)
            time.sleep(30)
            first.process.terminate()
            print(f"slow, {replicas} replicas: share {self.put_share(whale, size):.2f} after "
                  f"30 s, with the chain {whale.chains()}")

    def latency(self) -> None:
        tests = self.flags.build / "sim/links/sim_links_tests"
        if not tests.exists():
            raise NoResult(f"{tests} is missing: build the target sim_links_tests")
        for line in run(tests, "--gtest_filter=*OptimisticCommit*").splitlines():
            if "one way" in line:
                print("latency, simulated,", line)


def in_flight(size: int) -> int:
    return 64 if size <= 64 * KIB else 8


def plot(path: Path, sizes: list[int], columns: dict[str, list[float]], title: str) -> None:
    path.write_bytes(plots.Plot(title, "size of a value", "utilization of one link", "bytes").draw(
        {name: list(zip(sizes, shares)) for name, shares in columns.items()}))


def numbers(text: str) -> list[int]:
    result = [int(word) for word in text.split(",")]
    if min(result) < 1:
        raise ValueError(text)
    return result


def parse_flags() -> argparse.Namespace:
    names = ["sizes", "reads", "batch", "mixed", "refill", "slow", "latency"]
    parser = argparse.ArgumentParser(prog="bench/links.sh", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=lambda text: Path(text).resolve(), help="build directory")
    parser.add_argument("what", nargs="*", default=names, help="measurements; default: all")
    parser.add_argument("--mbit", type=int, default=200, help="rate of each server's link (200)")
    parser.add_argument("--seconds", type=float, default=5, help="of each figure, about (5)")
    parser.add_argument("--replicas", type=numbers, default=[3, 5], help="(3,5)")
    parser.add_argument("--shards", type=numbers, default=[1, 3], help="of `sizes` (1,3)")
    parser.add_argument("--sizes", type=numbers, help="of values, in bytes",
                        default=[100, 1000, 4 * KIB, 16 * KIB, 64 * KIB, KIB * KIB])
    parser.add_argument("--valkey", default=shutil.which("valkey-server"),
                        help="valkey-server or redis-server; default: valkey-server on PATH")
    parser.add_argument("--plot", type=Path, help="directory for the plots of `sizes`")
    flags = parser.parse_intermixed_args()
    if unknown := set(flags.what) - set(names):
        parser.error(f"no measurement is called {unknown.pop()}; there are {', '.join(names)}")
    if flags.mbit < 1 or flags.seconds < 2 or min(flags.replicas) < 3:
        parser.error("--mbit must be at least 1, --seconds 2 and --replicas 3")
    if not os.access(flags.build / "tools/whale", os.X_OK):
        parser.error(f"{flags.build} has no tools/whale; run deploy/build.sh")
    if flags.plot and not (flags.plot.is_dir() and shutil.which("gnuplot")):
        parser.error("--plot needs a directory that exists, and gnuplot")
    if flags.valkey and not shutil.which(flags.valkey):
        parser.error(f"{flags.valkey} is no program")
    return flags


def main() -> int:
    flags = parse_flags()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    measurements = Measurements(flags)
    if "sizes" in flags.what and not flags.valkey:
        print("without Valkey: put valkey-server on PATH, or give --valkey", file=sys.stderr)
    try:
        for name in flags.what:
            if name == "latency":
                measurements.latency()
                continue
            check_namespaces()
            for replicas in flags.replicas:
                getattr(measurements, name)(replicas)
                print(flush=True)
    except (NoResult, subprocess.SubprocessError) as error:
        print(f"no result: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
