"""Takes the keys out of a page of a list or a scan. A call of ctypes for each
key would cost more than the server's work, so these read whole columns."""
from ctypes import POINTER, addressof, c_char_p, c_void_p, sizeof
from itertools import repeat
from typing import Any, List, Type, TypeVar

from ._library import BASE, MEMORY, Key, bytes_at

T = TypeVar("T")

_Strings = POINTER(c_char_p)
_Addresses = c_void_p * 2
_WORD_BYTES = 8


def rows_of(kind: Type[T], *columns: List[Any]) -> List[T]:
    """Makes a NamedTuple of each row. Its own constructor is Python code, and far slower."""
    new: Any = tuple.__new__
    return list(map(new, repeat(kind), zip(*columns)))


class Columns:
    """The members of all whale_keys of a result, which lie in one array. It is
    valid as long as the result."""

    def __init__(self, result: Any) -> None:
        count: int = result.key_count
        first, stride = BASE, sizeof(Key)
        if count:
            self._pointers = addressof(result.keys.contents)
            addresses: Any = _Addresses.from_address(self._pointers)
            first = addresses[0]
            if count > 1:  # a later library may have more members
                stride = addresses[1] - first
        self._step = stride // _WORD_BYTES
        self._words = memoryview(bytes_at(first, count * stride)).cast("Q")

    def keys(self) -> List[bytes]:
        if not self._words:
            return []
        # `key` is the first member.
        column: Any = _Strings.from_address(self._pointers)
        keys: List[bytes] = column[0:len(self._words):self._step]
        lengths = self._column(Key.key_bytes)
        # ctypes has ended each key at its first zero byte.
        if len(b"".join(keys)) == sum(lengths):
            return keys
        return self._strings(Key.key, lengths)

    def values(self) -> List[bytes]:
        """b"" where the page has none."""
        return self._strings(Key.value, self.value_lengths())

    def value_lengths(self) -> List[int]:
        return self._column(Key.value_bytes)

    def versions(self) -> List[int]:
        return self._column(Key.version)

    def typed(self) -> List[bool]:
        # The upper half of its word is padding.
        return [word & 0xffffffff != 0 for word in self._column(Key.typed)]

    def lifetimes_ms(self) -> List[int]:
        return self._column(Key.lifetime_ms)

    def expiries_ms(self) -> List[int]:
        return self._column(Key.expires_unix_ms)

    def _column(self, member: Any) -> List[int]:
        return self._words[member.offset // _WORD_BYTES::self._step].tolist()

    def _strings(self, member: Any, lengths: List[int]) -> List[bytes]:
        return [MEMORY[address - BASE:address - BASE + length] if address else b""
                for address, length in zip(self._column(member), lengths)]
