"""Puts of 4 MiB by the number of writers, through the SDK and the gateway, beside Valkey."""
from functools import partial
from typing import Iterator

from publishing.best_valkey import keep_better, valkeys
from publishing.lab import Lab
from publishing.loads import Clients, Shape, rates
from publishing.rows import Figure, Median, Ratio, Row
from publishing.stores import Conditions, Store, Whale

PAGES = {"writers": "docs/benchmarks.md"}
WRITERS = (16, 48, 200)
VALUE_MIB, KEYS, TURNS = 4, 16, 8
# The same work for each row. A turn begins and ends with all writers at once.
PUTS_PER_TURN = 600


def rows(lab: Lab) -> Iterator[Row]:
    conditions = Conditions(tls=False)
    whale = Whale(lab, conditions, shards=1)
    stores: dict[str, Store] = {"Whale": whale, "gateway": whale.gateway("--no-merge-writes"),
                                **valkeys(lab, conditions)}
    counts = lab.size(WRITERS, (2, 3, 4))
    shape = Shape(clients=max(counts), value_bytes=VALUE_MIB << 20)
    crowds = {name: Clients(lab, store, shape, warm_up_puts=1) for name, store in stores.items()}
    # All rows alternate with each other, since the table compares them, too.
    turns = lab.alternate("puts of 4 MiB", {
        (name, count): partial(crowd.turn, "put", clients=count, keys=KEYS,
                               operations=lab.size(PUTS_PER_TURN, count))
        for name, crowd in crowds.items() for count in counts}, TURNS, warm_up=False)
    for store in stores.values():
        store.check()
    for count in counts:
        title = f"puts of {VALUE_MIB} MiB by {count} writers"
        own = keep_better(lab, title, {name: turns[name, count] for name in stores}, rates)
        figures: dict[str, Figure] = {
            f"{'SDK' if name == 'Whale' else name}, MiB/s":
                Median([VALUE_MIB * rate for rate in rates(of_store)])
            for name, of_store in own.items()}
        yield Row({"writers": str(count)}, {
            **figures, "SDK ÷ Valkey": Ratio(rates(own["Whale"]), rates(own["Valkey"]), title)})
