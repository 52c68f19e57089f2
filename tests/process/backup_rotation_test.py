#!/usr/bin/python3
"""Backups start new series, and pruning keeps a good backup of each cluster.

  backup_rotation_test.py WHALE
"""
import json
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.backups import store_manifest  # noqa: E402
from support.cluster import COORDINATOR, Cluster, reserve_ports  # noqa: E402

ALWAYS, NEVER = "1ns", "8760000h"


def corrupt(series):
    file = series / "000001/shard-0"
    file.write_bytes(file.read_bytes()[:-1] + b"?")


def make_partial(series):
    path = series / "000001/manifest.json"
    manifest = json.loads(path.read_text())
    manifest["backup"]["shards"][0]["skipped"] = True
    store_manifest(path, manifest)


def main(cluster, backups):
    def start():
        cluster.start(COORDINATOR, 1)
        cluster.wait_until_served_by(1)

    def back_up(value, period, keep=0):
        cluster.tool("put", "key", value)
        result = cluster.tool("backup", backups, "--json", "--full-every", period,
                              "--keep-full", keep)
        return Path(json.loads(result.stdout)["directory"])

    def restored(path):
        cluster.tool("put", "key", "none")
        cluster.tool("restore", path, "--overwrite", "--allow-lower-versions")
        return cluster.tool("get", "key").stdout.decode().strip()

    def expect(*series):
        assert sorted(backups.glob("full-*")) == list(series), sorted(backups.iterdir())

    cluster.coordinator_flags += ["--replicas", "1"]
    start()
    assert b"give both" in cluster.tool("backup", backups, "--keep-full", 1, code=2).stderr
    assert back_up("unrotated", "0") == backups
    (backups / "notes").mkdir()
    first = back_up("a", NEVER)
    assert back_up("b", NEVER) == first and (first / "000002").exists()
    good, partial, broken = (back_up(value, ALWAYS) for value in "cde")
    expect(first, good, partial, broken)

    cluster.kill(COORDINATOR, 1)
    for member in COORDINATOR, 1:
        cluster.wipe(member)
    start()
    # The newest comes last, because no other one closes the break.
    assert [restored(path) for path in (first, f"{backups}/.", backups)] == ["b", "unrotated", "e"]
    make_partial(partial)
    assert b"partial" in cluster.tool("backup", partial, "--list").stdout
    corrupt(broken)
    assert broken.name.encode() in cluster.tool(
        "restore", backups, "--overwrite", "--allow-lower-versions", code=2).stderr

    # None of the first cluster's backups is good, so all of them stay.
    intact = {file: file.read_bytes() for file in backups.glob("full-*/000001/shard-0")}
    corrupt(first)
    corrupt(good)
    second = back_up("f", NEVER, keep=1)
    expect(first, good, partial, broken, second)
    for file, data in intact.items():
        file.write_bytes(data)

    (backups / "pruned-series/000001").mkdir(parents=True)  # as after a crash
    third = back_up("g", ALWAYS, keep=2)
    expect(good, second, third)
    (third / "000001/manifest.json").write_text("{")
    expect(good, back_up("h", NEVER, keep=1))
    assert [restored(path) for path in (backups, good, f"{backups}/.")] == ["h", "c", "unrotated"]
    assert (backups / "notes").exists() and not (backups / "pruned-series").exists()


with tempfile.TemporaryDirectory() as work:
    with Cluster(sys.argv[1], Path(work), reserve_ports()) as running:
        main(running, Path(work) / "backups")
