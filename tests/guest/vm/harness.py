"""Runs clusters and guests of `whale vm` for tests and benchmarks."""
import json
import os
import select
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1]))
from support.cluster import DEADLINE_SECONDS, DevCluster, reserve_ports, wait_for  # noqa: E402

QEMU = ["qemu-system-x86_64", "-accel", "tcg", "-nodefaults", "-display", "none"]
Event = dict[str, Any]


class Cluster(DevCluster):
    """A cluster, and the guests on it. They end with the `with` block."""

    def __init__(self, whale: str, directory: Path, *flags: str) -> None:
        super().__init__(whale, directory, reserve_ports(), "--lease", "30s", *flags)
        self.environment = dict(os.environ, WHALE_CLUSTER=self.address)
        self.runs: list[Run] = []

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        for run in self.runs:
            run.kill()
        super().__exit__(failure)

    def command(self, *words: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run([self.whale, *words], env=self.environment, capture_output=True,
                              text=True, stdin=subprocess.DEVNULL, timeout=DEADLINE_SECONDS)


class Run:
    """One `whale vm run`, from the moment at which its guest runs."""

    def __init__(self, cluster: Cluster, volume: str, flags: Sequence[str],
                 qemu: Sequence[str]) -> None:
        name = cluster.directory / f"run-{cluster.port}-{len(cluster.runs)}"
        self.output, self.errors = name.with_suffix(".json"), name.with_suffix(".log")
        self.qemu: int | None = None
        with open(self.output, "w") as output, open(self.errors, "w") as errors:
            self.process = subprocess.Popen(
                [cluster.whale, "vm", "run", "--volume", volume, "--json", "--report-interval",
                 "1ms", *flags, "--", *qemu], env=cluster.environment, stdin=subprocess.DEVNULL,
                stdout=output, stderr=errors)
        cluster.runs.append(self)
        self.wait_until("the start", lambda: bool(self.events()))
        self.start = self.events()[0]
        self.qemu = os.pidfd_open(self.start["qemu_pid"])

    def events(self) -> list[Event]:
        return [json.loads(line) for line in self.output.read_text().split("\n")[:-1]]

    def checkpoint(self) -> int:
        """The last one that was acknowledged."""
        return int(self.events()[-1]["checkpoint"])

    def wait_until(self, what: str, condition: Callable[[], bool]) -> None:
        wait_for(what, lambda: condition() or self.process.poll() is not None)
        if not condition():
            raise RuntimeError(f"whale vm has ended before {what}: {self.errors.read_text()}")

    def wait(self) -> int:
        """Returns the exit code, once QEMU has ended too."""
        code = self.process.wait(DEADLINE_SECONDS)
        if self.qemu is not None:
            if not select.select([self.qemu], [], [], DEADLINE_SECONDS)[0]:
                raise TimeoutError("QEMU has outlived whale vm")
            os.close(self.qemu)
            self.qemu = None
        return code

    def kill(self) -> None:
        self.process.kill()
        self.wait()

    def stop(self) -> Event:
        self.process.send_signal(signal.SIGTERM)
        if self.wait() != 0:
            raise RuntimeError(self.errors.read_text())
        return self.events()[-1]


class Counter:
    """A TCP client of counter.c."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), DEADLINE_SECONDS)
        self.replies = self.socket.makefile()

    def send(self, request: str) -> None:
        self.socket.sendall(f"{request}\n".encode())

    def reply(self) -> str:
        """Returns "" if the guest has gone."""
        try:
            return self.replies.readline().strip()
        except ConnectionResetError:
            return ""

    def ask(self, request: str) -> str:
        self.send(request)
        return self.reply()


class LinuxGuest:
    """The guest of make_guest.sh, whose files are in the cluster's directory."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.port = cluster.port + 40
        self.console = cluster.directory / "console"

    def run(self, *flags: str) -> Run:
        files = self.cluster.directory
        qemu = subprocess.check_output([HERE / "qemu_command.sh", files, str(self.port)], text=True)
        return Run(self.cluster, "guest", ["--disk", str(files / "disk.img"), *flags],
                   qemu.splitlines())

    def boot(self, *flags: str) -> Run:
        """Returns when the counter listens. There is no checkpoint until then."""
        run = self.run("--interval", "1h", "--no-output-hold", *flags)
        run.wait_until("the boot", lambda: b"counter: ready" in self.console.read_bytes())
        return run

    def connect(self) -> Counter:
        return Counter(self.port)


def make_guest(directory: Path) -> None:
    subprocess.run([HERE / "make_guest.sh", directory], check=True)
