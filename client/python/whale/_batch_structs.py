"""Packs a transaction's reads and writes for the library.

A ctypes struct for each key would cost more than the key's write. So the keys and values
are joined, and the structs are packed as bytes that point into that text."""
import struct
from ctypes import POINTER, c_char_p, c_void_p, cast, sizeof
from typing import Any, Dict, List, Optional, Tuple, Union

from . import _library as lib
from ._library import BASE, MEMORY
from ._many_writes import packed
from ._mutations import Delete, Put, struct_of
from ._requests import RAISES, Request

# The value or None, whether it is typed, its version, and the watermark of the read.
Read = Tuple[Optional[bytes], int, int, int]
# Bytes stand for a put without options.
Write = Union[bytes, Put, Delete]

_CONDITION = struct.Struct("PNQQ")
# Of a whale_mutation: size, type, flags, key and value. The rest is 0.
_PUT = struct.Struct(f"NIIPNPN{sizeof(lib.Mutation) - lib.Mutation.version.offset}x")
# Of a whale_read: status, typed, value, value_bytes and version.
_READ = struct.Struct("iiPNQ16xP")


def _reads(result: Any) -> List[Read]:
    details = lib.details_of(result)
    count = details.read_count
    reads = _READ.iter_unpack(lib.bytes_at(details.reads, count * _READ.size))
    return [(None, 0, 0, watermark) if absent else
            (MEMORY[address - BASE:address - BASE + size], typed, version, watermark)
            for (absent, typed, address, size, version, _), watermark
            in zip(reads, details.watermarks[:count])]


def _read(result: Any) -> Read:
    details = lib.details_of(result)
    if result.version == 0:
        return None, 0, 0, details.watermark
    return (lib.bytes_at(result.value, result.value_bytes), details.typed, result.version,
            details.watermark)


def observe(key: bytes) -> Request[Read]:
    return _read, RAISES, (lib.OBSERVE, 0, key, b"", 0, 0, 0)


def observe_many(keys: List[bytes], at_one_moment: bool) -> Request[List[Read]]:
    """`keys` must not be empty."""
    joined = b"".join(keys)
    kind = lib.SNAPSHOT if at_one_moment else lib.OBSERVE_MANY
    return _reads, RAISES, lib.Operation(
        sizeof(lib.Operation), kind, 0, joined, len(joined),
        key_lengths=packed(list(map(len, keys))), key_count=len(keys))


def batch_of(reads: Dict[bytes, Read], writes: Dict[bytes, Write], flags: int) -> lib.Batch:
    text = b"".join([*reads, *[key + write for key, write in writes.items()
                               if isinstance(write, bytes)]])
    at = cast(c_char_p(text), c_void_p).value or 0
    conditions, mutations, others = [], [], []
    for key, (_, _, version, watermark) in reads.items():
        conditions.append(_CONDITION.pack(at, len(key), version, 0 if version else watermark))
        at += len(key)
    for key, write in writes.items():
        if isinstance(write, bytes):
            value_at = at + len(key)
            mutations.append(_PUT.pack(_PUT.size, lib.PUT, 0, at, len(key), value_at, len(write)))
            at = value_at + len(write)
        else:
            others.append(struct_of(write, False))
            mutations.append(bytes(others[-1]))
    arrays = b"".join(conditions), b"".join(mutations)
    batch = lib.Batch(sizeof(lib.Batch), flags,
                      cast(c_char_p(arrays[0]), POINTER(lib.Condition)), len(conditions),
                      cast(c_char_p(arrays[1]), POINTER(lib.Mutation)), len(mutations))
    batch.memory = text, arrays, others  # what it points to
    return batch
