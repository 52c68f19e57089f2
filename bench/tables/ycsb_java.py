"""The Java YCSB of $YCSB_HOME, by Whale's binding and by its own for Valkey."""
import re
import time
from functools import partial
from pathlib import Path
from typing import Iterator

from publishing.lab import Lab, say
from publishing.rows import Median, Ratio, Row
from publishing.stores import Conditions, Whale, valkey
from support.cluster import ROOT
from support.java import jar_of, successes, ycsb_with_binding
from support.processes import Failure

PAGES = {"ycsb_java": "docs/evaluation/benchmarks.md"}
NEEDS_VARIABLE = "YCSB_HOME"
RECORDS, THREADS = 50_000, 16
TURNS, TURN_SECONDS, WARM_UP_SECONDS = 12, 0.5, 15
WHALE_BINDING, REDIS_BINDING = "whale.ycsb.WhaleDB", "site.ycsb.db.RedisClient"
# A workload, and `writeallfields`, which changes nothing without updates. D and E add records,
# and from E on Whale keeps its keys sorted, so they are last.
CASES = (("a", False), ("a", True), ("b", False), ("b", True), ("f", False), ("f", True),
         ("c", False), ("d", False), ("e", False))


class Jvm:
    """Runs YCSB again and again, so that its compiled code stays."""

    def __init__(self, lab: Lab, home: Path, binding: str, *flags: str, kept: str = "") -> None:
        self.home, self.processes = home, lab.processes()
        self.process = self.processes.launch(
            "ycsb", "java", "-Xms512m", "-XX:+AlwaysPreTouch", *flags,
            "-cp", f"{home}/lib/*:{home}/{binding}-binding/lib/*",
            ROOT / "bench/java/YcsbTurns.java", *kept.split(), piped=True)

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


class Contender:
    """A store with its records, and YCSB's properties for it."""

    def __init__(self, jvm: Jvm, records: int, properties: dict[str, object]) -> None:
        self.jvm, self.records = jvm, records
        self.properties: dict[str, object] = {**properties, "threadcount": THREADS}
        summary = jvm.summary("-load", "a", {**self.properties, "recordcount": records})
        if successes(summary) != {"INSERT": records}:
            raise Failure(f"YCSB has not loaded all records: {summary[-2000:]}")

    def rate(self, workload: str, all_fields: bool, operations: int) -> float:
        summary = self.jvm.summary("-t", workload, {
            **self.properties, "recordcount": self.records, "operationcount": operations,
            "writeallfields": str(all_fields).lower()})
        counts = successes(summary)
        # A thread that cannot connect ends without a result. Each operation of F has one read.
        if (counts["READ"] if workload == "f" else sum(counts.values())) != operations:
            raise Failure(f"YCSB has not run all operations: {summary[-2000:]}")
        self.records += counts.get("INSERT", 0)
        return float(re.findall(r"Throughput\(ops/sec\), (\S+)", summary)[0])

    def warm_up(self, cases: tuple[tuple[str, bool], ...], seconds: float) -> None:
        end, operations = time.monotonic() + seconds, 200
        while time.monotonic() < end:
            for case in cases:
                operations = max(200, round(self.rate(*case, operations) / 5))


def compare(lab: Lab, contenders: dict[str, Contender], workload: str, all_fields: bool) -> Row:
    title = workload.upper() + " with `writeallfields=true`" * all_fields
    if workload in "de":  # their code has not run yet
        for contender in contenders.values():
            contender.warm_up(((workload, all_fields),), lab.size(WARM_UP_SECONDS / 5, 0))
    turns = {name: lab.timed(partial(contender.rate, workload, all_fields), TURN_SECONDS)
             for name, contender in contenders.items()}
    rates = lab.alternate(title, turns, TURNS)
    return Row({"operations/s": title}, {
        **{name: Median(rates[name]) for name in ("Whale", "Valkey")},
        "Whale to Valkey": Ratio(rates["Whale"], rates["Valkey"], title)})


def rows(lab: Lab) -> Iterator[Row]:
    home = ycsb_with_binding(lab.directory(), jar_of(lab.whale))
    if not (home / "redis-binding/lib").is_dir():
        raise Failure("YCSB_HOME has no redis-binding/lib; use YCSB's complete release")
    lab.peers.add("YCSB " + next(home.glob("lib/core-*.jar")).stem.removeprefix("core-"))
    conditions, records = Conditions(tls=False), lab.size(RECORDS, 200)
    # With I/O threads, Valkey 9.1.0 can stop replying to a connection, and YCSB then exits.
    whale, other = Whale(lab, conditions), valkey(lab, conditions)
    # YCSB's time includes connecting. For Whale that takes several calls to the coordinator,
    # which a run of the usual length would not show. So its client stays open between turns.
    ours = Jvm(lab, home, "whale", f"-Dwhale.cluster={whale.cluster.address}",
               "-Dwhale.timeout=50s", kept=WHALE_BINDING)
    theirs = Jvm(lab, home, "redis")
    say("  load and warm-up")
    contenders = {
        "Whale": Contender(ours, records, {"db": WHALE_BINDING}),
        "Valkey": Contender(theirs, records, {
            "db": REDIS_BINDING, "redis.host": "127.0.0.1", "redis.port": other.endpoint["port"],
            "redis.timeout": 50_000})}
    for contender in contenders.values():
        contender.warm_up(CASES[:-2], lab.size(WARM_UP_SECONDS, 0))
    done = {case: compare(lab, contenders, *case) for case in CASES}
    for store in whale, other:
        store.check()
    yield from (done[case] for case in sorted(done, key=lambda case: case[::-1]))
