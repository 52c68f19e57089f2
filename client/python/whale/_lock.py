"""Locks, on those of the C library."""
import contextlib
import sys
import warnings
import weakref
from ctypes import byref, c_void_p
from types import TracebackType
from typing import Any, Callable, Dict, Iterator, Optional, Tuple, Type

from . import _green as green
from . import _library as lib
from ._aside import CLEANUP_SECONDS, CallThread
from ._errors import (Aborted, AlreadyExists, Error, FailedPrecondition, LockLost, LockTimeout,
                      error_of)
from ._requests import RAISES, Data, Request, Time, to_bytes, to_ms, to_wait_ms
from ._runner import Runner
from ._session import Session

_ALLOW_EVICTION = 1
# The locks of open clients, by id(). Unlike a WeakSet, it can be copied while threads add to it.
_locks: "Dict[int, weakref.ref[LockHandle]]" = {}


def _level_of_program() -> int:
    """The caller's `stacklevel` for the first line outside this package."""
    level, frame = 1, sys._getframe(1)
    while frame.f_back and frame.f_globals.get("__package__") == __package__:
        level, frame = level + 1, frame.f_back
    return level


def warn_of_held_locks(session: Session) -> None:
    """For close(), which releases nothing: another thread may still work under a lock."""
    for reference in _locks.copy().values():
        lock = reference()
        if lock is not None and lock._session is session and lock._forget() and lock.held:
            warnings.warn(f"the client was closed while it held the lock {lock._name!r}, which "
                          "stays taken until its TTL ends; call release() before close()",
                          RuntimeWarning, stacklevel=_level_of_program())


@contextlib.contextmanager
def lock_errors() -> Iterator[None]:
    try:
        yield
    except Aborted as error:
        raise LockLost(*error.args) from None


class LockHandle:
    """A lock of the library. It may outlive its session."""

    def __init__(self, session: Session, name: Data, ttl: Time, timeout: Optional[Time],
                 allow_eviction: bool) -> None:
        self._handle = c_void_p()
        self._close = lib.lock_close
        self._name = to_bytes(name)
        self._timeout = timeout
        self._session = session
        # The acquire() that runs. A dict, because setdefault() is atomic.
        self._running: Dict[str, object] = {}
        status = lib.lock_open(
            session.handle(), self._name, len(self._name), to_ms(ttl),
            _ALLOW_EVICTION if allow_eviction else 0, byref(self._handle))
        if status:
            raise error_of(status, lib.message())
        _locks[id(self)] = weakref.ref(self)

    @property
    def held(self) -> bool:
        """Reads the clock, so it is right after a pause, too. A deleted key
        shows with the next renewal, within a quarter of the ttl. It is false in
        a forked child."""
        return self.remaining > 0

    @property
    def remaining(self) -> float:
        """Seconds for which it stays held even if no renewal succeeds."""
        return int(lib.lock_remaining_ms(self._handle)) / 1000

    @property
    def token(self) -> int:
        """The fencing token of the last successful acquire(), or 0. It grows
        from holder to holder."""
        return int(lib.lock_token(self._handle))

    def _request(self, call: str, *arguments: int) -> Request[None]:
        def start(_: Any, number: int) -> int:
            return int(getattr(lib, "start_lock_" + call)(self._handle, *arguments, None, number))
        return lambda _: None, RAISES, start

    def _acquire_ms(self, timeout: Optional[Time]) -> int:
        return to_wait_ms(self._timeout if timeout is None else timeout)

    @contextlib.contextmanager
    def _attempt(self) -> Iterator[Callable[[], bool]]:
        """Yields a function that tells whether this acquire() may still release the lock.

        The library refuses a second acquire() too. But one that is canceled before
        that reply would release the lock of the first."""
        attempt = object()

        def is_current() -> bool:
            return self._running.get("acquire") is attempt

        try:
            if self._running.setdefault("acquire", attempt) is not attempt or self.held:
                raise FailedPrecondition("this lock object is in use, and is not reentrant; "
                                         "release it first, or make one for each thread or task")
            yield is_current
        finally:
            if is_current():
                self._running.clear()

    def _timed_out(self) -> LockTimeout:
        return LockTimeout(f"another owner still holds the lock {self._name!r}; raise "
                           "`timeout`, or try again later")

    @staticmethod
    def _hidden_by(kind: Optional[Type[BaseException]]) -> Tuple[Type[Error], ...]:
        """An error of the release must not replace that of the block."""
        return () if kind is None else (Error,)

    def _forget(self) -> bool:
        """Returns True only once, so that a lock gives at most one warning."""
        return _locks.pop(id(self), None) is not None

    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        if not self._handle:
            return
        # A program may well keep a lock until it exits, when globals are gone.
        is_surprise = not is_finalizing() and self._forget() and self.held
        self._close(self._handle)
        self._handle = c_void_p()
        if is_surprise:
            warnings.warn(f"the lock {self._name!r} was garbage-collected while it was held, so "
                          "it is released; keep a reference to it, or use `with`",
                          RuntimeWarning, stacklevel=2)


class Lock(LockHandle):
    """Client.lock() makes one. A thread of the library renews it, also while
    Python is busy. It is neither fair nor reentrant, so each thread needs its
    own. One that is garbage-collected is released, and one whose client is
    closed stays taken for its ttl. Both give a RuntimeWarning.

    `held` is true for at most one owner at a time, unless the key is deleted or
    the cluster loses writes. But a holder may be paused just after it has
    looked. So let the protected resource refuse tokens below the highest that
    it has seen. <whale/lock.h> has the details.

    A `with` block raises LockTimeout if it cannot begin, and LockLost at its end
    if the lock was lost meanwhile."""

    def __init__(self, runner: Runner, session: Session, name: Data, ttl: Time,
                 timeout: Optional[Time], allow_eviction: bool) -> None:
        super().__init__(session, name, ttl, timeout, allow_eviction)
        self._runner = runner
        self._releasing: Optional[CallThread] = None  # since Ctrl-C

    def acquire(self, timeout: Optional[Time] = None) -> bool:
        """Waits for other holders and for outages, by default for the timeout
        of Client.lock(); 0 tries once. Returns False if another owner still
        holds the lock, and raises the error of an outage that still lasts."""
        wait_ms = self._acquire_ms(timeout)
        with self._attempt() as is_current:
            if self._releasing is not None:
                wait_for = self._releasing.wait_for
                green.aside(lambda: wait_for(lambda: None))
                self._releasing = None
            try:
                self._ask("acquire", wait_ms)
            except AlreadyExists:
                return False
            except Error:
                raise
            except BaseException as error:  # such as Ctrl-C; the library would keep waiting
                if is_current():
                    self._release_after(type(error))
                raise
        return True

    def hold(self, timeout: Optional[Time] = None) -> None:
        """Sleeps for `timeout`, or until release(). Raises LockLost as soon as
        the lock is lost."""
        self._ask("hold", to_wait_ms(timeout))

    def release(self) -> None:
        """Raises LockLost if the lock was lost before. It can be acquired again."""
        self._running.clear()
        self._ask("release")

    def __enter__(self) -> "Lock":
        if not self.acquire():
            raise self._timed_out()
        return self

    def __exit__(self, kind: Optional[Type[BaseException]],
                 error: Optional[BaseException],
                 traceback: Optional[TracebackType]) -> None:
        self._release_after(kind)

    def _release_after(self, kind: Optional[Type[BaseException]]) -> None:
        """During an outage, a release takes the client's timeout. Ctrl-C does not wait for that."""
        if kind is not None and issubclass(kind, KeyboardInterrupt):
            self._running.clear()
            self._releasing = CallThread()
            self._releasing.submit(lambda: self._block("release"))
            self._releasing.wait_for(lambda: None, CLEANUP_SECONDS)
            return
        with contextlib.suppress(*self._hidden_by(kind)):
            self.release()

    def _block(self, call: str, *arguments: int) -> None:
        def block(_: Session) -> None:
            status = getattr(lib, "lock_" + call)(self._handle, *arguments)
            if status:
                raise error_of(status, lib.message())

        self._runner.call(block)

    def _ask(self, call: str, *arguments: int) -> None:
        with lock_errors():
            if self._runner.is_in_call():
                self._block(call, *arguments)
            else:
                self._runner.run(self._request(call, *arguments))
