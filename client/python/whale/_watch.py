"""Iterators over the changes of all shards, on the watch of the C library."""
import threading
from collections import deque
from ctypes import POINTER, byref, c_void_p
from typing import Any, Callable, Deque

from . import _green as green
from . import _library as lib
from ._changes import Change, changes_of
from ._errors import error_of
from ._requests import RAISES, Request
from ._session import Session

# The library waits for so long at a time. In between, Ctrl-C takes effect.
_SLICE_MS = 100
_LONG_WAIT_MS = 1000


class Feed:
    """A watch of the library, and the changes that were taken from it."""

    def __init__(self, prefix: bytes) -> None:
        self.pending: Deque[Change] = deque()
        self._prefix = prefix
        self._handle = c_void_p()
        # It outlasts a Ctrl-C that arrives during the call which fills it.
        self._reply: Any = POINTER(lib.Changes)()
        self._free = lib.later("free_changes")
        self._close = lib.later("watch_close")

    def open(self, session: Session) -> None:
        status = lib.later("watch_open")(session.handle(), self._prefix,
                                         len(self._prefix), 0, byref(self._handle))
        if status:
            raise error_of(status, lib.message())

    def open_request(self) -> Request[None]:
        def start(client: Any, number: int) -> int:
            return int(lib.later("start_watch")(client, self._prefix, len(self._prefix), 0,
                                                byref(self._handle), None, number))
        return lambda _: None, RAISES, start

    def wait_request(self) -> Request[None]:
        def start(_: Any, number: int) -> int:
            return int(lib.later("start_watch_wait")(self._handle, _LONG_WAIT_MS, None, number))
        return lambda _: None, RAISES, start

    def fetch(self, session: Session, wait_ms: int) -> None:
        session.handle()  # the watch is of no use without it
        if not self._reply:
            status = lib.later("watch_next")(self._handle, wait_ms, byref(self._reply))
            if status:
                raise error_of(status, lib.message())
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

    def __init__(self, call: Callable[[Callable[[Session], None]], None],
                 run: Callable[[Request[None]], None], prefix: bytes) -> None:
        self._call = call
        self._run = run
        self._lock = threading.RLock()
        self._feed = Feed(prefix)
        call(lambda session: green.aside(lambda: self._feed.open(session)))

    def __iter__(self) -> "Watch":
        return self

    def __next__(self) -> Change:
        with self._lock:
            while not self._feed.pending:
                self._fetch()
            return self._feed.pending.popleft()

    def _fetch(self) -> None:
        wait_ms = _SLICE_MS
        if green.is_patched():
            self._run(self._feed.wait_request())
            wait_ms = 0
        elif lib.CAN_SHARE and threading.current_thread() is not threading.main_thread():
            wait_ms = _LONG_WAIT_MS  # it gets no signals
        self._call(lambda session: self._feed.fetch(session, wait_ms))
