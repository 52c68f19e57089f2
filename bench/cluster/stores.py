"""The stores of a sweep. Each is either the user's, or runs on this machine, in memory, until the
ExitStack that its constructor gets is closed."""
import argparse
import http.client
import json
import os
import re
import shlex
import shutil
import signal
import socket
import tempfile
import time
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Callable, Iterator, Sequence, TypeVar

from remote import SCRATCH, Failure, Job, Launcher
from settings import find_program
from testbed import note

T = TypeVar("T")
TABLE = "sweep-"  # and the size of the values
WARMUP_MS = 250
ONE_INTERVAL_MS = 10 ** 9  # a sweep has too many runs to draw the series of each
VALKEY_PORTS, ETCD_PORTS = 30, 40  # after --port; whale dev takes those below
MEMORY = "/dev/shm"


def await_result(what: str, jobs: Sequence[Job], attempt: Callable[[], list[T]]) -> T:
    deadline = time.monotonic() + 120
    while not (found := attempt()):
        for job in jobs:
            job.check_running()
        if time.monotonic() > deadline:
            raise Failure(f"{what} has not happened in two minutes; is the machine busy?")
        time.sleep(0.1)
    return found[0]


class Whale:
    """Its variants are numbers of mirrors."""

    def __init__(self, flags: argparse.Namespace, launcher: Launcher, stack: ExitStack) -> None:
        self._flags, self._start = flags, launcher.start
        self._program = find_program(flags, "whale")
        self._connection = ["--cluster", flags.cluster or f"127.0.0.1:{flags.port}", *flags.access]
        # Jobs get no WHALE_ variables, which a client of the user's cluster may need.
        self._exports = "".join(f"export {name}={shlex.quote(value)}\n"
                                for name, value in os.environ.items()
                                if flags.cluster and re.fullmatch("WHALE_[A-Z_]+", name))
        if not flags.cluster:
            pool_bytes = (512 << 20) + 2 * flags.records * sum(
                size + 128 for size in flags.value_bytes)
            stack.enter_context(self._start(
                "whale dev", None, self._program, "dev", "--port", flags.port, "--redis-port", 0,
                "--replicas", flags.replicas, "--fabric", flags.fabric, *flags.dev_flags,
                prepare=f"export WHALE_POOL_BYTES={pool_bytes >> 20}MiB",
                cleans_up=True)).await_output("a cluster is running")
        shards = json.loads(self._tool("status", "--json").finish())["shards"]
        self._mirrors = {str(one["shard"]): one["policy"]["mirrors"] for one in shards}
        replicas = min((len(one["placed"]) for one in shards), default=0)
        if max(flags.mirrors or [0]) >= replicas:
            raise Failure(f"the shards have {replicas} replicas, and --mirrors must be below that")
        self.name = "Whale"
        self.variants: list[int] = flags.mirrors or [max(self._mirrors.values())]

    def _tool(self, *words: object) -> Job:
        return self._start(f"whale {words[0]}", None, self._program, *words, *self._connection,
                           prepare=self._exports, cleans_up=True)

    def _undo_commands(self) -> list[list[str]]:
        return [["admin", "set-policy", "--mirrors", str(count), "--shards",
                 ",".join(shard for shard, own in self._mirrors.items() if own == count)]
                for count in sorted(set(self._mirrors.values()))]

    @contextmanager
    def session(self) -> Iterator[None]:
        """Afterwards, the cluster has its own policy again, and none of the sweep's records."""
        undo = self._undo_commands() if self._flags.mirrors else []
        advice = " and ".join(f"`{shlex.join(['whale', *words, *self._connection])}`"
                              for words in undo)
        if undo and self._flags.cluster:
            note(f"The policy changes now. If this command is killed, restore it with {advice}.")
        try:
            yield
        finally:
            # An impatient second Ctrl-C must not leave the sweep's policy behind.
            handlers = {number: signal.signal(number, lambda *_: None)
                        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)}
            try:
                for words in undo:
                    self._tool(*words).finish()
            except Failure as failure:
                raise Failure(f"{failure}; restore the policy with {advice}") from None
            finally:
                for number, handler in handlers.items():
                    signal.signal(number, handler)
            if self._flags.cluster:
                for size in self._flags.value_bytes:
                    self._tool("delete", "--prefix", f"ycsb/{TABLE}{size}/").finish()

    def choose(self, variant: int) -> str:
        """Returns the variant's name."""
        if not self._flags.mirrors:
            return "policy unchanged"
        # Without --shards, the change would also apply to shards that are added later.
        self._tool("admin", "set-policy", "--mirrors", variant, "--shards", ",".join(self._mirrors),
                   "--wait", "--interval", "100ms").finish()
        return f"--mirrors {variant}"

    def ycsb(self, table: str, seconds: int, *words: object) -> Job:
        """`seconds` is 0 for the load phase."""
        timed = ["--operations", 0, "-p", f"maxexecutiontime={seconds}", "--warmup",
                 f"{WARMUP_MS}ms", "--interval", f"{ONE_INTERVAL_MS}ms"]
        return self._tool("bench", "ycsb", "--json-only", "--quiet", *self._flags.ycsb_flags,
                          "-p", f"table={table}", "-p", "dataintegrity=true",
                          *timed * bool(seconds), *words)


class Peer:
    """A store that whale_bench_peer drives."""

    def __init__(self, flags: argparse.Namespace, launcher: Launcher, address: str) -> None:
        self._flags, self._start, self._address = flags, launcher.start, address
        self._program = find_program(flags, "whale_bench_peer")
        self._words: list[object] = []
        self.name, self.variants = "etcd", [0]

    def _endpoint(self) -> tuple[str, int]:
        host, _, port = self._address.rpartition(":")
        return socket.gethostbyname(host), int(port)

    def _connect(self) -> socket.socket:
        connection = socket.socket(socket.AF_UNIX if "/" in self._address else socket.AF_INET)
        connection.settimeout(10)
        try:
            connection.connect(self._address if "/" in self._address else self._endpoint())
        except OSError as error:
            connection.close()
            raise Failure(f"cannot reach {self.name} at {self._address}: {error}") from None
        return connection

    def choose(self, variant: int) -> str:
        return "settings unchanged"

    def ycsb(self, table: str, seconds: int, *words: object) -> Job:
        """`seconds` is 0 for the load phase."""
        place: list[object] = (
            ["--socket", self._address] if "/" in self._address else
            ["--host", self._endpoint()[0], "--port", self._endpoint()[1]])
        timed = ["--seconds", seconds, "--warmup-ms", WARMUP_MS, "--interval-ms", ONE_INTERVAL_MS]
        return self._start(f"load on {self.name}", None, self._program,
                           "--store", self.name.lower(), *place, "--table", table,
                           *timed * bool(seconds), *self._words, *words)


class Valkey(Peer):
    """Its variants are the numbers of replicas that WAIT asks for: as many as Whale has mirrors."""

    def __init__(self, flags: argparse.Namespace, launcher: Launcher, stack: ExitStack,
                 mirrors: Sequence[int]) -> None:
        super().__init__(flags, launcher, flags.valkey)
        self.name = "Valkey"
        if not flags.valkey:
            jobs = self._start_servers(stack)
            await_result("Valkey's first sync", jobs, lambda: [True] * (
                self._info().count("state=online") == flags.replicas - 1))
        info = self._info()
        if "role:master" not in info:
            raise Failure(f"{self._address} is not the primary of a Valkey")
        if "valkey_version:" not in info:
            self.name = "Redis"
        self.variants = sorted({min(count, info.count("state=online")) for count in mirrors})

    def _start_servers(self, stack: ExitStack) -> list[Job]:
        program = shutil.which("valkey-server") or shutil.which("redis-server")
        if not program:
            raise Failure("valkey-server is not on the PATH; install it, or give --valkey the "
                          "address of a running one")
        # Without this library, each WAIT may be held up for 40 ms (bench/deployed/no_delay.cc).
        driver = Path(self._program).resolve().parent
        library = next((path for place in ("deployed", "../lib")
                        if (path := driver / place / "libwhale_no_delay.so").exists()), None)
        if not library:
            raise Failure(f"{self._program} has no libwhale_no_delay.so; reinstall Whale")
        # LD_PRELOAD cannot name a path with a space.
        prepare = f'ln -s {shlex.quote(str(library))} "$scratch/no_delay.so"'
        first = self._flags.port + VALKEY_PORTS
        self._address = f"127.0.0.1:{first}"
        own: list[object] = []
        if self._flags.fabric == "shm":
            self._address = stack.enter_context(tempfile.TemporaryDirectory(dir=MEMORY)) + "/valkey"
            own = ["--unixsocket", self._address]
        jobs = []
        for index in range(self._flags.replicas):
            jobs.append(stack.enter_context(self._start(
                "valkey", None, "env", f"LD_PRELOAD={SCRATCH}/no_delay.so", program,
                "--bind", "127.0.0.1", "--port", first + index, "--dir", SCRATCH, "--save", "",
                "--logfile", "/dev/stderr", "--repl-diskless-sync", "no",
                # By default, a burst of large values makes it disconnect its replicas.
                "--client-output-buffer-limit", "replica", 0, 0, 0,
                *(["--replicaof", "127.0.0.1", first] if index else own),
                scratch_in=MEMORY, prepare=prepare)))
            # If the port is taken, nothing must load or replicate the store that has it.
            jobs[-1].await_output("Ready to accept connections")
        return jobs

    def _info(self) -> str:
        with self._connect() as connection, connection.makefile("rb") as reply:
            connection.sendall(b"INFO\r\n")
            head = reply.readline(200)
            if not re.fullmatch(rb"\$\d+\r\n", head):
                raise Failure(f"{self._address} replies {head!r}; the sweep needs a Valkey without "
                              "a password or TLS")
            return reply.read(int(head[1:])).decode(errors="replace")

    def choose(self, variant: int) -> str:
        # Like Whale's client, it has one connection. Only scans need one for each operation.
        self._words = ["--wait", variant, "--index" if self._flags.workload == "e" else "--gather"]
        return f"WAIT {variant}"


class Etcd(Peer):
    def __init__(self, flags: argparse.Namespace, launcher: Launcher, stack: ExitStack) -> None:
        super().__init__(flags, launcher, flags.etcd)
        if not flags.etcd:
            self._address = f"127.0.0.1:{self._start_members(stack)}"
        self._connect().close()

    def _start_members(self, stack: ExitStack) -> int:
        """Returns the port of the leader."""
        if not shutil.which("etcd"):
            raise Failure("etcd is not on the PATH; install it, or give --etcd the address of a "
                          "running one")
        first: int = self._flags.port + ETCD_PORTS
        ports = [first + 2 * n for n in range(self._flags.replicas)]
        url = "http://127.0.0.1:{}".format
        jobs = [stack.enter_context(self._start(
            "etcd", None, "etcd", "--name", port, "--data-dir", SCRATCH,
            "--listen-client-urls", url(port), "--advertise-client-urls", url(port),
            "--listen-peer-urls", url(port + 1), "--initial-advertise-peer-urls", url(port + 1),
            "--initial-cluster", ",".join(f"{one}={url(one + 1)}" for one in ports),
            # By default, it keeps all overwritten values, and would fill the memory.
            "--auto-compaction-retention", "2s", "--snapshot-count", 5000,
            "--quota-backend-bytes", 8 << 30, scratch_in=MEMORY)) for port in ports]
        await_result("etcd's start", jobs, lambda: [True] * all(
            "ready to serve client requests" in job.errors() for job in jobs))
        return await_result("etcd's election", jobs, lambda: list(filter(self._leads, ports)))

    @staticmethod
    def _leads(port: int) -> bool:
        with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
            connection.request("GET", "/metrics")
            return b"\netcd_server_is_leader 1" in connection.getresponse().read()
