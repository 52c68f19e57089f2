"""Samples the heaps of a cluster's servers.

VmHWM cannot tell a heap's peak: it includes the pool, whose pages the kernel may reclaim.
"""
import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from .cluster import SERVERS, Cluster

PAUSE_SECONDS = 0.002


def heap_mib(cluster: Cluster, server: int) -> float:
    """Returns 0 while the server does not run."""
    try:
        status = Path(f"/proc/{cluster.processes[server].pid}/status").read_text()
    except (KeyError, FileNotFoundError, ProcessLookupError):
        return 0
    found = re.search(r"RssAnon:\s*(\d+)", status)
    return int(found[1]) / 1024 if found else 0


@contextmanager
def heap_peaks_mib(cluster: Cluster) -> Iterator[dict[int, float]]:
    """Yields each server's largest heap so far, across restarts."""
    peaks = {server: heap_mib(cluster, server) for server in SERVERS}
    stop = threading.Event()

    def sample() -> None:
        while not stop.wait(PAUSE_SECONDS):
            for server in SERVERS:
                peaks[server] = max(peaks[server], heap_mib(cluster, server))

    thread = threading.Thread(target=sample)
    thread.start()
    try:
        yield peaks
    finally:
        stop.set()
        thread.join()
    if not any(peaks.values()):
        raise RuntimeError("no server's heap was sampled: /proc/PID/status had no RssAnon")
