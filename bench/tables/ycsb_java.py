"""The Java YCSB of $YCSB_HOME, by Whale's binding and by its own for Valkey."""
import re
import time
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Iterator

from publishing.lab import Lab, say
from publishing.rows import Median, Ratio, Row
from publishing.stores import Conditions, Whale, valkey
from support.cluster import ROOT
from support.java import jar_of, javac, successes, ycsb_with_binding
from support.processes import Failure

PAGES = {"ycsb_java": "docs/benchmarks.md"}
NEEDS_VARIABLE = "YCSB_HOME"
RECORDS, THREADS = 50_000, 16
LARGE_RECORDS, LARGE_FIELD_BYTES = 1000, 6400  # YCSB's records have ten fields
# Valkey's binding has a connection for each thread.
CLIENTS = {"one client": 1, f"{THREADS} clients": THREADS}
TURNS, TURN_SECONDS, WARM_UP_SECONDS = 12, 0.5, 15
WHALE_BINDING, REDIS_BINDING = "whale.ycsb.WhaleDB", "site.ycsb.db.RedisClient"
# A workload, and `writeallfields`, which changes nothing without updates. D and E add records,
# and from E on Whale keeps its keys sorted, so they are last.
CASES = (("a", False), ("a", True), ("b", False), ("b", True), ("f", False), ("f", True),
         ("c", False), ("d", False), ("e", False))


class Jvm:
    """Runs YCSB again and again, so that its compiled code stays."""

    def __init__(self, lab: Lab, home: Path, binding: str) -> None:
        self.home, self.processes = home, lab.processes()
        self.process = self.processes.launch(
            "ycsb", "java", "-Xms512m", "-XX:+AlwaysPreTouch",
            "-cp", f"{home}/classes:{home}/lib/*:{home}/{binding}-binding/lib/*",
            "YcsbTurns", piped=True)

    def summary(self, phase: str, workload: str, properties: dict[str, object]) -> str:
        assert self.process.stdin and self.process.stdout
        words = [phase, "-P", f"{self.home}/workloads/workload{workload}",
                 *(f"-p\t{name}={value}" for name, value in properties.items())]
        self.process.stdin.write("\t".join(words).encode() + b"\n")
        self.process.stdin.flush()
        text = ""
        while (line := self.process.stdout.readline().decode()) != "END\n":
            if not line:
                raise Failure(f"YCSB has exited: {self.processes.log('ycsb')[-2000:]}")
            text += line
        return text


@dataclass
class Data:
    """The records of a store, to which each of its contenders adds."""
    records: int


class Contender:
    """A JVM with its way to reach a store, and YCSB's properties for it."""

    def __init__(self, jvm: Jvm, data: Data, properties: dict[str, object]) -> None:
        self.jvm, self.data = jvm, data
        self.properties: dict[str, object] = {
            **properties, "db": "KeptBinding", "threadcount": THREADS}

    def load(self) -> None:
        records = self.data.records
        summary = self.jvm.summary("-load", "a", {**self.properties, "recordcount": records})
        if successes(summary) != {"INSERT": records}:
            raise Failure(f"YCSB has not loaded all records: {summary[-2000:]}")

    def rate(self, workload: str, all_fields: bool, operations: int) -> float:
        summary = self.jvm.summary("-t", workload, {
            **self.properties, "recordcount": self.data.records, "operationcount": operations,
            "writeallfields": str(all_fields).lower()})
        counts = successes(summary)
        # A thread that cannot connect ends without a result. Each operation of F has one read.
        if (counts["READ"] if workload == "f" else sum(counts.values())) != operations:
            raise Failure(f"YCSB has not run all operations: {summary[-2000:]}")
        self.data.records += counts.get("INSERT", 0)
        return float(re.findall(r"Throughput\(ops/sec\), (\S+)", summary)[0])

    def warm_up(self, cases: tuple[tuple[str, bool], ...], seconds: float) -> None:
        end, operations = time.monotonic() + seconds, 200
        while time.monotonic() < end:
            for case in cases:
                operations = max(200, round(self.rate(*case, operations) / 5))


def compare(lab: Lab, contenders: dict[str, Contender], size: str, workload: str,
            all_fields: bool) -> Row:
    title = workload.upper() + " with `writeallfields=true`" * all_fields + size
    if workload in "de":  # their code has not run yet
        for contender in contenders.values():
            contender.warm_up(((workload, all_fields),), lab.size(WARM_UP_SECONDS / 5, 0))
    turns = {name: lab.timed(partial(contender.rate, workload, all_fields), TURN_SECONDS)
             for name, contender in contenders.items()}
    rates = lab.alternate(title, turns, TURNS)
    return Row({"operations/s": title}, {
        **{f"Whale, {name}": Median(rates[name]) for name in CLIENTS},
        "Valkey": Median(rates["Valkey"]),
        **{f"{name} to Valkey": Ratio(rates[name], rates["Valkey"], f"{title}, {name}")
           for name in CLIENTS}})


def measure(lab: Lab, home: Path, cases: tuple[tuple[str, bool], ...], records: int,
            size: str = "", **properties: object) -> list[Row]:
    conditions, ours = Conditions(tls=False), Data(records)
    # With I/O threads, Valkey 9.1.0 can stop replying to a connection, and YCSB then exits.
    whale, other = Whale(lab, conditions), valkey(lab, conditions)
    contenders = {name: Contender(Jvm(lab, home, "whale"), ours, {
        **properties, "kept.db": WHALE_BINDING, "whale.cluster": whale.cluster.address,
        "whale.timeout": "50s", "whale.clients": clients}) for name, clients in CLIENTS.items()}
    contenders["Valkey"] = Contender(Jvm(lab, home, "redis"), Data(records), {
        **properties, "kept.db": REDIS_BINDING, "redis.host": "127.0.0.1",
        "redis.port": other.endpoint["port"], "redis.timeout": 50_000})
    say("  load and warm-up")
    for name in "one client", "Valkey":
        contenders[name].load()
    for contender in contenders.values():
        contender.warm_up(tuple(case for case in cases if case[0] not in "de"),
                          lab.size(WARM_UP_SECONDS, 0))
    done = {case: compare(lab, contenders, size, *case) for case in cases}
    for store in whale, other:
        store.check()
    return [done[case] for case in sorted(done, key=lambda case: case[::-1])]


def rows(lab: Lab) -> Iterator[Row]:
    home = ycsb_with_binding(lab.directory(), jar_of(lab.whale))
    if not (home / "redis-binding/lib").is_dir():
        raise Failure("YCSB_HOME has no redis-binding/lib; use YCSB's complete release")
    javac(home / "classes", "-cp", f"{home}/lib/*", *ROOT.glob("bench/java/*.java"))
    lab.peers.add("YCSB " + next(home.glob("lib/core-*.jar")).stem.removeprefix("core-"))
    with lab.scope():
        yield from measure(lab, home, CASES, lab.size(RECORDS, 200))
    # Only large values use the metadata multicast and the optimistic commit.
    with lab.scope():
        yield from measure(lab, home, CASES[:2], lab.size(LARGE_RECORDS, 50),
                           ", records of 64 kB", fieldlength=LARGE_FIELD_BYTES)
