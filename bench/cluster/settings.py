"""Evaluates Whale on real hosts, and writes DIR/report.html. It begins with a verdict: has Whale
the throughput of chain replication at a lower latency? After `whale doctor`, it runs:

  persist      durable remote writes between each pair of servers (on verbs)
  verify       linearizability and lost writes; pull a cable meanwhile if you like
  ycsb         workloads A to F from all client hosts, and A under rising load
  replication  Whale and eight other methods, with small and large values, in alternating runs

It starts a temporary cluster, and touches no other. Without --tls, use a trusted network.
Each host needs Whale and `sh`. This machine needs gnuplot, and must reach the first client host's
address. Exit code 0: all steps ran, whatever the verdict on speed is; 1: a step failed, or
`verify` is undecided; 2: could not start."""
import argparse
import os
import shlex
from pathlib import Path

from remote import SSH, Failure, host_list

STEPS = ["persist", "verify", "ycsb", "replication"]
BUILT_IN = {"whale": "tools", "whale_replication": "bench/replication"}


def count(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def counts(text: str) -> list[int]:
    return [count(word) for word in text.split(",")]


def positive(text: str) -> float:
    if not 0 < float(text) <= 3600:
        raise ValueError(text)
    return float(text)


def words(text: str) -> list[str]:
    return text.split(",")


def add_shared_flags(parser: argparse.ArgumentParser) -> None:
    """Those that here.sh has, too."""
    add = parser.add_argument
    add("--out", type=Path, required=True, metavar="DIR", help="a new or empty directory")
    add("--report-only", action="store_true", help="draw the report again from DIR/results.json")
    add("--json", action="store_true", help="print DIR/results.json instead of the report's path")
    add("--bin", type=Path, metavar="DIR",
        help="has whale and whale_replication, or is a build (default: of this installation)")


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="cluster.sh", usage="%(prog)s SERVERS --clients HOSTS --out DIR [FLAG...]",
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("servers", nargs="?", type=host_list, metavar="SERVERS",
        help="2 to 7 hosts with commas, one for each replica; the verdict is clearest from 5 on. "
        "A host is [USER@]NAME, or NAME=ADDRESS if the others reach it at another address")
    add("--clients", type=host_list, metavar="HOSTS",
        help="the first also runs the coordinator (default: the first server)")
    add("--steps", type=words, default=STEPS, help="only these, with commas")
    add_shared_flags(parser)

    add = parser.add_argument_group("hosts").add_argument
    add("--launch", default=SSH, metavar="COMMAND",
        help="runs its arguments on {host} (default: %(default)s)")
    add("--remote-bin", metavar="DIR", help="has the programs on the hosts (default: as here)")
    add("--fabric", choices=["tcp", "verbs"], default="tcp", help="(default: tcp)")
    add("--verbs", default="", metavar="SETTINGS", help="as for whale serve")
    add("--tls", metavar="DIR",
        help="has ca.pem, cert.pem and key.pem of make_access.sh, here and on all hosts. Tokens "
        "are made for the run. The step persist, which moves no data of a cluster, has no TLS")
    add("--link-gbit", type=positive, metavar="GBIT",
        help="rate of the first server's link (default: what its NIC reports)")
    add("--memory", type=words, default=[], metavar="PATHS",
        help="a directory on fs-dax, or a device-dax that is all zeros and is left so; "
        "one path, or one for each server")
    add("--dir", default="/dev/shm", help="for the pools without --memory (default: %(default)s)")
    add("--port", type=count, default=7500,
        help="the first of 2 + SERVERS * (1 + WORKERS) ports; `replication` takes any free ones "
        "(default: %(default)s)")
    for command in ("serve", "coordinator"):
        add(f"--{command}-flags", type=shlex.split, default=[], metavar="'FLAGS'",
            help=f"more for whale {command}")

    sizes = parser.add_argument_group("sizes")
    add = sizes.add_argument
    for name, default, text in (
            ("workers", "1", "of each server host; the cluster has one on a device-dax"),
            ("processes", "2", "of YCSB on each client host"),
            ("records", "100000", "of YCSB, with 1,000 bytes each"),
            ("seconds", "10", "of each YCSB run"),
            ("verify-seconds", "60", "of the checked load"),
            ("runs", "3", "of each case of `replication`; a verdict needs 3"),
            ("timeout", "10", "seconds for one operation")):
        add(f"--{name}", type=count, default=default, help=f"{text} (default: {default})")
    length = sizes.add_mutually_exclusive_group().add_argument
    length("--run-seconds", type=positive, default=2, metavar="SECONDS",
           help="of each run of `replication` (default: %(default)s)")
    length("--operations", type=count,
           help="instead, so many with small values, and a twentieth with large ones")
    add("--depths", type=counts, default="1,4,16,64",
        help="operations in flight, per process or worker; for `replication`, 1 is a single "
        "client (default: %(default)s)")
    add("--pool-bytes", default="1GiB", help="of each worker (default: %(default)s)")
    return parser


def parse() -> argparse.Namespace:
    parser = make_parser()
    flags = parser.parse_args()
    if flags.report_only:
        return flags
    if not 2 <= len(flags.servers or []) <= 7:
        parser.error("name 2 to 7 servers, with commas")
    if set(flags.steps) - set(STEPS):
        parser.error(f"--steps takes {','.join(STEPS)}")
    if "{host}" not in flags.launch:
        parser.error("--launch must contain {host}, as in 'ssh {host}'")
    if len(flags.memory) == 1:
        flags.memory *= len(flags.servers)
    if len(flags.memory) not in (0, len(flags.servers)):
        parser.error("--memory takes one path, or one for each server")
    if not all(map(os.path.isabs, [flags.dir, flags.remote_bin or "/", flags.tls or "/",
                                   *flags.memory])):
        parser.error("--dir, --memory, --remote-bin and --tls take absolute paths")
    if flags.fabric != "verbs" and (flags.verbs or flags.steps == ["persist"]):
        parser.error("--verbs and the step persist need --fabric verbs")
    flags.clients = flags.clients or flags.servers[:1]
    return flags


def find_program(flags: argparse.Namespace, name: str) -> str:
    root = Path(__file__).resolve().parents[2]  # the source, or PREFIX/share/whale
    is_source = (root / "CMakeLists.txt").exists()
    directory = flags.bin or (root / "build/release" if is_source else root / "../../bin")
    for path in (directory / name, directory / BUILT_IN.get(name, "bench") / name):
        if path.is_file():
            return os.path.abspath(path)
    raise Failure(f"{os.path.abspath(directory)} has no {name}; build it with `cmake --build "
                  f"build/release --target {name}`, or name its directory with --bin")
