"""Turns a crash into an ImportError if grpcio brings a second shared gRPC.

Two versions of libgrpc.so use each other's singletons. libwhale refuses to
come second (client/c/loader.cc), but cannot see what is loaded after it. The
wheel's private gRPC needs no guard, nor does a grpcio with a static one.
"""
import importlib.machinery
import re
import sys
from typing import Optional, Sequence


def _read(path: str) -> bytes:
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError:
        return b""


class _Guard:
    """A finder that leaves every import to the others, or raises."""

    @staticmethod
    def find_spec(name: str, path: Optional[Sequence[str]],
                  target: object = None) -> None:
        if name != "grpc._cython.cygrpc":
            return
        loaded = _read("/proc/self/maps")
        spec = importlib.machinery.PathFinder.find_spec(name, path)
        if b"/whale/client.so" not in loaded or not spec or not spec.origin:
            return
        needed = re.search(rb"libgrpc\.so\.\d+(?=\0)", _read(spec.origin))
        if needed and needed[0] not in loaded:
            raise ImportError(
                f"this grpcio needs {needed[0].decode()}, which would crash "
                "beside the gRPC that libwhale has loaded; use Whale's Python "
                "wheel, which has a private gRPC", name=name)


def guard_imports() -> None:
    sys.meta_path.insert(0, _Guard())
