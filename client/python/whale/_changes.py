"""What the change feed of a shard returns."""
from ctypes import string_at
from typing import Any, List, NamedTuple, Optional, Type

from ._reads import seconds_of


class Change(NamedTuple):
    """A key has got a value or a ttl, or has been deleted."""
    key: bytes
    version: int
    value: Optional[bytes]  # None: deleted
    expires: Optional[float]  # seconds since 1970; None: the key stays
    typed: bool = False  # see Put
    batch_continues: bool = False  # the next change is of the same transaction

    # These are not members of the tuple, because programs unpack it.
    @property
    def expired(self) -> bool:
        """Only with `with_expiry`: a delete, because this version's ttl has ended."""
        return isinstance(self, Expired)

    @property
    def synced(self) -> bool:
        """Only with `with_expiry`: the mark after the present keys. Its key is
        empty, and its value is None."""
        return isinstance(self, Synced)


class Expired(Change):
    __slots__ = ()


class Synced(Change):
    __slots__ = ()


class Changes(NamedTuple):
    changes: List[Change]  # in the order in which they took effect
    next: int  # `position` of the next call
    end: int  # where the changes ended when the shard replied
    child: int = 0  # not 0: a split has moved half of the keys to this shard
    child_from: int = 0  # `position` of the first call for it


def _class_of(entry: Any) -> Type[Change]:
    return Expired if entry.expired else Synced if entry.synced else Change


def changes_of(struct: Any) -> Changes:
    entries = (struct.changes[i].contents for i in range(struct.count))
    return Changes(
        [_class_of(entry)(
            string_at(entry.key, entry.key_bytes), entry.version,
            string_at(entry.value, entry.value_bytes) if entry.value else None,
            seconds_of(entry.expires_unix_ms), bool(entry.typed),
            bool(entry.batch_continues)) for entry in entries],
        struct.next, struct.end, struct.child, struct.child_from)
