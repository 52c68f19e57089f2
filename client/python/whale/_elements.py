"""Decodes the hashes and sets of Redis clients and Java (docs/internals/formats.md)."""
from typing import Dict, List, Set, Tuple

from ._errors import WrongType

_MAX_LENGTH_BYTES = 4


def _malformed() -> WrongType:
    return WrongType("the typed value is not a valid hash or set; replace or delete the key")


def _length_at(value: bytes, start: int) -> Tuple[int, int]:
    """Returns the number, and where it ends. Only its shortest form is valid."""
    length = 0
    for i, byte in enumerate(value[start:start + _MAX_LENGTH_BYTES]):
        length |= (byte & 0x7f) << 7 * i
        if byte == 0 and i > 0:
            break
        if byte < 0x80:
            return length, start + i + 1
    raise _malformed()


def _strings_of(value: bytes, per_element: int) -> List[bytes]:
    count, at = _length_at(value, 1)
    strings = []
    for _ in range(count * per_element):
        length, start = _length_at(value, at)
        at = start + length
        strings.append(value[start:at])
    if count == 0 or at != len(value):
        raise _malformed()
    return strings


def fields_of(value: bytes, typed: bool) -> Dict[bytes, bytes]:
    if not typed or not value.startswith(b"h"):
        raise WrongType("the value is not a hash; use members() for a set, or else `value`")
    strings = _strings_of(value, 2)
    return dict(zip(strings[::2], strings[1::2]))


def members_of(value: bytes, typed: bool) -> Set[bytes]:
    if not typed or not value.startswith(b"s"):
        raise WrongType("the value is not a set; use fields() for a hash, or else `value`")
    return set(_strings_of(value, 1))
