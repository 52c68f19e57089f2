"""The change feed: what a shard returns, and an iterator over all shards."""
import time
from collections import deque
from ctypes import string_at
from typing import Any, Callable, Deque, List, NamedTuple, Optional, Tuple

from ._errors import InvalidArgument
from ._reads import seconds_of

# One read is in flight at a time, so it cannot wait at one shard of several.
_MIN_PAUSE_S = 0.001
_MAX_PAUSE_S = 0.1


class Change(NamedTuple):
    """A key has got a value or a ttl, or has been deleted."""
    key: bytes
    version: int
    value: Optional[bytes]  # None: deleted
    expires: Optional[float]  # seconds since 1970; None: the key stays
    typed: bool = False  # see Put
    batch_continues: bool = False  # the next change is of the same transaction


class Changes(NamedTuple):
    changes: List[Change]  # in the order in which they took effect
    next: int  # `position` of the next call
    end: int  # where the changes ended when the shard replied
    child: int = 0  # not 0: a split has moved half of the keys to this shard
    child_from: int = 0  # `position` of the first call for it


def changes_of(struct: Any) -> Changes:
    entries = (struct.changes[i].contents for i in range(struct.count))
    return Changes(
        [Change(string_at(entry.key, entry.key_bytes), entry.version,
                string_at(entry.value, entry.value_bytes) if entry.value else None,
                seconds_of(entry.expires_unix_ms), bool(entry.typed),
                bool(entry.batch_continues)) for entry in entries],
        struct.next, struct.end, struct.child, struct.child_from)


class Positions:
    """Where each shard is to be read next. Does no I/O, and changes only with a
    reply. So a read that fails or is cancelled loses no change."""

    def __init__(self, prefix: bytes) -> None:
        self.positions: List[int] = []
        self.pending: Deque[Change] = deque()
        self._prefix = prefix
        self._shard = 0
        # Shards that splits have added. Their positions are the last ones.
        self._children: List[int] = []
        self._idle_reads = 0
        self._pause_s = _MIN_PAUSE_S

    def question(self) -> Tuple[int, int]:
        first = len(self.positions) - len(self._children)
        number = (self._shard if self._shard < first
                  else self._children[self._shard - first])
        return number, self.positions[self._shard]

    def take(self, reply: Changes) -> float:
        """Returns the seconds to pause before the next read."""
        has_moved = reply.next != self.positions[self._shard]
        self.pending.extend(change for change in reply.changes
                            if change.key.startswith(self._prefix))
        self.positions[self._shard] = reply.next
        if reply.child >= len(self.positions) - len(self._children):
            self._children.append(reply.child)
            self.positions.append(reply.child_from)
        self._shard = (self._shard + 1) % len(self.positions)
        if has_moved:
            self._idle_reads, self._pause_s = 0, _MIN_PAUSE_S
            return 0
        self._idle_reads += 1
        if self._idle_reads % len(self.positions):
            return 0
        self._pause_s = min(2 * self._pause_s, _MAX_PAUSE_S)
        return self._pause_s


class Watch:
    """An endless iterator over changes; Client.watch() makes one. After an
    exception other than OutOfRange, it continues where it was."""

    def __init__(self, read: Callable[[int, int], Changes],
                 prefix: bytes) -> None:
        self._read = read
        self._state = Positions(prefix)
        positions = self._state.positions
        try:
            while True:
                positions.append(read(len(positions), 0).next)
        except InvalidArgument:  # there is no such shard
            if not positions:
                raise

    def __iter__(self) -> "Watch":
        return self

    def __next__(self) -> Change:
        state = self._state
        while not state.pending:
            time.sleep(state.take(self._read(*state.question())))
        return state.pending.popleft()
