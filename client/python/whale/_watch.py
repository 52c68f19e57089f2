"""Iterators over the changes of all shards, on the watch of the C library."""
import threading
import time
from collections import deque
from ctypes import POINTER, byref, c_char_p, c_void_p
from typing import Any, Deque, Iterator, Optional

from . import _green as green
from . import _library as lib
from ._changes import Change, changes_of
from ._errors import InvalidArgument, error_of
from ._requests import RAISES, Data, Request, Time, to_bytes, to_wait_ms
from ._runner import Runner
from ._session import Session

# The library waits for so long at a time. In between, Ctrl-C takes effect.
_SLICE_MS = 100
_LONG_WAIT_MS = 1000


def waits_of(timeout: Optional[Time]) -> Iterator[int]:
    """Yields the milliseconds to wait for each fetch, at least once."""
    left_ms = to_wait_ms(timeout)
    end = time.monotonic() + left_ms / 1000
    while True:
        yield min(left_ms, _LONG_WAIT_MS)
        left_ms = to_wait_ms(end - time.monotonic())
        if left_ms == 0:
            return


def _check(status: int) -> None:
    if status:
        raise error_of(status, lib.message())


class Feed:
    """A watch of the library, and the changes that were taken from it."""

    def __init__(self, prefix: bytes, with_expiry: bool, keys_only: bool) -> None:
        self.pending: Deque[Change] = deque()
        self._prefix = prefix
        self._flags = ((lib.WITH_EXPIRY if with_expiry else 0) |
                       (lib.KEYS_ONLY if keys_only else 0))
        self._handle = c_void_p()
        # It outlasts a Ctrl-C that arrives during the call which fills it.
        self._reply: Any = POINTER(lib.Changes)()
        self._free = lib.free_changes
        self._close = lib.watch_close

    def open(self, session: Session) -> None:
        _check(lib.watch_open(session.handle(), self._prefix, len(self._prefix), self._flags,
                              byref(self._handle)))

    def resume(self, session: Session, position: Data) -> None:
        """Waits for no server."""
        text = to_bytes(position)
        if b"\0" in text:  # the library would take zeros for no position
            raise InvalidArgument("this is not the position of a watch: it has a 0 byte")
        _check(lib.watch_resume(session.handle(), self._prefix, len(self._prefix), self._flags,
                                text, byref(self._handle)))

    def position(self) -> str:
        unhandled = self._reply.contents.count if self._reply else len(self.pending)
        text = c_char_p()
        _check(lib.watch_position(self._handle, unhandled, byref(text)))
        return (text.value or b"").decode()

    def open_request(self) -> Request[None]:
        def start(client: Any, number: int) -> int:
            return int(lib.start_watch(client, self._prefix, len(self._prefix), self._flags,
                                       byref(self._handle), None, number))
        return lambda _: None, RAISES, start

    def wait_request(self, wait_ms: int) -> Request[None]:
        def start(_: Any, number: int) -> int:
            return int(lib.start_watch_wait(self._handle, wait_ms, None, number))
        return lambda _: None, RAISES, start

    def fetch(self, session: Session, wait_ms: int) -> None:
        session.handle()  # the watch is of no use without it
        if not self._reply:
            _check(lib.watch_next(self._handle, wait_ms, byref(self._reply)))
        changes = deque(changes_of(self._reply.contents).changes)
        reply, self._reply, self.pending = self._reply, POINTER(lib.Changes)(), changes
        self._free(reply)

    def __del__(self) -> None:
        if self._handle:
            self._free(self._reply)
            self._close(self._handle)


class Watch:
    """An endless iterator over changes; Client.watch() makes one.

    After Unavailable or DeadlineExceeded it continues, and misses nothing: a
    shard has not replied in time, and the changes of the others still come.
    OutOfRange (changes were missed, or are undone) and FailedPrecondition (this
    is another cluster) end it. Then start a new watch, and read all keys."""

    def __init__(self, runner: Runner, prefix: bytes, position: Optional[Data] = None,
                 with_expiry: bool = False, keys_only: bool = False) -> None:
        self._runner = runner
        self._lock = threading.RLock()
        self._feed = Feed(prefix, with_expiry, keys_only)
        if position:
            runner.call(lambda session: self._feed.resume(session, position or b""))
        else:
            runner.call_aside(self._feed.open)

    @property
    def position(self) -> str:
        """An opaque, printable text for the place after exactly the changes
        that were returned. Store it together with their effects, and give it to
        Client.watch() after a restart. A next() that returns None advances it,
        too. Store it then as well, or the log is cleaned past the position of a
        quiet prefix. It is empty with `with_expiry`."""
        with self._lock:
            return self._feed.position()

    def next(self, timeout: Optional[Time] = None) -> Optional[Change]:
        """Returns the next change, or None if none comes within `timeout`."""
        with self._lock:
            waits = waits_of(timeout)
            while not self._feed.pending:
                wait_ms = next(waits, None)
                if wait_ms is None:
                    return None
                self._fetch(wait_ms)
            return self._feed.pending.popleft()

    def __iter__(self) -> "Watch":
        return self

    def __next__(self) -> Change:
        with self._lock:
            while not self._feed.pending:
                self._fetch(_LONG_WAIT_MS)
            return self._feed.pending.popleft()

    def _fetch(self, wait_ms: int) -> None:
        if green.is_patched():
            self._runner.run(self._feed.wait_request(wait_ms))
            wait_ms = 0
        elif threading.current_thread() is threading.main_thread():
            wait_ms = min(wait_ms, _SLICE_MS)  # other threads get no signals
        self._runner.call(lambda session: self._feed.fetch(session, wait_ms))
