"""Makes calls of the library that block on a thread of their own, so that Ctrl-C ends the wait.

Python runs signal handlers only in its main thread, and not while that is in the library.
The library cannot cancel these calls, so an interrupted one continues until its timeout.
Its result is dropped, and the program does not wait for it when it exits."""
import _thread
import contextlib
import math
import os
import sys
import threading
import time
# gevent replaces queue.SimpleQueue by one that cannot wait for a real thread.
from _queue import Empty, SimpleQueue  # type: ignore[import]
from typing import Any, Callable, Dict, Generic, List, Optional, Tuple, TypeVar

from . import _green as green

T = TypeVar("T")

# After an interruption, the program waits so long for each step of cleaning up.
CLEANUP_SECONDS = 0.3
# A signal that another thread has received does not wake the main thread.
_SLICE_SECONDS = 0.1

# By process, because a forked child must not wait for a thread of its parent.
_turns: Dict[int, Any] = {}


def _of_real_threads(name: str) -> Any:
    if green.is_patched():
        return sys.modules["gevent.monkey"].get_original("_thread", name)
    return getattr(_thread, name)


class Job(Generic[T]):
    """A function that runs on a new thread. One thread at a time may wait for it."""

    def __init__(self, function: Callable[[], T]) -> None:
        self._function = function
        self._outcome: List[Tuple[Any, Optional[BaseException]]] = []
        self._ended: "SimpleQueue[None]" = SimpleQueue()
        self._is_dropped = False

    def start(self, turn: Any = contextlib.nullcontext()) -> "Job[T]":
        """The function runs while the thread holds `turn`."""
        try:
            _of_real_threads("start_new_thread")(self._run, (turn,))
        except RuntimeError:  # the interpreter is exiting, or there are too many threads
            self._run(turn)
        return self

    def wait(self, seconds: float = math.inf) -> None:
        end = time.monotonic() + seconds
        while not self._outcome and time.monotonic() < end:
            with contextlib.suppress(Empty):
                self._ended.get(timeout=_SLICE_SECONDS)

    def run(self, turn: Any = contextlib.nullcontext()) -> T:
        """After an interruption, the function does not begin any more."""
        try:
            self.start(turn).wait()
        except BaseException:
            self._is_dropped = True
            self._outcome.clear()
            raise
        result: T
        result, error = self._outcome.pop()
        if error is None:
            return result
        try:
            raise error
        finally:
            del error  # its traceback has this frame

    def _run(self, turn: Any) -> None:
        function = self._function
        del self._function  # it may refer to the owner of this job
        try:
            with turn:
                result = None if self._is_dropped else function()
            # The traceback of the interruption must not keep a client or volume open.
            if not self._is_dropped:
                self._outcome.append((result, None))
        except BaseException as error:
            self._outcome.append((None, error))
        self._ended.put(None)


def _gets_signals() -> bool:
    return green.is_patched() or threading.current_thread() is threading.main_thread()


def aside(function: Callable[[], T]) -> T:
    """With gevent, other greenlets run meanwhile."""
    if green.is_patched():
        return green.aside(function)
    return Job(function).run() if _gets_signals() else function()


def in_turn(function: Callable[[], T], waits: bool = True) -> T:
    """Begins only when earlier calls of this kind have ended, so that an interrupted one
    cannot take effect after it. `waits` is False if the function itself does not block."""
    turn = _turns.get(os.getpid()) or _turns.setdefault(
        os.getpid(), _of_real_threads("allocate_lock")())
    if (waits or turn.locked()) and _gets_signals():
        return Job(function).run(turn)
    return function()
