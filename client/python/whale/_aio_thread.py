"""A thread for calls of the library that would block an event loop.

A program waits for the threads of a ThreadPoolExecutor when it exits, and so would
outlast Ctrl-C until the call's timeout."""
import threading
from concurrent.futures import Future
from queue import SimpleQueue
from typing import Any, Callable, Optional, Tuple, TypeVar

T = TypeVar("T")
_Call = Tuple["Future[Any]", Callable[[], Any]]


def _run_next(calls: "SimpleQueue[Optional[_Call]]") -> bool:
    call = calls.get()
    if call is not None and call[0].set_running_or_notify_cancel():
        try:
            call[0].set_result(call[1]())
        except BaseException as error:
            call[0].set_exception(error)
    return call is not None


def _run_all(calls: "SimpleQueue[Optional[_Call]]") -> None:
    while _run_next(calls):
        pass


class CallThread:
    """Runs calls in their order. It ends after the last one, once this object is dropped."""

    def __init__(self, name: str) -> None:
        self._calls: "SimpleQueue[Optional[_Call]]" = SimpleQueue()
        threading.Thread(target=_run_all, args=(self._calls,), name=name, daemon=True).start()

    def submit(self, function: Callable[[], T]) -> "Future[T]":
        future: "Future[T]" = Future()
        self._calls.put((future, function))
        return future

    def __del__(self) -> None:
        self._calls.put(None)
