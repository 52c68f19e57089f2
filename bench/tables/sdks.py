"""The SDKs over shared memory, beside a Valkey without replicas and beside the C++ SDK."""
from dataclasses import replace
from functools import partial
from typing import Iterator

from breadth.contents import Contents, State
from breadth.drivers import ASYNCIO, C, CPP, JAVA, PYTHON, Input, start_driver
from publishing.lab import Lab
from publishing.rows import Median, Note, Ratio, Row, Saved
from publishing.stores import POOL_MIB, Conditions, Whale, valkey
from tables.breadth import ABSENT, TURNS, VALUES, Feature, keys_per_second, label_of, tiny, warm_up

PAGES = {"sdks": "docs/performance.md"}
WHALE, ALONE = "Whale", "Valkey alone"
RATIO = f"{WHALE} ÷ {ALONE}"
SDKS = (CPP, C, PYTHON, ASYNCIO, JAVA)
SDKS_BUT_JAVA = SDKS[:-1]

# No other table has these sizes.
WRITES = Input(1400, 300, batch=7), Input(600, 2500, batch=150)
READS = [replace(one, passes=5) for one in WRITES]
# The scans are last, because from then on Whale keeps its keys sorted.
FEATURES = (
    Feature("get", "get", SDKS, [Input(200, 700, passes=5)]),
    Feature("get many", "get_many", SDKS, READS),
    Feature("list keys", "listing", SDKS_BUT_JAVA, [Input(3000, 300, batch=3000, passes=10)]),
    Feature("put", "put", SDKS, [Input(1000, 700)], ABSENT, VALUES),
    Feature("put many", "put_many", SDKS, WRITES, ABSENT, VALUES),
    Feature("transaction", "transaction", SDKS_BUT_JAVA, WRITES, VALUES, State.EXTENDED),
    Feature("ordered scan", "scan", SDKS, READS, State.INDEXED))


def rows(lab: Lab) -> Iterator[Row]:
    conditions = Conditions(tls=False)
    whale = Whale(lab, conditions, fabric="shm", pool_mib=lab.size(POOL_MIB, 96))
    gateway, other = whale.gateway("--allow-flush"), valkey(lab, replace(conditions, replicas=1))
    contents = {WHALE: Contents(lab, gateway), ALONE: Contents(lab, other)}
    drivers = {(name, sdk): start_driver(lab, sdk, store, by_unix_socket=store is other)
               for sdk in SDKS for name, store in ((WHALE, whale), (ALONE, other))}
    for feature in FEATURES:
        for data in filter(None, feature.inputs):
            turns = {(name, sdk): partial(keys_per_second, feature, lab.size(data, tiny(data)),
                                          contents[name], run_job)
                     for (name, sdk), run_job in drivers.items() if sdk in feature.interfaces}
            warm_up(lab, [turn for (_, sdk), turn in turns.items() if sdk == JAVA])
            title = f"{feature.title}, {label_of(data)}"
            rates = lab.alternate(title, turns, TURNS, warm_up=not lab.quick)
            for sdk in feature.interfaces:
                ours, theirs = rates[WHALE, sdk], rates[ALONE, sdk]
                yield Row(
                    {"feature": feature.title, "one call": label_of(data), "interface": sdk},
                    {f"{WHALE}, keys/s": Median(ours), f"{ALONE}, keys/s": Median(theirs),
                     RATIO: Ratio(ours, theirs, f"{title}, {sdk}, against {ALONE}"),
                     f"{WHALE} ÷ its C++ SDK":
                         Note("") if sdk == CPP else Ratio(ours, rates[WHALE, CPP])})
    for store in whale, gateway, other:
        store.check()


def by_sdk(saved: list[Saved]) -> Iterator[Saved]:
    """Yields a row for each call, with each SDK's ratio to Valkey in a column of its own."""
    calls: dict[tuple[str, str], Saved] = {}
    for row in saved:
        feature, call, sdk = (row["labels"][name] for name in ("feature", "one call", "interface"))
        calls.setdefault((feature, call), {})[sdk] = row["figures"][RATIO]
    for (feature, call), ratios in calls.items():
        yield {"labels": {"feature": feature, "one call": call}, "figures": ratios}


VIEWS = {"sdks": by_sdk}
