"""A load that shows lost writes, reads that go back, and pauses.

Each key has one writer, which stores 1, 2, 3 and so on. A read must return at least
what was acknowledged before it began.
"""
import socket
import threading
import time
from typing import BinaryIO, Callable, Optional, Protocol, Sequence

from support.cluster import wait_for

THINK_SECONDS = 0.003


class Store(Protocol):
    """One connection. An error or an unknown outcome is False or None."""

    def write(self, key: str, number: int) -> bool: ...

    def read(self, key: str) -> Optional[int]: ...

    def close(self) -> None: ...


class RespStore:
    """`port` is asked before each attempt to connect."""

    def __init__(self, port: Callable[[], int], timeout_seconds: float = 60) -> None:
        self._port = port
        self._timeout_seconds = timeout_seconds
        self._socket: Optional[socket.socket] = None
        self._replies: Optional[BinaryIO] = None

    def call(self, *words: object) -> Optional[list[bytes]]:
        """Returns the strings of the reply. After an error it connects anew."""
        try:
            if self._socket is None or self._replies is None:
                self._socket = socket.create_connection(("127.0.0.1", self._port()),
                                                        self._timeout_seconds)
                self._replies = self._socket.makefile("rb")
            self._socket.sendall(f"*{len(words)}\r\n".encode() + b"".join(
                f"${len(str(word))}\r\n{word}\r\n".encode() for word in words))
            return self._parse(self._replies)
        except OSError:
            self.close()
            return None

    def _parse(self, replies: BinaryIO) -> list[bytes]:
        line = replies.readline().strip()
        if line[:1] in (b"+", b":"):
            return [line[1:]]
        if line[:1] == b"*":
            return [word for _ in range(int(line[1:])) for word in self._parse(replies)]
        if line[:1] != b"$":
            raise ConnectionError(line)
        return [] if line == b"$-1" else [replies.read(int(line[1:]) + 2)[:-2]]

    def write(self, key: str, number: int) -> bool:
        return self.call("SET", key, number) == [b"OK"]

    def read(self, key: str) -> Optional[int]:
        reply = self.call("GET", key)
        return None if reply is None else int(reply[0]) if reply else 0

    def close(self) -> None:
        for opened in (self._replies, self._socket):
            if opened is not None:
                opened.close()
        self._socket = self._replies = None


class RisingKeys:
    """Writes through the first of `stores`, and reads through each."""

    def __init__(self, stores: Sequence[Callable[[], Store]], keys: int) -> None:
        self.problems: list[str] = []
        self.failed_reads = 0
        self._open = stores[0]
        self._acknowledged = {f"key{i}": 0 for i in range(keys)}
        self._written_at: dict[str, list[float]] = {key: [] for key in self._acknowledged}
        self._stops = threading.Event()
        jobs = [(self._write, stores[0], [key]) for key in self._acknowledged]
        jobs += [(self._read, store, list(self._acknowledged)) for store in stores]
        self._threads = [threading.Thread(target=self._repeat, args=job, daemon=True)
                         for job in jobs]
        for thread in self._threads:
            thread.start()

    def __enter__(self) -> "RisingKeys":
        return self

    def __exit__(self, *_: object) -> None:
        self._stops.set()

    def wait_for_writes(self, count: int = 5) -> None:
        goals = {key: number + count for key, number in self._acknowledged.items()}
        wait_for("writes", lambda: all(
            self._acknowledged[key] >= goal for key, goal in goals.items()))

    def longest_pause(self, since: float) -> float:
        """Between two acknowledgements of one key, up to now."""
        longest = 0.0
        for times in self._written_at.values():
            edges = [since, *(at for at in times[:] if at > since), time.monotonic()]
            longest = max(longest, *(b - a for a, b in zip(edges, edges[1:])))
        return longest

    def finish(self) -> list[str]:
        """Reads all keys once more, and returns what was wrong."""
        self._stops.set()
        for thread in self._threads:
            thread.join()
        store = self._open()
        for key in self._acknowledged:
            wait_for(key, lambda: self._read(store, key))
        store.close()
        return self.problems

    def _repeat(self, step: Callable[[Store, str], bool], open_store: Callable[[], Store],
                keys: list[str]) -> None:
        store = open_store()
        try:
            while not self._stops.wait(THINK_SECONDS):
                for key in keys:
                    step(store, key)
        except Exception as error:  # else the load would end unnoticed
            self.problems.append(repr(error))
        store.close()

    def _write(self, store: Store, key: str) -> bool:
        if not store.write(key, self._acknowledged[key] + 1):
            return False
        self._acknowledged[key] += 1
        self._written_at[key].append(time.monotonic())
        return True

    def _read(self, store: Store, key: str) -> bool:
        at_least = self._acknowledged[key]
        number = store.read(key)
        if number is None:
            self.failed_reads += 1
        elif number < at_least:
            self.problems.append(f"{key} was {number} after {at_least} was acknowledged")
        return number is not None
