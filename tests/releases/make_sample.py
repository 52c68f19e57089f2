#!/usr/bin/python3
"""Lets a release write a sample with failovers and a crash in its history.

  make_sample.py WHALE NAME [--majority]

Writes samples/NAME.tar.xz. It contains the directory NAME of the cluster, and
NAME.jsonl with the writes that the cluster acknowledged. A release that has
`whale backup` also cleans its log, and leaves three backups in NAME-backup.
The keys of backup N are in NAME-backup-N.jsonl.

Server 1 is killed under load and returns. Then server 2 is killed and stays
away, so its pool is stale. After more writes, all processes are killed.

With --majority, the cluster has the policy `--syncs majority`, and server 2
returns, too. Its disk then stalls during the last writes, and all hosts lose
power. So server 2 is a member whose pool lacks acknowledged writes.

From cluster version 21 on, the log also has a batch with more entries than
version 20 allows. make_store_sample.py writes a sample of what only the
configuration store remembers.
"""
import base64
import json
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from pack import pack

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import SERVERS, Cluster, reserve_ports, run  # noqa: E402
from support.disks import VolatileDisk  # noqa: E402

TTL_MS = 5 * 365 * 86_400_000
# Small values go to all replicas at once, large ones along the chain.
VALUE_BYTES = (0, 1, 40, 700, 5000, 70_000)
LARGE_BYTES = 3_000_000
BATCH_KEYS = 4097


def line(key: bytes, value: bytes, ttl_ms: int = 0) -> bytes:
    record: dict[str, object] = {
        "key_base64": base64.b64encode(key).decode(),
        "value_base64": base64.b64encode(value).decode()}
    if ttl_ms:
        record["ttl_ms"] = ttl_ms
    return json.dumps(record).encode() + b"\n"


class Writer:
    """Writes to the cluster, and keeps what it has acknowledged."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.lines: dict[bytes, bytes] = {}

    def put(self, records: dict[bytes, bytes], ttl_ms: int = 0) -> None:
        lines = {k: line(k, v, ttl_ms) for k, v in records.items()}
        self.cluster.tool("load", "--format", "json", "-",
                          stdin=b"".join(lines.values()))
        self.lines.update(lines)

    def round(self, number: int) -> None:
        """Adds keys, and overwrites and deletes some of earlier rounds."""
        self.put({b"key%d" % i: (b"%d:%d " % (number, i) * 14_000)
                  [:VALUE_BYTES[(i + number) % len(VALUE_BYTES)]]
                  for i in range(30 * number, 30 * number + 60)})
        self.put({b"\xff\x00\t\n%d" % number: bytes(range(256))})
        for i in range(30 * number, 30 * number + 5):
            self.cluster.tool("delete", f"key{i}")
            del self.lines[b"key%d" % i]

    def put_batch(self) -> None:
        """A gateway refuses an MSET that it cannot write as one batch."""
        records = {b"batch%d" % i: b"%d" % i for i in range(BATCH_KEYS)}
        port = self.cluster.port + 1
        gateway = self.cluster.start_gateway(port, "--timeout", "60s")
        reply = run("redis-cli", "-p", port, "mset",
                    *(word.decode() for pair in records.items() for word in pair)).stdout
        if reply != b"OK\n":
            raise RuntimeError(f"the MSET failed: {reply!r}")
        gateway.terminate()
        gateway.wait()
        self.lines.update({key: line(key, value) for key, value in records.items()})

    def save(self, path: Path) -> None:
        path.write_bytes(b"".join(self.lines.values()))


def kill_under_load(cluster: Cluster, writer: Writer, server: int) -> None:
    keys = [b"busy%d" % i for i in range(50)]
    with subprocess.Popen(
            [cluster.whale, "load", "--cluster", cluster.address, "--timeout",
             "60s", "--quiet", f"--in-flight={len(keys)}", "-"], stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL) as load:
        assert load.stdin is not None
        for turn in range(40):
            if turn == 20:
                cluster.stop(server, how=signal.SIGKILL)
            load.stdin.writelines(k + b"\t" + b"x" * 6000 + b"\n" for k in keys)
    if load.returncode != 0:
        raise RuntimeError("the load failed")
    writer.put({key: b"after server %d" % server for key in keys})


def lose_power_while_disk_lags(cluster: Cluster, writer: Writer,
                               disks: dict[int, VolatileDisk]) -> None:
    cluster.start(2)
    cluster.wait_until_served_by(*SERVERS)
    disks[2].stall()
    writer.round(4)
    cluster.children.close()
    cluster.processes.clear()
    for disk in disks.values():
        disk.lose_power(lambda _: True)


def write_history(whale: str, work: Path, name: str, majority: bool) -> None:
    has_backups = b"backup" in run(whale, "--help").stdout
    with Cluster(whale, work / name, reserve_ports(),
                 shards=1 if has_backups else 2) as cluster:
        cluster.lease = None  # as the release ships it
        writer = Writer(cluster)

        def back_up(number: int) -> None:
            if has_backups:
                cluster.tool("backup", work / f"{name}-backup")
                writer.save(work / f"{name}-backup-{number}.jsonl")

        if has_backups:
            cluster.server_flags += ["--domain", "disk"]
        disks = {server: VolatileDisk(work / name / f"server-{server}" / "pool")
                 for server in SERVERS if majority}
        if majority:
            cluster.coordinator_flags += ["--syncs", "majority"]
            cluster.disks = dict(disks)
        cluster.start()
        cluster.wait_until_served_by(1, 2, 3)
        writer.round(0)
        if has_backups:
            writer.put({b"with a ttl": b"five years"}, TTL_MS)
        back_up(1)
        kill_under_load(cluster, writer, 1)
        writer.round(1)
        back_up(2)
        cluster.start(1)
        cluster.wait_until_served_by(1, 2, 3)
        # With cleaning, more than the pool holds.
        for turn in range(30 if has_backups else 4):
            writer.put({b"large": bytes([65 + turn]) * LARGE_BYTES})
        writer.round(2)
        if cluster.status().get("cluster_version", 0) >= 21:
            writer.put_batch()
        back_up(3)
        kill_under_load(cluster, writer, 2)
        cluster.wait_until_served_by(1, 3)
        writer.round(3)
        if majority:
            lose_power_while_disk_lags(cluster, writer, disks)
        writer.save(work / f"{name}.jsonl")
    shutil.rmtree(work / name / "log")
    for sockets in (work / name).glob("*/run"):
        shutil.rmtree(sockets)


def main(whale: str, name: str, majority: bool) -> None:
    with tempfile.TemporaryDirectory() as directory:
        work = Path(directory)
        write_history(whale, work, name, majority)
        pack(work, name)


if __name__ == "__main__":
    if len(sys.argv) < 3 or sys.argv[3:] not in ([], ["--majority"]):
        sys.exit(__doc__)
    main(sys.argv[1], sys.argv[2], majority=len(sys.argv) == 4)
