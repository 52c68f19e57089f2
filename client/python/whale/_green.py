"""Lets other greenlets run while a call waits, in programs that gevent has patched.

The library knows only real threads. So one greenlet of each thread polls it without
blocking for long, and hands out the results."""
import sys
import time
from typing import Any, Callable, Dict, Iterator, List, Tuple, TypeVar

from ._requests import Request
from ._session import Session, outcome

T = TypeVar("T")

# Just after a call or a result, the poller waits in the library for so long.
_BUSY_WAIT_US = 300
# Later it sleeps, for a tenth of the time in which nothing has happened.
_MIN_PAUSE = 0.001
_MAX_PAUSE = 0.02


def is_patched() -> bool:
    is_module_patched = getattr(sys.modules.get("gevent.monkey"), "is_module_patched", None)
    return is_module_patched is not None and bool(is_module_patched("threading"))


def aside(function: Callable[[], T]) -> T:
    """Makes a call that blocks its thread."""
    if not is_patched():
        return function()

    def attempt() -> Tuple[Any, Any]:  # the pool would print the exception
        try:
            return function(), None
        except Exception as failure:
            return None, failure

    result: T
    result, error = sys.modules["gevent"].get_hub().threadpool.apply(attempt)
    if error is not None:
        raise error
    return result


class _Poller:

    def __init__(self, session: Session) -> None:
        self.waiting: Dict[int, Tuple["Request[Any]", Any]] = {}
        self.greenlet: Any = None
        self._session = session
        self._woken = sys.modules["gevent.event"].Event()

    def wake(self) -> None:
        self._woken.set()
        if self.greenlet is None or self.greenlet.dead:
            self.greenlet = sys.modules["gevent"].spawn(self._run)

    def _run(self) -> None:
        busy_at = 0.0
        try:
            while self.waiting:
                if self._woken.is_set():
                    self._woken.clear()
                    busy_at = time.monotonic()
                pause = (time.monotonic() - busy_at) / 10
                if self._deliver(_BUSY_WAIT_US if pause < _MIN_PAUSE else 0):
                    busy_at = time.monotonic()
                if pause < _MIN_PAUSE:
                    sys.modules["gevent"].sleep(0)
                else:
                    self._woken.wait(min(pause, _MAX_PAUSE))
        except BaseException as error:  # of a signal handler; results may be lost
            for _, reply in self.waiting.values():
                reply.set_exception(error)
            raise

    def _deliver(self, wait_us: int) -> bool:
        count, results = self._session.take(wait_us)
        for result in (results[i].contents for i in range(count)):
            if result.context in self.waiting:
                request, reply = self.waiting[result.context]
                try:
                    reply.set(outcome(request, result))
                except Exception as error:
                    reply.set_exception(error)
                del self.waiting[result.context]
        if count:
            self._session.free_results()
        return count > 0


class Greenlets:
    """The greenlets that use one session."""

    def __init__(self, session: Session, numbers: Iterator[int]) -> None:
        self._session = session
        self._numbers = numbers
        self._pollers: Dict[int, _Poller] = {}  # by the id of a thread's hub

    def run(self, requests: "List[Request[T]]") -> List[T]:
        gevent = __import__("gevent.event")
        hub = gevent.get_hub()
        poller = self._pollers.get(id(hub)) or _Poller(self._session)
        if gevent.getcurrent() in (hub, poller.greenlet):  # a signal handler
            return [self._session.run(request) for request in requests]
        self._pollers[id(hub)] = poller
        replies = {next(self._numbers): gevent.event.AsyncResult() for _ in requests}
        try:
            for (number, reply), request in zip(replies.items(), requests):
                poller.waiting[number] = (request, reply)
                self._session.start(request, number)
            poller.wake()
            return [reply.get() for reply in replies.values()]
        finally:
            for number in replies:
                if poller.waiting.pop(number, None):
                    self._session.cancel(number)
            if not poller.waiting and self._pollers.get(id(hub)) is poller:
                del self._pollers[id(hub)]
