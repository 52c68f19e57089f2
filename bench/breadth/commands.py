"""The jobs of the command line: `whale` on one side, and redis-cli on the other."""
import itertools
import json
import subprocess
import threading
import time
from pathlib import Path
from typing import Iterable, Sequence

from breadth.contents import OK, Contents, bulk, encode
from breadth.drivers import Input
from publishing.lab import Lab
from publishing.stores import Whale
from support.processes import DEADLINE_SECONDS, Failure, run

COMMAND_LINE = "command line"
DELETE_PREFIX = "for _, key in ipairs(redis.call('keys', 'k:*')) do redis.call('del', key) end"


def require(is_right: bool, what: str) -> None:
    if not is_right:
        raise Failure(f"{what} has a wrong result")


def tsv_of(data: Input) -> list[str]:
    return [f"{key}\t{data.value}" for key in data.names]


class Commands:
    """Each public method of a subclass is a job. Only the runs of its programs are timed."""

    def __init__(self, lab: Lab, contents: Contents) -> None:
        self._lab, self._contents = lab, contents
        self._seconds, self._directory = 0.0, Path()

    def __call__(self, job: str, data: Input) -> float:
        with self._lab.scope():
            self._seconds, self._directory = 0.0, self._lab.directory(on_disk=True)
            getattr(self, job)(data)
        return self._seconds

    def _timed(self, *words: object, stdin: bytes = b"") -> list[str]:
        """Returns the lines of the output. It goes to a file, so that nobody has to read a pipe."""
        source, output = self._lab.directory() / "input", self._lab.directory() / "output"
        source.write_bytes(stdin)
        with source.open("rb") as reading, output.open("wb") as writing:
            began = time.perf_counter()
            # With a timeout, Python would poll for the exit. Both programs have their own.
            result = subprocess.run([str(word) for word in words], stdin=reading, stdout=writing,
                                    stderr=subprocess.PIPE, check=False)
            self._seconds += time.perf_counter() - began
        if result.returncode != 0:
            raise Failure(f"{words} exited with {result.returncode}: {result.stderr[-2000:]!r}")
        return output.read_text().splitlines()


class WhaleCommands(Commands):
    def __init__(self, lab: Lab, contents: Contents, whale: Whale) -> None:
        super().__init__(lab, contents)
        self._cluster = whale.cluster

    def _whale(self, *words: object, stdin: str = "") -> list[str]:
        return self._timed(*self._cluster.command_line(*words), stdin=stdin.encode())

    def put(self, data: Input) -> None:
        for key in data.names:
            self._whale("put", key, "-", stdin=data.value)

    def get(self, data: Input) -> None:
        for key in data.names:
            require(self._whale("get", key) == [data.value], "whale get")

    def lock(self, data: Input) -> None:
        for key in data.names:
            output = self._timed(*self._cluster.command_line("lock", key), "--", "echo", "held")
            require(output == ["held"], "whale lock")

    def catch_up(self, data: Input) -> None:
        """A first watch saves its position, and a second one continues there after the writes."""
        processes, file = self._lab.processes(), self._directory / "position"
        command = self._cluster.command_line("watch", "--position-file", file)
        first = processes.launch("first", *command)
        processes.wait_for("a position", file.read_text)
        first.terminate()
        first.wait(DEADLINE_SECONDS)
        self._contents.exchange([(("SET", key, data.value), OK) for key in data.names])
        began = time.perf_counter()
        with subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL) as watch:
            assert watch.stdout
            deadline = threading.Timer(DEADLINE_SECONDS, watch.kill)
            deadline.start()
            try:
                lines = list(itertools.islice(watch.stdout, data.keys))
                self._seconds += time.perf_counter() - began
            finally:
                deadline.cancel()
                watch.kill()
        require(sorted(lines) == [f"put\t{line}\n".encode() for line in tsv_of(data)],
                "whale watch")

    def listing(self, data: Input) -> None:
        require(sorted(self._whale("list")) == data.names, "whale list")

    def scan(self, data: Input) -> None:
        require(self._whale("scan") == tsv_of(data), "whale scan")

    def delete_prefix(self, _: Input) -> None:
        self._whale("delete", "--prefix", "k:")

    def load_tsv(self, data: Input) -> None:
        self._whale("load", "-", "--format", "tsv", stdin="\n".join([*tsv_of(data), ""]))

    def load_json(self, data: Input) -> None:
        self._whale("load", "-", "--format", "json", stdin="".join(
            json.dumps({"key": key, "value": data.value}) + "\n" for key in data.names))

    def dump_tsv(self, data: Input) -> None:
        self._whale("dump", file := self._directory / "keys.tsv")
        require(sorted(file.read_text().splitlines()) == tsv_of(data), "whale dump")

    def dump_json(self, data: Input) -> None:
        self._whale("dump", file := self._directory / "keys.jsonl")
        records = map(json.loads, file.read_text().splitlines())
        require(sorted(f"{one['key']}\t{one['value']}" for one in records) == tsv_of(data),
                "whale dump")

    def backup(self, data: Input) -> None:
        self._whale("backup", self._directory)
        summary = self._cluster.tool("backup", self._directory, "--verify").stdout.decode()
        require(f" has {data.keys} keys" in summary, "whale backup")

    def restore(self, data: Input) -> None:
        self._cluster.tool("backup", self._directory)
        self._contents.exchange([(("FLUSHALL",), OK)])
        self._whale("restore", self._directory)


class ValkeyCommands(Commands):
    def _cli(self, *words: object) -> list[str]:
        return self._timed("redis-cli", "-p", self._contents.port, *words)

    def _write(self, commands: Iterable[Sequence[str]]) -> None:
        """redis-cli exits with 1 if a reply is an error."""
        self._timed("redis-cli", "-p", self._contents.port, "--pipe",
                    stdin=encode([*commands, *(wait for wait, _ in self._contents.wait)]))

    def put(self, data: Input) -> None:
        for key in data.names:
            self._write([("SET", key, data.value)])

    def get(self, data: Input) -> None:
        for key in data.names:
            require(self._cli("GET", key) == [data.value], "GET")

    def lock(self, data: Input) -> None:
        for key in data.names:
            self._write([("SET", key, "owner", "NX", "PX", "30000")])
            require(self._timed("echo", "held") == ["held"], "echo")
            self._write([("DEL", key)])

    def catch_up(self, data: Input) -> None:
        ids = [f"1-{number}" for number in range(data.keys)]
        self._contents.exchange([exchange for key, one in zip(data.names, ids) for exchange in (
            (("SET", key, data.value), OK), (("XADD", "changes", one, key, data.value), bulk(one)))]
            + self._contents.wait)
        lines = self._cli("XRANGE", "changes", "-", "+")
        require(lines[1::3] == data.names and lines[2::3] == [data.value] * data.keys, "XRANGE")

    def scan(self, data: Input) -> None:
        lines = self._cli("SORT", "index", "BY", "nosort", "GET", "#", "GET", "*")
        require(lines == [line for key in data.names for line in (key, data.value)], "SORT")

    def listing(self, data: Input) -> None:
        require(sorted(self._cli("KEYS", "*")) == data.names, "KEYS")

    def delete_prefix(self, _: Input) -> None:
        self._write([("EVAL", DELETE_PREFIX, "0")])

    def load_tsv(self, data: Input) -> None:
        self._write(("SET", key, data.value) for key in data.names)

    def backup(self, data: Input) -> None:
        # Whale does not compress its files either.
        self._contents.exchange([(("CONFIG", "SET", "rdbcompression", "no"), OK)])
        require(self._cli("SAVE") == ["OK"], "SAVE")
        setting = run("redis-cli", "-p", self._contents.port, "CONFIG", "GET", "dir").stdout
        file = Path(setting.decode().splitlines()[1]) / "dump.rdb"
        require(file.stat().st_size > data.keys * data.value_bytes, "SAVE")
        file.unlink()

    def restore(self, data: Input) -> None:
        self._contents.exchange([(("FLUSHALL",), OK), *self._contents.wait])
        self.load_tsv(data)

    load_json = load_tsv
    dump_tsv = dump_json = backup
