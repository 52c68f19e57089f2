"""Hosts in network namespaces that have names, and two name servers on host 0. Needs root.

Host N is called hostN. Its /etc/resolv.conf names only these servers, with glibc's default
timeouts. The coordinator runs on host 0, servers on hosts 1 to 3, and clients on host 4.
"""
import os
import select
import socket
import struct
import sys
import threading
import time
from pathlib import Path
from typing import Any, Self

from support.case import PORT, WHALE, TestCase
from support.cluster import COORDINATOR, SERVERS, sample_or_full
from support.network import Network, address_of
from support.processes import run, wait_for

CLIENTS = 4
HOSTS = (COORDINATOR, *SERVERS, CLIENTS)
NAME_SERVERS = ("10.213.0.53", "10.213.0.54")
# What a name server does: the code of its replies, or nothing.
WORKS, NO_SUCH_NAME, REFUSES, IS_SILENT = 0, 3, 5, -1
FAMILIES = {1: socket.AF_INET, 28: socket.AF_INET6}  # by the type of a question
MOUNT_AND_RUN = ('for file in resolv.conf nsswitch.conf; do mount --bind "$0/$file" "/etc/$file"'
                 '; done; exec "$@"')


def exit_unless_root() -> None:
    if os.geteuid() != 0:
        print("skipped: needs root")
        sys.exit(77)


class NamedNetwork(Network):
    def __init__(self, directory: Path) -> None:
        super().__init__(servers=CLIENTS, mbit=1000)
        self.names = {f"host{host}": [address_of(host)] for host in HOSTS}
        self.name_servers = [WORKS, WORKS]
        self._etc = directory
        self._is_over = False
        (directory / "resolv.conf").write_text("".join(f"nameserver {ip}\n" for ip in NAME_SERVERS))
        (directory / "nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: dns\n")

    def __enter__(self) -> Self:
        super().__enter__()
        for host in HOSTS:
            # Otherwise the kernel passes many packets as one, whatever the MTU.
            self.ip(host, "link set dev link0 gso_max_segs 1")
        sockets = []
        for ip in NAME_SERVERS:
            self.ip(COORDINATOR, f"address add {ip}/24 dev link0")
            sockets.append(self.bind(COORDINATOR, socket.SOCK_DGRAM, ip, 53))
        threading.Thread(target=self._serve, args=(sockets,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._is_over = True
        super().__exit__()

    def at(self, host: int, *words: object) -> list[str]:
        # `ip netns exec` gives the command its own mounts.
        return super().at(host, "sh", "-ec", MOUNT_AND_RUN, self._etc, *words)

    def ip(self, host: int, command: str) -> None:
        run("ip", "-n", self.namespace(host), *command.split())

    def shape_towards(self, host: int, limits: str = "") -> None:
        """Gives the switch's port a token bucket, or removes it."""
        run("tc", "-n", self.namespace("switch"), "qdisc", "replace", "dev", f"port{host}", "root",
            *(["tbf", *limits.split()] if limits else ["pfifo"]))

    def bind(self, host: int, kind: int, ip: str, port: int) -> socket.socket:
        """Returns a socket of this process on the host."""
        with self.on(host):
            made = socket.socket(socket.AF_INET, kind)
        made.bind((ip, port))
        return made

    def _serve(self, sockets: list[socket.socket]) -> None:
        while not self._is_over:
            for server in select.select(sockets, [], [], 0.5)[0]:
                query, caller = server.recvfrom(1500)
                if (code := self.name_servers[sockets.index(server)]) != IS_SILENT:
                    server.sendto(self._reply(query, code), caller)
        for server in sockets:
            server.close()

    def _reply(self, query: bytes, code: int) -> bytes:
        """RFC 1035, section 4.1. Only names of one label exist."""
        end = query.index(0, 12)
        kind = int.from_bytes(query[end + 1:end + 3])
        ips = self.names.get(query[13:end].decode(), [])
        code = code or (WORKS if ips else NO_SUCH_NAME)
        found = [socket.inet_pton(FAMILIES[kind], ip) for ip in ips if code == WORKS
                 and FAMILIES.get(kind) == (socket.AF_INET6 if ":" in ip else socket.AF_INET)]
        return (query[:2] + struct.pack(">5H", 0x8580 | code, 1, len(found), 0, 0)
                + query[12:end + 5]
                + b"".join(struct.pack(">3HIH", 0xc00c, kind, 1, 0, len(ip)) + ip for ip in found))


class NamedClusterTest(TestCase):
    """Servers know the coordinator by name. `cluster.status()` uses its IP."""

    in_memory = True

    def setUp(self) -> None:
        self.network = self.enterContext(NamedNetwork(self.directory))
        self.cluster = self.new_cluster()
        self.cluster.domain = "shm"
        self.cluster.use_network(self.network)
        self.cluster.coordinator_flags += ["--host", "0.0.0.0"]
        self.cluster.server_flags += ["--spin", "0"]

    def start_server(self, server: int, *flags: object) -> None:
        cluster = self.cluster
        address, common = cluster.address, cluster.server_flags
        cluster.address, cluster.server_flags = f"host0:{PORT}", [*common, *map(str, flags)]
        cluster.start(server)
        cluster.address, cluster.server_flags = address, common

    def new_client(self, *words: object, timeout: str = "60s", coordinator: str = "host0") -> str:
        """Returns the error; empty: the command has succeeded."""
        result = run(*self.network.at(
            CLIENTS, WHALE, *words, "--cluster", f"{coordinator}:{PORT}", "--timeout", timeout,
            "--allow-plaintext"), code=None)
        return f"{result.returncode}: {result.stderr.decode()}" if result.returncode else ""

    def await_warning(self, *parts: str) -> None:
        """Call it when the trouble begins. Only the full test judges the time."""
        began = time.monotonic()
        wait_for(f"a warning with {parts}", lambda: any(
            all(part in warning for part in parts) for warning in self.warnings()))
        took = time.monotonic() - began
        print(f"{self.id()}: the status names the cause after {took:.1f} s")
        if sample_or_full(False, True):
            self.assertLess(took, 10)

    def warnings(self) -> Any:
        return self.cluster.status().get("warnings", [])

    def await_metric(self, member: int, name: str, label: str = "", is_set: bool = True) -> None:
        def matches() -> bool:
            page = run(*self.network.at(
                member, "curl", "-s", "--noproxy", "*",
                f"http://127.0.0.1:{self.cluster.http_port(member)}/metrics"), code=None)
            return [float(line.split()[-1]) > 0 for line in page.stdout.decode().splitlines()
                    if line.startswith(name) and label in line] == [is_set]
        wait_for(f"{name} {label} to be {int(is_set)} at member {member}", matches)
