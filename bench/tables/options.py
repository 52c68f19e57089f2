"""What single flags of Whale gain or cost."""
from functools import partial
from typing import Iterator

from publishing.lab import Lab
from publishing.loads import Clients, Shape, compete, medians_ms, rates
from publishing.rows import Ratio, Row
from publishing.stores import Conditions, Whale

PAGES = {"options": "docs/performance.md"}
TURNS = 16


def rows(lab: Lab) -> Iterator[Row]:
    shape = Shape(clients=lab.size(64, 2))
    whale = partial(Whale, lab, Conditions())
    default = Clients(lab, whale(), shape)
    for title, start in {
            "`--shards 3`": partial(whale, shards=3),
            "`--shards 3 --primaries-on 1`": partial(whale, "--primaries-on", "1", shards=3),
            "`--reads leased`": partial(whale, "--reads", "leased"),
            "`--reads confirmed`": partial(whale, "--reads", "confirmed"),
            "`--spin 0`": partial(whale, server_flags=("--spin", "0")),
            "no TLS": partial(Whale, lab, Conditions(tls=False)),
            "`--fabric shm`": partial(whale, fabric="shm")}.items():
        with lab.scope():
            pair = {title: Clients(lab, start(), shape), "": default}
            puts, gets = (compete(lab, pair, operation, TURNS) for operation in ("put", "get"))
            lone = compete(lab, pair, "get", TURNS, seconds=0.05, clients=1)
        yield Row({f"to the defaults: in memory, {shape}, TLS": title}, {
            "puts/s": Ratio(rates(puts[title]), rates(puts[""])),
            "gets/s": Ratio(rates(gets[title]), rates(gets[""])),
            "latency of a lone get": Ratio(medians_ms(lone[title]), medians_ms(lone[""]))})
