"""Gets, transactions, a refill and a slow mirror on saturated links. Needs root."""
import json
import time
from typing import Iterator

from publishing.lab import Lab, say
from publishing.loads import ycsb_command, ycsb_rate
from publishing.rows import Median, Row
from publishing.stores import Conditions, Whale
from support.cluster import SERVERS
from support.processes import Failure, Process, run, wait_for
from tables.links import IN_FLIGHT, puts, utilization

PAGES = {"link_cases": "docs/replication.md"}
MBIT = 200
LINK_BYTES = MBIT * 125_000
SMALL, LARGE = 16 << 10, 64 << 10
Figures = Iterator[tuple[str, float]]


def fill(lab: Lab, whale: Whale, records: int) -> None:
    ycsb_rate(lab, whale, "--phase", "load", "--records", records, "--value-bytes", SMALL,
              "--pipeline", 16)


def background(lab: Lab, whale: Whale, *flags: object) -> Process:
    return whale.cluster.children.launch("load", *ycsb_command(lab, whale, *flags), piped=True)


def reads(lab: Lab, whale: Whale, seconds: float) -> Figures:
    fill(lab, whale, 256)
    for where, links, flags in (("one replica", 1, ["--replica", "1"]),
                                ("all replicas", 3, ["--any-replica"])):
        yield f"gets of 16 KiB at {where}: utilization", SMALL / LINK_BYTES * ycsb_rate(
            lab, whale, "--workload", "c", "--phase", "run", "--records", 256, *flags,
            "--distribution", "uniform", "--value-bytes", SMALL, "--pipeline", IN_FLIGHT,
            "--operations", int(seconds * links * LINK_BYTES / SMALL))


def transactions(lab: Lab, whale: Whale, seconds: float) -> Figures:
    network, cluster = whale.network, whale.cluster
    assert network
    cluster.spawn("gateway", "redis", *cluster.client_flags)
    ping = network.at(0, "redis-cli", "ping")
    wait_for("the gateway", lambda: b"PONG" in run(*ping, code=None).stdout)
    primary = cluster.status()["shards"][0]["replicas"][0]["server"]
    count, before = int(seconds * LINK_BYTES / (10 * SMALL)), network.sent_bytes(primary)
    run(*network.at(0, "redis-benchmark", "-t", "mset", "-d", SMALL, "-n", count, "-c", 8,
                    "-r", 1000, "-q"))
    yield ("transactions of 160 KiB: bytes that the primary sends per byte",
           (network.sent_bytes(primary) - before) / (count * 10 * SMALL))


def mixed(lab: Lab, whale: Whale, seconds: float) -> Figures:
    large = background(lab, whale, *puts(LARGE, (seconds + 3) * LINK_BYTES / LARGE),
                       "--pipeline", IN_FLIGHT)
    time.sleep(1)
    small = run(*ycsb_command(lab, whale, *puts(100, 100 * seconds), "--rate", 100,
                              "--pipeline", IN_FLIGHT)).stdout
    if large.poll() is not None:
        raise Failure(f"the large puts ended before the small ones: {whale.cluster.log('load')}")
    yield (f"puts of 100 B beside {IN_FLIGHT} of 64 KiB: median, ms",
           json.loads(small)["phases"][-1]["kinds"]["UPDATE"]["p50_us"] / 1000)
    yield ("the large ones meanwhile: utilization", LARGE / LINK_BYTES
           * json.loads(large.communicate()[0])["phases"][-1]["operations_per_second"])


def refill(lab: Lab, whale: Whale, seconds: float) -> Figures:
    cluster, records = whale.cluster, int(seconds * LINK_BYTES / SMALL)
    fill(lab, whale, records)
    cluster.kill(3)
    cluster.wipe(3)
    cluster.wait_until_served_by(1, 2)
    rate = int(0.6 * LINK_BYTES / SMALL)
    load = background(lab, whale, *puts(SMALL, 150 * rate, records), "--rate", rate,
                      "--pipeline", IN_FLIGHT)
    time.sleep(seconds / 2)
    began = time.monotonic()
    cluster.start(3)
    cluster.wait_until_served_by(*SERVERS)
    if load.poll() is not None:
        raise Failure(f"the puts ended before the refill: {cluster.log('load')}")
    yield (f"an empty replica copies {records * SMALL / 1e6:.0f} MB, beside puts with a "
           "utilization of 0.6: s", time.monotonic() - began)


def slow_mirror(lab: Lab, whale: Whale, seconds: float) -> Figures:
    assert whale.network
    whale.network.set_rate(whale.cluster.status()["shards"][0]["replicas"][1]["server"], MBIT / 4)
    load = background(lab, whale, *puts(LARGE, 60 * LINK_BYTES / LARGE), "--pipeline", 16)
    time.sleep(lab.size(30, 1))
    load.terminate()
    yield ("30 s after the mirror's link fell to a quarter: utilization",
           utilization(lab, whale, LARGE, seconds))


def rows(lab: Lab) -> Iterator[Row]:
    for case in reads, transactions, mixed, refill, slow_mirror:
        say(f"  {case.__name__}")
        with lab.scope():
            whale = Whale(lab, Conditions(tls=False, mbit=MBIT), shards=1, pool_mib=768)
            for title, figure in case(lab, whale, lab.size(4, 0.2)):
                yield Row({"case": title}, {"one run": Median([figure])})
