"""The base of Python tests whose first argument is the program `whale`.

Importing this module takes that argument, and reserves 64 ports from PORT on.
"""
import os
import sys
import tempfile
import unittest
from functools import cached_property
from pathlib import Path
from typing import Optional

from support.cluster import SERVERS, Cluster, reserve_ports
from support.pools import POOL_DIRECTORY
from support.processes import Processes


def next_program() -> str:
    """Takes the next argument, and leaves the others to unittest."""
    if len(sys.argv) < 2 or not os.path.exists(sys.argv[1]):
        sys.exit(f"{sys.modules['__main__'].__doc__}\nAn argument is missing, or names no file.")
    return os.path.abspath(sys.argv.pop(1))


WHALE = next_program()
PORT = reserve_ports()


class TestCase(unittest.TestCase):
    """Each test has its own directory and processes, which end with it."""

    in_memory = False  # true puts the directory into /dev/shm, if that is large enough

    @cached_property
    def directory(self) -> Path:
        return Path(self.enterContext(tempfile.TemporaryDirectory(
            prefix="whale-test.", dir=POOL_DIRECTORY if self.in_memory else None)))

    @cached_property
    def children(self) -> Processes:
        """For programs that belong to no cluster."""
        return self.enterContext(Processes(self.directory))

    def new_cluster(self, name: str = "", port: Optional[int] = None, shards: int = 1) -> Cluster:
        """Not yet started, so that its flags can change. `name` is its subdirectory."""
        return self.enterContext(Cluster(WHALE, self.directory / name, port or PORT, shards))

    def serving_cluster(self, shards: int = 1) -> Cluster:
        cluster = self.new_cluster(shards=shards)
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        return cluster
