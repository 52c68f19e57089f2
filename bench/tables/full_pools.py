"""What cleaning costs, by the share of the pools that live data fills."""
import math
import time
from dataclasses import replace
from functools import partial
from typing import Iterator

from publishing.lab import Lab
from publishing.loads import Clients, Shape, Turn, busiest_us, latency, rates
from publishing.rows import Median, Ratio, Row
from publishing.stores import Conditions, Whale
from support.processes import DEADLINE_SECONDS, Failure, cpu_seconds, wait_for

PAGES = {"full_pools": "docs/benchmarks.md"}
RECORD_OVERHEAD_BYTES = 56 + 14  # header and key
FILL_TOLERANCE = 0.02
MIN_COPIED = 0.01  # bytes per byte put
# The cleaner's free segments would carry a short turn.
SEGMENTS_PER_TURN = 6
TURNS = 10
# A server rests if it takes less than this share of a core for so long.
REST_SHARE, REST_SECONDS = 0.2, 0.01


class Pools:
    """A cluster of one shard, and the clients that fill it."""

    def __init__(self, lab: Lab, pool_mib: int, value_bytes: int) -> None:
        self.whale = Whale(lab, Conditions(), shards=1, pool_mib=pool_mib)
        self.loader = Clients(lab, self.whale, Shape(4, 1 + (64 << 10) // value_bytes, value_bytes))
        self.record_bytes = value_bytes + RECORD_OVERHEAD_BYTES
        self.records = (pool_mib << 20) // self.record_bytes

    def fresh_samples(self, metric: str) -> list[float]:
        """Those of shards are from a server's last report. A new key marks later ones."""
        self.loader.add_keys(1)
        wait_for("all replicas to have all keys",
                 lambda: set(self.whale.samples("whale_shard_keys")) == {self.whale.keys})
        return self.whale.samples(metric)

    def live_ratio(self) -> float:
        return max(self.fresh_samples("whale_shard_live_ratio"))

    def copied_bytes(self) -> float:
        return max(self.fresh_samples("whale_shard_gathered_bytes_total"))

    def fill(self, wanted: float) -> None:
        """Then overwrites the pool's size at random, as in a cluster that has run for long."""
        while (fill := self.live_ratio()) < wanted - FILL_TOLERANCE / 2:
            # The metric is rounded down to thousandths.
            self.loader.add_keys(math.ceil(self.whale.keys * (wanted / (fill + 0.001) - 1)))
        if fill > wanted + FILL_TOLERANCE:
            raise Failure(f"the pools are {fill:.0%} full, instead of {wanted:.0%}")
        puts_until_rest(self.loader, self.records)

    def amplification(self, copied_before: float, puts: int) -> float:
        copied = (self.copied_bytes() - copied_before) / (puts * self.record_bytes)
        if copied < MIN_COPIED:
            raise Failure("the cleaner copied next to nothing, so the pools were not full")
        return 1 + copied


def puts_until_rest(crowd: Clients, puts: int) -> Turn:
    """The cleaning that follows counts for this turn, and does not slow the next one."""
    def cpu() -> list[float]:
        return [cpu_seconds(server.pid) for server in crowd.store.servers]

    def busiest_since(earlier: list[float]) -> float:
        return max(now - then for now, then in zip(cpu(), earlier))

    at_start = cpu()
    turn = crowd.turn("put", operations=puts)
    replied = time.monotonic()
    while (cleaning := time.monotonic() - replied) < DEADLINE_SECONDS:
        before = cpu()
        time.sleep(REST_SECONDS)
        if busiest_since(before) < REST_SHARE * REST_SECONDS:
            return replace(turn, rate=1 / (1 / turn.rate + cleaning / turn.operations),
                           busiest_us=1e6 * busiest_since(at_start) / turn.operations)
    raise Failure("the servers do not come to rest after the puts")


def rows(lab: Lab) -> Iterator[Row]:
    shape = lab.size(Shape(), Shape(clients=2, value_bytes=70_000))
    pool_mib = lab.size(768, 96)
    pools = Pools(lab, pool_mib, shape.value_bytes)
    crowds = {"full": Clients(lab, pools.whale, shape),
              "empty": Clients(lab, Whale(lab, Conditions(), shards=1, pool_mib=pool_mib), shape)}
    segment_puts = int(pools.whale.samples("whale_segment_bytes")[0]) // pools.record_bytes
    for percent in lab.size([50, 70, 90], [70]):
        pools.fill(percent / 100)
        before = pools.copied_bytes()
        turns = lab.alternate(f"{percent} % full", {
            name: partial(puts_until_rest, crowd, SEGMENTS_PER_TURN * segment_puts)
            for name, crowd in crowds.items()}, turns=TURNS, warm_up=False)
        for crowd in crowds.values():
            crowd.store.check()
        puts = sum(turn.operations for turn in turns["full"])
        yield Row({f"live data; in memory, {shape}, TLS": f"{percent} %"}, {
            "amplification": Median([pools.amplification(before, puts)]),
            "puts/s, to empty pools": Ratio(rates(turns["full"]), rates(turns["empty"])),
            "busiest server's CPU per put, µs": Median(busiest_us(turns["full"])),
            "CPU with empty pools, µs": Median(busiest_us(turns["empty"])),
            "p99, ms": latency(turns["full"], 99),
            "p99 of empty pools, ms": latency(turns["empty"], 99)})
