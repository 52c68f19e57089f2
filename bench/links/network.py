"""Hosts in network namespaces, on a switch that has a namespace of its own.

No packet can leave them. Host 0 runs the coordinator and the clients, and its link has no
limit. Everything ends with the `with` block.
"""
import json
import os
import shutil
import subprocess
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Callable


class NoResult(Exception):
    """The measurement cannot be made; the text says why."""


def run(*words: object, timeout: float = 300) -> str:
    command = [str(word) for word in words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=timeout, check=False)
    if done.returncode != 0:
        raise NoResult(f"{' '.join(command)}: {done.stderr.strip() or done.stdout.strip()}")
    return done.stdout


def wait_for(what: str, condition: Callable[[], bool], seconds: float = 60) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise NoResult(f"waited {seconds:.0f} s for {what}")
        time.sleep(0.2)


def check_namespaces() -> None:
    if not (shutil.which("ip") and shutil.which("tc")):
        raise NoResult("ip or tc is missing: install the package iproute2")
    name = f"whale-links-{os.getpid()}"
    try:
        run("ip", "netns", "add", name)
    except NoResult as error:
        raise NoResult(f"no right to make network namespaces; run this as root ({error})") from None
    run("ip", "netns", "delete", name)


def address_of(host: int) -> str:
    return f"10.213.0.{host + 1}"


class Network:
    def __init__(self, servers: int, mbit: int) -> None:
        self.servers = range(1, servers + 1)
        self.mbit = mbit
        self.link_bytes = mbit * 125_000
        self.directory = Path()
        self._cleanup = ExitStack()

    def __enter__(self) -> "Network":
        try:
            self._build()
        except BaseException:
            self._cleanup.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def _name(self, host: object) -> str:
        return f"whale-links-{os.getpid()}-{host}"

    def _build(self) -> None:
        self.directory = Path(self._cleanup.enter_context(
            tempfile.TemporaryDirectory(prefix="whale-links-", dir="/dev/shm")))
        for host in ("switch", 0, *self.servers):
            run("ip", "netns", "add", self._name(host))
            self._cleanup.callback(run, "ip", "netns", "delete", self._name(host))
        switch = ("ip", "-n", self._name("switch"), "link")
        run(*switch, "add", "name", "switch", "up", "type", "bridge")
        for number in (0, *self.servers):
            inside = ("ip", "-n", self._name(number))
            run(*switch, "add", f"port{number}", "up", "master", "switch", "type", "veth",
                "peer", "name", "link0", "netns", self._name(number))
            run(*inside, "address", "add", f"{address_of(number)}/24", "dev", "link0")
            for device in ("lo", "link0"):
                run(*inside, "link", "set", device, "up")
        for number in self.servers:
            self.set_rate(number, self.mbit)

    def set_rate(self, host: int, mbit: float) -> None:
        run("tc", "-n", self._name(host), "qdisc", "replace", "dev", "link0", "root", "tbf",
            "rate", f"{mbit * 1000:.0f}kbit", "burst", "128k", "latency", "50ms")

    def sent_bytes(self, host: int) -> int:
        queues = run("tc", "-n", self._name(host), "-s", "-j", "qdisc", "show", "dev", "link0")
        return int(json.loads(queues)[0]["bytes"])

    def at(self, host: int, *words: object) -> list[str]:
        """Returns the command that runs `words` on the host."""
        return ["ip", "netns", "exec", self._name(host), *map(str, words)]

    def start(self, host: int, *words: object) -> "subprocess.Popen[bytes]":
        with open(self.directory / f"host{host}.log", "ab") as log:
            process = subprocess.Popen(self.at(host, *words), stdout=log, stderr=log)
        self._cleanup.callback(process.wait)
        self._cleanup.callback(process.kill)
        return process
