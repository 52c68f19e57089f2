"""Valkey's own load generator, on a Unix socket. It has one thread, and checks no value."""
import shutil
from pathlib import Path

from publishing.lab import Lab
from publishing.loads import Shape
from publishing.stores import Store
from support.processes import Failure, run

# It counts whole milliseconds, so a shorter run could have an infinite rate.
MIN_SECONDS = 0.005


def program_of(lab: Lab) -> str:
    """Prefers the one that was installed together with the server."""
    server = Path(lab.peer(lab.valkey, "--valkey"))
    name = server.name.replace("-server", "-benchmark")
    path = shutil.which(name, path=server.parent) or shutil.which(name)
    if path is None or name == server.name:
        raise Failure(f"valkey-benchmark is missing; install it beside {server} (bench/README.md)")
    return path


def fill(store: Store, records: int, value_bytes: int) -> None:
    """Stores the keys that it draws from, because it would take an absent key for a quick reply."""
    assert store.socket
    command = b"*3\r\n$3\r\nSET\r\n$16\r\nkey:%012d\r\n$%d\r\n%b\r\n"
    commands = b"".join(command % (key, value_bytes, b"v" * value_bytes) for key in range(records))
    output = run("redis-cli", "-s", store.socket, "--pipe", stdin=commands).stdout
    if f"errors: 0, replies: {records}".encode() not in output:
        raise Failure(f"the keys were not stored: {output!r}")


def rate(program: str, store: Store, command: str, shape: Shape, records: int,
         operations: int) -> float:
    """Keys are uniformly random, and a `set` waits for no replica."""
    assert store.socket and command in ("set", "get") and operations > 0
    while True:
        output = run(program, "-s", store.socket, "-t", command, "-d", shape.value_bytes,
                     "-c", shape.clients, "-P", shape.depth, "-r", records, "-n", operations,
                     "--csv").stdout.decode()
        per_second = float(output.splitlines()[-1].split('","')[1])
        if operations >= MIN_SECONDS * per_second:
            return per_second
        operations *= 4
