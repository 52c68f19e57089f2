"""Locks for asyncio."""
import asyncio
import contextlib
from types import TracebackType
from typing import Optional, Type

from ._aside import CLEANUP_SECONDS
from ._driver import Driver
from ._errors import AlreadyExists, Error
from ._lock import LockHandle, lock_errors
from ._requests import Data, Time, to_wait_ms
from ._session import Session


class AsyncLock(LockHandle):
    """As whale.Lock, for `async with`. The event loop renews it, so code that
    blocks the loop for most of the ttl loses it. To learn of a loss at once, let
    a task await hold()."""

    def __init__(self, owner: object, driver: Driver, session: Session, name: Data, ttl: Time,
                 timeout: Optional[Time], allow_eviction: bool) -> None:
        super().__init__(session, name, ttl, timeout, allow_eviction)
        self._owner = owner  # a client that is dropped closes itself
        self._driver = driver
        self._releasing: "Optional[asyncio.Future[None]]" = None  # since a cancellation

    async def acquire(self, timeout: Optional[Time] = None) -> bool:
        wait_ms = self._acquire_ms(timeout)
        if self._releasing is not None and not self._releasing.done():
            await asyncio.wait([self._releasing])
        with self._attempt() as is_current:
            try:
                await self._ask("acquire", wait_ms)
            except AlreadyExists:
                return False
            except (Error, GeneratorExit):  # after the second, __del__ ends the wait
                raise
            except BaseException:  # the task is canceled; the library would keep waiting
                if is_current():
                    await self._release_briefly()
                raise
        return True

    async def hold(self, timeout: Optional[Time] = None) -> None:
        await self._ask("hold", to_wait_ms(timeout))

    async def release(self) -> None:
        self._running.clear()
        await self._ask("release")

    async def __aenter__(self) -> "AsyncLock":
        if not await self.acquire():
            raise self._timed_out()
        return self

    async def __aexit__(self, kind: Optional[Type[BaseException]],
                        error: Optional[BaseException],
                        traceback: Optional[TracebackType]) -> None:
        if kind is not None and issubclass(kind, (asyncio.CancelledError, KeyboardInterrupt)):
            await self._release_briefly()
            return
        with contextlib.suppress(*self._hidden_by(kind)):
            await self.release()

    async def _release_briefly(self) -> None:
        """During an outage, a release takes the client's timeout. Ctrl-C, which cancels the
        task, does not wait for that."""
        self._running.clear()
        with contextlib.suppress(Error):
            self._releasing = self._driver.start(self._request("release"))
            # asyncio would log an error that nobody has looked at.
            self._releasing.add_done_callback(lambda done: done.cancelled() or done.exception())
            await asyncio.wait([self._releasing], timeout=CLEANUP_SECONDS)

    async def _ask(self, call: str, *arguments: int) -> None:
        with lock_errors():
            await self._driver.start(self._request(call, *arguments))
