"""Makes calls of the library that block on another thread, so that Ctrl-C ends the wait.

Python runs signal handlers only in its main thread, and not while that is in the library.
The library cannot cancel these calls, so an interrupted one continues until its timeout."""
import _thread
import contextlib
import math
import sys
import threading
import time
# gevent replaces queue.SimpleQueue by one that cannot wait for a real thread.
from _queue import Empty, SimpleQueue  # type: ignore[import]
from concurrent.futures import Future
from typing import Any, Callable, Optional, Tuple, TypeVar

from . import _green as green

T = TypeVar("T")
_Call = Tuple["Future[Any]", Callable[[], Any]]

# After an interruption, the program waits so long for each step of cleaning up.
CLEANUP_SECONDS = 0.3
# A signal that another thread has received does not wake the main thread.
_SLICE_SECONDS = 0.1


def _run(call: Optional[_Call]) -> bool:
    if call is None:
        return False
    try:
        if call[0].set_running_or_notify_cancel():
            call[0].set_result(call[1]())
    except BaseException as error:
        call[0].set_exception(error)
        del call  # the error's traceback has this frame
    return True


def _run_all(calls: "SimpleQueue[Optional[_Call]]") -> None:
    while _run(calls.get()):
        pass


class CallThread:
    """Runs calls in their order, and ends after the last one once this object is dropped.
    Unlike a ThreadPoolExecutor, it does not delay the program's exit."""

    def __init__(self) -> None:
        self._calls: "SimpleQueue[Optional[_Call]]" = SimpleQueue()
        self._put: Callable[[Optional[_Call]], Any] = _run
        start = (sys.modules["gevent.monkey"].get_original("_thread", "start_new_thread")
                 if green.is_patched() else _thread.start_new_thread)
        # A program that is exiting gets no more threads, so the caller runs each call itself.
        if not sys.is_finalizing():
            with contextlib.suppress(RuntimeError):
                start(_run_all, (self._calls,))
                self._put = self._calls.put

    def submit(self, function: Callable[[], T]) -> "Future[T]":
        future: "Future[T]" = Future()
        self._put((future, function))
        return future

    def wait_for(self, function: Callable[[], T], seconds: float = math.inf) -> "Future[T]":
        """After an interruption, the function does not begin any more."""
        future: "Future[T]" = Future()
        ended: "SimpleQueue[bool]" = SimpleQueue()
        future.add_done_callback(lambda _: ended.put(True))
        end = time.monotonic() + seconds
        try:
            self._put((future, function))
            while time.monotonic() < end:
                with contextlib.suppress(Empty):
                    ended.get(timeout=_SLICE_SECONDS)
                    break
            return future
        except BaseException:
            future.cancel()
            del future  # or the traceback would keep a new client or volume open
            raise

    def __del__(self) -> None:
        self._calls.put(None)


def gets_signals() -> bool:
    return green.is_patched() or threading.current_thread() is threading.main_thread()


def aside(function: Callable[[], T]) -> T:
    """With gevent, other greenlets run meanwhile."""
    if green.is_patched() or not gets_signals():
        return green.aside(function)
    return CallThread().wait_for(function).result()
