"""The one owner of the processes that tests and benchmarks start, and ways to wait for them.

Whale and etcd take flags from the environment. So importing this module hides the inherited
WHALE_* and ETCD_* variables from children, except those of `PASSED`. A test still reads its
own settings from os.environ, and whatever it assigns there reaches its children.
"""
import contextlib
import json
import os
import re
import select
import shutil
import signal
import socket
import subprocess
import threading
import time
import urllib.request
from pathlib import Path
from typing import Any, Callable, Iterable, Iterator, Mapping, Optional, Self, TypeVar

DEADLINE_SECONDS = 120
# With these prefixes, tests/full.sh runs the same tests in another way.
PASSED = ("WHALE_FABRIC", "WHALE_VERBS", "WHALE_PLANTED_BUG", "WHALE_FULL_TESTS", "WHALE_TEST_",
          "WHALE_BUILD", "WHALE_RIG")
# These may name a deployed cluster, its credentials and its data.
DEPLOYED = re.compile(
    "WHALE_(CLUSTER|CONFIG|COORDINATOR|STORE|DIR|POOL|TOKENS|TOKEN_FILE|TLS.*)|ETCD(CTL)?_.*")

T = TypeVar("T")
Process = subprocess.Popen[bytes]

for _name in list(os.environ):
    if DEPLOYED.fullmatch(_name):
        del os.environ[_name]  # or a test would pass it on with a copy of os.environ
    elif _name.startswith("WHALE_") and not _name.startswith(PASSED):
        os.unsetenv(_name)  # unlike `del`, this leaves it in os.environ


class Failure(RuntimeError):
    """A command has failed, or a process has ended. The text says which, and why."""


def wait_for(what: str, condition: Callable[[], Optional[T]],
             seconds: float = DEADLINE_SECONDS) -> T:
    """Returns the first true result."""
    deadline = time.monotonic() + seconds
    pause_seconds = 0.01
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited in vain for {what}")
        time.sleep(pause_seconds)
        # Many conditions start a process, so the tries become less frequent.
        pause_seconds = min(1.5 * pause_seconds, 0.2)
    return result


def run(*command: object, stdin: bytes = b"", code: Optional[int] = 0,
        seconds: float = DEADLINE_SECONDS) -> "subprocess.CompletedProcess[bytes]":
    """Runs a command, and raises unless it exits with `code`."""
    words = [str(word) for word in command]
    result = subprocess.run(words, input=stdin, capture_output=True, timeout=seconds, check=False)
    if code is not None and result.returncode != code:
        raise Failure(f"{words} exited with {result.returncode}: "
                      f"{result.stderr.decode(errors='replace')}")
    return result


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
    """Returns once all threads of the process are stopped."""
    os.kill(pid, signal.SIGSTOP)
    wait_for("a process to stop", lambda: all(
        ") T " in (thread / "stat").read_text()
        for thread in Path(f"/proc/{pid}/task").iterdir()))


def cpu_seconds(pid: int) -> float:
    """User and system time of all threads. The clock is that of clock_getcpuclockid(3)."""
    return time.clock_gettime(~pid << 3 | 2)


def accepts(port: int) -> bool:
    try:
        socket.create_connection(("127.0.0.1", port), DEADLINE_SECONDS).close()
        return True
    except ConnectionError:  # a dying process resets it
        return False


def http_get(port: int, path: str) -> str:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://127.0.0.1:{port}{path}", timeout=DEADLINE_SECONDS) as reply:
        return str(reply.read().decode())


class Processes:
    """Named processes, with their output in `directory`/log/NAME.log.

    They end with the `with` block, which prints their logs if it fails. Those that the main
    thread has started also end if this process is killed.
    """

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.named: dict[str, Process] = {}  # the latest of each name
        self._all: list[Process] = []
        (directory / "log").mkdir(parents=True, exist_ok=True)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, failure: Optional[type[BaseException]], *_: object) -> None:
        self.close()
        if failure is not None and issubclass(failure, Exception):
            for name in sorted(self.named):
                print(f"{name}.log", self.log(name)[-2000:])

    def close(self) -> None:
        for process in self._all:
            process.kill()
        for process in self._all:
            with contextlib.suppress(BrokenPipeError), process:  # closes its pipes
                process.wait(DEADLINE_SECONDS)

    @contextlib.contextmanager
    def closed_on_failure(self) -> Iterator[None]:
        """For a constructor that starts processes: no `with` block owns them yet."""
        try:
            yield
        except BaseException:
            self.close()
            raise

    def launch(self, name: object, *words: object, piped: bool = False,
               environment: Optional[Mapping[str, object]] = None, cwd: Optional[Path] = None,
               orphan_signal: str = "KILL") -> Process:
        """With `piped`, the standard input and output are pipes, and the log has the errors."""
        if cwd is None and shutil.which(str(words[0])) is None:
            raise Failure(f"{words[0]} is not a program; build or install it")
        if environment:
            words = ("env", *(f"{key}={value}" for key, value in environment.items()), *words)
        # The kernel sends this signal when the starting thread ends, not its process.
        if threading.current_thread() is threading.main_thread():
            words = ("setpriv", "--pdeathsig", orphan_signal, *words)
        with open(self.directory / "log" / f"{name}.log", "ab") as log:
            process = subprocess.Popen(
                [str(word) for word in words], cwd=cwd, stderr=log,
                stdin=subprocess.PIPE if piped else subprocess.DEVNULL,
                stdout=subprocess.PIPE if piped else log)
        self.named[str(name)] = process
        self._all.append(process)
        return process

    def log(self, name: object) -> str:
        """What the processes of this name have printed."""
        return (self.directory / "log" / f"{name}.log").read_text(errors="replace")

    def check(self, names: Iterable[str] = ()) -> None:
        """Raises if one of these processes has ended; without names, if any has."""
        ended = [f"{name} exited with {self.named[name].returncode}: {self.log(name)[-2000:]}"
                 for name in names or self.named if self.named[name].poll() is not None]
        if ended:
            raise Failure("\n".join(ended))

    def wait_for(self, what: str, condition: Callable[[], Optional[T]],
                 names: Iterable[str] = ()) -> T:
        """Waits while `check` passes. A network error counts as false."""
        def attempt() -> Optional[T]:
            self.check(names)
            with contextlib.suppress(OSError):
                return condition()
            return None
        return wait_for(what, attempt)

    def ask(self, name: str, **request: object) -> Any:
        """Exchanges a line of JSON with a piped process, which has its own deadlines."""
        process = self.named[name]
        assert process.stdin and process.stdout
        self.check()
        process.stdin.write(json.dumps(request).encode() + b"\n")
        process.stdin.flush()
        while not select.select([process.stdout], [], [], 1)[0]:
            self.check()
        if not (reply := process.stdout.readline()):
            process.wait(DEADLINE_SECONDS)
        self.check()
        return json.loads(reply)
