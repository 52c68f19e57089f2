"""20 million small keys, overwritten once; SIGKILL and restart.

The peak heap must be at most 1.25 times that of serving, plus 64 MiB. There is one server,
with its pool in memory. The pool has space for both versions of each key, so the restart
reads the longest log.
"""
import subprocess
import tempfile
import time
from pathlib import Path

from support.cluster import COORDINATOR, Cluster
from support.heap_peaks import heap_mib, heap_peaks_mib

BLOCK_KEYS = 10_000


def load(cluster: Cluster, blocks: int, value: bytes) -> None:
    block = b"".join(b"user:#%04d\t%s\n" % (i, value) for i in range(BLOCK_KEYS))
    with tempfile.NamedTemporaryFile(dir=cluster.directory) as file:
        file.writelines(block.replace(b"#", b"%04d" % i) for i in range(blocks))
        file.flush()
        subprocess.run([cluster.whale, "load", file.name, "--format", "tsv", "--quiet",
                        "--in-flight", "512", "--cluster", cluster.address, "--timeout", "60s"],
                       stdout=subprocess.DEVNULL, check=True)


def measure(whale: str, directory: Path, port: int, fraction: float) -> dict[str, float]:
    blocks = round(20_000_000 * fraction / BLOCK_KEYS)
    with tempfile.TemporaryDirectory(prefix=directory.name, dir="/dev/shm") as memory, \
            Cluster(whale, Path(memory), port) as cluster:
        cluster.coordinator_flags += ["--replicas", "1", "--mirrors", "0"]
        cluster.server_flags = ["--shards", "1", "--domain", "shm",
                                "--pool-bytes", f"{96 + 2 * blocks}MiB"]
        cluster.start(COORDINATOR, 1)
        cluster.wait_until_served_by(1)
        for value in b"old", b"new":
            load(cluster, blocks, value)
        serving = heap_mib(cluster, 1)

        cluster.kill(1)
        with heap_peaks_mib(cluster) as peaks:
            began = time.monotonic()
            cluster.start(1)
            last = cluster.tool("get", f"user:{blocks * BLOCK_KEYS - 1:08}").stdout.strip()
            seconds = time.monotonic() - began
    peak = peaks[1]
    assert last == b"new", f"the last key has the value {last!r}"
    assert peak <= 1.25 * serving + 64, f"{peak:.0f} MiB to restart, {serving:.0f} MiB to serve"
    return {"heap while serving, MiB": serving, "peak heap of the restart, MiB": peak,
            "until the first get, s": seconds}
