"""Measures one round of one store, and checks that it is in the state that its row claims."""
import math
from typing import Any, Callable

import processes
from processes import Failure, Processes
from setups import DISK, PIPELINE, Conditions, Host, Setup
from stores import REPLICAS, SYSTEMS, Store, Whale

SATURATED = 0
RECORD_OVERHEAD_BYTES = 56 + 14  # header and key
# Bytes that the cleaner copies per byte put. A fast client wraps the log of a fresh pool, too.
MIN_CLEANING, MAX_FRESH_CLEANING = 0.01, 0.05
MAX_RUNS = 3  # of one rate, until the cleaner has worked
SATURATED_CYCLES = 3  # free segments would carry a shorter burst
MAX_CATCH_UP_REPORTS = 10  # a longer backlog counts against Whale
FILL_TOLERANCE = 0.02
WARM_UP_PUTS = 30  # per client, which connects to a server when it first needs it

Run = dict[str, Any]


def record_bytes(store: Store) -> int:
    return store.conditions.value_bytes + RECORD_OVERHEAD_BYTES


def copied_bytes(store: Whale) -> float:
    return sum(store.metric("whale_shard_gathered_bytes_total")) / len(REPLICAS)


def cycle_puts(store: Whale) -> int:
    """Puts that fill a segment in each shard. The cleaner works once per segment, so a
    shorter run would see too much of it, or nothing."""
    shards = len(store.metric("whale_shard_epoch")) / len(REPLICAS)
    return math.ceil(shards * store.metric("whale_segment_bytes")[0] / record_bytes(store))


def fill_pools(store: Whale) -> None:
    wanted = store.conditions.fill_percent / 100
    while True:
        store.refresh_metrics()
        fill = max(store.metric("whale_shard_live_ratio"))
        if fill > wanted + FILL_TOLERANCE:
            raise Failure(f"the pools are {fill:.0%} full; raise --fill-percent or --pool-mib")
        if fill >= wanted - FILL_TOLERANCE / 2:
            return
        # The metric is rounded down to thousandths.
        store.add_keys(math.ceil(store.keys * (wanted / (fill + 0.001) - 1)))


def age_pools(store: Whale) -> None:
    """Overwrites the pools' size at random, and lets the cleaner catch up."""
    store.put((store.conditions.pool_mib << 20) // record_bytes(store))
    for _ in range(MAX_CATCH_UP_REPORTS):
        before = copied_bytes(store)
        store.refresh_metrics()
        if copied_bytes(store) == before:
            break


def timed_run(store: Store, operation: str, rate: int, seconds: float, count: int = 1) -> Run:
    servers, clients = store.cpu_seconds()
    result = store.run(operation, rate=rate, seconds=seconds, operations=count)
    servers_after, clients_after = store.cpu_seconds()
    return {"operation": operation, "rate": rate, "server_cpu_seconds": servers_after - servers,
            "client_cpu_seconds": clients_after - clients, **result}


def cleaned_puts(store: Whale, rate: int, seconds: float) -> list[Run]:
    runs = []
    count = cycle_puts(store) * (SATURATED_CYCLES if rate == SATURATED else 1)
    for _ in range(MAX_RUNS):
        before = copied_bytes(store)
        run = timed_run(store, "put", rate, seconds, count)
        store.refresh_metrics()
        run["copied_bytes"] = copied_bytes(store) - before
        run["put_bytes"] = run["operations"] * record_bytes(store)
        run["live_ratio"] = max(store.metric("whale_shard_live_ratio"))
        runs.append(run)
        is_cleaned = run["copied_bytes"] > MIN_CLEANING * run["put_bytes"]
        if is_cleaned or run["overloaded"] or run["errors"]:
            return runs
    raise Failure("the cleaner copied next to nothing in cleaned pools; raise --fill-percent")


def check_fresh(store: Whale, runs: list[Run]) -> None:
    store.refresh_metrics()
    puts = sum(run["operations"] for run in runs if run["operation"] == "put")
    if copied_bytes(store) > MAX_FRESH_CLEANING * puts * record_bytes(store):
        raise Failure("the cleaner copied records in fresh pools; raise --pool-mib")


def steps(setup: Setup, conditions: Conditions) -> list[tuple[str, int, float]]:
    """Operation, rate and seconds. The lowest rate of puts has the fewest samples, so it
    runs twice as long. Cleaned pools take long to make, so they have all rounds in one."""
    seconds = conditions.seconds * (conditions.rounds if setup.cleaned else 1)
    lowest, *others = conditions.put_rates
    is_brief = setup.group == PIPELINE
    return [*(("get", rate, seconds) for rate in conditions.get_rates if not is_brief),
            ("get", SATURATED, seconds), ("put", lowest, 2 * seconds),
            *(("put", rate, seconds) for rate in others if not is_brief),
            ("put", SATURATED, seconds)]


def measure_round(setup: Setup, conditions: Conditions, host: Host, say: Callable[[str], None],
                  on_run: Callable[[Run], None]) -> tuple[str, list[Run]]:
    """Returns the system's version, and the runs."""
    with Processes(host.disk if setup.group == DISK else processes.MEMORY) as running:
        store = SYSTEMS[setup.system](setup, conditions, host, running)
        store.add_keys(conditions.fresh_keys)
        whale = store if isinstance(store, Whale) else None
        if whale:
            if setup.cleaned:
                say("  filling the pools")
                fill_pools(whale)
                say(f"  overwriting {whale.keys:,} keys")
                age_pools(whale)
            whale.wait_until_healthy()
            epochs = whale.metric("whale_shard_epoch")
        for _ in range(WARM_UP_PUTS if whale else 1):
            store.put(store.clients, clients=store.clients, depth=1)

        runs = []
        for operation, rate, seconds in steps(setup, conditions):
            for run in (cleaned_puts(whale, rate, seconds)
                        if whale and setup.cleaned and operation == "put"
                        else [timed_run(store, operation, rate, seconds)]):
                on_run(run)
                runs.append(run)
        if whale and not setup.cleaned:
            check_fresh(whale, runs)
        if whale and whale.metric("whale_shard_epoch") != epochs:
            raise Failure("a shard was reconfigured, so some puts may have had fewer replicas; "
                          "is the machine busy?\n" + running.log("coordinator")[-600:])
        return store.version, runs
