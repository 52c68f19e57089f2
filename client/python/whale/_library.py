"""The C library, libwhale.so.0, by ctypes. <whale/whale.h> describes it."""
import contextlib
import ctypes
import os
from ctypes import (POINTER, Structure, c_char, c_char_p, c_int, c_int64, c_size_t,
                    c_uint32, c_uint64, c_void_p)
from typing import Any

from ._other_grpc import guard_imports

GET, PUT, DELETE, COMPARE_AND_PUT, DELETE_IF = 1, 2, 3, 4, 5
SET_LIFETIME, LIST_KEYS, WAIT_REPLICATED = 6, 7, 8
INCREMENT, APPEND, COUNT_KEYS, OBSERVE, SCAN, GET_MANY = 9, 10, 11, 12, 13, 14
PUT_MANY, DELETE_MANY, OBSERVE_MANY = 15, 16, 17
HEAD = 18
SNAPSHOT = 0x534e4150  # kSnapshotType in client/c/request.h

REPLICATED, KEEP_LIFETIME, ANY_REPLICA, SESSION, STALE = 1, 2, 4, 8, 16
IF_ABSENT, IF_PRESENT, IF_VALUE, RETURN_OLD = 32, 64, 128, 256
WITH_RESERVED, ESTIMATE, AT_REPLICA, TYPED = 512, 1024, 2048, 4096
FOLLOWS_SPLITS, KEYS_ONLY, IF_SORTED, WITH_EXPIRY = 8192, 16384, 32768, 65536
WITH_TIMEOUT = 131072

# MEMORY[address - BASE:address - BASE + size] is several times as fast as string_at().
MEMORY: Any = ctypes.pointer(c_char())
BASE = ctypes.addressof(MEMORY.contents)


class Operation(Structure):
    _fields_ = [("size", c_size_t), ("type", c_uint32), ("flags", c_uint32),
                ("key", c_char_p), ("key_bytes", c_size_t),
                ("value", c_char_p), ("value_bytes", c_size_t),
                ("version", c_uint64), ("lifetime_ms", c_int64),
                ("timeout_ms", c_int64), ("most_keys", c_uint64),
                ("end", c_char_p), ("end_bytes", c_size_t),
                ("key_lengths", c_char_p), ("key_count", c_size_t),
                ("value_lengths", c_char_p)]


class Key(Structure):
    _fields_ = [("key", c_void_p), ("key_bytes", c_size_t),
                ("version", c_uint64), ("value_bytes", c_uint64),
                ("value", c_void_p), ("typed", c_int),
                ("lifetime_ms", c_int64), ("expires_unix_ms", c_int64)]


class Result(Structure):
    _fields_ = [("status", c_int), ("copies", c_int), ("message", c_char_p),
                ("context", c_void_p), ("version", c_uint64),
                ("lifetime_ms", c_int64), ("value", c_void_p),
                ("value_bytes", c_size_t), ("keys", POINTER(POINTER(Key))),
                ("key_count", c_size_t)]


class Mutation(Structure):
    _fields_ = [("size", c_size_t), ("type", c_uint32), ("flags", c_uint32),
                ("key", c_char_p), ("key_bytes", c_size_t),
                ("value", c_char_p), ("value_bytes", c_size_t),
                ("version", c_uint64), ("lifetime_ms", c_int64),
                ("expires_unix_ms", c_int64), ("amount", c_int64),
                ("if_value", c_char_p), ("if_value_bytes", c_size_t),
                ("pieces", c_void_p), ("piece_count", c_size_t),
                ("timeout_ms", c_int64)]


class Condition(Structure):
    _fields_ = [("key", c_char_p), ("key_bytes", c_size_t),
                ("version", c_uint64), ("absent_since", c_uint64)]


class Batch(Structure):
    _fields_ = [("size", c_size_t), ("flags", c_uint32),
                ("conditions", POINTER(Condition)), ("condition_count", c_size_t),
                ("mutations", POINTER(Mutation)), ("mutation_count", c_size_t),
                ("timeout_ms", c_int64)]


class Written(Structure):
    _fields_ = [("status", c_int), ("outcome", c_int), ("message", c_char_p)]


class Details(Structure):
    _fields_ = [("number", c_int64), ("old_value", c_void_p),
                ("old_value_bytes", c_size_t), ("expires_unix_ms", c_int64),
                ("keys", c_uint64), ("expiring_keys", c_uint64),
                ("live_bytes", c_uint64), ("capacity_bytes", c_uint64),
                ("typed", c_int), ("wrong_type", c_int), ("watermark", c_uint64),
                ("versions", POINTER(c_uint64)), ("version_count", c_size_t),
                ("failed_condition", c_size_t), ("outcome", c_int),
                ("reads", c_void_p), ("read_count", c_size_t),
                ("writes", POINTER(Written)), ("write_count", c_size_t),
                ("watermarks", POINTER(c_uint64))]


class Change(Structure):
    _fields_ = [("key", c_void_p), ("key_bytes", c_size_t),
                ("value", c_void_p), ("value_bytes", c_size_t),
                ("version", c_uint64), ("expires_unix_ms", c_int64),
                ("typed", c_int), ("batch_continues", c_int),
                ("expired", c_int), ("synced", c_int)]


class Changes(Structure):
    _fields_ = [("changes", POINTER(POINTER(Change))), ("count", c_size_t),
                ("next", c_uint64), ("end", c_uint64), ("child", c_uint32),
                ("child_from", c_uint64)]


class ClusterInfo(Structure):
    _fields_ = [("version", c_uint32), ("evicts", c_int),
                ("disks_may_lag", c_int), ("loss_mark", c_uint64),
                ("shards", c_uint32), ("has_batches", c_int), ("key_tags", c_int)]


def _function(library: ctypes.CDLL, name: str, result: Any,
              *arguments: Any) -> Any:
    function = library[name]  # not as an attribute, which others would share
    function.restype = result
    function.argtypes = arguments
    return function


def _library_path() -> str:
    in_wheel = os.path.join(os.path.dirname(__file__), "lib", "libwhale.so.0")
    if not os.path.exists(in_wheel):
        guard_imports()
        return "libwhale.so.0"
    # Only the system's own copy finds its NICs' drivers. The wheel's stands in.
    with contextlib.suppress(OSError):
        ctypes.CDLL("libibverbs.so.1")
    return in_wheel


_PATH = _library_path()
try:
    ctypes.CDLL(_PATH)
except OSError as error:
    raise ImportError(
        f"{error}. This package needs Whale's C library, which only the "
        "wheel of deploy/release.sh contains. Otherwise "
        "install Whale's Debian package, or run this in a "
        "clone of Whale: deploy/install_packages.sh && cmake -B build "
        "-DWHALE_BUILD_SERVER=OFF && cmake --build build && export "
        "LD_LIBRARY_PATH=$PWD/build/client/c") from None

# Functions of the first library give up the interpreter's lock while they run,
# so that other threads continue. Those of the second are too short for that.
_waits = ctypes.CDLL(_PATH)
_brief = ctypes.PyDLL(_PATH)

version = _function(_brief, "whale_version", c_char_p)
_RELEASE: str = version().decode()
if [int(number) for number in _RELEASE.split(".")[:2]] < [0, 22]:
    raise ImportError(
        f"this package needs libwhale.so.0 of release 0.22.0 or later, and has found {_RELEASE}. "
        "Upgrade Whale's Debian package, or install the wheel, which contains the library")

connect = _function(_waits, "whale_connect", c_int, POINTER(c_char_p),
                    POINTER(c_void_p))
close = _function(_waits, "whale_close", None, c_void_p)
take = _function(_waits, "whale_take", c_size_t, c_void_p, c_int64,
                 POINTER(POINTER(Result)), c_size_t)
run = _function(_waits, "whale_run", c_int, c_void_p, POINTER(Operation),
                POINTER(POINTER(Result)))
free = _function(_brief, "whale_free", None, POINTER(Result))
start = _function(_brief, "whale_start", c_int, c_void_p, POINTER(Operation),
                  c_void_p, c_void_p)
message = _function(_brief, "whale_message", c_char_p)
descriptor = _function(_brief, "whale_descriptor", c_int, c_void_p)
prepare_wait = _function(_waits, "whale_prepare_wait", c_int64, c_void_p)
write = _function(_waits, "whale_write", c_int, c_void_p, POINTER(Mutation),
                  POINTER(POINTER(Result)))
start_write = _function(_brief, "whale_start_write", c_int, c_void_p, POINTER(Mutation),
                        c_void_p, c_void_p)
_details_of = _function(_brief, "whale_details_of", POINTER(Details), POINTER(Result))
commit = _function(_waits, "whale_commit", c_int, c_void_p, POINTER(Batch),
                   POINTER(POINTER(Result)))
start_commit = _function(_brief, "whale_start_commit", c_int, c_void_p, POINTER(Batch),
                         c_void_p, c_void_p)
same_group = _function(_waits, "whale_same_group", c_int, c_void_p, c_char_p, c_size_t,
                       c_char_p, c_size_t)
wait_changes_within = _function(_waits, "whale_wait_changes_within", c_int, c_void_p, c_uint32,
                                c_uint64, c_uint32, c_uint32, c_int64,
                                POINTER(POINTER(Changes)))
free_changes = _function(_brief, "whale_free_changes", None, POINTER(Changes))
cluster = _function(_waits, "whale_cluster", POINTER(ClusterInfo), c_void_p)
failure_outcome = _function(_brief, "whale_failure_outcome", c_int)
shutdown = _function(_waits, "whale_shutdown", c_int, c_void_p)
cancel = _function(_waits, "whale_cancel", None, c_void_p, c_void_p)
watch_open = _function(_waits, "whale_watch_open", c_int, c_void_p, c_char_p, c_size_t,
                       c_uint32, POINTER(c_void_p))
watch_next = _function(_waits, "whale_watch_next", c_int, c_void_p, c_uint32,
                       POINTER(POINTER(Changes)))
watch_close = _function(_brief, "whale_watch_close", None, c_void_p)
start_watch = _function(_brief, "whale_start_watch", c_int, c_void_p, c_char_p, c_size_t,
                        c_uint32, POINTER(c_void_p), c_void_p, c_void_p)
start_watch_wait = _function(_brief, "whale_start_watch_wait", c_int, c_void_p, c_uint32,
                             c_void_p, c_void_p)
watch_resume = _function(_waits, "whale_watch_resume", c_int, c_void_p, c_char_p, c_size_t,
                         c_uint32, c_char_p, POINTER(c_void_p))
watch_position = _function(_brief, "whale_watch_position", c_int, c_void_p, c_size_t,
                           POINTER(c_char_p))
lock_open = _function(_brief, "whale_lock_open", c_int, c_void_p, c_char_p, c_size_t, c_int64,
                      c_uint32, POINTER(c_void_p))
lock_close = _function(_brief, "whale_lock_close", None, c_void_p)
lock_acquire = _function(_waits, "whale_lock_acquire", c_int, c_void_p, c_int64)
lock_hold = _function(_waits, "whale_lock_hold", c_int, c_void_p, c_int64)
lock_release = _function(_waits, "whale_lock_release", c_int, c_void_p)
lock_remaining_ms = _function(_brief, "whale_lock_remaining_ms", c_int64, c_void_p)
lock_token = _function(_brief, "whale_lock_token", c_uint64, c_void_p)
start_lock_acquire = _function(_brief, "whale_start_lock_acquire", c_int, c_void_p, c_int64,
                               c_void_p, c_void_p)
start_lock_hold = _function(_brief, "whale_start_lock_hold", c_int, c_void_p, c_int64,
                            c_void_p, c_void_p)
start_lock_release = _function(_brief, "whale_start_lock_release", c_int, c_void_p, c_void_p,
                               c_void_p)


def function_that_waits(name: str, result: Any, *arguments: Any) -> Any:
    return _function(_waits, name, result, *arguments)


def details_of(result: Result) -> Any:
    return _details_of(result).contents


def bytes_at(address: int, size: int) -> bytes:
    start = address - BASE
    return MEMORY[start:start + size]  # type: ignore[no-any-return]
