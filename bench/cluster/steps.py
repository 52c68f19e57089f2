"""The measurements. Each appends to `found` as it goes, so a failure keeps the earlier ones."""
import itertools
import json
from typing import Any, Callable

from remote import Failure
from testbed import Testbed, json_of, note

SMALL_VALUES = ["--workload", "a", "--value-bytes", 0]
LARGE_VALUES = ["--shards", 1, "--workload", "w", "--value-bytes", 65536, "--keys", 8,
                "--one-primary", "--window-bytes", 4 << 20]


def follow(text: Callable[[], str]) -> Callable[[], None]:
    """Returns a function that shows the new lines of `text` as progress."""
    shown = 0

    def show() -> None:
        nonlocal shown
        for line in text().split("\n")[shown:-1]:
            note(f"  {line}")
            shown += 1
    return show


def persist(bed: Testbed, found: list[Any]) -> None:
    command = [bed.whale, "bench", "persist", *bed.verbs]
    port = bed.flags.port + 1
    for writer, owner in itertools.combinations(bed.flags.servers, 2):
        pair = f"{writer.name} to {owner.name}"
        note(f"  {pair}")
        with bed.start("persist", owner, *command, "--listen", owner.listener().at(port)) as end:
            end.await_output("listening at")
            job = bed.start("persist", writer, *command, "--connect", owner.at(port), "--json",
                            "--operations", max(bed.flags.operations // 100, 5))
            job.finish()
        found.append({"pair": pair, **json_of(job)})


def verify(bed: Testbed, found: list[Any]) -> None:
    job = bed.start("verify", bed.flags.clients[0], bed.whale, "bench", "verify", "--json",
                    "--seconds", bed.flags.verify_seconds, *bed.connection, *bed.verbs)
    job.finish(codes=(0, 1, 3), meanwhile=follow(job.errors))
    result = json_of(job)
    found.append(result)
    if result["verdict"] != "passed":
        reasons = result["problems"] + result["undecided_because"]
        raise Failure(f"{result['verdict']}: {reasons[0]}")


def ycsb(bed: Testbed, found: list[Any]) -> None:
    flags = bed.flags

    def run(*words: object) -> Any:
        job = bed.start(
            "ycsb", None, bed.here["whale"], "bench", "ycsb", "--json-only", *bed.connection,
            *bed.verbs, "--hosts", ",".join(host.name for host in flags.clients),
            "--launch", flags.launch, "--program", bed.whale, "--processes", flags.processes,
            "--records", flags.records, "--give-up-after", f"{3 * flags.timeout}s", *words,
            cleans_up=True)
        job.finish(meanwhile=follow(job.errors))
        return json_of(job)

    bed.await_replicas()  # `verify` may have left one out
    deepest = max(flags.depths)
    run("--phase", "load", "--pipeline", deepest)
    # D and E come last, because they add records: at most as many as there are.
    for workload, depth in [*(("a", depth) for depth in sorted(flags.depths)),
                            *((letter, deepest) for letter in "bcfde")]:
        note(f"  workload {workload.upper()}, {depth} in flight per process")
        operations = 20 * flags.records if workload in "de" else 0
        found.append(run("--phase", "run", "--workload", workload, "--pipeline", depth,
                         "-p", f"operationcount={operations}", "-p", "dataintegrity=true",
                         "-p", f"maxexecutiontime={flags.seconds}"))


def replication(bed: Testbed, found: list[Any]) -> None:
    flags = bed.flags
    path = flags.out / "logs" / "replication.json"
    memory = ["--memory", ",".join(flags.memory)] if flags.memory else []
    for title, workers, operations, words in (
            ("YCSB A, small values", flags.workers, flags.operations, SMALL_VALUES),
            ("Puts of 64 KiB, one primary", 1, flags.operations // 20 + 1, LARGE_VALUES)):
        note(f"  {title}")
        path.write_text("[]")
        job = bed.start(
            "replication", None, bed.here["whale_replication"], "--on", flags.fabric, *bed.verbs,
            "--hosts", ",".join(map(str, flags.servers)), "--client-host", flags.clients[0],
            "--launch", flags.launch, "--program", bed.there["whale_replication"], *memory,
            "--workers", workers, "--operations", operations, "--json", path, *words,
            "--clients", ",".join(str(depth * workers) for depth in sorted(flags.depths)),
            cleans_up=True)
        try:
            job.finish(meanwhile=follow(job.output))
        finally:
            skipped = {line.partition(":")[0]: line for line in job.errors().splitlines()
                       if line.startswith("skipped")}
            found.append({"title": title, "skipped": list(skipped.values()),
                          "cases": json.loads(path.read_text() or "[]")})
        for line in skipped.values():
            note(f"  {line}")
