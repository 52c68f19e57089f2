"""Transactions for asyncio."""
from types import TracebackType
from typing import Iterable, List, Optional, Type

from . import _errors as errors
from ._batch_structs import observe, observe_many
from ._driver import Driver
from ._many_writes import keys_of
from ._requests import Data, Time, to_bytes, within
from ._transactions import BatchResult, Collector


class AsyncTransaction(Collector):
    """As whale.Transaction, for `async with`."""

    def __init__(self, owner: object, driver: Driver, timeout: Optional[Time] = None) -> None:
        super().__init__()
        self._owner = owner  # a client that is dropped closes itself
        self._driver = driver
        self._timeout = timeout

    async def get(self, key: Data) -> Optional[bytes]:
        self._check_is_open()
        name = to_bytes(key)
        if not self._knows(name):
            read = await self._driver.start(within(self._timeout, observe(name)))
            self._remember([name], [read])
        return self._value(name)

    async def get_many(self, keys: Iterable[Data]) -> List[Optional[bytes]]:
        self._check_is_open()
        names = keys_of(keys, "get_many")
        await self._fetch(self._unknown(names))
        return list(map(self._value, names))

    async def _fetch(self, keys: List[bytes], at_one_moment: bool = False) -> None:
        if keys:
            request = within(self._timeout, observe_many(keys, at_one_moment))
            self._remember(keys, await self._driver.start(request))

    async def commit(self, *, replicated: bool = False) -> BatchResult:
        self._driver.check_caller()  # or the outcome would count as unknown
        with self._attempt() as attempt:
            return await self._driver.start(attempt.request(replicated, self._timeout))

    async def _conflict_behind(self, error: Exception) -> Optional[errors.Conflict]:
        check = self._suspects(error)
        try:
            if check is not None:
                await self._driver.start(check.request(False, self._timeout))
        except errors.Error as failure:
            return failure if isinstance(failure, errors.Conflict) else None
        return None

    async def __aenter__(self) -> "AsyncTransaction":
        self._has_committed = False
        return self

    async def __aexit__(self, kind: Optional[Type[BaseException]],
                        error: Optional[BaseException],
                        traceback: Optional[TracebackType]) -> None:
        if self._commits_at_exit(kind):
            await self.commit()
