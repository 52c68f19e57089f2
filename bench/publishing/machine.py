"""The machine that measures: its name, and whether it has other work."""
import os
import re
import time
from pathlib import Path
from typing import Callable

from support.processes import Failure

MAX_BUSY_CORES = 0.25
# The kernel may still be writing the previous table's files.
MAX_SAMPLES = 20


def machine() -> str:
    models = re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    kernel = ".".join(re.findall(r"\d+", os.uname().release)[:2])
    return (f"{len(os.sched_getaffinity(0))} cores ({(models or [os.uname().machine])[0]}), "
            f"Linux {kernel}")


def _idle_seconds() -> float:
    ours = {f"cpu{core}" for core in os.sched_getaffinity(0)}
    lines = map(str.split, Path("/proc/stat").read_text().splitlines())
    return sum(int(line[4]) for line in lines if line[0] in ours) / os.sysconf("SC_CLK_TCK")


def busy_cores() -> float:
    """During the next second, of those that this process may use. Waiting for a disk counts."""
    before, began = _idle_seconds(), time.monotonic()
    time.sleep(1)
    idle = (_idle_seconds() - before) / (time.monotonic() - began)
    return max(0.0, len(os.sched_getaffinity(0)) - idle)


def wait_until_idle(sample: Callable[[], float]) -> float:
    """Returns the last sample of busy cores."""
    for _ in range(MAX_SAMPLES):
        if (busy := sample()) <= MAX_BUSY_CORES:
            return busy
    raise Failure(f"other work takes {busy:.1f} cores, which would distort the figures; stop it, "
                  "or choose idle cores with taskset")
