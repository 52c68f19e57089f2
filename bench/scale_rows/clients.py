"""4,000 SDK clients over TCP, and 1,000 with TLS; the primary is killed

64 clients connect at a time, and all write at once after the kill. The cluster has
the default lease. This file is also the program of the clients' processes.
"""
import json
import os
import re
import resource
import secrets
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests"))
from support.cluster import (COORDINATOR, DEADLINE_SECONDS, SERVERS, Cluster,  # noqa: E402
                             import_sdk, run)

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
    access: tuple[str, ...] = ()

    def status(self) -> Any:
        result = self.tool("status", "--json", *self.access, code=None)
        return json.loads(result.stdout) if result.returncode == 0 else {}

    def use_tls(self) -> dict[str, str]:
        """Returns the options for clients."""
        ca, ca_key, cert, key = (str(self.directory / f"{name}.pem")
                                 for name in ("ca", "ca-key", "cert", "key"))
        new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 90"
        run(*new.split(), "-subj", "/CN=ca", "-keyout", ca_key, "-out", ca)
        run(*new.split(), "-subj", "/CN=whale", "-keyout", key, "-out", cert, "-CA", ca,
            "-CAkey", ca_key, "-addext", "subjectAltName=IP:127.0.0.1",
            "-addext", "basicConstraints=CA:FALSE")
        tokens = {role: secrets.token_hex(24) for role in ("server", "read-write")}
        listed = "".join(f"{role} {token}\n" for role, token in tokens.items())
        for name, text in {**tokens, "tokens": listed}.items():
            (self.directory / name).touch(0o600)
            (self.directory / name).write_text(text)
        files = ("--tls-ca", ca, "--tls-cert", cert, "--tls-key", key)
        self.coordinator_flags += [*files, "--tokens", f"{self.directory}/tokens"]
        self.server_flags += [*files, "--token-file", f"{self.directory}/server"]
        self.access = (*files, "--token-file", f"{self.directory}/read-write")
        return {"tls_ca": ca, "tls_cert": cert, "tls_key": key, "token": tokens["read-write"]}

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
        if not tls:  # as between hosts, where nobody asks the kernel who is calling
            cluster.coordinator_flags.append("--allow-plaintext")
        options = {"cluster": cluster.address, **(cluster.use_tls() if tls else {})}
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
