"""put_many() and delete_many() for asyncio."""
import asyncio
from typing import Any, Optional

from ._driver import Driver
from ._many_writes import ManyWrites


class WritesFuture(asyncio.Future):  # type: ignore[type-arg]
    """Unlike a task, it starts and cancels its writes at once."""

    def __init__(self, owner: object, driver: Driver, writes: ManyWrites) -> None:
        driver.check_caller()
        super().__init__(loop=driver.loop)
        # A dropped client would close itself before the last part starts.
        self._owner = owner
        self._driver = driver
        self._writes = writes
        self._requests = writes.parts()
        self._part: Optional["asyncio.Future[None]"] = None
        with writes.explained():
            self._advance()

    def cancel(self, *arguments: Any, **keywords: Any) -> bool:
        self._owner = None
        if self._part is not None:
            self._part.cancel()
        return super().cancel(*arguments, **keywords)

    def _advance(self) -> None:
        request = next(self._requests, None)
        if request is None:
            self._owner = None
            self.set_result(self._writes.result())
        else:
            self._part = self._driver.start(request)
            self._part.add_done_callback(self._on_part)

    def _on_part(self, part: "asyncio.Future[None]") -> None:
        if part.cancelled():
            return
        try:
            with self._writes.explained():
                part.result()  # also after cancel(), or asyncio would log its error
                if not self.done():
                    self._advance()
        except Exception as error:
            self._owner = None
            if not self.done():
                self.set_exception(error)
