"""Three commands with --standby on one volume, for the tests of its three uses."""
import os
import signal
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.processes import DEADLINE_SECONDS, Process, Processes, wait_for  # noqa: E402

KILLS = int(os.environ.get("WHALE_KILLS", 1))
# No live writer is silent for so long on a busy machine.
TAKEOVER_SECONDS = 6


class Standbys:
    """`command` gets the number of a start, and returns its words."""

    def __init__(self, directory: Path, command: Callable[[int], Sequence[object]],
                 environment: dict[str, str] | None = None) -> None:
        self.children, self.command = Processes(directory), command
        self.environment = {**(environment or {}), "WHALE_TAKEOVER_AFTER": f"{TAKEOVER_SECONDS}s"}
        self.processes: list[Process] = []
        self.writer = -1
        self.takeovers = 0

    def __enter__(self) -> "Standbys":
        with self.children.closed_on_failure():
            self.start()
            self.await_takeover()
            self.fill()
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        self.children.__exit__(failure)

    def log(self, number: int) -> str:
        return self.children.log(f"standby-{number}")

    def await_log(self, number: int, text: str) -> None:
        try:
            wait_for(repr(text), lambda: text in self.log(number))
        except TimeoutError as error:
            error.add_note("\n".join(map(self.log, range(len(self.processes)))))
            error.add_note(f"exit codes: {[process.poll() for process in self.processes]}")
            raise

    def start(self) -> int:
        number = len(self.processes)
        self.processes.append(self.children.launch(
            f"standby-{number}", *self.command(number), environment=self.environment))
        return number

    def running(self) -> list[int]:
        return [number for number, process in enumerate(self.processes) if process.poll() is None]

    def fill(self) -> None:
        """Returns when there are two standbys again."""
        while len(self.running()) < 3:
            number = self.start()
            wait_for("a standby", lambda: self.log(number).count("\n") > 0)
            assert "standby: waiting" in self.log(number), self.log(number)

    def turns(self) -> list[int]:
        return [self.log(number).count("standby: taking over")
                for number in range(len(self.processes))]

    def await_takeover(self) -> None:
        """Fails unless there has been exactly one since the last call."""
        self.takeovers += 1
        wait_for("a takeover", lambda: sum(self.turns()) >= self.takeovers)
        assert sum(self.turns()) == self.takeovers, self.turns()
        self.writer = next(
            number for number in self.running() if number != self.writer
            and self.log(number).rpartition("standby: ")[2].startswith("taking over"))

    def end_writer(self, how: int = signal.SIGKILL) -> int:
        """Returns its exit code."""
        self.processes[self.writer].send_signal(how)
        return self.processes[self.writer].wait(DEADLINE_SECONDS)
