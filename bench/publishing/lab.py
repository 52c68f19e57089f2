"""What a table measures with: programs, directories, ports, and the order of turns."""
import re
import shutil
import signal
import sys
import tempfile
import time
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Callable, Iterator, Mapping, TypeVar

from support.cluster import ROOT, reserve_ports
from support.processes import Failure, Process, Processes, run

K = TypeVar("K")
T = TypeVar("T")

TURNS = 48
# The speed of a shared machine drifts by half within seconds.
TURN_SECONDS = 0.15
MIN_OPERATIONS = 200
BEGAN = time.monotonic()
_free_ports: list[int] = []


def say(text: str) -> None:
    print(f"[{time.monotonic() - BEGAN:4.0f} s] {text}", file=sys.stderr, flush=True)


@dataclass
class Lab:
    """All that it hands out lasts until the innermost `scope` ends."""

    build: Path
    valkey: str = "valkey-server"
    etcd: str = "etcd"
    disk: Path = Path("/var/tmp")
    quick: bool = False
    peers: set[str] = field(default_factory=set)  # names and versions of those that have run
    thread_gains: dict[str, float] = field(default_factory=dict)  # see best_valkey.py
    _confined: dict[object, Process] = field(default_factory=dict)
    _scopes: list[ExitStack] = field(default_factory=list)

    @property
    def whale(self) -> str:
        return self.program("tools/whale")

    def program(self, path: str) -> str:
        if not (self.build / path).is_file():
            raise Failure(f"{self.build / path} is missing; run deploy/build.sh --all")
        return str(self.build / path)

    def peer(self, program: str, flag: str) -> str:
        """Returns its path, and records its version."""
        if (path := shutil.which(program)) is None:
            raise Failure(f"{program} is missing; install it (bench/README.md), or give {flag}")
        text = run(path, "--version", code=None).stdout.decode()
        if not (version := re.match(r"(\w+) (?:server v=|Version: )(\S+)", text)):
            raise Failure(f"`{program} --version` printed {text[:80]!r}; check {flag}")
        self.peers.add(" ".join(version.groups()))
        return path

    def size(self, full: T, quick: T) -> T:
        return quick if self.quick else full

    @contextmanager
    def scope(self) -> Iterator[None]:
        self._scopes.append(ExitStack())
        try:
            with self._scopes[-1]:
                yield
        finally:
            self._scopes.pop()

    def enter(self, manager: AbstractContextManager[T]) -> T:
        return self._scopes[-1].enter_context(manager)

    def directory(self, on_disk: bool = False) -> Path:
        if on_disk and (not self.disk.is_dir() or run(
                "stat", "-fc", "%T", self.disk).stdout.strip() in (b"tmpfs", b"ramfs")):
            raise Failure(f"{self.disk} is not a directory on a disk; name one with --dir")
        return Path(self.enter(tempfile.TemporaryDirectory(
            prefix="whale-bench.", dir=self.disk if on_disk else "/dev/shm")))

    def processes(self) -> Processes:
        return self.enter(Processes(self.directory()))

    def ports(self) -> int:
        """Returns the first of 64."""
        port = _free_ports.pop() if _free_ports else reserve_ports()
        self._scopes[-1].callback(_free_ports.append, port)
        return port

    def access(self) -> Path:
        """Certificates and tokens."""
        directory = self.directory() / "access"
        run(ROOT / "deploy/make_access.sh", directory, "localhost")
        return directory

    def confine(self, contender: object, process: Process) -> None:
        """Suspends `process` during the turns of all other contenders."""
        self._confined[contender] = process
        self._scopes[-1].callback(self._confined.pop, contender)

    def _let_run(self, *contenders: object) -> None:
        for owner, process in self._confined.items():
            process.send_signal(signal.SIGCONT if owner in contenders else signal.SIGSTOP)

    def alternate(self, what: str, contenders: Mapping[K, Callable[[], T]], turns: int = TURNS,
                  warm_up: bool = True) -> dict[K, list[T]]:
        """Returns the results of each contender's turns. Every other round runs backwards,
        so that a steady drift of the machine favors none."""
        say(f"  {what}")
        results: dict[K, list[T]] = {name: [] for name in contenders}
        for turn in contenders.values() if warm_up else ():
            turn()
        try:
            for number in range(self.size(turns, 1)):
                for name in list(contenders)[::-1 if number % 2 else 1]:
                    # A store that takes turns with several loads has a tuple as each name.
                    self._let_run(name, *(name if isinstance(name, tuple) else ()))
                    results[name].append(contenders[name]())
        finally:
            self._let_run(*self._confined)
        return results

    def timed(self, rate_of: Callable[[int], float], seconds: float) -> Callable[[], float]:
        """For a program that takes a count of operations: returns a turn of about `seconds`.
        The trials that find the count also warm the store up."""
        count = MIN_OPERATIONS
        for _ in range(self.size(2, 0)):
            count = max(MIN_OPERATIONS, round(rate_of(count) * seconds))
        return lambda: rate_of(count)

    def repeat(self, what: str, turn: Callable[[], T], turns: int) -> list[T]:
        return self.alternate(what, {what: turn}, turns, warm_up=False)[what]
