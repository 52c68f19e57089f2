"""Hosts in network namespaces, on a switch that has a namespace of its own. Needs root.

No packet can leave them. Host 0 is for the coordinator and the clients, and its link has no
limit. The namespaces end with the `with` block.
"""
import itertools
import json
import os
import shutil
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Iterator, Self

from support.packets import Switch, enter, open_device
from support.processes import Failure, run

SUBNET = "10.213.0"
AS_HOST = Path(__file__).resolve().with_name("as_host.sh")
_numbers = itertools.count()


def address_of(host: int) -> str:
    return f"{SUBNET}.{host + 1}"


class Network:
    """Hosts 1 to `servers` can send `mbit` Mbit/s each."""

    def __init__(self, servers: int, mbit: int) -> None:
        self.servers = range(1, servers + 1)
        self.mbit = mbit
        self._prefix = f"whale-{os.getpid()}-{next(_numbers)}"
        self._cleanup = ExitStack()

    def __enter__(self) -> Self:
        if not (shutil.which("ip") and shutil.which("tc")):
            raise Failure("ip or tc is missing: install the package iproute2")
        with self._cleanup as cleanup:
            for host in ("switch", 0, *self.servers):
                try:
                    run("ip", "netns", "add", self.namespace(host))
                except Failure as error:
                    raise Failure(f"network namespaces need root: {error}") from None
                cleanup.callback(run, "ip", "netns", "delete", self.namespace(host))
            self._connect()
            self._cleanup = cleanup.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def namespace(self, host: object) -> str:
        return f"{self._prefix}-{host}"

    def at(self, host: int, *words: object) -> list[str]:
        """Returns the command that runs `words` on the host, with the host's own boot id."""
        return [str(AS_HOST), self.namespace(host), *map(str, words)]

    @contextmanager
    def on(self, host: int) -> Iterator[None]:
        """Sockets and processes that this thread makes meanwhile belong to the host."""
        with open("/proc/thread-self/ns/net", "rb") as here, \
                open(f"/run/netns/{self.namespace(host)}", "rb") as there:
            enter(there.fileno())
            try:
                yield
            finally:
                enter(here.fileno())

    def set_rate(self, host: int, mbit: float) -> None:
        run("tc", "-n", self.namespace(host), "qdisc", "replace", "dev", "link0", "root", "tbf",
            "rate", f"{mbit * 1000:.0f}kbit", "burst", "128k", "latency", "50ms")

    def sent_bytes(self, host: int) -> int:
        queues = run("tc", "-n", self.namespace(host), "-s", "-j", "qdisc", "show", "dev", "link0")
        return int(json.loads(queues.stdout)[0]["bytes"])

    def _connect(self) -> None:
        switch = ("ip", "-n", self.namespace("switch"), "link")
        run(*switch, "add", "name", "switch", "up", "type", "bridge")
        for host in (0, *self.servers):
            inside = ("ip", "-n", self.namespace(host))
            run(*switch, "add", f"port{host}", "up", "master", "switch", "type", "veth",
                "peer", "name", "link0", "netns", self.namespace(host))
            run(*inside, "address", "add", f"{address_of(host)}/24", "dev", "link0")
            for device in ("lo", "link0"):
                run(*inside, "link", "set", device, "up")
        for host in self.servers:
            self.set_rate(host, self.mbit)


class SwitchedNetwork(Network):
    """Its links have the delays and losses of `switch`, and no limit until `set_rate`."""

    def __init__(self, servers: int, mtu: int) -> None:
        super().__init__(servers, mbit=0)
        self._mtu = mtu

    def _connect(self) -> None:
        devices = []
        for host in (0, *self.servers):
            with self.on(host):
                devices.append(open_device("link0", address_of(host), self._mtu))
        self.switch = self._cleanup.enter_context(Switch(devices))
