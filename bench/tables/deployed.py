"""Whale as it is deployed, beside Valkey and etcd; also the README's table."""
from typing import Iterator

from publishing.best_valkey import keep_better, valkeys
from publishing.lab import Lab
from publishing.loads import (Clients, Shape, Turn, busiest_us, compete, connect, contest_of,
                              latency_among, promptness, rates)
from publishing.rows import Figure, Median, Ratio, Row, headline
from publishing.stores import LEASED, LEASED_FLAGS, WITH_LEASES, Conditions, Store, Whale, etcd

PAGES = {"deployed": "docs/performance.md", "headline": "README.md", "summary": "README.md"}
LOW_RATE = 1000
Turns = dict[str, list[Turn]]


def saturated(lab: Lab, group: str, operation: str, crowds: dict[str, Clients]) -> Iterator[Row]:
    turns = keep_better(lab, f"{operation}s, {group}", compete(lab, crowds, operation), rates)
    for name, own in turns.items():
        figures: dict[str, Figure] = {f"{operation}s/s": Median(rates(own))}
        if name != "Valkey":
            contest = contest_of(name, f"{operation}s, {group}")
            figures[f"{operation}s, to Valkey"] = Ratio(rates(own), rates(turns["Valkey"]), contest)
        figures[f"busiest server, µs per {operation}"] = Median(busiest_us(own))
        yield Row({"": group, "store": name}, figures)
    title, all_rates = f"{operation}s/s, {group}", {name: rates(own) for name, own in turns.items()}
    yield headline(title, all_rates)
    if LEASED in turns:
        yield headline(title + WITH_LEASES, {**all_rates, "Whale": all_rates[LEASED]})


def at_low_rate(group: str, turns: Turns) -> Iterator[Row]:
    for name in turns:
        yield Row({"": group, "store": name}, {
            f"put at {LOW_RATE:,}/s: p50, ms": latency_among(turns, name, 50, group),
            "p99, ms": latency_among(turns, name, 99, group)})


def independent(lab: Lab, conditions: Conditions, stores: dict[str, Store]) -> Iterator[Row]:
    shape = Shape(clients=lab.size(64, 4))
    group = f"{conditions.place}, {shape}"
    crowds = connect(lab, {**stores, "etcd": etcd(lab, conditions)}, shape)
    yield from saturated(lab, group, "put", crowds)
    if not conditions.on_disk:  # no store reads its disk for a get
        yield from saturated(lab, group, "get", crowds)
    turns = compete(lab, crowds, "put", rate=LOW_RATE, seconds=0.2)
    turns = keep_better(lab, f"latency, {group}", turns, promptness)
    yield from at_low_rate(group, turns)


def pipelined(lab: Lab, stores: dict[str, Store]) -> Iterator[Row]:
    shape = Shape(clients=1, depth=32)
    crowds = connect(lab, stores, shape)
    for operation in "put", "get":
        yield from (row for row in saturated(lab, f"in memory, {shape}", operation, crowds)
                    if row.marker != "headline")


def rows(lab: Lab) -> Iterator[Row]:
    for conditions in Conditions(on_disk=False), Conditions(on_disk=True):
        with lab.scope():
            whale = Whale(lab, conditions)
            stores = {"Whale": whale, "gateway": whale.gateway()}
            if not conditions.on_disk:
                leased = Whale(lab, conditions, *LEASED_FLAGS)
                stores |= {LEASED: leased, "gateway" + WITH_LEASES: leased.gateway()}
            stores |= valkeys(lab, conditions)
            with lab.scope():
                yield from independent(lab, conditions, stores)
            if not conditions.on_disk:
                yield from pipelined(lab, stores)
