"""The processes and files of one store, which end with a `with` block."""
import contextlib
import json
import os
import select
import shutil
import subprocess
import tempfile
import time
import urllib.request
from pathlib import Path
from typing import Any, Callable, TypeVar

T = TypeVar("T")
Process = subprocess.Popen[str]
DEADLINE_SECONDS = 120
MEMORY = Path("/dev/shm")


class Failure(Exception):
    """Why there is no valid measurement, for the user."""


def cpu_seconds(processes: list[Process]) -> float:
    """User and system time of all threads. The clock is that of clock_getcpuclockid(3)."""
    return sum(time.clock_gettime(~process.pid << 3 | 2) for process in processes)


def http_get(port: int, path: str) -> str:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://127.0.0.1:{port}{path}", timeout=10) as reply:
        return str(reply.read().decode())


class Processes:
    def __init__(self, parent: Path) -> None:
        self.directory = Path(tempfile.mkdtemp(prefix="whale-deployed.", dir=parent))
        self.running: dict[str, Process] = {}

    def __enter__(self) -> "Processes":
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.running.values():
            process.kill()
        for process in self.running.values():
            with contextlib.suppress(BrokenPipeError), process:  # closes its pipes
                process.wait()
        # A killed server with --persist interval leaves its memory for a restart.
        for pool in map(os.stat, self.directory.glob("*/pool")):
            (MEMORY / f"whale-memory-{pool.st_dev:x}-{pool.st_ino}").unlink(missing_ok=True)
        shutil.rmtree(self.directory)

    def start(self, name: str, *words: object, piped: bool = False, preload: str = "") -> None:
        # Both programs take flags from such variables.
        environment = {key: value for key, value in os.environ.items()
                       if not key.startswith(("WHALE_", "ETCD_"))}
        if preload:
            environment["LD_PRELOAD"] = preload
        with open(self.directory / f"{name}.log", "w") as log:
            self.running[name] = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", *map(str, words)], text=True,
                env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE if piped else log,
                stderr=log, process_group=0)

    def log(self, name: str) -> str:
        return (self.directory / f"{name}.log").read_text(errors="replace")

    def check(self) -> None:
        ended = [f"{name} exited with {process.returncode}: {self.log(name)[-600:].strip()}"
                 for name, process in self.running.items() if process.poll() is not None]
        if ended:
            raise Failure("\n".join(ended))

    def ask(self, name: str, **request: object) -> Any:
        """Exchanges a line of JSON with a piped process, which has its own deadlines."""
        process = self.running[name]
        assert process.stdin and process.stdout
        print(json.dumps(request), file=process.stdin, flush=True)
        while not select.select([process.stdout], [], [], 1)[0]:
            self.check()
        if not (reply := process.stdout.readline()):
            process.wait()
        self.check()
        return json.loads(reply)

    def wait_for(self, what: str, condition: Callable[[], T]) -> T:
        """Returns the first true result. Network errors count as false."""
        deadline = time.monotonic() + DEADLINE_SECONDS
        while time.monotonic() < deadline:
            self.check()
            with contextlib.suppress(OSError):
                if result := condition():
                    return result
            time.sleep(0.05)
        raise Failure(f"timed out waiting for {what}")
