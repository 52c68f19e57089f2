"""The manual's tables of real processes: where each stands, and what measures it."""
import json
import re
import shutil
from pathlib import Path
from typing import Callable, NamedTuple, Optional

ROOT = Path(__file__).resolve().parents[1]

FAULTS = {
    "crash": "the primary's process crashes",
    "etcd": "the same in etcd",
    "valkey": "the same in Valkey with Sentinel",
    "lost": "the primary's host is lost",
    "lost-leaders": "that host also led the coordinators and etcd",
    "hung-primary": "the primary's disk hangs",
    "slow": "a backup runs for a tenth of the time: until no write waits for it",
}


class Table(NamedTuple):
    page: str
    # BUILD, VALKEY and SCRATCH are replaced.
    commands: list[str]
    # Takes the commands' output and SCRATCH. None: the commands write the page themselves.
    text_of: Optional[Callable[[str, Path], str]] = None


def markdown(head: list[str], rows: list[list[str]]) -> str:
    if not rows:
        raise ValueError("the command printed no figures")
    lines = [f"| {' | '.join(row)} |" for row in (head, *rows)]
    return "\n".join([lines[0], "|---" * len(head) + "|", *lines[1:]])


def failover(output: str, _: Path) -> str:
    pauses = dict(re.findall(r"^\| ([\w-]+) \| ([\d.]+) \|", output, re.MULTILINE))
    return markdown(["fault", "writes pause for"],
                    [[text, f"{float(pauses[name]):.2g} s"] for name, text in FAULTS.items()])


def value_sizes(_: str, scratch: Path) -> str:
    rows = []
    for file in sorted(scratch.glob("values-m1/*.json"), key=lambda file: int(file.stem)):
        phase = json.loads(file.read_text())["phases"][-1]
        rows.append([f"{int(file.stem):,}", f"{phase['operations_per_second']:,.0f}",
                     f"{phase['kinds']['UPDATE']['p99_us'] / 1000:.3g}"])
    shutil.copy(scratch / "values-m1/throughput.svg", ROOT / "docs/plots/values.svg")
    return markdown(["bytes of a value", "puts/s", "p99, ms"], rows)


def disks(output: str, _: Path) -> str:
    return markdown(["puts in flight", "bytes written to the disk per byte of log"],
                    [list(row) for row in re.findall(r"(\d+) in flight +([\d.]+)", output)])


def full_pools(output: str, _: Path) -> str:
    rows: dict[str, list[str]] = {}
    for live, rate, amplification, p99 in re.findall(
            r"^\w+ +(\d+ %) +(\S+) +(\S+) +(\S+)$", output, re.MULTILINE):
        rows.setdefault(live, [live]).extend([amplification, rate, p99])
    return markdown(["live data", "uniform: amplification", "throughput", "p99",
                     "skewed: amplification", "throughput", "p99"], list(rows.values()))


def as_printed(output: str, _: Path) -> str:
    return output.strip()


def as_list(output: str, _: Path) -> str:
    return "\n".join(f"- {' '.join(line.split())}" for line in output.splitlines() if line.strip())


PERFORMANCE, REPLICATION = "docs/performance.md", "docs/replication.md"
TABLES = {
    "deployed": Table(PERFORMANCE, [
        "bench/deployed/run.py BUILD --write --time-limit 360 --valkey VALKEY"]),
    "threads": Table(PERFORMANCE, ["bench/threads.sh VALKEY --write --percent 20 BUILD"]),
    "confirmed": Table(PERFORMANCE, ["bench/cpu.sh VALKEY --write --percent 20 BUILD"]),
    "ycsb": Table(PERFORMANCE, ["bench/ycsb.sh VALKEY --write --percent 20 BUILD"]),
    "failover": Table(PERFORMANCE, [
        f"bench/failover.sh BUILD --rounds 3 --peer VALKEY {' '.join(FAULTS)}"], failover),
    "values": Table(PERFORMANCE, [
        "bench/sweep.sh --whale BUILD/tools/whale --series values-m1 --repetitions 3 "
        "--out SCRATCH"], value_sizes),
    "disks": Table(PERFORMANCE, ["bench/disk.sh BUILD 1 written"], disks),
    "full-pools": Table(PERFORMANCE, ["bench/cleaning.sh BUILD 768 3 50 70 90"], full_pools),
    "volumes": Table(PERFORMANCE, ["bench/volume.sh BUILD --write"]),
    "nbd": Table(PERFORMANCE, ["bench/nbd.sh --write --percent 60 BUILD"]),
    "mirror": Table(PERFORMANCE, ["bench/mirror.sh --write BUILD"]),
    "vm-checkpoints": Table(PERFORMANCE, ["bench/vm_checkpoints.py BUILD --write"]),
    "operations": Table(PERFORMANCE, [
        "bench/rolling_restart.sh BUILD", "bench/split.sh BUILD 1000000:1",
        "bench/restart.sh BUILD 768", "bench/tls.sh BUILD",
        "tests/idle_cpu.sh BUILD/tools/whale"], as_list),
    "sizes": Table(PERFORMANCE, ["bench/scale.py BUILD --write"]),
    "real": Table(REPLICATION, ["bench/replication/figures.sh --real BUILD"]),
    "links": Table(REPLICATION, [
        "bench/links.sh BUILD sizes --mbit 40 --seconds 4 --valkey VALKEY --plot docs/plots"],
        as_printed),
    "link-cases": Table(REPLICATION, [
        "bench/links.sh BUILD reads batch mixed refill slow --replicas 3"], as_list),
}
