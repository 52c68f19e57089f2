"""3 hosts with 24 workers

Each worker holds one shard. At full size, the pools take 5 GiB of the directory.
"""
import contextlib
import os
import re
import socket
import time
from pathlib import Path

from support.cluster import DEADLINE_SECONDS, SERVERS, Cluster, children_of, wait_for

KEYS_PER_SHARD = 40
# Four to each of the two other hosts, and up to two to the coordinator.
MAX_CONNECTIONS = 10


def tcp_connections(pids: list[int]) -> list[int]:
    """For each process, as the kernel counts them."""
    rows = [line.split() for table in Path("/proc/net").glob("tcp*")
            for line in table.read_text().splitlines()[1:]]
    established = {f"socket:[{row[9]}]" for row in rows if row[3] == "01"}
    counts = [0] * len(pids)
    for i, pid in enumerate(pids):
        for descriptor in Path(f"/proc/{pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                counts[i] += os.readlink(descriptor) in established
    return counts


def is_healthy(cluster: Cluster) -> bool:
    assert all(process.poll() is None for process in cluster.processes.values())
    status = cluster.status()
    return bool(status.get("shards") and status["all_active"] and not status.get("not_whole"))


def use_all_shards(cluster: Cluster, shards: int) -> None:
    keys = [f"key{i}" for i in range(KEYS_PER_SHARD * shards)]
    cluster.tool("load", "-", "--format", "tsv",
                 stdin="".join(f"{key}\t1\n" for key in keys).encode())
    assert sorted(cluster.tool("list").stdout.decode().split()) == sorted(keys)
    cluster.start_gateway(cluster.port + 1, "--timeout", "60s")
    with socket.create_connection(("127.0.0.1", cluster.port + 1), DEADLINE_SECONDS) as gateway:
        gateway.sendall("".join(f"INCR {key}\r\n" for key in keys).encode())
        with gateway.makefile("rb") as replies:
            assert {replies.readline() for _ in keys} == {b":2\r\n"}


def measure(whale: str, directory: Path, port: int, fraction: float) -> dict[str, float]:
    """3 hosts with 24 workers"""
    workers = max(2, round(24 * fraction))
    with Cluster(whale, directory, port, shards=workers) as cluster:
        cluster.server_flags = ["--shards", str(workers), "--workers", str(workers),
                                "--pool-bytes", "72MiB"]
        cluster.use_tcp()
        cluster.use_own_kernels()
        began = time.monotonic()
        cluster.start()
        wait_for("all shards", lambda: is_healthy(cluster))
        seconds = time.monotonic() - began
        counts = tcp_connections([worker for host in SERVERS
                                  for worker in children_of(cluster.processes[host].pid)])
        assert len(counts) == len(SERVERS) * workers, counts
        assert 0 < max(counts) <= MAX_CONNECTIONS, f"the workers' connections: {counts}"
        use_all_shards(cluster, workers)
        peers = re.findall(r"^whale_peers\S* (\d+)", cluster.metrics(1), re.MULTILINE)
        return {"servers": len(counts), "seconds until all shards serve": seconds,
                "connections of a worker": max(counts), "peers of a worker": max(map(int, peers))}
