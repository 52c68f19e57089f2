#!/usr/bin/python3
"""A backup restores what the cluster had, also after a rollback.

  backup_history_test.py WHALE
"""
import json
import shutil
import struct
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.backups import crc32c, store_manifest  # noqa: E402
from support.cluster import Cluster, reserve_ports, run  # noqa: E402


def check(found, expected):
    if found != expected:
        raise AssertionError(f"{found!r} instead of {expected!r}")


def name_running_servers(manifest_path, cluster):
    """As if the rollback had brought back the servers' processes too."""
    manifest = json.loads(manifest_path.read_text())
    manifest["backup"]["shards"][0]["incarnations"] = [
        server["incarnation"] for server in cluster.status()["servers"]]
    store_manifest(manifest_path, manifest)


def expire_entries(backup):
    """As if the next backup's clock were far ahead of the cluster's."""
    data, at = bytearray((backup / "shard-0").read_bytes()), 0
    while at < len(data):
        struct.pack_into("<q", data, at + 16, 1)
        at += 24 + sum(struct.unpack_from("<IH", data, at))
    (backup / "shard-0").write_bytes(data)
    manifest = json.loads((backup / "manifest.json").read_text())
    manifest["backup"]["shards"][0]["crc32c"] = crc32c(data)
    store_manifest(backup / "manifest.json", manifest)


def main(whale, work):
    data, backups = work / "data", work / "backups"
    states = []

    def start():
        cluster.start()
        cluster.wait_until_served_by(1, 2, 3)

    def roll_back():
        cluster.stop_all()
        shutil.rmtree(data)
        run("cp", "-a", "--sparse=always", work / "snapshot", data)
        start()

    def keys():
        return sorted(cluster.tool("dump", "-").stdout.splitlines())

    def back_up(*writes, forked):
        for write in writes:
            cluster.tool("put", *write.split("="))
        result = cluster.tool("backup", "--json", backups, code=2 if forked else 0)
        summary = json.loads(result.stdout)
        check(summary["forked_shards"], forked)
        check(b"does not continue backup" in result.stderr, bool(forked))
        # Only the first backup and a fork copy the large value.
        check(summary["bytes"] > 50_000, bool(forked) or not states)
        states.append(keys())

    with Cluster(whale, data, reserve_ports()) as cluster:
        cluster.server_flags += ["--domain", "shm"]
        start()
        back_up("large=" + "v" * 50_000, forked=0)
        cluster.stop_all()
        run("cp", "-a", "--sparse=always", data, work / "snapshot")
        start()
        back_up("a=1", "z=9", forked=0)
        roll_back()
        # The same LSNs and the same last write, but another value before it.
        back_up("a=2", "z=9", forked=1)
        roll_back()
        name_running_servers(backups / "000003" / "manifest.json", cluster)
        back_up("a=2", "z=8", forked=1)
        back_up("b=3", forked=0)
        roll_back()
        back_up(forked=1)  # the log is shorter than the backup

        for number, state in enumerate(states, start=1):
            for key in cluster.tool("list").stdout.split():
                cluster.tool("delete", key.decode())
            cluster.tool("restore", backups, "--backup", number)
            check(keys(), state)

        # Keys that have expired only for the backup are no sign of a rollback.
        skewed = work / "skewed"
        for key in "large", "other":
            cluster.tool("put", key, "v", "--ttl", "24h")
        cluster.tool("backup", skewed)
        expire_entries(skewed / "000001")
        cluster.stop_all()
        start()
        check(json.loads(cluster.tool("backup", "--json", skewed).stdout)["forked_shards"], 0)
        restored = cluster.tool("restore", "--json", "--overwrite", skewed)
        check(json.loads(restored.stdout)["keys"], 2)

        with open(backups / "000006" / "shard-0", "r+b") as file:
            file.seek(1000)
            file.write(b"?")
        refusal = cluster.tool("backup", backups, code=2).stderr
        check(b"000006/shard-0 is damaged" in refusal, True)


with tempfile.TemporaryDirectory() as directory:
    main(sys.argv[1], Path(directory))
