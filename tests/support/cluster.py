"""The Whale clusters of all Python tests and benchmarks.

`Cluster` has processes that a test starts, kills and pauses one by one. They may
be of different releases, so it uses only flags that every release has.
`DevCluster` is `whale dev`, which restarts its servers by itself.

Both end their processes with the `with` block, and print their logs if it
fails. Every wait has a deadline.
"""
import ctypes
import importlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, Iterable, Iterator, Optional, Self, TypeVar

from support.disks import Disk
from support.native import compiled
from support.network import Network, address_of
from support.peers import tls_flags
from support.processes import (DEADLINE_SECONDS, Process, Processes, accepts, children_of,
                               http_get, pause, run, wait_for)
from support.zones import Zones

# Most tests need no other module.
__all__ = ["DEADLINE_SECONDS", "accepts", "children_of", "pause", "run", "wait_for"]

SERVERS = (1, 2, 3)
COORDINATOR = 0
ROOT = Path(__file__).resolve().parents[2]
# The default. No live server loses it on a busy machine, and a killed one is still
# excluded at once. Servers report four times per lease.
LONG_LEASE = "10s"
# For tests that wait for leases to end. They must not count on any member to stay.
SHORT_LEASE = "2s"

T = TypeVar("T")
_reserved_ports: set[int] = set()


def sample_or_full(sample: T, full: T) -> T:
    """tests/run.sh runs the samples, and tests/full.sh sets the variable."""
    return full if os.environ.get("WHALE_FULL_TESTS") == "1" else sample


def growing_timeouts(seconds: float = 0.3) -> Iterator[float]:
    """For a test that waits for a timeout which also covers healthy steps, such as
    connecting. It tries each one until those steps finish in time."""
    while seconds < DEADLINE_SECONDS / 2:
        yield seconds
        seconds *= 2
    raise TimeoutError("no timeout was long enough")


def reserve_ports() -> int:
    """Returns the first of 64 ports: $TEST_PORT, or some that are free."""
    if "TEST_PORT" in os.environ:
        return int(os.environ["TEST_PORT"])
    script = ROOT / "tests" / "reserve_ports.py"
    first = int(subprocess.check_output([str(script), str(os.getpid())]))
    _reserved_ports.update(range(first, first + 64))
    return first


def import_sdk(whale: str) -> Any:
    """Returns the Python package, on the library of the build of `whale`."""
    library = Path(whale).resolve().parents[1] / "client/c/libwhale.so.0"
    ctypes.CDLL(str(library))
    sys.path.insert(0, str(ROOT / "client/python"))
    return importlib.import_module("whale")


class _Commands:
    """Runs commands against a cluster."""

    def __init__(self, whale: str, directory: Path, port: int) -> None:
        self.whale = whale
        self.directory = directory
        self.port = port
        self.address = f"127.0.0.1:{port}"
        self.children = Processes(directory)
        self.client_flags: list[str] = []  # of `tool`
        self.network: Optional[Network] = None
        self.prefix: list[str] = []  # a command that runs the processes started from now on
        self.disks: dict[object, Disk] = {}  # of the members whose disk is imitated
        # Of the members and spawned commands that seem to run on another kernel than this process.
        self.kernels: dict[object, object] = {}

    def command_line(self, *words: object, whale: str = "", host: int = 0) -> list[object]:
        """Of a client of this cluster. `host`: of its network."""
        return [*self._host_of(host or "client"), whale or self.whale, *words,
                "--cluster", self.address, "--timeout", "60s", *self.client_flags]

    def tool(self, *words: object, stdin: bytes = b"", code: Optional[int] = 0,
             whale: str = "") -> "subprocess.CompletedProcess[bytes]":
        return run(*self.command_line(*words, whale=whale), stdin=stdin, code=code)

    def status(self) -> Any:
        result = self.tool("status", "--json", code=None)
        return json.loads(result.stdout) if result.returncode == 0 else {}

    def log(self, name: object) -> str:
        """What the member or the spawned command of this name has printed."""
        return self.children.log(name)

    def spawn(self, name: str, *words: object,
              whale: str = "") -> Process:
        """Starts a command that runs until it ends, or the cluster does."""
        return self._launch(name, whale, words, WHALE_CLUSTER=self.address)

    def start_gateway(self, port: int, *flags: object,
                      whale: str = "") -> Process:
        name = f"gateway-{port}"
        gateway = self.spawn(name, "redis", "--port", port, *flags, whale=whale)
        self.children.wait_for("the gateway", lambda: accepts(port), [name])
        return gateway

    def _host_of(self, name: object) -> list[str]:
        """The prefix of a command. A member's name is its number."""
        return self.network.at(name if isinstance(name, int) else 0) if self.network else []

    def _launch(self, name: object, whale: str, words: Any, **environment: str) -> Process:
        disk = self.disks[name].prefix() if name in self.disks else []
        if name in self.kernels:
            boot_id = self.directory / f"boot-id-{name}"
            boot_id.write_text(f"kernel{self.kernels[name]}\n")
            # The mock of libibverbs may be there already.
            preloads = (compiled("own_kernel", "-shared", "-fPIC", "-ldl"),
                        os.environ.get("LD_PRELOAD", ""))
            environment.update(LD_PRELOAD=" ".join(preloads).strip(), BOOT_ID_FILE=str(boot_id))
        # Only if it is asked to stop does `whale dev` delete its data.
        return self.children.launch(
            name, *self._host_of(name), *self.prefix, *disk, whale or self.whale, *words,
            environment=environment, orphan_signal="TERM" if name == "dev" else "KILL")


class DevCluster(_Commands):
    """It runs once the constructor returns. Its data is not in `directory`,
    unless a flag says so."""

    def __init__(self, whale: str, directory: Path, port: int, *flags: object) -> None:
        super().__init__(whale, directory, port)
        ready = directory / f"ready-{time.monotonic_ns()}"
        if "--lease" not in flags:
            flags += ("--lease", LONG_LEASE)
        with self.children.closed_on_failure():
            self.process = self._launch("dev", whale, (
                "dev", "--port", port, "--redis-port", 0, "--ready-file", ready, *flags))
            self.children.wait_for("whale dev", ready.exists)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, failure: Any, *_: object) -> None:
        try:
            # A client that still runs could delay the shutdown.
            for process in self.children.named.values():
                if process is not self.process:
                    process.kill()
            self.stop()
        finally:
            self.children.__exit__(failure)

    def stop(self) -> int:
        """Returns the exit code."""
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(DEADLINE_SECONDS)

    def server_pid(self, server: int) -> Optional[int]:
        for pid in children_of(self.process.pid):
            try:
                if b"\0serve\0--id\0%d\0" % server in Path(f"/proc/{pid}/cmdline").read_bytes():
                    return pid
            except OSError:
                pass
        return None


class Cluster(_Commands):
    """Member 0 is the coordinator, and the others are servers. They have the
    directories of `whale dev --dir`, and the ports from `port` + 9 on. Ports
    `port` + 1 to `port` + 8 are free for gateways."""

    # Unless `coordinator_flags` has one. None: the program's default.
    lease: Optional[str] = LONG_LEASE
    # The same for `server_flags`. A new pool of domain disk is first written in full.
    domain: Optional[str] = sample_or_full("shm", None)

    def __init__(self, whale: str, directory: Path, port: int,
                 shards: int = 1) -> None:
        super().__init__(whale, directory, port)
        self.coordinator_flags = ["--shards", str(shards)]
        self.server_flags = ["--shards", str(shards),
                             "--pool-bytes", f"{72 * shards}MiB"]
        self.store = f"file:{directory}/coordinator"
        self.processes: dict[int, Process] = {}
        if (directory / "server-1").exists():
            self.domain = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, failure: Any, *_: object) -> None:
        self.processes.clear()
        self.children.__exit__(failure)

    def use_tcp(self) -> None:
        self.server_flags += ["--fabric", "tcp", "--fabric-listen", "127.0.0.1:0"]

    def use_own_kernels(self, servers: Iterable[int] = SERVERS) -> None:
        """For members that stand for hosts. On one kernel, servers give no vouchers."""
        self.kernels.update({member: member for member in (COORDINATOR, *servers)})

    def use_tls(self, access: Path) -> None:
        """Mutual TLS and tokens, from a directory of deploy/make_access.sh."""
        self.coordinator_flags += [*tls_flags(access), "--tokens", f"{access}/tokens"]
        self.server_flags += [*tls_flags(access), "--token-file", f"{access}/server.token"]
        self.client_flags += [*tls_flags(access), "--token-file", f"{access}/admin.token"]

    def use_network(self, network: Network) -> None:
        """Each member runs on the host of its number, and clients run on host 0."""
        self.network = network
        self.address = f"{address_of(COORDINATOR)}:{self.port}"
        self.coordinator_flags += ["--host", address_of(COORDINATOR)]
        for flags in self.coordinator_flags, self.server_flags, self.client_flags:
            flags.append("--allow-plaintext")

    def http_port(self, member: int) -> int:
        return self.port + 9 + member

    def metrics(self, member: int) -> str:
        return http_get(self.http_port(member), "/metrics")

    def samples(self, member: int, name: str) -> list[float]:
        """Of one metric, with any labels."""
        return [float(sample) for sample in re.findall(
            rf"^{name}(?:\{{.*\}})? (\S+)$", self.metrics(member), re.MULTILINE)]

    def pools(self) -> list[str]:
        return [f"{self.directory}/server-{i}/pool" for i in SERVERS]

    def start(self, *members: int, whale: str = "") -> None:
        """Starts the members; without any, all. Does not wait for them."""
        for member in members or (COORDINATOR, *SERVERS):
            # Without this check, it would fail only if another test had that port just then.
            if _reserved_ports and self.http_port(member) not in _reserved_ports:
                raise ValueError(f"port {self.http_port(member)} is not from reserve_ports()")
            if member == COORDINATOR:
                words = ["coordinator", "--port", str(self.port), "--store", self.store,
                         *self.coordinator_flags]
                if self.lease and "--lease" not in words:
                    words += ["--lease", self.lease]
            else:
                words = ["serve", "--id", str(member), "--coordinator",
                         self.address, "--dir",
                         f"{self.directory}/server-{member}",
                         *self.server_flags]
                if self.domain and "--domain" not in words:
                    words += ["--domain", self.domain]
                if isinstance(self.network, Zones):
                    words += ["--zone", f"zone{member}", "--machine", f"host{member}"]
            words += ["--http-port", str(self.http_port(member))]
            self.processes[member] = self._launch(member, whale, words, WHALE_FORM_WAIT="0s")

    def stop(self, *members: int, how: int = signal.SIGTERM) -> None:
        for member in members:
            self.processes[member].send_signal(how)
        for member in members:
            self.processes.pop(member).wait(DEADLINE_SECONDS)

    def stop_all(self) -> None:
        self.stop(*SERVERS)
        self.stop(COORDINATOR)

    def kill(self, *members: int) -> None:
        self.stop(*members, how=signal.SIGKILL)

    def pause(self, *members: int) -> None:
        for member in members:
            pause(self.processes[member].pid)

    def resume(self, *members: int) -> None:
        for member in members:
            self.processes[member].send_signal(signal.SIGCONT)

    def wipe(self, member: int) -> None:
        """Deletes the pool of a stopped server, or the coordinator's store."""
        shutil.rmtree(self.directory / (
            "coordinator" if member == COORDINATOR else f"server-{member}"))

    def wait_until_served_by(self, *servers: int) -> None:
        """Waits until exactly these servers serve every shard."""
        def is_served() -> bool:
            for member, process in self.processes.items():
                if process.poll() is not None:
                    raise RuntimeError(f"member {member} has exited: {self.log(member)[-2000:]}")
            status = self.status()
            is_whole = len(servers) < len(SERVERS) or not status.get(
                "not_whole")
            return is_whole and bool(status.get("all_active")) and all(
                {replica["server"] for replica in shard["replicas"]
                 if replica.get("state") == "active"} == set(servers)
                for shard in status["shards"])
        wait_for(f"servers {servers} to serve", is_served)
