"""One client of the C library, which both clients of this package use."""
import threading
from ctypes import POINTER, byref, c_char_p, c_void_p, sizeof
from typing import Any, Dict, Optional, Sequence, Tuple, TypeVar, Union

from . import _library as lib
from ._changes import Changes, changes_of
from ._errors import Conflict, Error, WrongType, error_of
from ._many_writes import outcomes_of
from ._reads import ClusterInfo
from ._requests import RAISES, Request, Time, to_ms, to_timeout_ms, unsigned

T = TypeVar("T")

_NOT_FOUND = 5
_FAILED_PRECONDITION = 9

# Results that one call returns at most.
MOST_RESULTS = 256
# A thread that idles keeps its last value only up to this size.
KEPT_BYTES = 16384


class _Buffers(threading.local):

    def __init__(self) -> None:
        self.operation = lib.Operation(size=sizeof(lib.Operation))
        self.results = (POINTER(lib.Result) * MOST_RESULTS)()


class Session:
    """Safe for threads only with the option "shared"; then each thread takes
    its own results. Operations have a number above 0, which comes back with the
    result. A session that is dropped closes itself."""

    def __init__(self, options: Dict[str, str]) -> None:
        self._handle: Any = None
        self.options = options
        words = [word.encode() for pair in options.items() for word in pair]
        array = (c_char_p * (len(words) + 1))(*words, None)
        handle = c_void_p()
        status = lib.connect(array, byref(handle))
        if status:
            raise error_of(status, lib.message())
        self._handle = handle
        self._buffers = _Buffers()

    def handle(self) -> Any:
        if self._handle is None:
            raise Error("the client is closed")
        return self._handle

    def start(self, request: "Request[Any]", number: int) -> None:
        asked = request[2]
        if isinstance(asked, tuple):
            operation = self._buffers.operation
            (operation.type, operation.flags, key, value, operation.version,
             operation.lifetime_ms, operation.timeout_ms) = asked
            operation.key = key
            operation.key_bytes = len(key)
            operation.value = value
            operation.value_bytes = len(value)
            status = lib.start(self._handle, operation, None, number)
            if len(value) > KEPT_BYTES:
                operation.value = b""
        elif isinstance(asked, lib.Operation):
            status = lib.start(self._handle, asked, None, number)
        elif isinstance(asked, lib.Mutation):
            status = lib.start_write(self._handle, asked, None, number)
        elif isinstance(asked, lib.Batch):
            status = lib.start_commit(self._handle, asked, None, number)
        else:
            status = asked(self._handle, number)
        if status:
            raise error_of(status, lib.message())

    def run(self, request: "Request[T]") -> T:
        """Runs an operation to its end. May interrupt start() and take()."""
        asked = request[2]
        if isinstance(asked, tuple):
            kind, flags, key, value, *version_and_times = asked
            asked = lib.Operation(sizeof(lib.Operation), kind, flags, key,
                                  len(key), value, len(value),
                                  *version_and_times)
        run = lib.write if isinstance(asked, lib.Mutation) else lib.run
        if isinstance(asked, lib.Batch):
            run = lib.commit
        result = POINTER(lib.Result)()
        status = run(self._handle, asked, byref(result))
        if not result:
            raise error_of(status, lib.message(), lib.failure_outcome())
        try:
            return outcome(request, result.contents)
        finally:
            lib.free(result)

    def read_changes(self, shard: int, position: int, with_reserved: bool,
                     wait: Optional[Time], follows_splits: bool,
                     timeout: Optional[Time]) -> Changes:
        changes = POINTER(lib.Changes)()
        status = lib.wait_changes_within(
            self._handle, unsigned(shard, 32, "number of a shard"),
            unsigned(position, 64, "position in a change feed"),
            (lib.WITH_RESERVED if with_reserved else 0) |
            (lib.FOLLOWS_SPLITS if follows_splits else 0),
            min(max(to_ms(wait), 0), 1000),
            0 if timeout is None else to_timeout_ms(timeout), byref(changes))
        if status:
            raise error_of(status, lib.message())
        try:
            return changes_of(changes.contents)
        finally:
            lib.free_changes(changes)

    def cluster(self) -> ClusterInfo:
        info = lib.cluster(self._handle)
        if not info:
            raise Error("the client is closed")
        return ClusterInfo(info[0].version, bool(info[0].evicts),
                           bool(info[0].disks_may_lag), info[0].loss_mark,
                           info[0].shards, bool(info[0].has_batches),
                           bool(info[0].key_tags))

    def same_group(self, a: bytes, b: bytes) -> bool:
        return bool(lib.same_group(self.handle(), a, len(a), b, len(b)))

    def take(self, wait_us: int) -> Tuple[int, Any]:
        """The number of results, and an array that has as many pointers. They
        are valid until the next call."""
        results = self._buffers.results
        return lib.take(self._handle, wait_us, results, MOST_RESULTS), results

    def free_results(self) -> None:
        """Frees what this thread's last take() has returned."""
        lib.take(self._handle, 0, self._buffers.results, 0)

    def cancel(self, number: int) -> None:
        """The operation is not sent any more. Its result still comes."""
        lib.cancel(self._handle, number)

    def prepare_wait(self) -> int:
        return lib.prepare_wait(self._handle)  # type: ignore[no-any-return]

    def descriptor(self) -> int:
        return lib.descriptor(self._handle)  # type: ignore[no-any-return]

    def shutdown(self) -> None:
        """Ends the calls of all threads."""
        lib.shutdown(self._handle)

    def close(self) -> None:
        handle, self._handle = self._handle, None
        if handle is not None:
            lib.close(handle)

    def __del__(self) -> None:
        self.close()


def outcome(request: "Request[T]", result: Any) -> T:
    """What a finished operation returns or raises."""
    status = result.status
    if status == 0:
        return request[0](result)
    if status == _FAILED_PRECONDITION and isinstance(request[2], lib.Batch):
        conflict = Conflict(result.message.decode())
        conflict.condition = lib.details_of(result).failed_condition
        raise conflict
    if status == _FAILED_PRECONDITION and b"typed value" in result.message:
        raise WrongType(result.message.decode())
    # A value that cannot be incremented has the status of a failed condition.
    is_answer = status == _NOT_FOUND or (
        status == _FAILED_PRECONDITION and b"not an integer" not in result.message)
    if is_answer and request[1] is not RAISES:
        return request[1]
    error = error_of(status, result.message, lib.details_of(result).outcome)
    if isinstance(request[2], lib.Operation) and request[2].type in (lib.PUT_MANY, lib.DELETE_MANY):
        error.outcomes = outcomes_of(result)
    raise error


def options_of(cluster: Union[str, Sequence[str]], timeout: Time,
               token: Optional[str], tls_ca: Optional[str],
               tls_cert: Optional[str], tls_key: Optional[str],
               allow_plaintext: bool, fabric: str,
               buffer_bytes: Optional[int],
               primary_reads: bool = False,
               token_file: Optional[str] = None) -> Dict[str, str]:
    options = {
        "cluster": cluster if isinstance(cluster, str) else ",".join(cluster),
        "timeout": f"{to_ms(timeout)}ms",
        "allow-plaintext": "true" if allow_plaintext else "false",
        "fabric": fabric,
    }
    for name, value in (("token", token), ("token-file", token_file), ("tls-ca", tls_ca),
                        ("tls-cert", tls_cert), ("tls-key", tls_key),
                        ("buffer-bytes", buffer_bytes)):
        if value is not None:
            options[name] = str(value)
    if primary_reads:
        options["primary-reads"] = "true"
    return options
