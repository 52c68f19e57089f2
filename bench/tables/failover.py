"""For how long writes pause after a fault, beside etcd and Valkey with Sentinel.

The pause is the longest time between two acknowledgements of one key. Each turn has a new
cluster with default flags, and fails if Whale loses a write or a read goes back.
"""
import base64
import http.client
import json
import random
import signal
import time
from functools import partial
from pathlib import Path
from typing import Any, Callable, Iterator, Optional

from publishing.lab import Lab
from publishing.rows import Median, Row, headline
from support.cluster import SERVERS
from support.faults import FaultyCluster, lose_host
from support.peers import Etcd, Valkey
from support.processes import Failure, wait_for
from support.rising_keys import RespStore, RisingKeys, Store

PAGES = {"failover": "docs/performance.md", "headline": "README.md", "summary": "README.md"}
# Also long enough for the servers to learn their usual figures.
WARM_UP_SECONDS = 3
MAX_SLOW_SECONDS = 60
# etcd and Sentinel begin their elections after a random time, so a few turns say little.
TURNS = 9
# During a competitor's failover, a request can stay without a reply for much longer than the
# failover takes. Its clients therefore repeat it after this time.
RETRY_SECONDS = 0.1
PACKAGED_ETCD = Path(__file__).resolve().parents[2] / "deploy/example/etcd"
ELECTION_SETTINGS = ("heartbeat-interval", "election-timeout", "pre-vote")
DOWN_AFTER_MS = 2000  # as Whale's --lease; Sentinel's own default is 30 s


class EtcdStore:
    def __init__(self, port: int) -> None:
        self._connection = http.client.HTTPConnection("127.0.0.1", port, timeout=RETRY_SECONDS)

    def _call(self, path: str, **fields: object) -> Any:
        body = {name: base64.b64encode(str(value).encode()).decode()
                for name, value in fields.items()}
        try:
            self._connection.request("POST", f"/v3/kv/{path}", json.dumps(body).encode())
            reply = self._connection.getresponse()
            result = json.loads(reply.read())
            return result if reply.status == 200 else None
        except (OSError, ValueError, http.client.HTTPException):
            self.close()
            return None

    def write(self, key: str, number: int) -> bool:
        return self._call("put", key=key, value=number) is not None

    def read(self, key: str) -> Optional[int]:
        if (reply := self._call("range", key=key)) is None:
            return None
        return int(base64.b64decode(reply["kvs"][0]["value"])) if "kvs" in reply else 0

    def close(self) -> None:
        self._connection.close()


def start_load(lab: Lab, open_store: Callable[[], Store]) -> RisingKeys:
    load = lab.enter(RisingKeys([open_store], keys=2))
    load.wait_for_writes()
    time.sleep(lab.size(WARM_UP_SECONDS, 0) + random.random() / 2)  # any phase of the timers
    return load


def pause_after(load: RisingKeys, fault: Callable[[], object]) -> float:
    since = time.monotonic()
    fault()
    load.wait_for_writes(50)
    return load.longest_pause(since)


def new_cluster(lab: Lab) -> FaultyCluster:
    cluster = lab.enter(FaultyCluster(lab.whale, lab.directory(on_disk=True), lab.ports()))
    cluster.use_tcp()
    return cluster


def election_flags() -> list[str]:
    """Returns the flags with which etcd elects a leader as Whale's package sets it up."""
    settings = dict(line.split("=", 1) for line in PACKAGED_ETCD.read_text().splitlines()
                    if line.startswith("ETCD_"))
    return [f"--{name}={settings['ETCD_' + name.upper().replace('-', '_')]}"
            for name in ELECTION_SETTINGS]


def new_etcd(lab: Lab) -> Etcd:
    return lab.enter(Etcd(lab.directory(on_disk=True), lab.ports(), *election_flags(), members=3,
                          program=lab.peer(lab.etcd, "--etcd")))


def checked(lab: Lab, cluster: FaultyCluster, measure: Callable[[RisingKeys], float]) -> float:
    cluster.wait_until_served_by(*SERVERS)
    cluster.start_gateway(cluster.port + 1)
    load = start_load(lab, lambda: RespStore(lambda: cluster.port + 1))
    seconds = measure(load)
    if problems := load.finish():
        raise Failure(f"Whale was wrong: {problems[0]}")
    return seconds


def hit_primary(fault: Callable[[FaultyCluster, int], object], lab: Lab) -> float:
    cluster = new_cluster(lab)
    cluster.use_disks()
    cluster.start()
    return checked(lab, cluster, lambda load: pause_after(
        load, partial(fault, cluster, cluster.members()[0])))


def lose_leaders(lab: Lab) -> float:
    etcd, cluster = new_etcd(lab), new_cluster(lab)
    ports = range(cluster.port + 30, cluster.port + 33)
    cluster.address = ",".join(f"127.0.0.1:{port}" for port in ports)
    coordinators = []
    for port in ports:  # the first one leads
        coordinators.append(cluster.spawn(
            f"coordinator-{port}", "coordinator", "--port", port, "--http-port", port + 10,
            "--store", etcd.store, *cluster.coordinator_flags))
        wait_for("a leader", cluster.status)
    cluster.start(*SERVERS)

    def measure(load: RisingKeys) -> float:
        victims = [cluster.processes[cluster.members()[0]], coordinators[0],
                   etcd.members[etcd.leader()]]

        def lose_all() -> None:
            for victim in victims:
                victim.send_signal(signal.SIGSTOP)
            for victim in victims:
                lose_host(victim.pid)
        return pause_after(load, lose_all)
    return checked(lab, cluster, measure)


def slow_backup(lab: Lab) -> float:
    cluster = new_cluster(lab)
    cluster.start()

    def measure(load: RisingKeys) -> float:
        victim = cluster.processes[cluster.members()[1]]
        begin = held_at = time.monotonic()
        while time.monotonic() - held_at < 0.5:
            if held_at - begin > MAX_SLOW_SECONDS:
                raise Failure(f"writes still wait for a slow backup after {MAX_SLOW_SECONDS} s")
            stopped_at = time.monotonic()
            victim.send_signal(signal.SIGSTOP)
            time.sleep(0.09)
            if load.longest_pause(stopped_at) > 0.07:
                held_at = time.monotonic()
            victim.send_signal(signal.SIGCONT)
            time.sleep(0.01)
        return held_at - begin
    return checked(lab, cluster, measure)


def crash_etcd(lab: Lab) -> float:
    etcd = new_etcd(lab)
    leader = etcd.leader()
    load = start_load(lab, lambda: EtcdStore(etcd.ports[leader - 1]))
    return pause_after(load, etcd.members[leader].kill)


def crash_valkey(lab: Lab) -> float:
    port = lab.ports()
    valkey = lab.enter(Valkey(lab.directory(on_disk=True), port, "--appendonly", "yes",
                              "--appendfsync", "always", replicas=2,
                              program=lab.peer(lab.valkey, "--valkey")))
    valkey.start_sentinels(range(port + 3, port + 6), DOWN_AFTER_MS)

    def primary_port() -> int:
        sentinel = RespStore(lambda: port + 3, RETRY_SECONDS)
        reply = sentinel.call("SENTINEL", "get-master-addr-by-name", "main")
        sentinel.close()
        return int(reply[1]) if reply else port
    load = start_load(lab, lambda: RespStore(primary_port, RETRY_SECONDS))
    return pause_after(load, valkey.members[0].kill)


FAULTS: dict[str, Callable[[Lab], float]] = {
    "the primary's process crashes": partial(hit_primary, lambda c, n: c.processes[n].kill()),
    "the same in etcd": crash_etcd,
    "the same in Valkey with Sentinel, without `WAIT`": crash_valkey,
    "the primary's host is lost": partial(hit_primary, lambda c, n: lose_host(c.processes[n].pid)),
    "that host also led the coordinators and etcd": lose_leaders,
    "the primary's disk hangs": partial(hit_primary, FaultyCluster.hang_disk),
    "a replica becomes ten times slower: time until it is excluded": slow_backup,
}


def rows(lab: Lab) -> Iterator[Row]:
    def turn(title: str) -> float:
        with lab.scope():
            return FAULTS[title](lab)
    pauses = lab.alternate("faults", {title: partial(turn, title) for title in FAULTS}, TURNS,
                           warm_up=False)
    for title, seconds in pauses.items():
        yield Row({"fault; on disk, no TLS": title},
                  {"writes pause, s": Median(seconds, shows_range=True)})
    crashes = dict(zip(("Whale", "etcd", "Valkey"), pauses.values()))
    yield headline("the primary crashes: pause of writes, s", crashes, lower_wins=True,
                   shows_range=True)
    yield headline("its host is lost", {"Whale": pauses["the primary's host is lost"]},
                   shows_range=True)
    yield headline("that host also led the coordinators",
                   {"Whale": pauses["that host also led the coordinators and etcd"]},
                   shows_range=True)
