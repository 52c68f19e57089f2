"""The clusters of all Python tests.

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
import shutil
import signal
import socket
import subprocess
import sys
import time
import urllib.request
from pathlib import Path
from typing import Any, Callable, Iterator, Optional, TypeVar

DEADLINE_SECONDS = 120
SERVERS = (1, 2, 3)
COORDINATOR = 0
ROOT = Path(__file__).resolve().parents[2]
# The default. No live server loses it on a busy machine, and a killed one is still
# excluded at once. Servers report four times per lease.
LONG_LEASE = "10s"
# For tests that wait for leases to end. They must not count on any member to stay.
SHORT_LEASE = "2s"

T = TypeVar("T")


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
    return int(subprocess.check_output([str(script), str(os.getpid())]))


def wait_for(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + DEADLINE_SECONDS
    pause_seconds = 0.01
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited in vain for {what}")
        time.sleep(pause_seconds)
        # Many conditions start a process, so the tries become less frequent.
        pause_seconds = min(1.5 * pause_seconds, 0.2)


def run(*command: object, stdin: bytes = b"",
        code: Optional[int] = 0) -> "subprocess.CompletedProcess[bytes]":
    """Runs a command, and raises unless it exits with `code`."""
    words = [str(word) for word in command]
    result = subprocess.run(words, input=stdin, capture_output=True,
                            timeout=DEADLINE_SECONDS, check=False)
    if code is not None and result.returncode != code:
        raise RuntimeError(f"{words} exited with {result.returncode}: "
                           f"{result.stderr.decode(errors='replace')}")
    return result


def import_sdk(whale: str) -> Any:
    """Returns the Python package, on the library of the build of `whale`."""
    library = Path(whale).resolve().parents[1] / "client/c/libwhale.so.0"
    ctypes.CDLL(str(library))
    sys.path.insert(0, str(ROOT / "client/python"))
    return importlib.import_module("whale")


def children_of(pid: int) -> list[int]:
    children = []
    for stat in Path("/proc").glob("[0-9]*/stat"):
        try:
            if int(stat.read_text().rpartition(")")[2].split()[1]) == pid:
                children.append(int(stat.parent.name))
        except OSError:  # it has ended
            pass
    return children


def pause(pid: int) -> None:
    """Returns once all threads of the process stand still."""
    os.kill(pid, signal.SIGSTOP)
    wait_for("a process to stop", lambda: all(
        ") T " in (thread / "stat").read_text()
        for thread in Path(f"/proc/{pid}/task").iterdir()))


def accepts(port: int) -> bool:
    try:
        socket.create_connection(("127.0.0.1", port), DEADLINE_SECONDS).close()
        return True
    except ConnectionRefusedError:
        return False


class _Commands:
    """Runs commands against a cluster."""

    def __init__(self, whale: str, directory: Path, port: int) -> None:
        self.whale = whale
        self.directory = directory
        self.port = port
        self.address = f"127.0.0.1:{port}"
        self._spawned: list["subprocess.Popen[bytes]"] = []
        (directory / "log").mkdir(parents=True, exist_ok=True)

    def tool(self, *words: object, stdin: bytes = b"", code: Optional[int] = 0,
             whale: str = "") -> "subprocess.CompletedProcess[bytes]":
        return run(whale or self.whale, *words, "--cluster", self.address,
                   "--timeout", "60s", stdin=stdin, code=code)

    def status(self) -> Any:
        result = self.tool("status", "--json", code=None)
        return json.loads(result.stdout) if result.returncode == 0 else {}

    def log(self, name: object) -> str:
        """What the member or the spawned command of this name has printed."""
        return (self.directory / "log" / f"{name}.log").read_text(errors="replace")

    def spawn(self, name: str, *words: object,
              whale: str = "") -> "subprocess.Popen[bytes]":
        """Starts a command that runs until it ends, or the cluster does."""
        process = self._launch(name, whale, words, WHALE_CLUSTER=self.address)
        self._spawned.append(process)
        return process

    def start_gateway(self, port: int, *flags: object,
                      whale: str = "") -> "subprocess.Popen[bytes]":
        name = f"gateway-{port}"
        gateway = self.spawn(name, "redis", "--port", port, *flags, whale=whale)
        wait_for("the gateway", lambda: gateway.poll() is not None or accepts(port))
        if gateway.poll() is not None:
            raise RuntimeError(self.log(name))
        return gateway

    def _launch(self, name: object, whale: str, words: Any,
                **environment: str) -> "subprocess.Popen[bytes]":
        with open(self.directory / "log" / f"{name}.log", "ab") as log:
            return subprocess.Popen(
                [whale or self.whale, *map(str, words)], stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, env={**os.environ, **environment})

    def _end(self, failure: object) -> None:
        for process in self._spawned:
            process.kill()
        for process in self._spawned:
            process.wait(DEADLINE_SECONDS)
        if failure is not None:
            for log in sorted((self.directory / "log").iterdir()):
                print(log.name, log.read_text(errors="replace")[-2000:])


class DevCluster(_Commands):
    """It runs once the constructor returns. Its data is not in `directory`,
    unless a flag says so."""

    def __init__(self, whale: str, directory: Path, port: int, *flags: object) -> None:
        super().__init__(whale, directory, port)
        ready = directory / f"ready-{time.monotonic_ns()}"
        if "--lease" not in flags:
            flags += ("--lease", LONG_LEASE)
        self.process = self._launch("dev", whale, (
            "dev", "--port", port, "--redis-port", 0, "--ready-file", ready, *flags))
        try:
            wait_for("whale dev", lambda: ready.exists() or self.process.poll() is not None)
            if not ready.exists():
                raise RuntimeError(self.log("dev"))
        except BaseException:
            self.process.kill()
            raise

    def __enter__(self) -> "DevCluster":
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        self._end(failure)
        self.stop()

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
        self.processes: dict[int, "subprocess.Popen[bytes]"] = {}
        if (directory / "server-1").exists():
            self.domain = None

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        self.kill(*self.processes)
        self._end(failure)

    def use_tcp(self) -> None:
        self.server_flags += ["--fabric", "tcp", "--fabric-listen", "127.0.0.1:0"]

    def http_port(self, member: int) -> int:
        return self.port + 9 + member

    def metrics(self, member: int) -> str:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{self.http_port(member)}/metrics") as reply:
            return str(reply.read().decode())

    def pools(self) -> list[str]:
        return [f"{self.directory}/server-{i}/pool" for i in SERVERS]

    def start(self, *members: int, whale: str = "") -> None:
        """Starts the members; without any, all. Does not wait for them."""
        for member in members or (COORDINATOR, *SERVERS):
            if member == COORDINATOR:
                words = ["coordinator", "--port", str(self.port), "--store",
                         f"file:{self.directory}/coordinator",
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
            words += ["--http-port", str(self.http_port(member))]
            self.processes[member] = self._launch(member, whale, words)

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
                    raise RuntimeError(f"member {member} has exited")
            status = self.status()
            is_whole = len(servers) < len(SERVERS) or not status.get(
                "not_whole")
            return is_whole and bool(status.get("all_active")) and all(
                {replica["server"] for replica in shard["replicas"]
                 if replica.get("state") == "active"} == set(servers)
                for shard in status["shards"])
        wait_for(f"servers {servers} to serve", is_served)
