#!/usr/bin/python3 -B
"""Measures what idle clients cost the coordinator, and a failover beside them.

  bench/idle_clients.py WHALE [--tls] [--processes 100] [--clients 40] [--seconds 30]
                        [--failovers 9]

The cluster has three servers over TCP on this machine. The clients use the C library of
WHALE's build, and make one get each. One further client puts without a pause, and its longest
put is reported for each SIGKILL of the primary. The traffic is the payload of the
coordinator's TCP connections in both directions, as `ss` counts it.
"""
import argparse
import re
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from support.cluster import (  # noqa: E402
    COORDINATOR, ROOT, SERVERS, Cluster, import_sdk, reserve_ports, run)

IDLER = """
import ctypes, sys
library = ctypes.CDLL(sys.argv[1])
words = [*map(str.encode, sys.argv[3:]), None]
for _ in range(int(sys.argv[2])):
    client = ctypes.c_void_p()
    assert library.whale_connect((ctypes.c_char_p * len(words))(*words), ctypes.byref(client)) == 0
    result = ctypes.c_void_p()
    assert library.whale_get(client, b"key", ctypes.c_size_t(3), ctypes.byref(result)) == 0
print("ready", flush=True)
sys.stdin.read()
"""


def usage(cluster: Cluster) -> tuple[float, dict[str, int]]:
    """Returns the coordinator's CPU time in seconds, and the bytes of each connection."""
    tasks = Path(f"/proc/{cluster.processes[COORDINATOR].pid}/task")
    cpu_ns = sum(int(path.read_text().split()[0]) for path in tasks.glob("*/schedstat"))
    sockets = subprocess.check_output(["ss", "-tniHO", f"sport = :{cluster.port}"], text=True)
    return cpu_ns / 1e9, {
        line.split()[4]: sum(map(int, re.findall(r"bytes_(?:sent|received):(\d+)", line)))
        for line in sockets.splitlines()}


def report_rest(title: str, cluster: Cluster, seconds: float) -> None:
    cpu, before = usage(cluster)
    time.sleep(seconds)
    later_cpu, after = usage(cluster)
    # A connection that is being closed shows no counts.
    traffic = sum(max(count - before.get(peer, 0), 0) for peer, count in after.items())
    print(f"{title}: {100 * (later_cpu - cpu) / seconds:.2f} % of a core, "
          f"{traffic / seconds / 1000:.1f} kB/s, {len(before)} to {len(after)} connections",
          flush=True)


def failover_ms(cluster: Cluster, client: Any) -> float:
    """Kills the primary, returns the longest put, and restores the cluster."""
    primary = cluster.status()["shards"][0]["replicas"][0]["server"]
    killer = threading.Timer(0.2, cluster.kill, [primary])
    killer.start()
    longest, end = 0.0, time.monotonic() + 1.5
    while (begin := time.monotonic()) < end:
        client.put("key", "value")
        longest = max(longest, time.monotonic() - begin)
    killer.join()
    cluster.start(primary)
    cluster.wait_until_served_by(*SERVERS)
    time.sleep(2)  # every process watches the map again
    return 1000 * longest


def start(cluster: Cluster, uses_tls: bool) -> dict[str, str]:
    """Returns the options of a client."""
    options = {"cluster": cluster.address, "timeout": "60s", "buffer-bytes": "4194304"}
    cluster.lease = None
    cluster.use_tcp()
    cluster.use_own_kernels()
    if uses_tls:
        access = cluster.directory / "access"
        run(ROOT / "deploy/make_access.sh", access, "localhost")
        cluster.use_tls(access)
        options |= {f"tls-{name}": f"{access}/{name}.pem" for name in ("ca", "cert", "key")}
        options["token"] = (access / "read-write.token").read_text()
    cluster.start()
    cluster.wait_until_served_by(*SERVERS)
    cluster.tool("put", "key", "value")
    return options


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("whale", type=Path)
    parser.add_argument("--tls", action="store_true")
    for name, default in ("processes", 100), ("clients", 40), ("seconds", 30), ("failovers", 9):
        parser.add_argument(f"--{name}", type=int, default=default)
    flags = parser.parse_args()
    whale = flags.whale.resolve()
    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory, Cluster(
            str(whale), Path(directory), reserve_ports()) as cluster:
        options = start(cluster, flags.tls)
        report_rest("without clients", cluster, 5)
        for number in range(flags.processes):
            idler = cluster.children.launch(
                f"idler-{number}", sys.executable, "-S", "-c", IDLER,
                whale.parents[1] / "client/c/libwhale.so.0", flags.clients,
                *(word for option in options.items() for word in option), piped=True)
            if idler.stdout is None or idler.stdout.readline() != b"ready\n":
                sys.exit(cluster.log(f"idler-{number}"))
        time.sleep(2)
        report_rest(f"{flags.processes * flags.clients} idle clients", cluster, flags.seconds)
        with import_sdk(str(whale)).connect_with(options) as client:
            pauses = sorted(failover_ms(cluster, client) for _ in range(flags.failovers))
        print(f"failover: median {statistics.median(pauses):.0f} ms of",
              *(f"{pause:.0f}" for pause in pauses))


if __name__ == "__main__":
    main()
