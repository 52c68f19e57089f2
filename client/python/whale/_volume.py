"""Volumes, by the functions whale_volume_* of the C library."""
import ctypes
import operator
import os
import time
from ctypes import (POINTER, byref, c_char_p, c_int, c_size_t, c_uint64,
                    c_void_p)
from types import TracebackType
from typing import Any, Callable, List, NamedTuple, Optional, Sequence, Type, TypeVar, Union

from . import _library as lib
from ._aside import CallThread, gets_signals
from ._errors import Error, InvalidArgument, WriteOutcome, error_of
from ._requests import Data, to_bytes, to_ms
from ._session import options_of

Cluster = Union[str, Sequence[str]]
T = TypeVar("T")

_DEFAULT_CLUSTER = "127.0.0.1:7400"
# A call of the main thread that has waited for 250 ms gets this status, and has changed nothing.
_CANCELLED = 1
_DEADLINE_EXCEEDED = 4
_DEFAULT_TIMEOUT = 5.0
# A cancelled read loses its progress, so a long one is made in pieces.
_MAX_READ_BYTES = 4 << 20

# The thread of a call that is still running, or that Ctrl-C has left behind.
_busy: List[CallThread] = []
os.register_at_fork(after_in_child=_busy.clear)


class VolumeInfo(NamedTuple):
    """What is known of a volume."""
    name: str
    size: int  # in bytes
    id: str  # tells the volume from all others, also of the same name
    generation: int  # grows each time that a writer opens the volume
    is_lost: bool  # to open it raises DataLoss


class _Info(ctypes.Structure):
    _fields_ = [("name", c_char_p), ("id", c_char_p), ("bytes", c_uint64),
                ("generation", c_uint64), ("is_lost", c_int)]


_Visit = ctypes.CFUNCTYPE(None, c_void_p, POINTER(_Info))
_Options = POINTER(c_char_p)

# The type of the result, then those of the arguments.
_SIGNATURES = {
    "create": (c_int, _Options, c_char_p, c_uint64),
    "open": (c_int, _Options, c_char_p, c_uint64, POINTER(c_void_p)),
    "delete": (c_int, _Options, c_char_p),
    "list": (c_int, _Options, _Visit, c_void_p),
    "close": (None, c_void_p),
    "describe": (POINTER(_Info), c_void_p),
    "write": (c_int, c_void_p, c_uint64, c_char_p, c_size_t),
    "zero": (c_int, c_void_p, c_uint64, c_uint64),
    "commit": (c_int, c_void_p, POINTER(c_uint64)),
    "wait": (c_int, c_void_p, c_uint64),
    "read": (c_int, c_void_p, c_uint64, c_void_p, c_size_t),
}
_FUNCTIONS = {name: lib.function_that_waits("whale_volume_" + name, *signature)
              for name, signature in _SIGNATURES.items()}


class _Handle(c_void_p):
    """Closes the volume once neither its Volume nor a running call refers to it."""

    def __del__(self, close: Any = _FUNCTIONS["close"]) -> None:
        if self.value:
            close(self)


def _check(status: int) -> None:
    if status:
        raise error_of(status, lib.message(), WriteOutcome.UNKNOWN.value)


def _in_turn(function: Callable[[], T]) -> T:
    """Runs after an interrupted call, which thus cannot take effect later than this one."""
    _busy[:] = _busy or [CallThread()]
    ended = [_busy[0].wait_for(function)]
    _busy.clear()
    return ended.pop().result()  # an error's traceback must not refer to the error


def _call(name: str, *arguments: Any) -> None:
    def call() -> None:
        _check(_FUNCTIONS[name](*arguments))

    return _in_turn(call) if gets_signals() else call()


def _options(cluster: Cluster, *, timeout: Any = _DEFAULT_TIMEOUT,
             token: Optional[str] = None, tls_ca: Optional[str] = None,
             tls_cert: Optional[str] = None, tls_key: Optional[str] = None,
             allow_plaintext: bool = False, fabric: str = "auto",
             buffer_bytes: Optional[int] = None, token_file: Optional[str] = None) -> Any:
    options = options_of(cluster, timeout, token, tls_ca, tls_cert, tls_key,
                         allow_plaintext, fabric, buffer_bytes, token_file=token_file)
    options["interruptible"] = "true"
    words = [word.encode() for pair in options.items() for word in pair]
    return (c_char_p * (len(words) + 1))(*words, None)


def _name(name: str) -> bytes:
    if "\0" in name:  # C would see only the part before
        raise InvalidArgument(f"{name!r} is no name of a volume")
    return name.encode()


def _unsigned(number: int) -> int:
    number = operator.index(number)
    if not 0 <= number < 1 << 64:  # ctypes would cut it silently
        raise InvalidArgument(f"{number} is not from 0 to 2**64 - 1")
    return number


def _info_of(info: _Info) -> VolumeInfo:
    return VolumeInfo(info.name.decode(), info.bytes, info.id.decode(),
                      info.generation, bool(info.is_lost))


class Volume:
    """A range of bytes that one writer changes by transactions, and that
    survives the writer's machine.

        with whale.Volume.open("orders", size=1 << 30) as volume:
            volume.write(4096, b"new bytes")
            volume.wait(volume.commit())  # now it is durable

    The next writer finds all of a transaction or nothing of it, and finds it
    only with all earlier ones. Threads may use a volume at the same time, and
    share its open transaction. Close volumes before a fork.

    After Aborted, another writer has the volume. After ResourceExhausted,
    Unavailable and DeadlineExceeded the volume keeps trying, and the call may
    be repeated. A call that Ctrl-C ends continues until its timeout, and may
    take effect. The main thread's later calls on any volume wait for it.

    `cluster` and `options` are those of whale.connect().
    """

    def __init__(self, handle: c_void_p, timeout_ms: int) -> None:
        self._handle: Optional[c_void_p] = handle
        self._timeout_ms = timeout_ms
        self.info = _info_of(_FUNCTIONS["describe"](handle).contents)

    @staticmethod
    def create(name: str, size: int, cluster: Cluster = _DEFAULT_CLUSTER,
               **options: Any) -> None:
        """Creates a volume of zeros, or raises AlreadyExists."""
        _call("create", _options(cluster, **options), _name(name),
              _unsigned(size))

    @staticmethod
    def open(name: str, cluster: Cluster = _DEFAULT_CLUSTER, *, size: int = 0,
             **options: Any) -> "Volume":
        """Fences the volume's writer, and becomes the next one. With a size,
        the volume is created if it does not exist; without, that raises
        NotFound."""
        arguments = _options(cluster, **options), _name(name), _unsigned(size)

        def open_it() -> Volume:
            handle = _Handle()
            _check(_FUNCTIONS["open"](*arguments, byref(handle)))
            return Volume(handle, to_ms(options.get("timeout", _DEFAULT_TIMEOUT)))

        return _in_turn(open_it) if gets_signals() else open_it()

    @staticmethod
    def delete(name: str, cluster: Cluster = _DEFAULT_CLUSTER,
               **options: Any) -> None:
        """Fences the volume's writer and deletes it, or raises NotFound."""
        _call("delete", _options(cluster, **options), _name(name))

    @staticmethod
    def list(cluster: Cluster = _DEFAULT_CLUSTER,
             **options: Any) -> List[VolumeInfo]:
        """Returns all volumes, sorted by name."""
        found: List[VolumeInfo] = []
        visit = _Visit(lambda _, info: found.append(_info_of(info.contents)))
        _call("list", _options(cluster, **options), visit, None)
        return found

    @property
    def size(self) -> int:
        """In bytes."""
        return self.info.size

    def write(self, offset: int, data: Data) -> None:
        """Adds a write to the open transaction, which can have 500 MiB."""
        content = to_bytes(data)
        self._call("write", _unsigned(offset), content, len(content))

    def zero(self, offset: int, size: int) -> None:
        """As a write of zeros. Whole pages of 4 KiB give their space back."""
        self._call("zero", _unsigned(offset), _unsigned(size))

    def commit(self) -> int:
        """Ends the open transaction and returns its number. Does not wait."""
        number = c_uint64()
        self._call("commit", byref(number))
        return number.value

    def wait(self, number: int) -> None:
        """Waits until the transaction and all earlier ones are durable."""
        self._call("wait", _unsigned(number))

    def read(self, offset: int, size: int) -> bytes:
        """Sees all earlier writes, also those of the open transaction."""
        # The library refuses a range that is too long before it uses the buffer.
        if _unsigned(offset) + _unsigned(size) > self.size:
            self._call("read", offset, ctypes.create_string_buffer(1), size)
        buffer = ctypes.create_string_buffer(size)
        for done in range(0, max(size, 1), _MAX_READ_BYTES):
            piece = min(size - done, _MAX_READ_BYTES)
            self._call("read", offset + done, byref(buffer, done), piece)
        return buffer.raw

    def close(self) -> None:
        """Drops the open transaction, and waits for nothing."""
        self._handle = None

    def __enter__(self) -> "Volume":
        return self

    def __exit__(self, kind: Optional[Type[BaseException]],
                 error: Optional[BaseException],
                 traceback: Optional[TracebackType]) -> None:
        self.close()

    def _call(self, name: str, *arguments: Any) -> None:
        # A thread costs more than most calls, so only those that turn out to be slow get one.
        if (_busy and gets_signals()) or self._try(name, arguments) == _CANCELLED:
            _in_turn(lambda: self._repeat(name, arguments))

    def _repeat(self, name: str, arguments: Sequence[Any]) -> None:
        """A program that is exiting gets no thread, so its main thread needs many tries."""
        end = time.monotonic() + self._timeout_ms / 1000
        while self._try(name, arguments) == _CANCELLED:
            if time.monotonic() >= end:
                raise error_of(_DEADLINE_EXCEEDED, lib.message(), WriteOutcome.UNKNOWN.value)

    def _try(self, name: str, arguments: Sequence[Any]) -> int:
        handle = self._handle
        if handle is None:
            raise Error("the volume is closed")
        try:
            status: int = _FUNCTIONS[name](handle, *arguments)
        finally:
            del handle  # or the traceback of an error would keep the volume open
        if status != _CANCELLED:
            _check(status)
        return status
