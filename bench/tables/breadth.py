"""Each feature through each interface, with a small and a large input, beside Valkey."""
import time
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import Callable, Iterable, Iterator, Optional, Sequence

from breadth.commands import COMMAND_LINE, ValkeyCommands, WhaleCommands
from breadth.contents import Contents, State
from breadth.drivers import ASYNCIO, CPP, GATEWAY, JAVA, PYTHON, Input, RunJob, start_driver
from publishing.lab import Lab
from publishing.rows import Median, Ratio, Row, Saved
from publishing.stores import POOL_MIB, Conditions, Whale, valkey

TURNS = 9
JAVA_WARM_UP_SECONDS = 0.7  # for each row and store; the other interfaces get one turn
CONDITIONS = Conditions(on_disk=True, tls=False)
RATIO = "Whale to Valkey"
SDKS = (CPP, PYTHON, ASYNCIO, JAVA)
CLIENTS = (*SDKS, GATEWAY)
SDKS_BUT_JAVA = (CPP, PYTHON, ASYNCIO)
ABSENT, VALUES = State.ABSENT, State.VALUES
LARGE = 64 << 10


@dataclass(frozen=True)
class Feature:
    title: str
    job: str  # its name in the drivers
    interfaces: Sequence[str]
    inputs: Sequence[Optional[Input]]  # the small one and the large one
    before: State = VALUES
    after: Optional[State] = None  # None: the job only reads


# The counts give turns of some tens of milliseconds.
WRITES = Input(60), Input(30, LARGE)
READS = Input(100, passes=10), Input(30, LARGE, passes=15)
BULK_WRITES = Input(400, batch=10), Input(5000, batch=1000)
BULK_READS = Input(1000, batch=10, passes=4), Input(5000, batch=1000, passes=4)
WALKS = Input(1000, batch=1000, passes=20), Input(100_000, batch=100_000)
COMMANDS = Input(2), Input(2, 1 << 20)
FILES = Input(1000, batch=1000), Input(50_000, batch=50_000)
JSON_FILES = FILES[0], Input(300, LARGE, batch=300)
ONLY_GATEWAY, ONLY_COMMANDS = (GATEWAY,), (COMMAND_LINE,)

# Each section has new stores, and runs its small inputs first. An index that has grown slows
# the later walks, and a primary that has served a scan keeps its keys sorted from then on.
SECTIONS = {
    "breadth-single": (
        Feature("put", "put", CLIENTS, WRITES, ABSENT, VALUES),
        Feature("get", "get", CLIENTS, READS),
        Feature("head of a value", "head", CLIENTS, READS),
        Feature("delete", "delete", CLIENTS, WRITES, VALUES, ABSENT),
        Feature("set a TTL", "set_ttl", CLIENTS, WRITES, VALUES, State.EXPIRING),
        Feature("increment", "increment", CLIENTS, [Input(60, 0)], ABSENT, State.COUNTED),
        Feature("take and release a lock", "lock", CLIENTS, [Input(30, 0)], ABSENT, ABSENT)),
    "breadth-many": (
        Feature("get many", "get_many", CLIENTS, BULK_READS),
        Feature("put many", "put_many", CLIENTS, BULK_WRITES, ABSENT, VALUES),
        Feature("delete many", "delete_many", CLIENTS, BULK_WRITES, VALUES, ABSENT),
        Feature("transaction", "transaction", (*SDKS_BUT_JAVA, GATEWAY), BULK_WRITES, VALUES,
                State.EXTENDED),
        Feature("write and watch", "watch", SDKS_BUT_JAVA, BULK_WRITES, ABSENT, VALUES)),
    "breadth-redis": (
        Feature("pipelined `MSET`", "pipelined_mset", ONLY_GATEWAY,
                (Input(3200, batch=160), Input(10_000, batch=10_000)), ABSENT, VALUES),
        Feature("pipelined `HINCRBY`", "hincrby", ONLY_GATEWAY,
                (Input(1000, batch=100, fields=20), Input(200, batch=100, fields=700)),
                State.HASHES, State.FIELD_COUNTED),
        Feature("script with undeclared keys", "script", ONLY_GATEWAY,
                (Input(500, batch=10), Input(500, batch=500)))),
    "breadth-listings": (
        Feature("`SCAN` with `TYPE`", "scan_type", ONLY_GATEWAY,
                (WALKS[0], Input(1000, 16 << 10, batch=1000, passes=5))),
        Feature("list keys", "listing", (*SDKS_BUT_JAVA, GATEWAY), WALKS),
        Feature("list keys", "listing", ONLY_COMMANDS, [replace(one, passes=1) for one in WALKS]),
        Feature("`KEYS`", "keys", ONLY_GATEWAY, WALKS),
        # It runs last, and first deletes the keys of the row above.
        Feature("list keys after deleting 100,000", "listing", ONLY_GATEWAY, (None, WALKS[0]))),
    "breadth-scans": (
        Feature("ordered scan", "scan", SDKS, BULK_READS, State.INDEXED),
        Feature("ordered scan", "scan", ONLY_COMMANDS, FILES, State.INDEXED)),
    "breadth-commands": (
        Feature("`whale put`", "put", ONLY_COMMANDS, COMMANDS, ABSENT, VALUES),
        Feature("`whale get`", "get", ONLY_COMMANDS, COMMANDS),
        Feature("`whale lock`", "lock", ONLY_COMMANDS, [Input(2, 0)], ABSENT, ABSENT),
        Feature("`whale watch`", "catch_up", ONLY_COMMANDS,
                (FILES[0], Input(20_000, batch=20_000)), ABSENT, VALUES),
        Feature("`whale dump` of JSON", "dump_json", ONLY_COMMANDS, JSON_FILES),
        Feature("`whale load` of JSON", "load_json", ONLY_COMMANDS, JSON_FILES, ABSENT, VALUES),
        Feature("`whale dump` of TSV", "dump_tsv", ONLY_COMMANDS, FILES),
        Feature("`whale backup`", "backup", ONLY_COMMANDS, FILES),
        Feature("`whale restore`", "restore", ONLY_COMMANDS, FILES, VALUES, VALUES),
        Feature("`whale load` of TSV", "load_tsv", ONLY_COMMANDS, FILES, ABSENT, VALUES),
        Feature("`whale delete --prefix`", "delete_prefix", ONLY_COMMANDS, FILES, VALUES, ABSENT))}
PAGES = {"breadth": "docs/benchmarks.md"}


def label_of(data: Input) -> str:
    """Describes one call."""
    if data.fields:
        return f"{data.batch:,} hashes of {data.fields} fields"
    size = data.value_bytes
    unit, shift = ("B", 0) if size % 1024 else ("MiB", 20) if size >> 20 else ("KiB", 10)
    keys = f"{data.batch:,} keys" if data.batch > 1 else "1 key"
    return f"{keys} of {size >> shift:,} {unit}" if size else keys


def tiny(data: Input) -> Input:
    batch = min(data.batch, 10)
    return replace(data, keys=batch if data.batch == data.keys else 2 * batch, batch=batch,
                   passes=1)


def keys_per_second(feature: Feature, data: Input, contents: Contents, run_job: RunJob) -> float:
    assert data.passes == 1 or feature.after is None
    contents.prepare(feature.before, data)
    seconds = run_job(feature.job, data)
    if feature.after is not None:
        contents.check(feature.after, data)
    return data.passes * data.keys / seconds


def warm_up(lab: Lab, java_turns: Iterable[Callable[[], float]]) -> None:
    for turn in java_turns:
        end = time.monotonic() + lab.size(JAVA_WARM_UP_SECONDS, 0)
        while time.monotonic() < end:
            turn()


def compare(lab: Lab, marker: str, labels: dict[str, str],
            turns: dict[str, Callable[[], float]]) -> Row:
    title = ", ".join(labels.values())
    if labels["interface"] == JAVA:
        warm_up(lab, turns.values())
    rates = lab.alternate(title, turns, TURNS, warm_up=not lab.quick)
    return Row(labels, {**{f"{name}, keys/s": Median(own) for name, own in rates.items()},
                        RATIO: Ratio(rates["Whale"], rates["Valkey"], title)}, marker)


def section(lab: Lab, marker: str, features: Sequence[Feature]) -> list[Row]:
    # One connection keeps no I/O thread of Valkey busy, so it runs without them.
    whale, other = Whale(lab, CONDITIONS, pool_mib=lab.size(POOL_MIB, 96)), valkey(lab, CONDITIONS)
    gateway = whale.gateway("--allow-flush")
    ours, theirs = Contents(lab, gateway), Contents(lab, other)

    @cache
    def drivers(interface: str) -> tuple[RunJob, RunJob]:
        if interface == COMMAND_LINE:
            return WhaleCommands(lab, ours, whale), ValkeyCommands(lab, theirs)
        return (start_driver(lab, interface, gateway if interface == GATEWAY else whale),
                start_driver(lab, interface, other))

    def measure(feature: Feature, data: Input, interface: str) -> Row:
        turn = partial(keys_per_second, feature, lab.size(data, tiny(data)))
        run_ours, run_theirs = drivers(interface)
        return compare(
            lab, marker, {"feature": feature.title, "one call": label_of(data),
                          "interface": interface},
            {"Whale": partial(turn, ours, run_ours), "Valkey": partial(turn, theirs, run_theirs)})

    done = {(number, size): [measure(feature, data, interface) for interface in feature.interfaces]
            for size in (0, 1) for number, feature in enumerate(features)
            for data in feature.inputs[size:size + 1] if data}
    for store in whale, gateway, other:
        store.check()
    return [row for place in sorted(done) for row in done[place]]


def rows(lab: Lab) -> Iterator[Row]:
    for marker, features in SECTIONS.items():
        with lab.scope():
            measured = section(lab, marker, features)
        yield from measured


def worst_cases(saved: list[Saved]) -> Iterator[Saved]:
    """Yields the row with the lowest ratio of each feature, beginning with the lowest of all."""
    cases: dict[str, list[Saved]] = {}
    for row in sorted((row for row in saved if row["marker"] in SECTIONS),
                      key=lambda row: float(row["figures"][RATIO]["value"])):
        cases.setdefault(row["labels"]["feature"], []).append(row)
    for own in cases.values():
        lost = sum("lost" in row["figures"][RATIO] for row in own)
        yield {"labels": own[0]["labels"], "figures": {
            RATIO: own[0]["figures"][RATIO], "cases lost": {"note": f"{lost} of {len(own)}"}}}


VIEWS = {"breadth": worst_cases}
