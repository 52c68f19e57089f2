"""The hosts of an evaluation: what they have, and a temporary cluster on them."""
import argparse
import json
import secrets
import shlex
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Iterator, Optional

from remote import SCRATCH, Failure, Host, Job, Launcher
from settings import find_program

TLS_FILES = {"--tls-ca": "ca.pem", "--tls-cert": "cert.pem", "--tls-key": "key.pem"}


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
        self.tls = [word for flag, name in TLS_FILES.items() if flags.tls
                    for word in (flag, f"{flags.tls}/{name}")]
        self._tokens = {role: secrets.token_hex(24) for role in ("admin", "server")}
        self._devices: set[tuple[Host, str]] = set()
        self._members: list[Job] = []

    def _security(self, flag: str, secret: str) -> tuple[list[str], str]:
        """Returns flags, and a line for the shell that writes their file. So the secret is in no
        process's arguments."""
        if not self.tls:
            return ["--allow-plaintext"], ""
        return ([*self.tls, flag, f"{SCRATCH}/secret"],
                f'(umask 077 && echo {shlex.quote(secret)} >"$scratch/secret")\n')

    def start_client(self, what: str, host: Optional[Host], *words: object,
                     cleans_up: bool = False) -> Job:
        """Starts a command of whale that uses the temporary cluster."""
        security, prepare = self._security("--token-file", self._tokens["admin"])
        return self.start(what, host, self.whale if host else self.here["whale"], *words,
                          "--cluster", self.coordinator, "--timeout", f"{self.flags.timeout}s",
                          *security, scratch_in=self.flags.dir if self.tls else "",
                          prepare=prepare, cleans_up=cleans_up)

    def resolved(self, host: Host, by: Host) -> Host:
        """Returns the host with the IP that its name has on another host, if that can tell."""
        words = self.start("name", by, "getent", "ahosts", host.address).finish((0, 2, 127)).split()
        return Host(host.name, words[0]) if words else host

    def _check_tls_files(self, host: Host) -> None:
        try:
            self.start("tls", host, "head", "-qc", 0, *self.tls[1::2]).finish()
        except Failure as failure:
            raise Failure(f"{failure}; copy the files of make_access.sh there") from None

    def facts_of(self, host: Host) -> dict[str, list[str]]:
        """Raises if the host or a program is missing."""
        flags = self.flags
        facts = {"Whale": [self.start("whale", host, self.whale, "--version").finish().strip()]}
        if "whale_replication" in self.there:
            self.start("whale_replication", host, self.there["whale_replication"], "-h").finish()
        if self.tls:
            self._check_tls_files(host)
        script = Path(__file__).with_name("facts.sh").read_text()
        peer = flags.servers[1 if host == flags.servers[0] else 0].address
        for line in self.start("facts", host, "sh", "-c", script, "sh", peer).finish().splitlines():
            name, _, value = line.partition("\t")
            facts.setdefault(name, []).append(value)
        return facts

    def examine(self, host: Host) -> dict[str, Any]:
        flags, facts = self.flags, self.facts_of(host)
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
        directory = flags.memory[index] if flags.memory else flags.dir
        security, prepare = self._security("--token-file", self._tokens["server"])
        if (host, directory) in self._devices:
            stack.enter_context(self._borrow(host, directory))
            prepare += f'ln -s {shlex.quote(directory)} "$scratch/pool"'
            directory = flags.dir
        port = flags.port + 2 + index * (1 + flags.workers)
        return stack.enter_context(self.start(
            "server", host, self.whale, "serve", "--id", index + 1, *security,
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
        security, prepare = self._security(
            "--tokens", "\n".join(map(" ".join, self._tokens.items())))
        with ExitStack() as stack:
            coordinator = stack.enter_context(self.start(
                "coordinator", flags.clients[0], self.whale, "coordinator", *security,
                "--host", flags.clients[0].listener().address, "--port", flags.port,
                "--advertise", self.coordinator, "--replicas", len(flags.servers),
                *flags.coordinator_flags, "--log-level", "info", "--store", f"file:{SCRATCH}/store",
                scratch_in=flags.dir, prepare=prepare))
            # If the port is taken, nothing must join or load the cluster that has it.
            coordinator.await_output("serving")
            self._members = [coordinator]
            self._members += [self._serve(index, stack) for index in range(len(flags.servers))]
            yield self.await_replicas()

    def await_replicas(self) -> Any:
        def check_all() -> None:
            for job in self._members:
                job.check_running()

        try:
            self.start_client("status", None, "status", "--wait-whole", "--max-wait",
                              f"{12 * self.flags.timeout}s").finish(meanwhile=check_all)
        except Failure as failure:
            raise Failure(f"not all replicas serve: {failure}") from None
        return json.loads(self.start_client("status", None, "status", "--json").finish())
