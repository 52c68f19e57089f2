#!/usr/bin/python3
"""Upgrades a cluster of the last release under load, rolls it back, upgrades
it again, raises its version, and switches to the other policy for syncs.

  rolling_upgrade.py OLD_WHALE NEW_WHALE

Clients of both releases count in their own keys all the time, through a
gateway of their release. No acknowledged count may be lost or doubled. Busy
readers at the other release's gateway must never get an older count. At each
step, the commands of both releases must work, and their gateways change the
same hashes and sets. No TTL may end early. tests/full.sh builds OLD_WHALE.

WHALE_TEST_FABRIC names the fabrics, by default shm and tcp. tests/verbs/on_mock.sh sets it.
The last fabric runs a second time with `--failover lease`, and a third time with
`--syncs majority` from the start. The pools are on the disk of /var/tmp.
"""
import json
import os
import re
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Optional

import redis  # type: ignore

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import (COORDINATOR, DEADLINE_SECONDS, SERVERS, Cluster,  # noqa: E402
                             reserve_ports, run, wait_for)

# A value above 4 KiB travels along the chain.
PADDING_BYTES = (0, 20_000)
# The longest values of a short request, of a short reply and of a long message.
EDGE_BYTES = (4096, 8136, 40 * 1024)
# By the policy for syncs. Pools that would not survive a power loss never get the lower number.
DISKS_PER_WRITE = {"all": 3, "majority": 2}


class Counter(threading.Thread):
    """Writes 1, 2, 3 and so on to a key, and reads each count back."""

    def __init__(self, port: int, padding_bytes: int) -> None:
        super().__init__(daemon=True)
        self.client: Any = redis.Redis("127.0.0.1", port, socket_timeout=120)
        self.key = f"counter/{port}/{padding_bytes}"
        self.padding = b" " * padding_bytes
        self.count = 0
        self.failure: Optional[str] = None
        self.stops = threading.Event()

    def run(self) -> None:
        try:
            while not self.stops.wait(0.01):
                value = b"%d" % (self.count + 1) + self.padding
                self.client.set(self.key, value)
                self.count += 1
                if self.client.get(self.key) != value:
                    raise ValueError(f"count {self.count} was not read back")
                if self.client.incr(self.key + "/sum") != self.count:
                    raise ValueError(f"the sum is not {self.count}")
        except (redis.RedisError, ValueError) as error:
            self.failure = f"{self.key}: {error}"

    def wait_for_progress(self) -> None:
        goal = self.count + 20
        wait_for(self.key, lambda: self.failure or self.count >= goal)
        if self.failure:
            raise AssertionError(self.failure)


class Reader(Counter):
    """Reads another client's count so often that its gateway asks for vouchers."""

    def __init__(self, port: int, writer: Counter) -> None:
        super().__init__(port, padding_bytes=0)
        self.writer = writer
        self.key = writer.key

    def run(self) -> None:
        try:
            while not self.stops.wait(0.002):
                acknowledged = self.writer.count
                if (found := int(self.client.get(self.key) or 0)) < acknowledged:
                    raise ValueError(f"{found} was read after {acknowledged} was acknowledged")
                self.count += 1
        except (redis.RedisError, ValueError) as error:
            self.failure = f"the reader of {self.key}: {error}"


def start_counters(stack: ExitStack, cluster: Cluster, whale: str,
                   port: int) -> list[Counter]:
    log = stack.enter_context(open(cluster.directory / "log" / f"{port}", "w"))
    gateway = stack.enter_context(subprocess.Popen(
        [whale, "redis", "--port", str(port), "--cluster", cluster.address,
         "--timeout", "60s"], stdout=log, stderr=log))
    stack.callback(gateway.kill)

    def replies() -> bool:
        try:
            return bool(redis.Redis("127.0.0.1", port).ping())
        except redis.ConnectionError:
            return False

    wait_for("the gateway", replies)
    counters = [Counter(port, size) for size in PADDING_BYTES]
    for counter in counters:
        counter.start()
    return counters


def use_commands(cluster: Cluster, whale: str, key: str) -> None:
    def tool(*words: object) -> bytes:
        return cluster.tool(*words, whale=whale).stdout

    version = json.loads(tool("put", key, "1", "--ttl", "1h", "--json"))
    tool("cas", key, version["version"], "2")
    if (tool("get", key, "--any-replica") != b"2"
            or key.encode() not in tool("list").split()):
        raise AssertionError(f"{whale} does not find {key}")
    for size in (edge + more for edge in EDGE_BYTES for more in (0, 1)):
        value = (b"%d " % size * size)[:size]
        cluster.tool("put", f"{key}/{size}", "-", stdin=value, whale=whale)
        if tool("get", f"{key}/{size}") != value:
            raise AssertionError(f"{whale} does not read back {size} bytes")
    tool("status")
    # Both releases add to the same backups.
    tool("backup", cluster.directory / "backups")
    tool("backup", cluster.directory / "backups", "--verify")


def expect_equal(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise AssertionError(f"{what}: {found!r:.200} is not {wanted!r:.200}")


class Collections:
    """Hashes and sets that outlive all steps. The gateways of both releases edit them."""

    def __init__(self, ports: tuple[int, int]) -> None:
        self.clients: list[Any] = [
            redis.Redis("127.0.0.1", port, socket_timeout=120) for port in ports]
        # By the length of their values: read whole, in a message, and through a buffer.
        self.hashes: dict[int, dict[bytes, bytes]] = {1: {}, 3000: {}, 50_000: {}}
        self.changes = 0
        self.count = 0

    def use(self) -> None:
        for writer, reader in self.clients, self.clients[::-1]:
            for length, fields in self.hashes.items():
                self.change(writer, length, fields)
                self.check(reader, length, fields)
        with ThreadPoolExecutor(4) as pool:
            counts = sorted(pool.map(lambda client: client.hincrby("shared", "n"),
                                     self.clients * 20))
        expect_equal("counts", counts, list(range(self.count + 1, self.count + 41)))
        self.count = counts[-1]

    def change(self, client: Any, length: int, fields: dict[bytes, bytes]) -> None:
        self.changes += 1
        name = b"%d" % self.changes
        fields[name] = name.ljust(length)
        replies = [client.hset(f"hash{length}", name, fields[name]),
                   client.sadd(f"set{length}", fields[name])]
        if len(fields) == 1:
            replies.append(client.expire(f"hash{length}", 86_400))
        if len(fields) > 3:  # the other release has added the oldest
            name = next(iter(fields))
            replies += [client.hdel(f"hash{length}", name),
                        client.srem(f"set{length}", fields.pop(name))]
        expect_equal("replies to changes", set(replies), {1})

    @staticmethod
    def check(client: Any, length: int, fields: dict[bytes, bytes]) -> None:
        expect_equal("HGETALL", client.hgetall(f"hash{length}"), fields)
        expect_equal("SMEMBERS", client.smembers(f"set{length}"), set(fields.values()))
        expect_equal("a TTL", client.ttl(f"hash{length}") > 0, True)
        for name, value in fields.items():
            expect_equal("HGET", client.hget(f"hash{length}", name), value)
            expect_equal("SISMEMBER", client.sismember(f"set{length}", value), True)


class Lifetimes:
    """Keys with TTLs, which the gateways of both releases write and read."""

    LONG_SECONDS = 86_400

    def __init__(self, clients: list[Any]) -> None:
        self.clients = clients
        self.began = time.monotonic()
        clients[0].set("lasting", 1, ex=self.LONG_SECONDS)
        self.expired: list[str] = []

    def use(self) -> None:
        for client in self.clients:
            used = self.LONG_SECONDS - client.pttl("lasting") / 1000
            # A shard's clock may be 1 % fast, and a gateway only estimates it.
            if used > (time.monotonic() - self.began) * 1.01 + 1:
                raise AssertionError(f"a key has lost {used} s of its TTL too early")
            expect_equal("expired keys", [key for key in self.expired if client.get(key)], [])
            self.expired.append(self.expire_key(client))

    def expire_key(self, client: Any) -> str:
        key = f"expired{len(self.expired)}"
        client.set(key, 1, px=50)
        wait_for(f"the end of {key}", lambda: client.get(key) is None)
        return key


def newest_version(whale: str) -> int:
    said = run(whale, "--version").stdout.decode()
    return int(re.findall(r"speaks versions? (?:\d+ to )?(\d+)", said)[0])


def expect_version(cluster: Cluster, version: int) -> None:
    def is_there() -> bool:
        status = cluster.status()
        return bool(status.get("cluster_version") == version and all(
            server["pool_version"] == version for server in status["servers"]))

    wait_for(f"version {version}", is_there)


def expect_failure(result: "subprocess.CompletedProcess[bytes]",
                   words: bytes) -> None:
    if result.returncode == 0 or words not in result.stdout + result.stderr:
        raise AssertionError(f"expected {words!r}: {result}")


def expect_syncs(cluster: Cluster, new: str, syncs: str) -> None:
    disks = DISKS_PER_WRITE[syncs]

    def is_there() -> bool:
        status = json.loads(cluster.tool("status", "--json", whale=new, code=None).stdout)
        return all(shard["disks_per_write"] == disks and len(shard["replicas"]) == len(SERVERS)
                   for shard in status["shards"])

    wait_for(f"writes that wait for {disks} disks", is_there)


def end_old_clients(cluster: Cluster, old: str, new: str) -> None:
    cluster.tool("admin", "raise-version", "--end-old-clients", whale=new)
    expect_failure(cluster.tool("get", "old0", whale=old, code=None),
                   b"upgrade this client")
    use_commands(cluster, new, "only-new")
    cluster.tool("admin", "raise-version", whale=new)
    use_commands(cluster, old, "old-again")


def stop_readers(readers: list[Reader]) -> None:
    for reader in readers:
        reader.stops.set()
        reader.join()
        if reader.failure:
            raise AssertionError(reader.failure)
    print(f"{sum(reader.count for reader in readers)} reads, none stale")


def upgrade(old: str, new: str, fabric: str, failover: str, syncs: str, work: Path,
            port: int) -> None:
    # The coordinator is upgraded last on one fabric, and first on the others.
    order = ([*SERVERS, COORDINATOR] if fabric == "shm"
             else [COORDINATOR, *SERVERS])
    steps = [(member, new) for member in order]
    steps += [(member, old) for member in order]
    steps += [(member, new) for member in order]
    raise_at = len(steps)
    # Each shard gets an epoch with the new formats.
    steps += [(member, new) for member in SERVERS[:2]]
    switch_at = len(steps)
    # The policy outlives restarts, and the old release's clients do not notice it.
    steps += [(member, new) for member in (COORDINATOR, SERVERS[2])]
    # In a VM, only this run has vouchers of new servers.
    leases = fabric != "shm" and syncs == "majority"
    with ExitStack() as stack:
        cluster = stack.enter_context(Cluster(old, work, port, shards=2))
        cluster.lease = None  # as the release ships it
        cluster.coordinator_flags += ["--failover", failover, "--syncs", syncs]
        cluster.server_flags += ["--fabric", fabric, "--domain", "disk"]
        if fabric != "shm":
            cluster.server_flags += ["--fabric-listen", "127.0.0.1:0"]
            cluster.use_own_kernels()
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        counters = start_counters(stack, cluster, old, port + 1)
        counters += start_counters(stack, cluster, new, port + 2)
        readers = [Reader(port + 2, counters[0]), Reader(port + 1, counters[len(PADDING_BYTES)])]
        for reader in readers:
            reader.start()
        collections = Collections((port + 1, port + 2))
        lifetimes = Lifetimes(collections.clients)
        for step, (member, whale) in enumerate(steps):
            if step == raise_at:
                cluster.tool("admin", "raise-version", whale=new)
            if leases and step == 1:
                # Only the coordinator is new. The choice must outlive its rollback.
                cluster.tool("admin", "set-policy", "--reads", "leased", "--wait", whale=new)
            if step == switch_at:
                syncs = "majority" if syncs == "all" else "all"
                cluster.tool("admin", "set-policy", "--syncs", syncs, "--wait", whale=new)
            expect_syncs(cluster, new, syncs)
            expect_version(cluster, newest_version(old if step < raise_at else new))
            cluster.stop(member)
            cluster.start(member, whale=whale)
            cluster.wait_until_served_by(*SERVERS)
            for counter in counters + readers:
                counter.wait_for_progress()
            use_commands(cluster, old, f"old{step}")
            use_commands(cluster, new, f"new{step}")
            collections.use()
            lifetimes.use()
            print(f"{fabric}, {failover} failover, syncs {syncs}: member {member} runs {whale}",
                  flush=True)
        expect_syncs(cluster, new, syncs)
        stop_readers(readers)
        reads = {shard["policy"]["reads"] for shard in json.loads(
            cluster.tool("status", "--json", whale=new).stdout)["shards"]}
        if reads != {"leased" if leases else "auto"}:
            raise AssertionError(f"the policy for reads is {reads}")
        for counter in counters:
            counter.stops.set()
            counter.join()
            stored = int(cluster.tool("get", counter.key).stdout)
            if counter.failure or stored != counter.count:
                raise AssertionError(counter.failure or f"{counter.key} lost")
        print(f"{fabric}: {sum(c.count for c in counters)} counts, none lost")
        end_old_clients(cluster, old, new)
        cluster.stop(SERVERS[0])
        cluster.start(SERVERS[0], whale=old)
        if cluster.processes.pop(SERVERS[0]).wait(DEADLINE_SECONDS) == 0:
            raise AssertionError("an old server has opened a new pool")


def main(old: str, new: str) -> None:
    port = reserve_ports()
    fabrics = os.environ.get("WHALE_TEST_FABRIC", "shm tcp").split()
    runs = [(fabric, "fast", "all") for fabric in fabrics]
    runs += [(fabrics[-1], "lease", "all"), (fabrics[-1], "fast", "majority")]
    for fabric, failover, syncs in runs:
        with tempfile.TemporaryDirectory(dir="/var/tmp") as work:
            upgrade(old, new, fabric, failover, syncs, Path(work), port)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
