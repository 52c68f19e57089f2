"""Calls of several requests, such as get_many(), for asyncio."""
import asyncio
from typing import Any, Set

from ._driver import Driver
from ._errors import Error
from ._requests import Steps


class StepsFuture(asyncio.Future):  # type: ignore[type-arg]
    """Ends with the result or the first error. Unlike a task, it starts and
    cancels its operations at once."""

    def __init__(self, owner: object, driver: Driver, steps: "Steps[Any]") -> None:
        driver.check_caller()
        super().__init__(loop=driver.loop)
        # A dropped client would close itself before the last step starts.
        self._owner = owner
        self._driver = driver
        self._steps = steps
        self._parts: Set["asyncio.Future[None]"] = set()
        try:
            self._advance()
        except BaseException as error:
            self._end(error)
            raise

    def cancel(self, *arguments: Any, **keywords: Any) -> bool:
        self._end(None)
        return super().cancel(*arguments, **keywords)

    def _advance(self) -> None:
        for request in self._steps.next_requests():
            self._parts.add(self._driver.start(request, self._on_part))
        if not self._parts:
            self._owner = None
            self.set_result(self._steps.result())

    def _on_part(self, part: "asyncio.Future[None]") -> None:
        if part not in self._parts:  # Ctrl-C has struck just after its start.
            return
        self._parts.remove(part)
        try:
            part.result()
            if not self._parts:
                self._advance()
        except Exception as error:
            self._end(error)
            self.set_exception(error)

    def _end(self, error: object) -> None:
        self._owner = None
        while self._parts:
            self._parts.pop().cancel()
        if isinstance(error, Error):
            self._steps.explain(error)
