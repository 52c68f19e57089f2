"""Compiles the C programs of this directory when they are needed, and shares memory with them."""
import atexit
import functools
import mmap
import os
import shutil
import tempfile
import weakref
from pathlib import Path

from support.processes import Failure, run

HERE = Path(__file__).resolve().parent


@functools.cache
def compiled(name: str, *flags: str) -> str:
    """Returns the path of what NAME.c compiles to, which lasts as long as this process."""
    if not shutil.which("cc"):
        raise Failure("cc is missing: install the package gcc")
    directory = tempfile.mkdtemp(prefix="whale-native.")
    atexit.register(shutil.rmtree, directory)
    run("cc", "-O1", "-I", HERE.parents[1], "-o", f"{directory}/{name}", HERE / f"{name}.c", *flags)
    return f"{directory}/{name}"


class SharedMemory:
    """Zeros, which children can map by `path`. Only the pages that are used take memory."""

    def __init__(self, length_bytes: int) -> None:
        file = os.memfd_create("shared")
        weakref.finalize(self, os.close, file)
        os.ftruncate(file, length_bytes)
        self.bytes = mmap.mmap(file, length_bytes)
        self.path = f"/proc/{os.getpid()}/fd/{file}"
