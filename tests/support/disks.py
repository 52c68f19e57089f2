"""Imitated disks: the one way to delay a program's syncs, and to cut its power. Needs no root."""
import ctypes
import mmap
import struct
import time
from pathlib import Path
from typing import Callable, Iterator

from support.native import SharedMemory, compiled

SECTOR_BYTES = 512
MAX_UNDO_BYTES = 256 << 20
UNDO_HEAD = struct.Struct("qq")
FOR_EVER_SECONDS = 1e6


class State(ctypes.Structure):
    """As `Disk` of disk.h. A change takes effect at once."""
    _fields_ = [(name, ctypes.c_int64) for name in (
        "sync_us",  # the delay of each sync
        "bytes_per_second",  # a VolatileDisk's sync also waits for its bytes; 0: it does not
        "stalled_until_us",
        "error",  # the errno of each sync
        "syncs_device",  # after the delay, the real sync follows
        "ignores_syncs",  # a VolatileDisk reports success, but keeps nothing
        "syncs",  # that have begun
        "undo_bytes")]


class Disk:
    """The syncs of all programs whose command begins with `prefix()`. `state` sets fields."""

    def __init__(self, **state: int) -> None:
        self._memory = SharedMemory(ctypes.sizeof(State) + MAX_UNDO_BYTES)
        self.state = State.from_buffer(self._memory.bytes)
        for name, value in state.items():
            assert hasattr(State, name), name
            setattr(self.state, name, value)

    def prefix(self) -> list[str]:
        return [compiled("slow_syncs"), self._memory.path]

    def stall(self, seconds: float = FOR_EVER_SECONDS) -> None:
        """No sync ends during this time, not even one that has begun."""
        self.state.stalled_until_us = round(1e6 * (time.monotonic() + seconds))

    def resume(self) -> None:
        self.stall(0)


class VolatileDisk(Disk):
    """Writes to one file are safe only after a sync. Other files and directories lose nothing."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.file = file
        self.other_preloads: list[str] = []  # libraries that its programs load as well

    def prefix(self) -> list[str]:
        library = compiled("volatile_cache", "-shared", "-fPIC", "-ldl")
        return [*super().prefix(), "env", f"LD_PRELOAD={':'.join([library, *self.other_preloads])}",
                f"DISK_MEMORY={self._memory.path}", f"DISK_FILE={self.file}"]

    def has_unsynced(self, text: bytes) -> bool:
        """The disk must be stalled, or its program have ended."""
        with self._image() as image:
            return any(text in image[offset:offset + len(old)] for offset, old in self._writes())

    def lose_power(self, is_lost: Callable[[bytes], bool]) -> int:
        """Undoes the unsynced writes of those sectors whose new bytes `is_lost` chooses, and
        returns their number. The program must have ended. The disk is then healthy and fast."""
        lost = 0
        with self._image() as image:
            for offset, old in reversed(list(self._writes())):
                for at in range(0, len(old), SECTOR_BYTES):
                    sector = old[at:at + SECTOR_BYTES]
                    place = slice(offset + at, offset + at + len(sector))
                    if image[place] != sector and is_lost(image[place]):
                        image[place] = sector
                        lost += 1
        self._memory.bytes[:ctypes.sizeof(State)] = bytes(State())
        return lost

    def _image(self) -> mmap.mmap:
        with self.file.open("r+b") as file:
            return mmap.mmap(file.fileno(), 0)

    def _writes(self) -> Iterator[tuple[int, bytes]]:
        """Yields the offset and the replaced bytes of each unsynced write, the oldest first."""
        at = ctypes.sizeof(State)
        while at < ctypes.sizeof(State) + self.state.undo_bytes:
            offset, length = UNDO_HEAD.unpack_from(self._memory.bytes, at)
            at += UNDO_HEAD.size + length
            yield offset, self._memory.bytes[at - length:at]
