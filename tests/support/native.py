"""Compiles the C programs of this directory when they are needed, and shares memory with them."""
import functools
import mmap
import os
import shutil
import tempfile
import weakref
from pathlib import Path

from support.processes import Failure, run

HERE = Path(__file__).resolve().parent


def _path_of(file: int) -> str:
    return f"/proc/{os.getpid()}/fd/{file}"


@functools.cache
def compiled(name: str, *flags: str) -> str:
    """Returns the path of what NAME.c compiles to, which lasts as long as this process."""
    if not shutil.which("cc"):
        raise Failure("cc is missing: install the package gcc")
    # An open file without a name leaves nothing behind, even if this process is killed.
    with tempfile.TemporaryDirectory() as directory:
        output = Path(directory, name)
        run("cc", "-O1", "-I", HERE.parents[1], "-o", output, HERE / f"{name}.c", *flags)
        return _path_of(os.open(output, os.O_RDONLY))


class SharedMemory:
    """Zeros, which children can map by `path`. Only the pages that are used take memory."""

    def __init__(self, length_bytes: int) -> None:
        file = os.memfd_create("shared")
        weakref.finalize(self, os.close, file)
        os.ftruncate(file, length_bytes)
        self.bytes = mmap.mmap(file, length_bytes)
        self.path = _path_of(file)
