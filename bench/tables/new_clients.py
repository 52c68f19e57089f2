"""A new client's first put across three imitated zones, beside Valkey. Needs root."""
import statistics
from functools import partial
from typing import Iterator

from breadth.drivers import CPP, Input, start_driver
from publishing.lab import Lab
from publishing.rows import Median, Ratio, Row
from publishing.stores import Store, Whale, valkey
from support.zones import ZONES, application_host
from tables.zones import ON_DISK, with_disk_in_memory

PAGES = {"new_clients": "docs/benchmarks.md"}
TURNS = 9
PUTS = ("the first, including the connections", "the second")
ONE_PUT = Input(keys=1, value_bytes=1000)


def milliseconds(lab: Lab, store: Store, zone: int) -> list[float]:
    """Of each of PUTS. A new process shares no connection with an earlier client."""
    with lab.scope():
        run_job = start_driver(lab, CPP, store, application_host(zone), awaited_replicas=1)
        return [1000 * run_job("put", ONE_PUT) for _ in PUTS]


def in_all_zones(lab: Lab, store: Store) -> list[float]:
    return [statistics.mean(own)
            for own in zip(*(milliseconds(lab, store, zone) for zone in ZONES))]


def rows(lab: Lab) -> Iterator[Row]:
    lab = with_disk_in_memory(lab)
    stores = {"Whale": Whale(lab, ON_DISK), "Valkey": valkey(lab, ON_DISK)}
    turns = lab.alternate("new clients", {
        name: partial(in_all_zones, lab, store) for name, store in stores.items()}, TURNS)
    for store in stores.values():
        store.check()
    for index, title in enumerate(PUTS):
        ms = {name: [turn[index] for turn in own] for name, own in turns.items()}
        yield Row({"a client's put": title}, {
            **{f"{name}, ms": Median(own) for name, own in ms.items()},
            "Whale to Valkey": Ratio(ms["Whale"], ms["Valkey"], title, lower_wins=True)})
