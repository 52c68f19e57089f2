"""A client of Whale, a replicated key-value store.

    import whale

    with whale.connect("127.0.0.1:7400") as client:
        client.put("greeting", "hello", ttl=30)
        client.get("greeting")  # b"hello", or None

A key that does not exist is an answer, not an error. Failures raise a subclass
of whale.Error. whale.aio has the same client for asyncio. whale.Volume is a
range of bytes that one writer changes by transactions.
"""
from ._changes import Change, Changes
from ._client import Client, connect, connect_with
from ._errors import (Aborted, AlreadyExists, Conflict, DataLoss,
                      DeadlineExceeded, Error,
                      FailedPrecondition, Internal, InvalidArgument,
                      LockLost, LockTimeout, NotFound,
                      OutOfRange, PermissionDenied, ResourceExhausted,
                      Unauthenticated, Unavailable, Unimplemented, WriteOutcome,
                      WrongType)
from ._library import version as _version
from ._lock import Lock
from ._mutations import (Append, Delete, Increment, Mutation, Put, SetTtl,
                         WriteResult)
from ._reads import (ClusterInfo, Condition, HeadResult, KeyCount, KeyPage, ListedKey,
                     Observation, ReadResult)
from ._requests import Entry
from ._scans import ScanEntry, ScanPage
from ._transactions import BatchResult, Transaction
from ._volume import Volume, VolumeInfo
from ._watch import Watch

__version__: str = _version().decode()

__all__ = [
    "Aborted", "AlreadyExists", "Append", "BatchResult", "Change", "Changes",
    "Client", "ClusterInfo", "Condition", "Conflict", "DataLoss",
    "DeadlineExceeded", "Delete", "Entry", "Error", "FailedPrecondition",
    "HeadResult",
    "Increment", "Internal", "InvalidArgument", "KeyCount", "KeyPage",
    "Lock", "LockLost", "LockTimeout",
    "ListedKey", "Mutation", "NotFound", "Observation", "OutOfRange",
    "PermissionDenied", "Put", "ReadResult", "ResourceExhausted",
    "ScanEntry", "ScanPage", "SetTtl",
    "Transaction", "Unauthenticated", "Unavailable", "Unimplemented", "Volume",
    "VolumeInfo", "Watch", "WriteOutcome", "WriteResult", "WrongType",
    "connect", "connect_with"
]
