"""Runs a session's operations for threads that wait for them."""
import itertools
import threading
from typing import Callable, List, Set, TypeVar

from . import _green as green
from . import _library as lib
from ._aside import aside
from ._errors import Error
from ._requests import Request, Steps
from ._session import KEPT_BYTES, Session, outcome

T = TypeVar("T")

# The library waits for so long at a time. In between, Ctrl-C takes effect.
_SLICE_US = 100_000


class Runner:
    """The synchronous client shares its runner with its locks, transactions and watches.
    Any of them keeps the session open until close(). Threads, greenlets and signal handlers
    may use a runner at the same time. Driver does the same job for asyncio."""

    def __init__(self, session: Session) -> None:
        self._session = session
        # A signal handler runs on a thread that may hold the lock.
        self._closing = threading.RLock()
        self._callers: Set[int] = set()  # threads that are in a call
        self._is_closed = False
        self._numbers = itertools.count(1)
        self._greenlets = green.Greenlets(session, self._numbers)

    def call(self, function: Callable[[Session], T]) -> T:
        thread = threading.get_ident()
        is_outermost = thread not in self._callers
        try:
            self._callers.add(thread)
            if self._is_closed:
                raise Error("the client is closed")
            return function(self._session)
        finally:
            if is_outermost:
                self._callers.discard(thread)
                if self._is_closed:
                    self._release()

    def call_aside(self, function: Callable[[Session], T]) -> T:
        """For a function that blocks. The inner call may outlast the outer one after Ctrl-C,
        and keeps the session alive."""
        return self.call(lambda _: aside(lambda: self.call(function)))

    def is_in_call(self) -> bool:
        return threading.get_ident() in self._callers

    def run(self, request: "Request[T]") -> T:
        # A signal handler or finalizer that interrupts another call must leave
        # that call's results alone.
        if threading.get_ident() in self._callers:
            return self.call(lambda session: session.run(request))
        return self.call(lambda session: self._exchange(session, request))

    def run_steps(self, steps: "Steps[T]") -> T:
        try:
            all_requests = steps.next_requests()
            while all_requests:
                if len(all_requests) == 1 or self.is_in_call():
                    for request in all_requests:
                        self.run(request)
                else:
                    self.call(lambda session: self._gather(session, all_requests))
                all_requests = steps.next_requests()
        except Error as error:
            steps.explain(error)
            raise
        return steps.result()

    def close(self) -> None:
        self._is_closed = True
        if threading.get_ident() not in self._callers:  # else at that call's end
            self._release()

    def _release(self) -> None:
        """The last thread to leave frees the session."""
        with self._closing:
            if self._callers:
                self._session.shutdown()
            else:
                self._session.close()

    def _exchange(self, session: Session, request: "Request[T]") -> T:
        if green.is_patched():
            return self._greenlets.run([request])[0]
        number = next(self._numbers)
        result = None
        try:
            session.start(request, number)
            wait_us = _SLICE_US
            while result is None:
                count, results = session.take(wait_us)
                if not count and threading.current_thread() is not threading.main_thread():
                    wait_us = 10 * _SLICE_US  # no signal handler runs here
                # Others belong to calls that Ctrl-C has ended.
                for i in range(count):
                    each = results[i].contents
                    if each.context == number:
                        result = each
        except BaseException:
            session.cancel(number)
            session.take(0)
            session.free_results()
            raise
        try:
            return outcome(request, result)
        finally:
            asked = request[2]
            if (count > 1 or result.key_count or result.value_bytes > KEPT_BYTES or
                    isinstance(asked, lib.Operation) and asked.key_count):
                session.free_results()

    def _gather(self, session: Session, all_requests: "List[Request[None]]") -> None:
        if green.is_patched():
            self._greenlets.run(all_requests)
            return
        waiting = {next(self._numbers): request for request in all_requests}
        error = None
        try:
            for number, request in waiting.items():
                session.start(request, number)
            while waiting:
                count, results = session.take(_SLICE_US)
                for result in (results[i].contents for i in range(count)):
                    if result.context not in waiting:
                        continue
                    try:
                        outcome(waiting.pop(result.context), result)
                    except Exception as failure:  # raised once all have ended
                        error = failure
        finally:
            for number in waiting:
                session.cancel(number)
            session.free_results()
        if error is not None:
            raise error
