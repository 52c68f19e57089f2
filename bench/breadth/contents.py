"""Gives a store the keys that a job needs, and checks what the job has left. Neither is timed."""
import socket
from enum import Enum, auto
from typing import Iterable, Optional, Sequence

from breadth.drivers import Input, awaited_by
from publishing.lab import Lab
from publishing.stores import Store
from support.processes import DEADLINE_SECONDS, Failure

# The requests of a pipeline fit into a socket's buffer, or else its replies do.
PIPELINE = 500
Exchange = tuple[Sequence[str], str]  # a command, and the bytes of its reply
OK = "+OK\r\n"


class State(Enum):
    ABSENT = auto()
    VALUES = auto()
    INDEXED = auto()  # as VALUES, and Valkey has all names in the sorted set `index`
    HASHES = auto()  # each field is 0
    # Only jobs produce these:
    EXTENDED = auto()  # each value has got a "!" at its end
    EXPIRING = auto()
    COUNTED = auto()  # each value is 1
    FIELD_COUNTED = auto()  # the field f0 of each hash is 1


def bulk(text: str) -> str:
    return f"${len(text)}\r\n{text}\r\n"


def encode(commands: Iterable[Sequence[str]]) -> bytes:
    return "".join(f"*{len(words)}\r\n" + "".join(map(bulk, words)) for words in commands).encode()


def probe(state: State, key: str, value: str) -> Exchange:
    if state is State.EXPIRING:
        return ("PERSIST", key), ":1\r\n"
    if state is State.FIELD_COUNTED:
        return ("HGET", key, "f0"), bulk("1")
    if state is State.ABSENT:
        return ("EXISTS", key), ":0\r\n"
    return ("GET", key), bulk(
        {State.VALUES: value, State.EXTENDED: value + "!", State.COUNTED: "1"}[state])


class Contents:
    """Of Valkey, or of a cluster whose gateway has --allow-flush."""

    def __init__(self, lab: Lab, store: Store) -> None:
        self.port, awaited = int(str(store.endpoint["port"])), awaited_by(store)
        self.is_valkey = bool(store.endpoint.get("waits"))
        self.wait: list[Exchange] = [(("WAIT", str(awaited), "0"), f":{awaited}\r\n")] * (
            awaited > 0)
        self._socket = lab.enter(socket.create_connection(("127.0.0.1", self.port),
                                                          DEADLINE_SECONDS))
        self._replies = lab.enter(self._socket.makefile("rb"))
        self._known: Optional[tuple[State, Input]] = None

    def exchange(self, exchanges: Sequence[Exchange]) -> None:
        for at in range(0, len(exchanges), PIPELINE):
            part = exchanges[at:at + PIPELINE]
            self._socket.sendall(encode(command for command, _ in part))
            for command, expected in part:
                reply = self._replies.readline()
                if reply.startswith(b"$") and reply != b"$-1\r\n":
                    reply += self._replies.read(int(reply[1:]) + 2)
                if reply != expected.encode():
                    raise Failure(f"{' '.join(command[:2])} got {reply[:200]!r}, "
                                  f"instead of {expected[:40]!r}")

    def prepare(self, state: State, data: Input) -> None:
        if self._known == (state, data):
            return
        writes: list[Exchange] = [(("FLUSHALL",), OK)]
        if state is State.HASHES:
            fields = [word for number in range(data.fields) for word in (f"f{number}", "0")]
            writes += [(("HSET", key, *fields), f":{data.fields}\r\n") for key in data.names]
        elif state is not State.ABSENT:
            assert state in (State.VALUES, State.INDEXED)
            writes += [(("SET", key, data.value), OK) for key in data.names]
        if state is State.INDEXED and self.is_valkey:
            writes += [(("ZADD", "index", "0", key), ":1\r\n") for key in data.names]
        self.exchange(writes + self.wait)
        self._known = state, data

    def check(self, state: State, data: Input) -> None:
        """For a job that writes."""
        self._known = None
        self.exchange([probe(state, key, data.value) for key in data.names])
