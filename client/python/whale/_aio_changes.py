"""The change feed for asyncio."""
import asyncio
import math
import re
import time
from typing import Callable, Dict, Optional

from ._aside import CLEANUP_SECONDS, CallThread
from ._changes import Change, Changes
from ._driver import Driver
from ._errors import DeadlineExceeded, Error
from ._requests import Data, Time, to_ms, to_wait_ms
from ._session import Session
from ._watch import Feed, waits_of

_SECONDS = {"ns": 1e-9, "us": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600, "d": 86400}


def _timeout_of(options: Dict[str, str]) -> float:
    """The client's timeout in seconds. The library has accepted the text, such as "1m30s"."""
    text = options.get("timeout", "5s")
    if text.endswith("inf"):
        return math.inf
    return round(sum(float(number) * _SECONDS[unit]
                     for number, unit in re.findall(r"([0-9.]+)([num]?s|[mhd])", text)), 9)


class ChangeReader:
    """The library reads the changes of one shard only by a call that blocks.
    So a second session, which the first read opens, does it on a thread of its
    own, one read at a time."""

    def __init__(self, options: Dict[str, str]) -> None:
        self._options = options
        self._thread: Optional[CallThread] = None
        self._session: Optional[Session] = None  # only that thread changes it
        self._last_end = -math.inf  # when that thread last finished other work
        self._is_reading = False
        self._is_closed = False

    def read(self, shard: int, position: int, with_reserved: bool,
             wait: Optional[Time], follows_splits: bool,
             timeout: Optional[Time]) -> "asyncio.Future[Changes]":
        began = time.monotonic()
        wait_s = min(max(to_ms(wait), 0), 1000) / 1000
        timeout_ms = to_wait_ms(_timeout_of(self._options) if timeout is None else timeout)

        def read() -> Changes:
            try:
                self._is_reading = True
                if self._is_closed:
                    raise Error("the client is closed")
                if self._session is None:
                    self._session = Session(self._options)
                    self._last_end = time.monotonic()
                # A delay shortens the wait for changes first, and then the timeout.
                delay_s = max(self._last_end - began, 0)
                own_timeout = timeout if delay_s <= wait_s else timeout_ms / 1000 + wait_s - delay_s
                return self._session.read_changes(shard, position, with_reserved,
                                                  wait_s - delay_s, follows_splits, own_timeout)
            finally:
                self._last_end = time.monotonic()
                self._is_reading = False

        return asyncio.get_running_loop().create_task(
            self._run(read, began + wait_s + timeout_ms / 1000, timeout_ms))

    async def _run(self, read: Callable[[], Changes], end: float, timeout_ms: int) -> Changes:
        if self._is_closed:
            raise Error("the client is closed")
        if self._thread is None:
            self._thread = CallThread()
        work = self._thread.submit(read)
        result = asyncio.wrap_future(work)
        try:
            await asyncio.wait([result], timeout=max(end - time.monotonic(), 0))
            # Once the library has the read, it ends that in time, and names the cause.
            if not work.done() and (work.cancel() or self._session is None):
                raise DeadlineExceeded(f"not done within {timeout_ms} ms: " + (
                    "this client's connection for changes is not open yet"
                    if self._session is None else
                    "it was not sent yet, because this client makes one read_changes at a time"))
            return await result
        finally:
            result.cancel()

    async def close(self) -> None:
        """A read that is running may take its whole timeout, which Ctrl-C must not wait for.
        The thread closes the session after it."""
        self._is_closed = True
        thread, self._thread = self._thread, None
        if thread is not None:
            await asyncio.wait([asyncio.wrap_future(thread.submit(self._close))],
                               timeout=CLEANUP_SECONDS if self._is_reading else None)

    def _close(self) -> None:
        if self._session is not None:
            self._session.close()


class AsyncWatch:
    """As whale.Watch, for `async for` in one task at a time."""

    def __init__(self, owner: object, driver: Driver, prefix: bytes,
                 with_expiry: bool = False, keys_only: bool = False) -> None:
        self._owner = owner  # a client that is dropped closes itself
        self._driver = driver
        self._feed = Feed(prefix, with_expiry, keys_only)
        self._is_reading = False

    async def _begin(self, position: Optional[Data]) -> "AsyncWatch":
        if position:
            self._driver.call(lambda session: self._feed.resume(session, position or b""))
        else:
            await self._driver.start(self._feed.open_request())
        return self

    @property
    def position(self) -> str:
        return self._feed.position()

    def __aiter__(self) -> "AsyncWatch":
        return self

    async def __anext__(self) -> Change:
        change = await self.next()
        assert change is not None  # there is no timeout
        return change

    async def next(self, timeout: Optional[Time] = None) -> Optional[Change]:
        if self._is_reading:
            raise RuntimeError("another task waits for the next change; call "
                               "watch() in each task")
        feed = self._feed
        try:
            self._is_reading = True
            waits = waits_of(timeout)
            while not feed.pending:
                wait_ms = next(waits, None)
                if wait_ms is None:
                    return None
                await self._driver.start(feed.wait_request(wait_ms))
                self._driver.call(lambda session: feed.fetch(session, wait_ms=0))
        finally:
            self._is_reading = False
        return feed.pending.popleft()
