"""The one set-up of each store that tables compare. docs/benchmarks.md explains it."""
import os
from dataclasses import dataclass, field
from pathlib import Path
from typing import Optional, Sequence

from publishing.lab import Lab
from support.cluster import SERVERS, Cluster
from support.disks import Disk
from support.network import Network
from support.peers import Etcd, Valkey, tls_flags
from support.processes import Failure, Process
from support.zones import ZONES, Zones

DRIVER = "bench/deployed/whale_deployed_driver"
POOL_MIB = 384
# By default, servers in a VM confirm each read, while physical hosts read as with these flags.
LEASED_FLAGS = ("--reads", "leased")
WITH_LEASES = ", `--reads leased`"
LEASED = "Whale" + WITH_LEASES


@dataclass(frozen=True)
class Conditions:
    """What all stores of a comparison share."""
    on_disk: bool = False
    tls: bool = True
    replicas: int = 3
    mbit: int = 0  # of each server's link, in network namespaces; 0: loopback
    round_trip_ms: float = 0  # between three imitated zones; 0: there are none
    sync_us: int = 0  # of imitated disks; 0: the real one

    @property
    def place(self) -> str:
        return "on disk" if self.on_disk else "in memory"


@dataclass
class Store:
    """A running system."""
    conditions: Conditions
    servers: list[Process]
    endpoint: dict[str, object]  # for the driver, whose --help lists the fields
    network: Optional[Network] = None
    disks: Sequence[Disk] = ()  # of hosts 1, 2, .., if they are imitated
    leader: int = 1  # the host that takes the writes; with several shards, those of shard 0
    ports: Sequence[int] = ()  # of hosts 1, 2, .., if each takes all requests
    socket: Optional[Path] = None  # a Unix socket that takes the same requests as the endpoint
    voters: Optional[Etcd] = None  # the servers, if they elect the leader
    elections: int = 0  # up to that of `leader`
    keys: int = field(default=0, init=False)  # that the driver has loaded

    def follow_leader(self) -> bool:
        """Sends further requests to the current leader. Returns whether it is newly elected."""
        if not self.voters:
            return False
        before = self.leader, self.elections
        self.leader, self.elections = self.voters.leader() + 1, self.voters.elections()
        self.endpoint["port"] = self.ports[self.leader - 1]
        return (self.leader, self.elections) != before

    def check(self) -> None:
        """Raises unless it has been the same system since its start."""
        if any(server.poll() is not None for server in self.servers):
            raise Failure("a server has exited")
        if self.follow_leader():
            raise Failure("the servers have elected another leader, so the clients have asked a "
                          "follower; measure this table again on a calmer machine")


def _access(lab: Lab, conditions: Conditions) -> Optional[Path]:
    return lab.access() if conditions.tls else None


def _network(lab: Lab, conditions: Conditions) -> Optional[Network]:
    if conditions.round_trip_ms:
        assert conditions.replicas == len(ZONES) and not conditions.mbit
        return lab.enter(Zones(conditions.round_trip_ms))
    return lab.enter(Network(conditions.replicas, conditions.mbit)) if conditions.mbit else None


def _disks(conditions: Conditions) -> list[Disk]:
    count = conditions.replicas if conditions.sync_us else 0
    return [Disk(sync_us=conditions.sync_us) for _ in range(count)]


def _endpoint(role: str, port: int, access: Optional[Path], **more: object) -> dict[str, object]:
    return {"role": role, "port": port, **({"access": str(access)} if access else {}), **more}


class Whale(Store):
    """Default flags, except for the pools' size. `flags` are the coordinator's.

    Over TCP, each server has its own boot id, so it treats all clients and gateways as being on
    another host."""

    def __init__(self, lab: Lab, conditions: Conditions, *flags: str, shards: Optional[int] = None,
                 pool_mib: int = POOL_MIB, fabric: str = "tcp",
                 server_flags: Sequence[str] = ()) -> None:
        network, access = _network(lab, conditions), _access(lab, conditions)
        cluster = self.cluster = lab.enter(Cluster(
            lab.whale, lab.directory(conditions.on_disk), lab.ports()))
        cluster.domain = "disk" if conditions.on_disk else "shm"
        shard_flags = ["--shards", str(shards)] if shards else []
        cluster.coordinator_flags = [*shard_flags, "--replicas", str(conditions.replicas), *flags]
        cluster.server_flags = [*shard_flags, "--pool-bytes", f"{pool_mib}MiB", *server_flags]
        if lab.quick:  # which must also work on a busy machine
            cluster.coordinator_flags += ["--failover", "lease"]
        else:
            cluster.lease = None
        self.members = range(1, conditions.replicas + 1)
        if network:
            cluster.use_network(network)
        elif fabric == "tcp":
            cluster.use_tcp()
            cluster.use_own_kernels(self.members)
        if access:
            cluster.use_tls(access)
        disks = _disks(conditions)
        cluster.disks = dict(zip(self.members, disks))
        cluster.start(0, *self.members)
        cluster.wait_until_served_by(*self.members)
        token = (access / "read-write.token").read_text().strip() if access else ""
        super().__init__(conditions, list(cluster.processes.values()),
                         _endpoint("sdk", cluster.port, access, token=token), network, disks)
        self.access = access
        self._epochs = self._read_epochs()
        self.leader = self.primaries()[0]

    def primaries(self) -> list[int]:
        """The servers that are the primary of a shard, beginning with that of shard 0."""
        return list(dict.fromkeys(shard["replicas"][0]["server"]
                                  for shard in self.cluster.status()["shards"]))

    def _read_epochs(self) -> list[int]:
        return [shard["epoch"] for shard in self.cluster.status()["shards"]]

    def check(self) -> None:
        super().check()
        if self._read_epochs() != self._epochs:
            raise Failure("a shard was reconfigured, so some puts may have had fewer replicas; "
                          "is the machine busy?\n" + self.cluster.log(0)[-600:])

    def samples(self, metric: str) -> list[float]:
        """At all servers. A busy server may reply without any."""
        return [sample for server in self.members for sample in self.cluster.children.wait_for(
            metric, lambda: self.cluster.samples(server, metric))]

    def gateway(self, *flags: str, number: int = 1) -> Store:
        port = self.cluster.port + number
        tls = ["--tls", *tls_flags(self.access)] if self.access else []
        gateway = self.cluster.start_gateway(port, "--timeout", "50s", *tls, *flags)
        return Store(self.conditions, [*self.servers, gateway],
                     {**self.endpoint, "role": "resp", "port": port})


def valkey(lab: Lab, conditions: Conditions, has_threads: bool = False) -> Store:
    program = lab.peer(lab.valkey, "--valkey")
    network, access = _network(lab, conditions), _access(lab, conditions)
    directory, disks = lab.directory(conditions.on_disk), _disks(conditions)
    # LD_PRELOAD cannot name a path with a space, which a build directory may have.
    no_delay = directory / "no_delay.so"
    no_delay.symlink_to(lab.program("bench/deployed/libwhale_no_delay.so"))
    threads = max(2, min(8, len(os.sched_getaffinity(0)) // 2)) if has_threads else 1
    servers = lab.enter(Valkey(
        directory, lab.ports(), "--tls-ciphersuites", "TLS_AES_128_GCM_SHA256",
        "--appendonly", "yes" if conditions.on_disk else "no", "--appendfsync", "always",
        # By default, a burst of large values makes it disconnect its replicas.
        "--client-output-buffer-limit", "replica", 0, 0, 0,
        "--auto-aof-rewrite-percentage", 0, replicas=conditions.replicas - 1, program=program,
        access=access, network=network, primary_flags=("--io-threads", threads),
        environment={"LD_PRELOAD": no_delay}, disks=disks))
    if "LD_PRELOAD" in servers.log("valkey-0"):
        raise Failure(f"Valkey cannot preload {no_delay}; choose another --dir")
    return Store(conditions, servers.members, _endpoint("resp", servers.port, access, waits=True),
                 network, disks, socket=servers.socket())


def etcd(lab: Lab, conditions: Conditions) -> Store:
    network, access, disks = _network(lab, conditions), _access(lab, conditions), _disks(conditions)
    servers = lab.enter(Etcd(
        lab.directory(conditions.on_disk), lab.ports(), "--logger", "zap", "--log-level", "error",
        "--quota-backend-bytes", 8 << 30, *lab.size((), ("--election-timeout", 5000)),
        members=conditions.replicas, program=lab.peer(lab.etcd, "--etcd"), access=access,
        network=network, disks=disks))
    leader = servers.leader()
    return Store(conditions, servers.members, _endpoint("etcd", servers.ports[leader], access),
                 network, disks, leader + 1, servers.ports,
                 voters=servers, elections=servers.elections())


def floor(lab: Lab, conditions: Conditions, value_bytes: int, primaries: int) -> Store:
    """No store, but the I/O of one with so many primaries. Its gets return `value_bytes`."""
    assert 1 <= primaries <= len(SERVERS)
    assert conditions.tls and conditions.replicas == len(SERVERS) and not conditions.mbit
    access, files, port = lab.access(), lab.directory(conditions.on_disk), lab.ports()
    processes = lab.processes()
    for n in range(len(SERVERS)):
        processes.launch(f"floor-{n}", lab.program(DRIVER), piped=True)
        processes.ask(f"floor-{n}", role="floor", access=str(access), port=port + n,
                      value_bytes=value_bytes, peers=len(SERVERS) - 1,
                      earlier_peers=list(range(port, port + n)),
                      file=str(files / str(n)) if conditions.on_disk else "")
    return Store(conditions, list(processes.named.values()),
                 _endpoint("spread", port, access, servers=primaries))
