"""Reads, lists and counts with all options, and what they return."""
from ctypes import sizeof
from typing import Any, Dict, List, NamedTuple, Optional, Set, Tuple

from . import _library as lib
from ._elements import fields_of, members_of
from ._pages import Columns, rows_of
from ._requests import RAISES, Data, Request, read_flags, to_bytes, unsigned


class ReadResult(NamedTuple):
    """An Entry, and when the key disappears."""
    value: bytes
    version: int
    ttl: Optional[float]  # seconds until the key disappears; None: it stays
    expires: Optional[float]  # that moment, in seconds since 1970
    typed: bool = False  # see Put

    def fields(self) -> Dict[bytes, bytes]:
        """Decodes a Redis hash, or a record of Java or YCSB. Raises WrongType for other values."""
        return fields_of(self.value, self.typed)

    def members(self) -> Set[bytes]:
        """Decodes a Redis set. Raises WrongType for other values."""
        return members_of(self.value, self.typed)


class HeadResult(NamedTuple):
    """A ReadResult with the value's length in place of the value."""
    version: int
    value_bytes: int
    ttl: Optional[float]
    expires: Optional[float]
    typed: bool


class Condition(NamedTuple):
    """What a key must have for a commit to take effect."""
    key: Data
    version: int = 0  # 0: the key does not exist
    absent_since: int = 0  # nor has it since this watermark of an Observation


class Observation(NamedTuple):
    """A key as a read found it, also if it does not exist."""
    found: Optional[ReadResult]
    unchanged: Condition  # holds until the key is written or expires
    watermark: int  # the shard's commit watermark at the read


class ListedKey(NamedTuple):
    key: bytes
    version: int
    value_bytes: int


class KeyPage(NamedTuple):
    keys: List[ListedKey]  # may be empty although more keys follow
    cursor: str  # where the next page begins; "": this was the last page


class KeyCount(NamedTuple):
    keys: int = 0
    expiring_keys: int = 0  # the part of `keys` with a ttl
    live_bytes: int = 0  # of one replica, whatever the prefix
    capacity_bytes: int = 0  # live bytes at which puts are refused


class ClusterInfo(NamedTuple):
    """What decides whether a cluster keeps all that it has acknowledged."""
    version: int  # as `whale status` shows it
    evicts: bool  # a shard deletes old keys when it is full
    disks_may_lag: bool  # a server acknowledges before its disk has the write
    loss_mark: int  # grows whenever a shard may have lost acknowledged writes
    shards: int
    has_batches: bool  # every cluster has them, and typed values
    key_tags: bool  # it was created with --key-tags


def seconds_of(milliseconds: int) -> Optional[float]:
    """None for 0."""
    return milliseconds / 1000 if milliseconds else None


def add_counts(first: KeyCount, second: KeyCount) -> KeyCount:
    return KeyCount(*(a + b for a, b in zip(first, second)))


def _read_result(result: Any) -> ReadResult:
    details = lib.details_of(result)
    return ReadResult(lib.bytes_at(result.value, result.value_bytes),
                      result.version, seconds_of(result.lifetime_ms),
                      seconds_of(details.expires_unix_ms), bool(details.typed))


def _head_result(result: Any) -> HeadResult:
    details = lib.details_of(result)
    return HeadResult(result.version, details.number, seconds_of(result.lifetime_ms),
                      seconds_of(details.expires_unix_ms), bool(details.typed))


def _cursor(result: Any) -> str:
    return lib.bytes_at(result.value, result.value_bytes).decode()


def _key_page(result: Any) -> KeyPage:
    page = Columns(result)
    return KeyPage(rows_of(ListedKey, page.keys(), page.versions(), page.value_lengths()),
                   _cursor(result))


def _count_page(result: Any) -> Tuple[KeyCount, str]:
    details = lib.details_of(result)
    return (KeyCount(details.keys, details.expiring_keys, details.live_bytes,
                     details.capacity_bytes), _cursor(result))


def _operation(kind: int, flags: int, key: Data, value: Data = b"",
               **others: int) -> lib.Operation:
    key, value = to_bytes(key), to_bytes(value)
    return lib.Operation(sizeof(lib.Operation), kind, flags, key, len(key),
                         value, len(value), **others)


def read(key: Data, consistency: str, any_replica: bool,
         replica: Optional[int]) -> Request[Optional[ReadResult]]:
    flags = read_flags(consistency, any_replica)
    if replica is None:
        return _read_result, None, _operation(lib.GET, flags, key)
    return _read_result, None, _operation(
        lib.GET, flags | lib.AT_REPLICA, key,
        version=unsigned(replica, 32, "id of a server"))


def head(key: Data, consistency: str, any_replica: bool) -> Request[Optional[HeadResult]]:
    return _head_result, None, (lib.HEAD, read_flags(consistency, any_replica),
                                to_bytes(key), b"", 0, 0, 0)


def observe(key: Data, consistency: str,
            any_replica: bool) -> Request[Observation]:
    name = to_bytes(key)

    def observation(result: Any) -> Observation:
        watermark = lib.details_of(result).watermark
        if result.version == 0:
            return Observation(None, Condition(name, 0, watermark), watermark)
        return Observation(_read_result(result), Condition(name, result.version),
                           watermark)

    return observation, RAISES, _operation(
        lib.OBSERVE, read_flags(consistency, any_replica), name)


def list_keys(prefix: Data, cursor: str, max_keys: int,
              with_reserved: bool) -> Request[KeyPage]:
    return _key_page, RAISES, _operation(
        lib.LIST_KEYS, lib.WITH_RESERVED if with_reserved else 0, prefix, cursor,
        most_keys=unsigned(max_keys, 64, "number of keys"))


def count_keys(prefix: Data, cursor: str, estimate: bool,
               with_reserved: bool) -> Request[Tuple[KeyCount, str]]:
    flags = ((lib.WITH_RESERVED if with_reserved else 0) |
             (lib.ESTIMATE if estimate else 0))
    return _count_page, RAISES, _operation(lib.COUNT_KEYS, flags, prefix, cursor)
