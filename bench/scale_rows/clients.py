"""4,000 SDK clients over TCP, and 1,000 with TLS; the primary is killed

64 clients connect at a time, and all write at once after the kill. The cluster has
the default lease. This file is also the program of the clients' processes.
"""
import json
import os
import re
import resource
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests"))
from support.cluster import (COORDINATOR, DEADLINE_SECONDS, ROOT, SERVERS,  # noqa: E402
                             Cluster, import_sdk, run)

PROCESSES = 8
CONNECTING_PER_PROCESS = 8


def run_clients(whale: str, count: int, options: dict[str, str]) -> None:
    """For each line of input, every client writes and reads a key. Then this
    prints how many calls have failed on the way."""
    os.nice(19)  # they stand for other machines, and must leave the CPU to the servers
    max_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    sdk = import_sdk(whale)
    clients: dict[int, Any] = {}
    connecting = threading.Semaphore(CONNECTING_PER_PROCESS)

    def serve(number: int, value: bytes) -> int:
        key = f"{os.getpid()}/{number}"
        deadline = time.monotonic() + DEADLINE_SECONDS
        failures = 0
        while True:
            try:
                if number not in clients:
                    with connecting:
                        clients[number] = sdk.connect(**options)
                clients[number].put(key, value)
                assert clients[number].get(key) == value
                return failures
            except (sdk.Unavailable, sdk.DeadlineExceeded):
                failures += 1
                if time.monotonic() > deadline:
                    raise

    with ThreadPoolExecutor(count) as threads:
        for line in sys.stdin.buffer:
            print(sum(threads.map(serve, range(count), [line] * count)), flush=True)


class CrowdedCluster(Cluster):
    lease = None

    def secure(self) -> dict[str, str]:
        """Returns the options for clients."""
        access = self.directory / "access"
        run(ROOT / "deploy/make_access.sh", access, "localhost")
        self.use_tls(access)
        return {"tls_ca": f"{access}/ca.pem", "tls_cert": f"{access}/cert.pem",
                "tls_key": f"{access}/key.pem",
                "token": (access / "read-write.token").read_text().strip()}

    def coordinator_cpu_seconds(self) -> float:
        stat = Path(f"/proc/{self.processes[COORDINATOR].pid}/stat").read_text()
        return sum(map(int, stat.rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")

    def changes(self) -> int:
        """Of the configuration, also abandoned ones."""
        return sum(map(int, re.findall(r"^whale_coordinator_changes_total\S* (\d+)",
                                       self.metrics(COORDINATOR), re.MULTILINE)))


def serve_all(crowd: list["subprocess.Popen[bytes]"], value: bytes) -> int:
    for process in crowd:
        assert process.stdin
        process.stdin.write(value + b"\n")
    replies = [process.stdout.readline() for process in crowd if process.stdout]
    assert all(replies), "not all clients were served"
    return sum(map(int, replies))


def fail_over(cluster: CrowdedCluster, serve: Callable[[bytes], int]) -> dict[str, float]:
    primary = cluster.status()["shards"][0]["replicas"][0]["server"]
    changes = cluster.changes()
    began = time.monotonic()
    failures = serve(b"before")
    connected = time.monotonic()
    assert cluster.changes() == changes, "connecting clients changed the configuration"
    cpu_seconds = cluster.coordinator_cpu_seconds()
    cluster.kill(primary)
    failures += serve(b"after")
    figures = {"seconds to connect": connected - began,
               "seconds until all are served again": time.monotonic() - connected,
               "coordinator's CPU seconds for that":
               cluster.coordinator_cpu_seconds() - cpu_seconds,
               "timeouts": failures}
    cluster.wait_until_served_by(*(server for server in SERVERS if server != primary))
    assert cluster.changes() == changes + 1, "the failover took more than one change"
    return figures


def measure_crowd(whale: str, directory: Path, port: int, count: int,
                  tls: bool) -> dict[str, float]:
    cluster = CrowdedCluster(whale, directory, port)
    with cluster:
        cluster.use_tcp()
        cluster.use_own_kernels()
        if not tls:  # as between hosts, where nobody asks the kernel who is calling
            cluster.coordinator_flags.append("--allow-plaintext")
        options = {"cluster": cluster.address, **(cluster.secure() if tls else {})}
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        crowd = [subprocess.Popen(
            [sys.executable, __file__, whale, str((count + i) // PROCESSES), json.dumps(options)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) for i in range(PROCESSES)]
        try:
            return {"clients": count, **fail_over(cluster, lambda value: serve_all(crowd, value))}
        finally:
            for process in crowd:
                process.kill()
                process.communicate()


def measure(whale: str, directory: Path, port: int, fraction: float) -> dict[str, float]:
    """4,000 SDK clients over TCP, and 1,000 with TLS; the primary is killed"""
    return {f"{kind}: {name}": value
            for kind, count in (("TCP", 4000), ("TLS", 1000))
            for name, value in measure_crowd(whale, directory / kind, port,
                                             round(count * fraction), kind == "TLS").items()}


if __name__ == "__main__":
    run_clients(sys.argv[1], int(sys.argv[2]), json.loads(sys.argv[3]))
