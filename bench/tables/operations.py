"""A graceful restart, a split, an idle cluster, and the bytes that a put writes to disk."""
import re
import time
from pathlib import Path
from typing import Callable, Iterator

from publishing.lab import Lab
from publishing.loads import Clients, Shape, ycsb_rate
from publishing.rows import Median, Row
from publishing.stores import Conditions, Whale
from support.cluster import SERVERS
from support.heap_peaks import heap_mib, heap_peaks_mib
from support.processes import Failure, cpu_seconds
from support.rising_keys import RespStore, RisingKeys

PAGES = {"operations": "docs/benchmarks.md"}
TURNS = 3
PLAIN = Conditions(tls=False)


def row(case: str, figure: str, samples: list[float]) -> Row:
    return Row({"case": case, "figure": figure}, {"median": Median(samples)})


def load_keys(lab: Lab, whale: Whale, keys: int) -> None:
    ycsb_rate(lab, whale, "--phase", "load", "--records", keys, "--value-bytes", 100,
              "--pipeline", 128)
    whale.cluster.start_gateway(whale.cluster.port + 1)


def longest_wait_ms(whale: Whale, during: Callable[[], object]) -> float:
    with RisingKeys([lambda: RespStore(lambda: whale.cluster.port + 1)], keys=6) as load:
        load.wait_for_writes()
        since = time.monotonic()
        during()
        load.wait_for_writes(50)
        seconds = load.longest_pause(since)
        if problems := load.finish():
            raise Failure(f"Whale was wrong: {problems[0]}")
    return 1000 * seconds


def restarts(lab: Lab) -> Iterator[Row]:
    whale = Whale(lab, PLAIN)
    load_keys(lab, whale, lab.size(100_000, 100))

    def restart() -> None:
        whale.cluster.stop(server := whale.primaries()[0])
        whale.cluster.start(server)
        whale.cluster.wait_until_served_by(*SERVERS)
    yield row("a server shuts down gracefully, and rejoins", "longest pause of writes, ms",
              lab.repeat("restarts", lambda: longest_wait_ms(whale, restart), TURNS))


def splits(lab: Lab) -> Iterator[Row]:
    keys = lab.size(1_000_000, 1000)

    def turn() -> dict[str, float]:
        with lab.scope():
            whale, figures = Whale(lab, PLAIN, shards=1, pool_mib=lab.size(1024, 256)), {}
            load_keys(lab, whale, keys)
            before = {server: heap_mib(whale.cluster, server) for server in SERVERS}

            def split() -> None:
                began = time.monotonic()
                whale.cluster.tool("admin", "split", "--shards", 2, "--end-atomicity",
                                   "--wait", "--interval", "20ms")
                figures["time, s"] = time.monotonic() - began
            with heap_peaks_mib(whale.cluster) as peaks:
                figures["longest pause of writes, ms"] = longest_wait_ms(whale, split)
            return {**figures, "growth of a server's heap, MiB":
                    max(peaks[server] - before[server] for server in SERVERS)}
    turns = lab.repeat("splits", turn, TURNS)
    for figure in turns[0]:
        yield row(f"a shard with {keys:,} keys is split", figure, [one[figure] for one in turns])


def idle(lab: Lab) -> Iterator[Row]:
    whale, seconds = Whale(lab, PLAIN), lab.size(3, 0.1)

    def percent() -> float:
        before = sum(cpu_seconds(server.pid) for server in whale.servers)
        time.sleep(seconds)
        return 100 * (sum(cpu_seconds(server.pid) for server in whale.servers) - before) / seconds
    time.sleep(seconds)  # servers probe less often after two quiet seconds
    yield row("three idle servers and their coordinator", "% of one core",
              lab.repeat("idle", percent, TURNS))


def disks(lab: Lab) -> Iterator[Row]:
    whale = Whale(lab, Conditions(on_disk=True, tls=False))
    clients = Clients(lab, whale, Shape(clients=1, depth=32, value_bytes=100))

    def written_bytes() -> int:
        return sum(int(re.findall(r"^write_bytes: (\d+)", Path(
            f"/proc/{whale.cluster.processes[server].pid}/io").read_text(), re.MULTILINE)[0])
            for server in SERVERS)

    def per_put(depth: int) -> float:
        before = written_bytes()
        puts = clients.turn("put", depth=depth, seconds=lab.size(1, 0.1)).operations
        return (written_bytes() - before) / len(SERVERS) / puts
    for depth in 32, 512:
        yield row("puts of 100 bytes, on disk", f"bytes that a server writes, {depth} in flight",
                  lab.repeat("disks", lambda: per_put(depth), TURNS))


def rows(lab: Lab) -> Iterator[Row]:
    for case in restarts, splits, idle, disks:
        with lab.scope():
            yield from case(lab)
