"""Where tests keep their pools."""
import unittest
from pathlib import Path

from support.processes import run

POOL_DIRECTORY = run(Path(__file__).with_name("pool_directory.sh")).stdout.decode().strip()
needs_pools_in_memory = unittest.skipUnless(POOL_DIRECTORY == "/dev/shm",
                                            "/dev/shm has less than 2 GiB")
