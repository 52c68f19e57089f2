"""get_many() for asyncio."""
import asyncio
from typing import Any, Callable, List, Set

from ._driver import Driver
from ._many_gets import ManyGets
from ._requests import Request


class GetsFuture(asyncio.Future):  # type: ignore[type-arg]
    """Ends with all values or the first error. Unlike a task, it starts and
    cancels its operations at once."""

    def __init__(self, owner: object, driver: Driver, gets: ManyGets) -> None:
        driver.check_caller()
        super().__init__(loop=driver.loop)
        # A dropped client would close itself before the last gets start.
        self._owner = owner
        self._start: Callable[[Request[None]], "asyncio.Future[None]"] = driver.start
        self._gets = gets
        self._parts: Set["asyncio.Future[None]"] = set()
        try:
            self._start_all(gets.together())
            self._advance()
        except BaseException:
            self.cancel()
            raise

    def cancel(self, *arguments: Any, **keywords: Any) -> bool:
        self._end()
        return super().cancel(*arguments, **keywords)

    def _start_all(self, requests: List[Request[None]]) -> None:
        for request in requests:
            part = self._start(request)
            self._parts.add(part)
            part.add_done_callback(self._on_part)

    def _advance(self) -> None:
        self._start_all(self._gets.alone())
        if not self._parts:
            self._end()
            self.set_result(self._gets.values)

    def _on_part(self, part: "asyncio.Future[None]") -> None:
        self._parts.discard(part)
        if part.cancelled():
            return
        try:
            part.result()  # also after the end, or asyncio would log its error
            if not self.done():
                self._advance()
        except Exception as error:
            if not self.done():
                self._end()
                self.set_exception(error)

    def _end(self) -> None:
        self._owner = None
        for part in self._parts:
            part.cancel()
