"""One class for each status that is a failure."""
from typing import Dict, Type


class Error(Exception):
    """The base of all errors of this package. Its text names cause and cure."""


class InvalidArgument(Error, ValueError):
    """An argument is outside its limits. Nothing was written."""


class DeadlineExceeded(Error, TimeoutError):
    """No answer came in time. A write may have taken effect, or may still do
    so. Read the key to find out."""


class PermissionDenied(Error, PermissionError):
    """The token does not permit the operation."""


class Unauthenticated(Error, PermissionError):
    """The cluster needs a token, or does not know this one."""


class ResourceExhausted(Error):
    """The servers' pools are full, or the replicas are behind. Nothing was
    written."""


class FailedPrecondition(Error):
    """The value to increment is no integer. Or the cluster speaks another
    version of the protocol, or cannot keep volumes. Or a volume has another
    size."""


class Conflict(FailedPrecondition):
    """A condition of a commit does not hold. Nothing was written, so the
    transaction may run again."""
    condition: int = 0  # the index of the first one that failed


class WrongType(FailedPrecondition):
    """The key has a typed value, and the call is for strings."""


class Unimplemented(Error):
    """This version of the library or of the cluster cannot do this."""


class Internal(Error):
    """A bug in Whale."""


class Unavailable(Error, ConnectionError):
    """A server or the value cannot be reached. Nothing was written."""


class DataLoss(Error):
    """The value was lost with a server, and the operator has given it up. Write
    or delete the key to use it again."""


class NotFound(Error, LookupError):
    """There is no volume of this name."""


class AlreadyExists(Error):
    """A volume has this name."""


class Aborted(Error):
    """Another writer has opened, replaced or deleted the volume."""


class OutOfRange(Error, IndexError):
    """A sum, an appended value or an old value is too large, or the bytes end
    after the volume: nothing was written. Or the changes are not in the log any
    more, or are undone."""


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


def error_of(status: int, message: bytes) -> Error:
    return _CLASSES.get(status, Error)(message.decode("utf-8", "replace"))
