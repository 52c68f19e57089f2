"""The C library, libwhale.so.0, by ctypes. <whale/whale.h> describes it."""
import contextlib
import ctypes
import functools
import os
from ctypes import (POINTER, Structure, c_char_p, c_int, c_int64, c_size_t,
                    c_uint32, c_uint64, c_void_p)
from typing import Any

from ._errors import Unimplemented
from ._other_grpc import guard_imports

GET, PUT, DELETE, COMPARE_AND_PUT, DELETE_IF = 1, 2, 3, 4, 5
SET_LIFETIME, LIST_KEYS, WAIT_REPLICATED = 6, 7, 8
INCREMENT, APPEND, COUNT_KEYS, OBSERVE, SCAN, GET_MANY = 9, 10, 11, 12, 13, 14

REPLICATED, KEEP_LIFETIME, ANY_REPLICA, SESSION, STALE = 1, 2, 4, 8, 16
IF_ABSENT, IF_PRESENT, IF_VALUE, RETURN_OLD = 32, 64, 128, 256
WITH_RESERVED, ESTIMATE, AT_REPLICA, TYPED = 512, 1024, 2048, 4096
FOLLOWS_SPLITS, KEYS_ONLY, IF_SORTED, WITH_EXPIRY = 8192, 16384, 32768, 65536
WITH_TIMEOUT = 131072


class Operation(Structure):
    _fields_ = [("size", c_size_t), ("type", c_uint32), ("flags", c_uint32),
                ("key", c_char_p), ("key_bytes", c_size_t),
                ("value", c_char_p), ("value_bytes", c_size_t),
                ("version", c_uint64), ("lifetime_ms", c_int64),
                ("timeout_ms", c_int64), ("most_keys", c_uint64),
                ("end", c_char_p), ("end_bytes", c_size_t),
                ("key_lengths", c_char_p), ("key_count", c_size_t)]


class Key(Structure):
    _fields_ = [("key", c_void_p), ("key_bytes", c_size_t),
                ("version", c_uint64), ("value_bytes", c_uint64),
                ("value", c_void_p), ("typed", c_int)]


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


class Details(Structure):
    _fields_ = [("number", c_int64), ("old_value", c_void_p),
                ("old_value_bytes", c_size_t), ("expires_unix_ms", c_int64),
                ("keys", c_uint64), ("expiring_keys", c_uint64),
                ("live_bytes", c_uint64), ("capacity_bytes", c_uint64),
                ("typed", c_int), ("wrong_type", c_int), ("watermark", c_uint64),
                ("versions", POINTER(c_uint64)), ("version_count", c_size_t),
                ("failed_condition", c_size_t), ("outcome", c_int),
                ("reads", c_void_p), ("read_count", c_size_t)]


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
version = _function(_brief, "whale_version", c_char_p)
descriptor = _function(_brief, "whale_descriptor", c_int, c_void_p)
prepare_wait = _function(_waits, "whale_prepare_wait", c_int64, c_void_p)


def function_that_waits(name: str, result: Any, *arguments: Any) -> Any:
    """Raises AttributeError if the library is too old to have it."""
    return _function(_waits, name, result, *arguments)


# Functions that an older library does not have: the library to call them by,
# the type of the result, then those of the arguments.
_LATER = {
    "write": (_waits, c_int, c_void_p, POINTER(Mutation),
              POINTER(POINTER(Result))),
    "start_write": (_brief, c_int, c_void_p, POINTER(Mutation), c_void_p,
                    c_void_p),
    "details_of": (_brief, POINTER(Details), POINTER(Result)),
    "commit": (_waits, c_int, c_void_p, POINTER(Batch), POINTER(POINTER(Result))),
    "start_commit": (_brief, c_int, c_void_p, POINTER(Batch), c_void_p, c_void_p),
    "same_group": (_waits, c_int, c_void_p, c_char_p, c_size_t, c_char_p, c_size_t),
    "wait_changes": (_waits, c_int, c_void_p, c_uint32, c_uint64, c_uint32,
                     c_uint32, POINTER(POINTER(Changes))),
    "wait_changes_within": (_waits, c_int, c_void_p, c_uint32, c_uint64, c_uint32,
                            c_uint32, c_int64, POINTER(POINTER(Changes))),
    "free_changes": (_brief, None, POINTER(Changes)),
    "cluster": (_waits, POINTER(ClusterInfo), c_void_p),
    "failure_outcome": (_brief, c_int),
    "shutdown": (_waits, c_int, c_void_p),
    "cancel": (_waits, None, c_void_p, c_void_p),
    "watch_open": (_waits, c_int, c_void_p, c_char_p, c_size_t, c_uint32,
                   POINTER(c_void_p)),
    "watch_next": (_waits, c_int, c_void_p, c_uint32, POINTER(POINTER(Changes))),
    "watch_close": (_brief, None, c_void_p),
    "start_watch": (_brief, c_int, c_void_p, c_char_p, c_size_t, c_uint32,
                    POINTER(c_void_p), c_void_p, c_void_p),
    "start_watch_wait": (_brief, c_int, c_void_p, c_uint32, c_void_p, c_void_p),
    "watch_resume": (_waits, c_int, c_void_p, c_char_p, c_size_t, c_uint32, c_char_p,
                     POINTER(c_void_p)),
    "watch_position": (_brief, c_int, c_void_p, c_size_t, POINTER(c_char_p)),
    "lock_open": (_brief, c_int, c_void_p, c_char_p, c_size_t, c_int64, c_uint32,
                  POINTER(c_void_p)),
    "lock_close": (_brief, None, c_void_p),
    "lock_acquire": (_waits, c_int, c_void_p, c_int64),
    "lock_hold": (_waits, c_int, c_void_p, c_int64),
    "lock_release": (_waits, c_int, c_void_p),
    "lock_remaining_ms": (_brief, c_int64, c_void_p),
    "lock_token": (_brief, c_uint64, c_void_p),
    "start_lock_acquire": (_brief, c_int, c_void_p, c_int64, c_void_p, c_void_p),
    "start_lock_hold": (_brief, c_int, c_void_p, c_int64, c_void_p, c_void_p),
    "start_lock_release": (_brief, c_int, c_void_p, c_void_p, c_void_p),
}


@functools.lru_cache(maxsize=None)
def later(name: str) -> Any:
    """Looked up at the first use, so the rest works with an older library."""
    signature: Any = _LATER[name]
    try:
        return _function(signature[0], "whale_" + name, *signature[1:])
    except AttributeError:
        raise Unimplemented(f"this version of libwhale.so.0 has no whale_{name}"
                            "(); update libwhale") from None


def details_of(result: Result) -> Any:
    return later("details_of")(result).contents


# Servers give an older library no typed values.
KNOWS_TYPES = hasattr(_brief, "whale_details_of")
CAN_SHARE = hasattr(_brief, "whale_shutdown")
CAN_CANCEL = hasattr(_brief, "whale_cancel")
KNOWS_OUTCOMES = hasattr(_brief, "whale_failure_outcome")
