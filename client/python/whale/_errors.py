"""One class for each status that is a failure."""
import enum
from typing import Dict, Optional, Sequence, Type, cast


class WriteOutcome(enum.Enum):
    """Whether the write or commit that raised an Error happened."""
    UNKNOWN = 0      # it may have taken effect, or may still; read the key
    NOT_APPLIED = 1  # it changed nothing, so it is safe to repeat
    APPLIED = 2      # it took effect once, and only its reply was lost


class Error(Exception):
    """The base of all errors of this package. Its text names cause and cure."""
    outcome = WriteOutcome.UNKNOWN
    # After put_many() and delete_many(): that of each key, in their order. Whatever the
    # class is, some may be written. `outcome` is NOT_APPLIED only if none is.
    outcomes = cast(Sequence[WriteOutcome], ())


class InvalidArgument(Error, ValueError):
    """An argument is outside its limits. Nothing was written."""
    outcome = WriteOutcome.NOT_APPLIED


class DeadlineExceeded(Error, TimeoutError):
    """No answer came in time. A write may have taken effect, or may still do
    so. Read the key to find out."""


class PermissionDenied(Error, PermissionError):
    """The token does not permit the operation."""
    outcome = WriteOutcome.NOT_APPLIED


class Unauthenticated(Error, PermissionError):
    """The cluster needs a token, or does not know this one."""
    outcome = WriteOutcome.NOT_APPLIED


class ResourceExhausted(Error):
    """The servers' pools are full, or the replicas are behind. Nothing was
    written."""
    outcome = WriteOutcome.NOT_APPLIED


class FailedPrecondition(Error):
    """The value to increment is no integer. Or the cluster speaks another
    version of the protocol, or cannot keep volumes. Or a volume has another
    size."""
    outcome = WriteOutcome.NOT_APPLIED


class Conflict(FailedPrecondition):
    """A condition of a commit does not hold. Nothing was written, so the
    transaction may run again."""
    condition: int = 0  # the index of the first one that failed


class WrongType(FailedPrecondition):
    """The key has a typed value, and the call is for strings. Or fields() or
    members() has found another kind of value."""


class Unimplemented(Error):
    """This version of the library or of the cluster cannot do this."""
    outcome = WriteOutcome.NOT_APPLIED


class Internal(Error):
    """A bug in Whale."""


class Unavailable(Error, ConnectionError):
    """A server or the value cannot be reached. Nothing was written."""
    outcome = WriteOutcome.NOT_APPLIED


class DataLoss(Error):
    """The value was lost with a server, and the operator has given it up. Write
    or delete the key to use it again. But first look at `outcome`: a write may
    have taken effect, and have lost only its reply."""


class NotFound(Error, LookupError):
    """There is no volume of this name."""
    outcome = WriteOutcome.NOT_APPLIED


class AlreadyExists(Error):
    """A volume has this name."""


class Aborted(Error):
    """Another writer has opened, replaced or deleted the volume."""


class LockLost(Aborted):
    """The lock was not renewed in time, or its key was deleted. Another owner
    may hold it."""


class LockTimeout(Error, TimeoutError):
    """Another owner has held the lock until the timeout."""
    outcome = WriteOutcome.NOT_APPLIED


class OutOfRange(Error, IndexError):
    """A sum, an appended value or an old value is too large, or the bytes end
    after the volume: nothing was written. Or the changes are not in the log any
    more, or are undone."""
    outcome = WriteOutcome.NOT_APPLIED


_CLASSES: Dict[int, Type[Error]] = {
    3: InvalidArgument,
    4: DeadlineExceeded,
    5: NotFound,
    6: AlreadyExists,
    7: PermissionDenied,
    8: ResourceExhausted,
    9: FailedPrecondition,
    10: Aborted,
    11: OutOfRange,
    12: Unimplemented,
    13: Internal,
    14: Unavailable,
    15: DataLoss,
    16: Unauthenticated,
}


def error_of(status: int, message: bytes, outcome: Optional[int] = None) -> Error:
    error = _CLASSES.get(status, Error)(message.decode("utf-8", "replace"))
    if outcome is not None:
        error.outcome = WriteOutcome(outcome)
    return error
