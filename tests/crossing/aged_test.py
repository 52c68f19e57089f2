#!/usr/bin/env python3
"""Watches, locks, scans, transactions, backups and volumes on a cluster that grows old.

  aged_test.py WHALE

With WHALE_FULL_TESTS=1 it has more replicas, larger pools and smaller values.
`whale_sim --aged` does the same deterministically, without backups.
"""
import random
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(1, str(Path(__file__).resolve().parents[1]))

from application_rows import Lock, Scan  # noqa: E402
from crossing_test import stop  # noqa: E402
from judge import now, number_in  # noqa: E402
from rows import PREFIX, TIMEOUT_SECONDS, Count, Get, Put, Transaction  # noqa: E402
from stage import Stage  # noqa: E402
from support.aged import SEGMENT_BYTES, AgedCluster  # noqa: E402
from support.cluster import (  # noqa: E402
    COORDINATOR, LONG_LEASE, Cluster, import_sdk, reserve_ports, sample_or_full, wait_for)
from volume_rows import NAME, Volume, check_image  # noqa: E402

ROWS = (Put, Transaction, Volume, Get, Count, Scan, Lock, Lock)
SIZE = sample_or_full(dict(replicas=2, pool_mib=400, value_bytes=128_000),
                      dict(replicas=3, pool_mib=1024, value_bytes=8000))
SERVICES = [b"service/%d" % i for i in range(8)]  # some in each shard


class Watches:
    """A watch, a stored position and a mirror, which all lag by a segment of writes."""

    def __init__(self, client):
        self.client, self.round = client, 0
        self.watch = client.watch("service/")
        self.start_mirror()
        self.write()

    def start_mirror(self):
        self.mirror, self.mirrored = self.client.watch("service/", with_expiry=True), {}

    def write(self):
        self.round += 1
        self.written = {key: b"%d" % self.round for key in SERVICES}
        self.client.put(b"service/dead", b"", ttl=0.001)
        for key, value in self.written.items():
            self.client.put(key, value)

    def read_round(self, watch):
        changes = [watch.next(TIMEOUT_SECONDS) for _ in range(len(SERVICES) + 1)]
        assert {c.key: c.value for c in changes} == {**self.written, b"service/dead": b""}, changes

    def catch_up(self):
        if self.round % 8 < 2:
            self.watch = self.client.watch("service/", position=self.watch.position)
        self.read_round(self.watch)
        while self.mirrored != self.written:
            change = self.mirror.next(TIMEOUT_SECONDS)
            assert not change.expired or change.key not in SERVICES, change
            if change.value is None:
                self.mirrored.pop(change.key, None)
            else:
                self.mirrored[change.key] = change.value

    def after_segment(self):
        # The second round is at the end of each log, and so are the watches after it.
        for _ in range(2):
            self.catch_up()
            self.write()


def check_restore(aged, stage, backups, begin, end):
    cluster, row = aged.cluster, stage.rows[0]
    row.name = "the restore"
    with Cluster(cluster.whale, cluster.directory / "restored", cluster.port + 32) as target:
        target.coordinator_flags += ["--replicas", "1"]
        target.server_flags = cluster.server_flags
        target.start(COORDINATOR, 1)
        target.wait_until_served_by(1)
        target.tool("restore", backups, "--allow-lower-versions")
        with stage.sdk.connect(target.address, timeout=TIMEOUT_SECONDS) as client:
            aged.check_values(client)
            row.check_all({key: number_in(client.get(key)) for key in stage.judge.keys(PREFIX)},
                          begin, end)
        target.tool("volume", "export", NAME, target.directory / "image")
        check_image(row, (target.directory / "image").read_bytes(), begin, end)


def run(aged, stage):
    cluster, watches = aged.cluster, Watches(aged.client)
    aged.after_segment = watches.after_segment
    aged.age()
    wait_for("two segments of history", lambda: min(
        aged.samples("whale_shard_history_bytes")) >= 2 * SEGMENT_BYTES)
    watches.start_mirror()
    backups = cluster.directory / "backups"
    # A full backup, one whose changes were cleaned, and one from the history.
    for pools in (0, 0.2, 0.02):
        aged.overwrite(pools)
        stage.let_rows_work()
        begin = now()
        cluster.tool("backup", backups)
    end = now()
    watches.catch_up()
    stop(stage, stage.rows)
    aged.client.close()
    cluster.kill(COORDINATOR, *aged.servers)
    for server in aged.servers:
        cluster.wipe(server)
    check_restore(aged, stage, backups, begin, end)
    assert not stage.judge.problems, stage.judge.problems[0]


def main():
    whale = sys.argv[1]
    sdk = import_sdk(whale)
    with tempfile.TemporaryDirectory(prefix="whale-aged.") as directory, \
            Cluster(whale, Path(directory), reserve_ports()) as cluster:
        stage = Stage(cluster, sdk, random.Random(1))
        cluster.coordinator_flags = ["--shards", "1", "--key-tags", "--lease", LONG_LEASE]
        aged = AgedCluster(cluster, sdk, **SIZE)
        try:
            for row in ROWS:
                stage.rows.append(row(stage))
                stage.rows[-1].start()
            run(aged, stage)
        finally:
            for row in stage.rows:
                row.stopping.set()
    print(", ".join(f"{type(row).__name__} {row.successes}" for row in stage.rows))


if __name__ == "__main__":
    main()
