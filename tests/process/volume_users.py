"""What the tests of programs on volumes share: a cluster, and processes that end with
their test."""
import os
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path
from typing import IO, Optional

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import (DEADLINE_SECONDS, DevCluster, children_of,  # noqa: E402
                             growing_timeouts, pause, reserve_ports, sample_or_full, wait_for)

__all__ = ["DEADLINE_SECONDS", "children_of", "growing_timeouts", "sample_or_full", "wait_for"]

WHALE = os.path.abspath(sys.argv.pop(1))
PORT = reserve_ports()
os.environ.update(WHALE_CLUSTER=f"127.0.0.1:{PORT}", WHALE_TIMEOUT="60s")


def skip_without(*programs: str) -> None:
    for program in programs:
        if shutil.which(program) is None:
            print(f"skipped: needs {program}: deploy/install_packages.sh --volumes")
            sys.exit(77)


def read_line(pipe: Optional[IO[bytes]]) -> str:
    """Returns the next line of an unbuffered pipe; at its end, what is left."""
    assert pipe is not None
    line = b""
    descriptor = pipe.fileno()
    while not line.endswith(b"\n"):
        if not select.select([descriptor], [], [], DEADLINE_SECONDS)[0]:
            raise TimeoutError(f"no complete line came: {line!r}")
        byte = os.read(descriptor, 1)
        if not byte:
            break
        line += byte
    return line.decode()


def read_until(pipe: Optional[IO[bytes]], message: str) -> str:
    """Returns the lines up to the one with `message`, or to the pipe's end. On a busy machine,
    warnings and progress may come before any message."""
    text = ""
    deadline = time.monotonic() + DEADLINE_SECONDS
    while message not in text and (line := read_line(pipe)):
        text += line
        if time.monotonic() > deadline:
            break
    return text


class ClusterTest(unittest.TestCase):
    """The tests of a class share a cluster. Each has a directory of its own."""
    cluster_flags = ["--shards", "2", "--pool-bytes", "256MiB"]
    cluster: DevCluster

    @classmethod
    def setUpClass(cls) -> None:
        directory = cls.enterClassContext(tempfile.TemporaryDirectory(prefix="whale-volume-test."))
        cls.cluster = cls.enterClassContext(DevCluster(
            WHALE, Path(directory), PORT, "--lease", "60s", *cls.cluster_flags))

    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory(prefix="whale-volume-test.")
        self.addCleanup(directory.cleanup)
        self.addCleanup(os.chdir, "/")
        os.chdir(directory.name)
        self.volume = self.id().split(".")[-1]

    def start(self, *command: object) -> "subprocess.Popen[bytes]":
        process = subprocess.Popen(
            [str(word) for word in command], bufsize=0, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def finish(self, process: "subprocess.Popen[bytes]", code: int = 0, says: str = "") -> str:
        """Returns the output. `says` must match the output or the errors."""
        output, errors = (text.decode() for text in process.communicate(timeout=DEADLINE_SECONDS))
        self.assertEqual(process.returncode, code, f"{process.args!r}\n{output}{errors}")
        if says:
            self.assertRegex(output + errors, says)
        return output

    def expect(self, *command: object, code: int = 0, says: str = "") -> str:
        return self.finish(self.start(*command), code, says)

    def await_message(self, process: "subprocess.Popen[bytes]", message: str) -> None:
        self.assertIn(message, read_until(process.stderr, message))

    def kill(self, process: "subprocess.Popen[bytes]") -> None:
        """Ends a command of Whale and its child at once, as the loss of their host does."""
        for child in children_of(process.pid):
            os.kill(child, signal.SIGKILL)
        process.wait(DEADLINE_SECONDS)

    def signal_cluster(self, number: int) -> None:
        for child in children_of(self.cluster.process.pid):
            if number == signal.SIGSTOP:
                pause(child)
            else:
                os.kill(child, number)
