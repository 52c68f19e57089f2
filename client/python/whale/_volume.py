"""Volumes, by the functions whale_volume_* of the C library."""
import contextlib
import ctypes
import operator
import threading
from ctypes import (POINTER, byref, c_char_p, c_int, c_size_t, c_uint64,
                    c_void_p)
from types import TracebackType
from typing import (Any, Iterator, List, NamedTuple, Optional, Sequence, Type,
                    Union)

from . import _library as lib
from ._errors import Error, InvalidArgument, WriteOutcome, error_of
from ._requests import Data, to_bytes
from ._session import options_of

Cluster = Union[str, Sequence[str]]

_DEFAULT_CLUSTER = "127.0.0.1:7400"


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


def _call(name: str, *arguments: Any) -> None:
    status = _FUNCTIONS[name](*arguments)
    if status:
        raise error_of(status, lib.message(), WriteOutcome.UNKNOWN.value)


def _options(cluster: Cluster, *, timeout: Any = 5.0,
             token: Optional[str] = None, tls_ca: Optional[str] = None,
             tls_cert: Optional[str] = None, tls_key: Optional[str] = None,
             allow_plaintext: bool = False, fabric: str = "auto",
             buffer_bytes: Optional[int] = None, token_file: Optional[str] = None) -> Any:
    options = options_of(cluster, timeout, token, tls_ca, tls_cert, tls_key,
                         allow_plaintext, fabric, buffer_bytes, token_file=token_file)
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
    be repeated. Ctrl-C takes effect when a call returns.

    `cluster` and `options` are those of whale.connect().
    """

    def __init__(self, handle: c_void_p) -> None:
        self._handle = handle
        # A signal handler runs on a thread that may hold the lock.
        self._lock = threading.RLock()
        self._users = 1  # calls that are running, and one until it is closed
        self._is_closed = False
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
        handle = c_void_p()
        _call("open", _options(cluster, **options), _name(name),
              _unsigned(size), byref(handle))
        return Volume(handle)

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
        with self._use() as handle:
            _call("write", handle, _unsigned(offset), content, len(content))

    def zero(self, offset: int, size: int) -> None:
        """As a write of zeros. Whole pages of 4 KiB give their space back."""
        with self._use() as handle:
            _call("zero", handle, _unsigned(offset), _unsigned(size))

    def commit(self) -> int:
        """Ends the open transaction and returns its number. Does not wait."""
        number = c_uint64()
        with self._use() as handle:
            _call("commit", handle, byref(number))
        return number.value

    def wait(self, number: int) -> None:
        """Waits until the transaction and all earlier ones are durable."""
        with self._use() as handle:
            _call("wait", handle, _unsigned(number))

    def read(self, offset: int, size: int) -> bytes:
        """Sees all earlier writes, also those of the open transaction."""
        # The library refuses a range that is too long before it uses the buffer.
        fits = _unsigned(offset) + _unsigned(size) <= self.size
        buffer = ctypes.create_string_buffer(size if fits else 1)
        with self._use() as handle:
            _call("read", handle, offset, buffer, size)
        return buffer.raw

    def close(self) -> None:
        """Drops the open transaction, and waits for nothing."""
        with self._lock:
            if not self._is_closed:
                self._is_closed = True
                self._release()

    def __enter__(self) -> "Volume":
        return self

    def __exit__(self, kind: Optional[Type[BaseException]],
                 error: Optional[BaseException],
                 traceback: Optional[TracebackType]) -> None:
        self.close()

    def __del__(self) -> None:
        self.close()

    @contextlib.contextmanager
    def _use(self) -> Iterator[c_void_p]:
        with self._lock:
            self._users += 1
        try:
            if self._is_closed:
                raise Error("the volume is closed")
            yield self._handle
        finally:
            self._release()

    def _release(self) -> None:
        with self._lock:
            self._users -= 1
            if self._users == 0:
                handle, self._handle = self._handle, c_void_p()
                _FUNCTIONS["close"](handle)
