"""The change feed for asyncio."""
import asyncio
import threading
from typing import Dict, Optional

from ._changes import Change, Changes
from ._driver import Driver
from ._errors import Error
from ._requests import Data, Time
from ._session import Session
from ._watch import Feed, waits_of


class ChangeReader:
    """The library reads the changes of one shard only by a call that blocks.
    So a second session, which the first read opens, does it in the loop's
    executor."""

    def __init__(self, options: Dict[str, str]) -> None:
        self._options = options
        self._lock = threading.Lock()  # of the session
        self._session: Optional[Session] = None
        self._was_used = False
        self._is_closed = False

    def read(self, shard: int, position: int, with_reserved: bool,
             wait: Optional[Time], follows_splits: bool,
             timeout: Optional[Time]) -> "asyncio.Future[Changes]":
        self._was_used = True
        return asyncio.get_running_loop().run_in_executor(
            None, self._read, shard, position, with_reserved, wait,
            follows_splits, timeout)

    async def close(self) -> None:
        """Waits for a read that is running."""
        self._is_closed = True
        if self._was_used:
            await asyncio.get_running_loop().run_in_executor(None, self._close)

    def _read(self, shard: int, position: int, with_reserved: bool,
              wait: Optional[Time], follows_splits: bool, timeout: Optional[Time]) -> Changes:
        with self._lock:
            if self._is_closed:
                raise Error("the client is closed")
            if self._session is None:
                self._session = Session(self._options)
            return self._session.read_changes(shard, position, with_reserved,
                                              wait, follows_splits, timeout)

    def _close(self) -> None:
        with self._lock:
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
