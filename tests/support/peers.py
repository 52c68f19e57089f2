"""etcd and Valkey, as a coordinator's store, a source of data, or a store to compare with.

Both run once the constructor returns, and end with the `with` block.
"""
import shutil
from contextlib import nullcontext
from pathlib import Path
from typing import Mapping, Optional, Sequence

from support.disks import Disk
from support.network import Network, address_of
from support.processes import Failure, Process, Processes, http_get, run


def tls_flags(access: Path, ca: str = "--tls-ca", cert: str = "--tls-cert",
              key: str = "--tls-key") -> list[str]:
    """For a directory of deploy/make_access.sh. The default flags are Whale's."""
    return [ca, f"{access}/ca.pem", cert, f"{access}/cert.pem", key, f"{access}/key.pem"]


def _prefix(member: int, network: Optional[Network], disks: Sequence[Disk]) -> list[str]:
    return (network.at(member + 1) if network else []) + (disks[member].prefix() if disks else [])


class Etcd(Processes):
    """Member N, from 0, serves clients on `port` + 2 N, and its peers on the next port.

    With `access`, both need mutual TLS, and the metrics are on further ports. On a `network`,
    they are too, and member N runs on host N + 1.
    """

    def __init__(self, directory: Path, port: int, *flags: object, members: int = 1,
                 program: str = "etcd", access: Optional[Path] = None,
                 network: Optional[Network] = None, disks: Sequence[Disk] = ()) -> None:
        super().__init__(directory)
        self._network = network
        hosts = [address_of(n + 1) if network else "127.0.0.1" for n in range(members)]
        self.ports = [port + 2 * n for n in range(members)]
        scheme = "https" if access else "http"
        self.urls = [f"{scheme}://{host}:{client}" for host, client in zip(hosts, self.ports)]
        self.store = "etcd:" + ",".join(self.urls)  # for --store
        peers = [f"{scheme}://{host}:{client + 1}" for host, client in zip(hosts, self.ports)]
        self._metrics = ([port + 2 * members + n for n in range(members)] if access or network
                         else self.ports)

        def metrics(n: int) -> list[str]:
            return [] if self._metrics == self.ports else [
                "--listen-metrics-urls", f"http://127.0.0.1:{self._metrics[n]}"]
        secure = [] if access is None else [
            *tls_flags(access, "--trusted-ca-file", "--cert-file", "--key-file"),
            *tls_flags(access, "--peer-trusted-ca-file", "--peer-cert-file", "--peer-key-file")]
        with self.closed_on_failure():
            self.members = [self.launch(
                f"etcd-{n}", *_prefix(n, network, disks), program,
                "--name", f"etcd-{n}", "--data-dir", directory / f"etcd-{n}",
                "--listen-client-urls", url, "--advertise-client-urls", url,
                "--listen-peer-urls", peers[n], "--initial-advertise-peer-urls", peers[n],
                "--initial-cluster", ",".join(f"etcd-{i}={peer}" for i, peer in enumerate(peers)),
                *metrics(n), *secure, *flags) for n, url in enumerate(self.urls)]
            self.leader()

    def leader(self) -> int:
        """Waits for one. All members must run."""
        return self.wait_for("etcd's leader", lambda: [
            n for n in range(len(self.ports)) if self._metric(n, "etcd_server_is_leader")])[0]

    def elections(self) -> int:
        """Counts the leaders that the current one has known, including itself."""
        return self._metric(self.leader(), "etcd_server_leader_changes_seen_total")

    def _metric(self, member: int, name: str) -> int:
        with self._network.on(member + 1) if self._network else nullcontext():
            text = http_get(self._metrics[member], "/metrics")
        return int(text.split(f"\n{name} ")[1].split()[0])


class Valkey(Processes):
    """Member 0 is the primary. Member N listens on `port` + N, and on `socket(N)`.

    Without `program` it is Debian's Redis. With `access`, the ports need mutual TLS. On a
    `network`, member N runs on host N + 1.
    """

    def __init__(self, directory: Path, port: int, *flags: object, replicas: int = 0,
                 program: str = "", access: Optional[Path] = None,
                 network: Optional[Network] = None, primary_flags: Sequence[object] = (),
                 environment: Optional[Mapping[str, object]] = None,
                 disks: Sequence[Disk] = ()) -> None:
        super().__init__(directory)
        self.port = port
        self.host = address_of(1) if network else "127.0.0.1"
        self.program = program or self._link_redis()
        self.members: list[Process] = []
        with self.closed_on_failure():
            for n in range(1 + replicas):
                self.socket(n).parent.mkdir(exist_ok=True)
                listen = ["--port", port + n] if access is None else [
                    "--port", 0, "--tls-port", port + n, "--tls-replication", "yes",
                    *tls_flags(access, "--tls-ca-cert-file", "--tls-cert-file", "--tls-key-file")]
                self.members.append(self.launch(
                    f"valkey-{n}", *_prefix(n, network, disks), self.program,
                    "--bind", address_of(n + 1) if network else self.host, *listen,
                    "--protected-mode", "no" if network else "yes", "--save", "",
                    "--dir", self.socket(n).parent, "--unixsocket", self.socket(n),
                    "--repl-diskless-sync", "no", *flags,
                    *(("--replicaof", self.host, port) if n else primary_flags),
                    environment=environment))
                self.wait_for(f"valkey-{n}", lambda: self._is_ready(n))

    def socket(self, member: int = 0) -> Path:
        return self.directory / f"valkey-{self.port + member}/socket"

    def start_sentinels(self, ports: Sequence[int], down_after_ms: int) -> None:
        """They call the primary `main`."""
        for port in ports:
            settings = self.directory / f"sentinel-{port}.conf"
            settings.write_text(f"bind 127.0.0.1\nport {port}\n"
                                f"sentinel monitor main 127.0.0.1 {self.port} 2\n"
                                f"sentinel down-after-milliseconds main {down_after_ms}\n")
            self.launch(f"sentinel-{port}", self.program, settings, "--sentinel")
        known = f"slaves={len(self.members) - 1},sentinels={len(ports)}".encode()
        self.wait_for("the Sentinels", lambda: all(
            known in run("redis-cli", "-p", port, "info", code=None).stdout for port in ports))

    def _link_redis(self) -> str:
        """redis-tools has the server under another name. The package redis-server would also
        start a service."""
        if (program := shutil.which("redis-check-rdb")) is None:
            raise Failure("Redis is missing: install the package redis-tools")
        link = self.directory / "redis-server"
        if not link.exists():
            link.symlink_to(program)
        return str(link)

    def _is_ready(self, member: int) -> bool:
        """After its first sync, a replica rewrites its AOF, and is not durable until then."""
        reply = run("redis-cli", "-s", self.socket(member), "info", code=None).stdout.decode()
        if member == 0:  # with a password, it replies with an error
            return bool(reply)
        return {"master_link_status:up", "aof_rewrite_in_progress:0",
                "aof_rewrite_scheduled:0"} <= set(reply.split())
