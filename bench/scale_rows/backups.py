"""200 incremental backups, each after 1,000 keys have expired.

The last must need at most twice the memory of the second.
"""
import json
import os
import socket
from pathlib import Path

from support.cluster import SERVERS, Cluster

KEYS = 1000


def write_expiring_keys(port: int, number: int) -> None:
    with socket.create_connection(("127.0.0.1", port), 60) as gateway, \
            gateway.makefile("rb") as replies:
        gateway.sendall(b"".join(b"set session:%d:%024d data px 1\r\n" % (number, i)
                                 for i in range(KEYS)))
        if errors := {replies.readline() for _ in range(KEYS)} - {b"+OK\r\n"}:
            raise RuntimeError(f"the gateway replied {errors}")


def back_up(cluster: Cluster, number: int) -> tuple[float, float]:
    """Returns the peak memory in MiB, and the CPU time in seconds."""
    name = f"backup-{number}"
    process = cluster.spawn(name, "backup", cluster.directory / "backups", "--quiet", "--json",
                            "--timeout", "60s")
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    output = cluster.log(name)
    # A backup that lists all keys forgets the history, which is what this row measures.
    if process.returncode != 0 or (
            number > 0 and json.loads(output[output.index("{"):])["listed_shards"]):
        raise RuntimeError(f"{name} has failed, or is not incremental: {output}")
    return usage.ru_maxrss / 1024, usage.ru_utime + usage.ru_stime


def measure(whale: str, directory: Path, port: int, fraction: float) -> dict[str, float]:
    with Cluster(whale, directory, port) as cluster:
        cluster.server_flags = ["--shards", "1", "--pool-bytes", "200MiB"]
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        cluster.start_gateway(port + 1, "--timeout", "60s")
        costs = []
        for number in range(round(200 * fraction)):
            write_expiring_keys(port + 1, number)
            costs.append(back_up(cluster, number))
    (second_mib, second_cpu), (last_mib, last_cpu) = costs[1], costs[-1]
    assert last_mib <= 2 * second_mib, f"{last_mib:.0f} MiB at last, {second_mib:.0f} MiB at first"
    return {"memory of the second, MiB": second_mib, "memory of the last, MiB": last_mib,
            "CPU time of the second, s": second_cpu, "CPU time of the last, s": last_cpu}
