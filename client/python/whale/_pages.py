"""Takes the keys out of a page of a list or a scan. A call of ctypes for each
key would cost more than the server's work, so these read whole columns."""
from ctypes import POINTER, c_char, c_char_p, c_int, c_size_t, c_uint64, cast, sizeof
from typing import Any, List

from ._library import Key

_Bytes = POINTER(c_char)


class Columns:
    """The members of all whale_keys of a result, which lie in one array. It is
    valid as long as the result."""

    def __init__(self, result: Any) -> None:
        self._count: int = result.key_count
        addresses = cast(result.keys, POINTER(c_size_t))
        self._first: int = addresses[0] if self._count else 0
        # A later library may have more members.
        self._stride: int = addresses[1] - self._first if self._count > 1 else sizeof(Key)

    def keys(self) -> List[bytes]:
        keys: List[bytes] = self._column(Key.key, c_char_p)
        lengths = self._column(Key.key_bytes, c_size_t)
        # ctypes has ended each key at its first zero byte.
        if sum(map(len, keys)) == sum(lengths):
            return keys
        return self._strings(Key.key, lengths)

    def values(self) -> List[bytes]:
        """b"" where the page has none."""
        return self._strings(Key.value, self.value_lengths())

    def value_lengths(self) -> List[int]:
        return self._column(Key.value_bytes, c_uint64)

    def versions(self) -> List[int]:
        return self._column(Key.version, c_uint64)

    def typed(self) -> List[bool]:
        return list(map(bool, self._column(Key.typed, c_int)))

    def _column(self, member: Any, kind: Any) -> List[Any]:
        if not self._count:
            return []
        step = self._stride // sizeof(kind)
        pointer: Any = cast(self._first + member.offset, POINTER(kind))
        column: List[Any] = pointer[0:self._count * step:step]
        return column

    def _strings(self, member: Any, lengths: List[int]) -> List[bytes]:
        # A slice of a pointer is several times as fast as string_at().
        base = self._first
        memory: Any = cast(base, _Bytes)
        return [memory[address - base:address - base + length] if address else b""
                for address, length in zip(self._column(member, c_size_t), lengths)]
