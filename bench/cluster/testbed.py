"""The hosts of an evaluation: what they have, and a temporary cluster on them."""
import argparse
import json
import shlex
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Iterator

from remote import SCRATCH, Failure, Host, Job, Launcher
from settings import find_program


def note(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def json_of(job: Job) -> Any:
    try:
        return json.loads(job.output())
    except ValueError:
        raise job.failure() from None


class Testbed:
    def __init__(self, flags: argparse.Namespace) -> None:
        self.flags = flags
        self.start = Launcher(flags.launch, flags.out / "logs").start
        names = ["whale"]
        if "replication" in flags.steps or flags.memory:
            names.append("whale_replication")
        self.here = {name: find_program(flags, name) for name in names}
        self.there = {name: f"{flags.remote_bin}/{name}" if flags.remote_bin else path
                      for name, path in self.here.items()}
        self.whale = self.there["whale"]
        self.verbs = ["--verbs", flags.verbs] if flags.verbs else []
        self.coordinator = flags.clients[0].at(flags.port)
        self.connection = ["--cluster", self.coordinator, "--allow-plaintext",
                           "--timeout", f"{flags.timeout}s"]
        self._devices: set[tuple[Host, str]] = set()
        self._members: list[Job] = []

    def examine(self, host: Host) -> dict[str, Any]:
        """Raises if the host or a program is missing."""
        flags = self.flags
        facts = {"Whale": [self.start("whale", host, self.whale, "--version").finish().strip()]}
        if "whale_replication" in self.there:
            self.start("whale_replication", host, self.there["whale_replication"], "-h").finish()
        script = Path(__file__).with_name("facts.sh").read_text()
        for line in self.start("facts", host, "sh", "-c", script).finish().splitlines():
            name, _, value = line.partition("\t")
            facts.setdefault(name, []).append(value)
        directory, pool_bytes = flags.dir, flags.pool_bytes if host in flags.servers else "1MiB"
        for path in (path for server, path in zip(flags.servers, flags.memory) if server == host):
            if self.start("memory", host, "ls", "-dlL", path).finish().startswith("d"):
                directory = path
            else:
                self._devices.add((host, path))
                pool_bytes = "1MiB"
        doctor = self.start("doctor", host, self.whale, "doctor", "--json", "--dir", SCRATCH,
                            "--pool-bytes", pool_bytes, "--replicas", min(flags.workers, 16),
                            "--fabric", flags.fabric, *self.verbs, scratch_in=directory)
        doctor.finish(codes=(0, 2))
        return {"name": host.name, "boot_id": facts.pop("boot_id")[0], "facts": facts,
                "doctor": json_of(doctor)}

    @contextmanager
    def _borrow(self, host: Host, device: str) -> Iterator[None]:
        note(f"  checking that {device} on {host.name} is blank")
        with self.start("device", host, self.there["whale_replication"], "--lend", device,
                        cleans_up=True) as lender:
            lender.await_output("lent\n")
            try:
                yield
            finally:
                note(f"  zeroing {device} on {host.name}")
                if lender.stop() != 0:
                    raise lender.failure()

    def _serve(self, index: int, stack: ExitStack) -> Job:
        flags = self.flags
        host = flags.servers[index]
        directory, prepare = flags.memory[index] if flags.memory else flags.dir, ""
        if (host, directory) in self._devices:
            stack.enter_context(self._borrow(host, directory))
            directory, prepare = flags.dir, f'ln -s {shlex.quote(directory)} "$scratch/pool"'
        port = flags.port + 2 + index * (1 + flags.workers)
        return stack.enter_context(self.start(
            "server", host, self.whale, "serve", "--id", index + 1, "--allow-plaintext",
            "--coordinator", self.coordinator, "--zone", f"host{index + 1}", "--http-port", port,
            "--fabric", flags.fabric, "--fabric-listen", host.listener().at(port + 1),
            "--fabric-advertise", host.address, *self.verbs, "--pool-bytes", flags.pool_bytes,
            "--workers", 1 if self._devices else flags.workers,
            "--domain", "pmem" if flags.memory else "auto", *flags.serve_flags, "--dir", SCRATCH,
            scratch_in=directory, prepare=prepare))

    @contextmanager
    def cluster(self) -> Iterator[Any]:
        """Yields its status once all replicas serve."""
        flags = self.flags
        with ExitStack() as stack:
            coordinator = stack.enter_context(self.start(
                "coordinator", flags.clients[0], self.whale, "coordinator", "--allow-plaintext",
                "--host", flags.clients[0].listener().address, "--port", flags.port,
                "--advertise", self.coordinator, "--replicas", len(flags.servers),
                *flags.coordinator_flags, "--log-level", "info", "--store", f"file:{SCRATCH}",
                scratch_in=flags.dir))
            # If the port is taken, nothing must join or load the cluster that has it.
            coordinator.await_output("serving")
            self._members = [coordinator]
            self._members += [self._serve(index, stack) for index in range(len(flags.servers))]
            yield self.await_replicas()

    def await_replicas(self) -> Any:
        def check_all() -> None:
            for job in self._members:
                job.check_running()

        command = [self.here["whale"], "status", *self.connection]
        try:
            self.start("status", None, *command, "--wait-whole", "--max-wait",
                       f"{12 * self.flags.timeout}s").finish(meanwhile=check_all)
        except Failure as failure:
            raise Failure(f"not all replicas serve: {failure}") from None
        return json.loads(self.start("status", None, *command, "--json").finish())
