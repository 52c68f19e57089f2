"""Runs a session's operations in an event loop of asyncio."""
import asyncio
from threading import get_ident
from typing import Any, Callable, Dict, Optional, Tuple, TypeVar

from ._errors import Error
from ._requests import Request
from ._session import Session, outcome

T = TypeVar("T")
OnDone = Callable[["asyncio.Future[Any]"], None]


class _Call(asyncio.Future):  # type: ignore[type-arg]
    """A callback would learn of cancel() only after the turn that sends the call."""

    __slots__ = ("session", "number", "on_done")
    session: Session
    number: int
    on_done: Optional[OnDone]

    def cancel(self, *arguments: Any, **keywords: Any) -> bool:
        if not self.done():
            self.session.cancel(self.number)
        return super().cancel(*arguments, **keywords)


class Driver:
    """The loop refers to the driver and not to the user's client. So the
    client can be collected while the loop runs, and then calls abandon()."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._loop = asyncio.get_running_loop()
        self._thread = get_ident()
        self._number = 0
        # By number: unfinished operations.
        self._waiting: Dict[int, Tuple["Request[Any]", _Call]] = {}
        self._is_abandoned = False
        self._is_starting = False
        self._turn_is_due = False
        self._timer: Optional[asyncio.TimerHandle] = None
        self._descriptor = session.descriptor()
        self._loop.add_reader(self._descriptor, self._turn)

    def abandon(self) -> None:
        """Closes the session after its last operation. Thread-safe."""
        self._is_abandoned = True
        if self._descriptor < 0:
            return
        try:
            self._loop.call_soon_threadsafe(self._turn)
        except RuntimeError:  # the loop is closed
            self._session.close()

    def close(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        if self._descriptor >= 0:
            self._loop.remove_reader(self._descriptor)
            self._descriptor = -1
        self._session.close()
        waiting, self._waiting = self._waiting, {}
        for _, future in waiting.values():
            if not future.done():
                future.set_exception(
                    Error("the client was closed before the answer came"))
                if future.on_done is not None:
                    future.on_done(future)

    @property
    def loop(self) -> asyncio.AbstractEventLoop:
        return self._loop

    def check_caller(self) -> None:
        """Raises unless the caller can wait for an operation. It would otherwise
        get an error, and its write would be sent when this loop runs again."""
        if get_ident() != self._thread:
            raise RuntimeError("the client belongs to the event loop of "
                               "another thread; connect a client in each")
        if self._descriptor < 0:
            raise Error("the client is closed")
        running: object = asyncio._get_running_loop()
        # No loop runs yet in loop.run_until_complete(client.put(...)).
        if running is not self._loop and (running is not None or self._loop.is_closed()):
            raise RuntimeError("the client belongs to another event loop; "
                               "connect a client in each")

    def start(self, request: "Request[T]",
              on_done: Optional[OnDone] = None) -> "asyncio.Future[T]":
        """`on_done` gets the future as soon as that has a result or an error, whereas a
        callback of the future would wait for the loop's next turn. It must not raise."""
        self.check_caller()
        if self._is_starting:
            raise RuntimeError("a signal handler has interrupted a call; use "
                               "the loop's add_signal_handler()")
        future = _Call(loop=self._loop)
        future.session, future.number, future.on_done = self._session, 0, on_done
        try:
            self._is_starting = True
            future.number = self._number = number = self._number + 1
            self._session.start(request, number)
            self._waiting[number] = (request, future)
            self._turn_soon()
        except BaseException:
            future.cancel()
            raise
        finally:
            self._is_starting = False
        return future

    def call(self, function: Callable[[Session], None]) -> None:
        """For a call that does not wait, but may receive results."""
        self.check_caller()
        self._turn_soon()
        function(self._session)

    def _turn_soon(self) -> None:
        if not self._turn_is_due:
            self._turn_is_due = True
            self._loop.call_soon(self._turn)

    def _turn(self) -> None:
        """Sends what was started since the last turn, and passes on the
        results that have arrived."""
        self._turn_is_due = False
        if self._descriptor < 0:
            return
        wait_us = 0
        if not self._deliver():
            wait_us = self._session.prepare_wait()
            if wait_us == 0:  # a near server may have replied meanwhile
                self._deliver()
        if self._is_abandoned and not self._waiting:
            self.close()
            return
        # After results, the next turn follows the tasks that they wake. So it
        # sends their next calls in the same turn of the loop.
        if wait_us == 0:
            self._turn_soon()
            return
        # A timer that is due earlier also serves: its turn sets the next one.
        due = self._loop.time() + wait_us / 1e6
        if self._timer is not None:
            if self._timer.when() <= due:
                return
            self._timer.cancel()
        self._timer = self._loop.call_at(due, self._on_timer)

    def _deliver(self) -> int:
        """Returns the number of results."""
        count, results = self._session.take(0)
        for i in range(count):
            result = results[i].contents
            if result.context not in self._waiting:  # start() was interrupted
                continue
            request, future = self._waiting.pop(result.context)
            if future.done():  # cancelled
                continue
            try:
                future.set_result(outcome(request, result))
            except Exception as error:
                future.set_exception(error)
            if future.on_done is not None:
                future.on_done(future)
        return count

    def _on_timer(self) -> None:
        self._timer = None
        self._turn()
