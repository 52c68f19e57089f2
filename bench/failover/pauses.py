"""For how long writes pause after a fault, with default flags.

Three servers run on this machine, over TCP. Clients write through a Redis gateway. The
pause is the longest time between two acknowledgements of one key. Each round has a new
cluster, and checks that no acknowledged write is lost and no read goes back.

  crash         SIGKILL of the primary
  lost          the primary's host is lost: it stops, and its sockets drop every packet
  lost-leaders  that host also led the coordinators and etcd
  stop          SIGSTOP of the primary: its kernel still replies, so --lease decides
  hung-backup   a backup's disk hangs
  hung-primary  the primary's disk hangs
  slow          a backup runs for 10 ms of every 100; the time until no write waits for it
  busy          no fault, but busy loops: nobody may be excluded, and no get may fail
  etcd          SIGKILL of the leader of three members of etcd
  valkey        SIGKILL of a primary with two replicas and three Sentinels
"""
import argparse
import shutil
import signal
import statistics
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Callable

from other_stores import MEMBERS, Etcd, EtcdStore, Processes, Sentinels
from support.cluster import SERVERS, reserve_ports, wait_for
from support.faults import FaultyCluster, lose_host
from support.rising_keys import RespStore, RisingKeys, Store

# Also long enough for the servers to learn their usual figures.
WARM_UP_SECONDS = 3.0
MAX_SLOW_SECONDS = 60


def sum_of_metric(cluster: FaultyCluster, name: str, label: str = "") -> float:
    return sum(float(line.split()[-1]) for server in SERVERS
               for line in cluster.metrics(server).splitlines()
               if line.startswith(name) and label in line)


class Round:
    """Each method runs one fault, and returns the pause in seconds."""

    def __init__(self, flags: argparse.Namespace, stack: ExitStack, port: int,
                 number: int) -> None:
        self.flags = flags
        self.stack = stack
        self.port = port
        self.number = number
        self.directory = Path(stack.enter_context(
            tempfile.TemporaryDirectory(prefix="whale-failover.", dir=flags.dir)))
        self.whale = str(Path(flags.build).resolve() / "tools/whale")
        self.others = stack.enter_context(Processes(self.directory))
        self.problems: list[str] = []

    def new_cluster(self) -> FaultyCluster:
        cluster = FaultyCluster(self.whale, self.directory, self.port)
        self.stack.enter_context(cluster)
        if self.flags.fabric == "tcp":
            cluster.use_tcp()
        return cluster

    def start_load(self, open_store: Callable[[], Store]) -> RisingKeys:
        load = self.stack.enter_context(RisingKeys([open_store], keys=2))
        load.wait_for_writes()
        time.sleep(WARM_UP_SECONDS + 0.17 * self.number)  # in another phase of the timers
        return load

    def load_whale(self, cluster: FaultyCluster) -> RisingKeys:
        cluster.wait_until_served_by(*SERVERS)
        cluster.start_gateway(self.port + 1)
        return self.start_load(lambda: RespStore(lambda: self.port + 1))

    def pause_after(self, load: RisingKeys, fault: Callable[[], object]) -> float:
        since = time.monotonic()
        fault()
        load.wait_for_writes(50)
        pause = load.longest_pause(since)
        self.problems = load.finish()
        return pause

    def hit(self, fault: Callable[[FaultyCluster, int], object], position: int = 0,
            disks: bool = False) -> float:
        cluster = self.new_cluster()
        if disks:
            cluster.use_disks()
        cluster.start()
        load = self.load_whale(cluster)
        victim = cluster.members()[position]
        return self.pause_after(load, lambda: fault(cluster, victim))

    def lost_leaders(self) -> float:
        etcd = Etcd(self.others, self.port + 20)
        cluster = self.new_cluster()
        ports = [self.port + 30 + i for i in MEMBERS]
        cluster.address = ",".join(f"127.0.0.1:{port}" for port in ports)
        for i, port in enumerate(ports):  # the first one leads
            self.others.start(f"coordinator{i}", self.whale, "coordinator", "--port", port,
                              "--store", "etcd:" + ",".join(etcd.urls), "--shards", 1)
            wait_for("a leader", cluster.status)
        cluster.start(*SERVERS)
        load = self.load_whale(cluster)
        victims = [cluster.processes[cluster.members()[0]], self.others.running["coordinator0"],
                   self.others.running[f"etcd{etcd.leader()}"]]

        def lose_all() -> None:
            for victim in victims:
                victim.send_signal(signal.SIGSTOP)
            for victim in victims:
                lose_host(victim.pid)
        return self.pause_after(load, lose_all)

    def slow(self) -> float:
        cluster = self.new_cluster()
        cluster.start()
        load = self.load_whale(cluster)
        victim = cluster.processes[cluster.members()[1]]
        begin = held_at = time.monotonic()
        while time.monotonic() - held_at < 0.5:
            if held_at - begin > MAX_SLOW_SECONDS:
                return float("inf")
            stopped_at = time.monotonic()
            victim.send_signal(signal.SIGSTOP)
            time.sleep(0.09)
            if load.longest_pause(stopped_at) > 0.07:
                held_at = time.monotonic()
            victim.send_signal(signal.SIGCONT)
            time.sleep(0.01)
        self.problems = load.finish()
        return held_at - begin

    def busy(self) -> float:
        cluster = self.new_cluster()
        cluster.start()
        load = self.load_whale(cluster)
        epoch = cluster.status()["shards"][0]["epoch"]

        def compete() -> None:
            for i in range(self.flags.loops):
                self.others.start(f"loop{i}", "sh", "-c", "while :; do :; done")
            time.sleep(self.flags.seconds)
        pause = self.pause_after(load, compete)
        if cluster.status()["shards"][0]["epoch"] != epoch:
            self.problems.append("the configuration has changed")
        if load.failed_reads:
            self.problems.append(f"{load.failed_reads} gets have failed")
        waits = sum_of_metric(cluster, "whale_lease_waits_total")
        gets = sum_of_metric(cluster, "whale_requests_total", 'type="get"')
        print(f"busy: {waits:.0f} of {gets:.0f} gets waited for a lease", file=sys.stderr)
        return pause

    def etcd(self) -> float:
        etcd = Etcd(self.others, self.port + 20)
        leader = etcd.leader()
        load = self.start_load(lambda: EtcdStore(etcd.port + (leader + 1) % len(MEMBERS)))
        return self.pause_after(load, self.others.running[f"etcd{leader}"].kill)

    def valkey(self) -> float:
        sentinels = Sentinels(self.others, self.flags.peer, self.port + 20)
        load = self.start_load(lambda: RespStore(sentinels.primary_port))
        return self.pause_after(load, self.others.running["valkey0"].kill)


FAULTS: dict[str, Callable[[Round], float]] = {
    "crash": lambda r: r.hit(lambda c, victim: c.processes[victim].kill()),
    "lost": lambda r: r.hit(lambda c, victim: lose_host(c.processes[victim].pid)),
    "lost-leaders": Round.lost_leaders,
    "stop": lambda r: r.hit(FaultyCluster.pause),
    "hung-backup": lambda r: r.hit(FaultyCluster.hang_disk, position=1, disks=True),
    "hung-primary": lambda r: r.hit(FaultyCluster.hang_disk, disks=True),
    "slow": Round.slow,
    "busy": Round.busy,
    "etcd": Round.etcd,
    "valkey": Round.valkey,
}


def parse_flags() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench/failover.sh", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", help="the build directory")
    parser.add_argument("faults", nargs="*", metavar="FAULT", help="default: all")
    parser.add_argument("--rounds", type=int, default=5, help="of each fault (5)")
    parser.add_argument("--loops", type=int, default=8, help="of `busy` (8)")
    parser.add_argument("--seconds", type=int, default=20, help="of `busy` (20)")
    parser.add_argument("--fabric", choices=("tcp", "shm"), default="tcp")
    parser.add_argument("--peer", default="valkey-server", help="or redis-server, or a path")
    parser.add_argument("--dir", default="/var/tmp", help="on a disk (/var/tmp)")
    flags = parser.parse_intermixed_args()
    if unknown := set(flags.faults) - set(FAULTS):
        parser.error(f"no fault is called {unknown.pop()}; there are {', '.join(FAULTS)}")
    if flags.rounds < 1:
        parser.error("--rounds must be at least 1")
    if not (Path(flags.build) / "tools/whale").exists():
        parser.error(f"{flags.build} has no tools/whale; build it first")
    return flags


def measure(flags: argparse.Namespace, fault: str, port: int) -> bool:
    """Prints a row. Returns False if Whale was wrong, or a fault that was named did not run."""
    needed = {"lost-leaders": "etcd", "etcd": "etcd", "valkey": flags.peer}.get(fault)
    if needed is not None and shutil.which(needed) is None:
        print(f"| {fault} | not measured: {needed} is not installed | | | |")
        return not flags.faults
    pauses, problems = [], []
    for number in range(flags.rounds):
        with ExitStack() as stack:
            one = Round(flags, stack, port, number)
            pauses.append(FAULTS[fault](one))
            problems += one.problems
    print(f"| {fault} | {statistics.median(pauses):.3f} | {min(pauses):.3f} | {max(pauses):.3f} "
          f"| {problems[0] if problems else 'none'} |", flush=True)
    return not problems or fault in ("etcd", "valkey")


def main() -> int:
    flags = parse_flags()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))
    port = reserve_ports()
    print("| fault | median pause, s | min | max | wrong reads |\n|---|---|---|---|---|")
    results = [measure(flags, fault, port) for fault in flags.faults or FAULTS]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
