"""Programs on other hosts, by the rules of bench/hosts/launcher.h.

The launcher starts `sh`, which reads a quoted script. Each program ends when its input does, so
none outlives this process. Ctrl-C reaches only this process."""
import contextlib
import os
import re
import shlex
import signal
import subprocess
import time
from pathlib import Path
from typing import Callable, NamedTuple, Optional, Sequence

SSH = "ssh -T -o BatchMode=yes -o ConnectTimeout=10 -o ServerAliveInterval=10 {host}"
STARTED = "whale-cluster: started\n"  # login scripts may print before it
SCRATCH = "\0"  # in an argument: the job's directory
# One compound command, so that the shell has read all of it before it watches its input.
SCRIPT = """{{
trap : HUP PIPE TERM
unset $(env | sed -n 's/^\\(WHALE_[A-Z_]*\\)=.*/\\1/p' | grep -vx WHALE_VERBS) scratch
echo {started}
{prepare}
exec 3<&0
{command} <&3 &
job=$!
{{ read -r _ <&3; kill -{stop} $job; }} >/dev/null 2>&1 &
wait $job 2>/dev/null
code=$?
kill $! 2>/dev/null
[ -z "$scratch" ] || rm -rf "$scratch"
exit $code
}}
"""


class Failure(Exception):
    """The text names cause and fix."""


class Host(NamedTuple):
    name: str
    address: str

    def at(self, port: int) -> str:
        return f"[{self.address}]:{port}" if ":" in self.address else f"{self.address}:{port}"

    def listener(self) -> "Host":
        """Debian resolves a host's own name to 127.0.1.1, which no peer reaches."""
        is_exact = re.fullmatch(r"[\d.]+|.*:.*|localhost", self.address)
        return self if is_exact else Host(self.name, "0.0.0.0")

    def __str__(self) -> str:
        return f"{self.name}={self.address}"


def host_list(text: str) -> list[Host]:
    hosts = []
    for word in text.split(","):
        if not re.fullmatch(r"[\w:][\w.:@%-]*(=[\w:][\w.:%-]*)?", word, re.ASCII):
            raise ValueError(word)
        name, _, address = word.partition("=")
        hosts.append(Host(name, address or name.rpartition("@")[2]))
    return hosts


def script_of(words: Sequence[object], scratch_in: str, stop: str, prepare: str) -> str:
    if scratch_in:
        pattern = shlex.quote(f"{scratch_in}/whale-bench.XXXXXX")
        prepare = f"scratch=$(mktemp -d {pattern}) || exit 2\n{prepare}"
    command = " ".join('"$scratch"'.join(map(shlex.quote, str(word).split(SCRATCH)))
                       for word in words)
    return SCRIPT.format(started=STARTED, prepare=prepare, command=command, stop=stop)


class Job:
    """Prints into LOG.out and LOG.err, and ends with the `with` block."""

    def __init__(self, name: str, launcher: str, script: str, log: Path,
                 cleanup_seconds: float) -> None:
        self._name = name
        self._cleanup_seconds = cleanup_seconds
        self._out, self._err = Path(f"{log}.out"), Path(f"{log}.err")
        with self._out.open("wb") as out, self._err.open("wb") as err:
            self._process = subprocess.Popen(f"{launcher} sh", shell=True, stdin=subprocess.PIPE,
                                             stdout=out, stderr=err, bufsize=0,
                                             start_new_session=True)
        assert self._process.stdin
        self._input = self._process.stdin
        with contextlib.suppress(BrokenPipeError):
            self._input.write(os.fsencode(script))

    def __enter__(self) -> "Job":
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> int:
        self._input.close()
        try:
            return self._process.wait(self._cleanup_seconds if self._has_started() else 1)
        except subprocess.TimeoutExpired:
            os.killpg(self._process.pid, signal.SIGKILL)
            return self._process.wait()

    def _has_started(self) -> bool:
        return STARTED.encode() in self._out.read_bytes()

    def output(self) -> str:
        return self._out.read_text(errors="replace").partition(STARTED)[2]

    def errors(self) -> str:
        return self._err.read_text(errors="replace")

    def failure(self) -> Failure:
        text = " ".join(self.errors().splitlines()[-2:]) or f"exit code {self._process.returncode}"
        if not self._has_started():
            text += "; check that --launch reaches this host without a password"
        elif self._process.returncode in (126, 127):
            text += "; install Whale there, or name its directory with --remote-bin"
        return Failure(f"{self._name}: {text}")

    def check_running(self) -> None:
        if self._process.poll() is not None:
            raise self.failure()

    def await_output(self, text: str) -> None:
        while text not in self.output() + self.errors():
            self.check_running()
            time.sleep(0.05)

    def finish(self, codes: Sequence[int] = (0,),
               meanwhile: Optional[Callable[[], None]] = None) -> str:
        """Returns the output. Raises unless the exit code is among `codes`."""
        with self:
            while self._process.poll() is None:
                time.sleep(0.05)
                if meanwhile:
                    meanwhile()
        if self._process.returncode not in codes or not self._has_started():
            raise self.failure()
        return self.output()


class Launcher:
    def __init__(self, command: str, logs: Path) -> None:
        self._command = command
        self._logs = logs
        self._count = 0

    def start(self, what: str, host: Optional[Host], *words: object, scratch_in: str = "",
              prepare: str = "", cleans_up: bool = False) -> Job:
        """Without a host, it runs here. With `scratch_in`, it has a directory there until it ends.
        `prepare` is for the shell. A program that `cleans_up` gets SIGTERM, and others SIGKILL."""
        self._count += 1
        name = f"{what} on {host.name}" if host else what
        return Job(name, self._command.replace("{host}", host.name) if host else "",
                   script_of(words, scratch_in, "TERM" if cleans_up else "KILL", prepare),
                   self._logs / f"{self._count:02}-{name.replace(' ', '-')}",
                   3600 if cleans_up else 60)  # zeroing a large device takes long
