"""The requests of put_many() and delete_many().

The library copies what it is given. So a large call hands over one part after the other."""
import array
from collections import Counter, abc
from ctypes import sizeof
from typing import Any, Iterable, List, Mapping, Optional, Sequence, Tuple, Union

from . import _library as lib
from ._errors import Error, InvalidArgument, WriteOutcome
from ._requests import MAX_KEY_BYTES, RAISES, Data, Request, Steps, Time, to_bytes, to_ms, within

# The type of a mapping's keys is invariant, so Data would refuse a Dict[str, bytes].
Pairs = Union[Mapping[Any, Data], Iterable[Tuple[Data, Data]]]

_PART_KEYS = 16384
_PART_BYTES = 16 << 20
_MAX_VALUE_BYTES = 4 << 20


def as_bytes(items: Sequence[Any]) -> Iterable[bytes]:
    """Returns `items` itself if all are bytes. Otherwise it converts them on demand."""
    kinds = set(map(type, items))
    if kinds <= {bytes}:
        return items
    return map(str.encode, items) if kinds == {str} else map(to_bytes, items)


def keys_of(keys: Iterable[Data], call: str) -> List[bytes]:
    if isinstance(keys, str):
        raise TypeError(f"{call}() would take each character of a string for a key; pass a list")
    if isinstance(keys, abc.Iterator):  # it may fill the same buffer again
        return list(map(to_bytes, keys))
    return list(as_bytes(list(keys)))


def packed(lengths: List[int]) -> bytes:
    return array.array("I", lengths).tobytes()


def outcomes_of(result: Any) -> List[WriteOutcome]:
    """Of a failed part. It is empty if the library has dropped that part."""
    details = lib.details_of(result)
    kinds = {kind.value: kind for kind in WriteOutcome}
    return [kinds[details.writes[i].outcome] for i in range(details.write_count)]


class ManyWrites(Steps[Any]):
    """Each step is one part."""

    def __init__(self, keys: List[bytes], values: Optional[List[Data]], flags: int,
                 ttl: Optional[Time], timeout: Optional[Time]) -> None:
        self._keys = keys
        self._values = values
        self._flags = flags
        self._ttl_ms = to_ms(ttl)
        self._timeout = timeout
        self._key_lengths = list(map(len, keys))
        converted = as_bytes(values or ())
        self._has_bytes = converted is values
        self._value_lengths = list(map(len, converted))
        self._end = 0  # of the parts that were begun
        self.versions: List[int] = []  # 0 for an absent key

    def next_requests(self) -> List[Request[None]]:
        first, count = self._end, len(self._keys)
        if first == count:
            return []
        end = min(first + _PART_KEYS, count)
        while end > first + 1 and (sum(self._key_lengths[first:end]) +
                                   sum(self._value_lengths[first:end]) > _PART_BYTES):
            end = (first + end) // 2
        # The library sees only one part, and would refuse a later one too late.
        if first == 0 and end < count:
            self._check()
        self._end = end
        return [within(self._timeout, (self._take, RAISES, self._operation(first, end)))]

    def explain(self, error: Error) -> None:
        """Extends the outcomes of a part's error to all keys."""
        done = [WriteOutcome.APPLIED if version else WriteOutcome.NOT_APPLIED
                for version in self.versions]
        failed = list(error.outcomes) or [error.outcome] * (self._end - len(done))
        rest = [WriteOutcome.NOT_APPLIED] * (len(self._keys) - self._end)
        error.outcomes = done + failed + rest
        if any(self.versions):
            error.outcome = WriteOutcome.UNKNOWN

    def result(self) -> Any:
        """The versions of puts, or the number of deleted keys."""
        if self._values is None:
            return len(self.versions) - self.versions.count(0)
        return self.versions

    def _check(self) -> None:
        for length in min(self._key_lengths), max(self._key_lengths):
            if not 1 <= length <= MAX_KEY_BYTES:
                raise InvalidArgument(f"a key has {length} bytes; keys have 1 to {MAX_KEY_BYTES}")
        length = max(self._value_lengths, default=0)
        if length > _MAX_VALUE_BYTES:
            raise InvalidArgument(
                f"a value has {length} bytes; values have at most {_MAX_VALUE_BYTES}")
        if len(set(self._keys)) < len(self._keys):
            key, _ = Counter(self._keys).most_common(1)[0]
            raise InvalidArgument(f"the key {key[:100]!r} occurs twice, and the writes have no "
                                  "order; keep only its last write")

    def _operation(self, first: int, end: int) -> lib.Operation:
        keys, lengths = b"".join(self._keys[first:end]), self._key_lengths[first:end]
        operation = lib.Operation(
            sizeof(lib.Operation), lib.DELETE_MANY, self._flags, keys, len(keys),
            lifetime_ms=self._ttl_ms, key_lengths=packed(lengths), key_count=len(lengths))
        if self._values is not None:
            values: List[Any] = self._values[first:end]
            lengths = self._value_lengths[first:end]
            if not self._has_bytes:  # a bytearray may have another length by now
                values = list(as_bytes(values))
                lengths = list(map(len, values))
            operation.type = lib.PUT_MANY
            operation.value = joined = b"".join(values)
            operation.value_bytes = len(joined)
            operation.value_lengths = packed(lengths)
        return operation

    def _take(self, result: Any) -> None:
        details = lib.details_of(result)
        self.versions += details.versions[:details.version_count]


def puts(pairs: Pairs, ttl: Optional[Time], keep_ttl: bool, replicated: bool,
         timeout: Optional[Time]) -> ManyWrites:
    if isinstance(pairs, abc.Mapping):
        keys, values = list(pairs), list(pairs.values())
    else:
        keys, values = [], []
        is_iterator = isinstance(pairs, abc.Iterator)  # it may fill the same buffer again
        for pair in pairs:
            if isinstance(pair, str):  # one of two characters would pass for a pair
                raise TypeError("put_many() takes a mapping, or pairs of a key and a value")
            key, value = pair
            keys.append(to_bytes(key))
            values.append(to_bytes(value) if is_iterator else value)
    flags = (lib.REPLICATED if replicated else 0) | (lib.KEEP_LIFETIME if keep_ttl else 0)
    return ManyWrites(keys_of(keys, "put_many"), values, flags, ttl, timeout)


def deletes(keys: Iterable[Data], replicated: bool, timeout: Optional[Time]) -> ManyWrites:
    return ManyWrites(keys_of(keys, "delete_many"), None, lib.REPLICATED if replicated else 0,
                      None, timeout)
