"""Ordered scans, and the listing by prefix that uses them where it is free."""
from collections import namedtuple
from ctypes import sizeof
from typing import Any, Dict, List, NamedTuple, Optional, Set, Tuple

from . import _library as lib
from ._elements import fields_of, members_of
from ._errors import FailedPrecondition
from ._pages import Columns, rows_of
from ._reads import seconds_of
from ._requests import MAX_KEY_BYTES, RAISES, Data, Request, to_bytes, unsigned

_ENTRIES_PER_CALL = 1000
_TTL_UNKNOWN = (1 << 64) - 1  # WHALE_TTL_UNKNOWN, as Columns reads it

# The keys of a scan or a walk, and where it continues. b"" is the end.
KeysPage = Tuple[List[bytes], bytes]


class ScanEntry(namedtuple("ScanEntry", "key value version value_bytes typed", defaults=[False])):
    """A tuple of five members. `ttl` and `expires` are attributes beside them, which
    neither count for equality nor survive _replace()."""
    key: bytes
    value: bytes  # b"" with keys_only
    version: int
    value_bytes: int  # also with keys_only
    typed: bool  # see Put
    _times_ms = (0, 0)  # only the entries of keys with a TTL have their own

    @property
    def ttl(self) -> Optional[float]:
        """As ReadResult.ttl. Raises FailedPrecondition unless `is_ttl_known`."""
        return self._seconds(0)

    @property
    def expires(self) -> Optional[float]:
        """As ReadResult.expires. Raises FailedPrecondition unless `is_ttl_known`."""
        return self._seconds(1)

    @property
    def is_ttl_known(self) -> bool:
        """False only if a server of release 0.21 has served the scan."""
        return self._times_ms[0] != _TTL_UNKNOWN

    def _seconds(self, place: int) -> Optional[float]:
        if not self.is_ttl_known:
            raise FailedPrecondition(
                "this key has come from a server of release 0.21, whose scans do not tell TTLs; "
                "call head() for it, or upgrade that server")
        return seconds_of(self._times_ms[place])

    def fields(self) -> Dict[bytes, bytes]:
        """As ReadResult.fields(). The scan must not be keys_only."""
        return fields_of(self.value, self.typed)

    def members(self) -> Set[bytes]:
        """As ReadResult.members(). The scan must not be keys_only."""
        return members_of(self.value, self.typed)


class ScanPage(NamedTuple):
    entries: List[ScanEntry]  # may be fewer than the limit although more follow
    next: bytes  # `start` of the next call; b"": the range has no more keys


def _scan_page(result: Any) -> ScanPage:
    page = Columns(result)
    entries = rows_of(ScanEntry, page.keys(), page.values(), page.versions(),
                      page.value_lengths(), page.typed())
    lifetimes = page.lifetimes_ms()
    if any(lifetimes):
        for entry, times in zip(entries, zip(lifetimes, page.expiries_ms())):
            if times[0]:
                entry._times_ms = times
    return ScanPage(entries, lib.bytes_at(result.value, result.value_bytes))


def _keys_page(result: Any) -> KeysPage:
    return Columns(result).keys(), lib.bytes_at(result.value, result.value_bytes)


def flags_of(keys_only: bool, with_reserved: bool, if_sorted: bool = False) -> int:
    return ((lib.KEYS_ONLY if keys_only else 0) |
            (lib.WITH_RESERVED if with_reserved else 0) |
            (lib.IF_SORTED if if_sorted else 0))


def scan_page(start: Data, end: Data, prefix: Data, limit: int,
              flags: int) -> Request[ScanPage]:
    start, end, prefix = to_bytes(start), to_bytes(end), to_bytes(prefix)
    return _scan_page, RAISES, lib.Operation(
        sizeof(lib.Operation), lib.SCAN, flags, prefix, len(prefix), start,
        len(start), most_keys=unsigned(limit, 64, "number of keys"), end=end,
        end_bytes=len(end))


class Range:
    """The calls of one scan. Does no I/O."""

    def __init__(self, start: Data, end: Data, prefix: Data,
                 limit: Optional[int], flags: int) -> None:
        self.start = to_bytes(start)
        self._bounds = to_bytes(end), to_bytes(prefix)
        self._flags = flags
        self.left = 1 << 64 if limit is None else unsigned(limit, 64, "number of keys")

    def request(self) -> Request[ScanPage]:
        return scan_page(self.start, *self._bounds,
                         min(self.left, _ENTRIES_PER_CALL), self._flags)

    def take(self, page: ScanPage) -> List[ScanEntry]:
        self.start = page.next
        self.left = self.left - len(page.entries) if page.next else 0
        return page.entries


class Listing:
    """The calls of keys(). With a prefix it scans for as long as all shards
    have sorted their keys anyway, and else walks. Does no I/O."""

    def __init__(self, prefix: Data) -> None:
        self._prefix = to_bytes(prefix)
        self._start = b""  # the scan has returned all keys below it
        self._cursor = b""
        # The walk has its own words for a prefix that is too long.
        self._is_scanning = 0 < len(self._prefix) <= MAX_KEY_BYTES
        self.is_done = False

    def request(self) -> Request[Optional[KeysPage]]:
        """Its result is None if a shard has no sorted copy."""
        if self._is_scanning:
            _, _, scan = scan_page(self._start, b"", self._prefix, _ENTRIES_PER_CALL,
                                   lib.KEYS_ONLY | lib.IF_SORTED)
            return _keys_page, None, scan
        return _keys_page, ([], b""), (lib.LIST_KEYS, 0, self._prefix, self._cursor, 0, 0, 0)

    def take(self, page: Optional[KeysPage]) -> List[bytes]:
        if page is None:
            self._is_scanning = False
            return []
        keys, position = page
        self.is_done = not position
        if self._is_scanning:
            self._start = position
            return keys
        self._cursor, start = position, self._start
        return [key for key in keys if key >= start] if start else keys
