#!/usr/bin/python3
"""Lets a release write a sample of what only the configuration store remembers.

  make_store_sample.py WHALE NAME

Writes samples/NAME.tar.xz. It contains the directory NAME of the cluster, and
NAME.jsonl with the keys that the cluster serves. NAME.json has what a test
needs in order to repeat the last requests. The tokens are in NAME-access.

The cluster has accepted a loss of writes, and the pool of server 1 is kept
because it has them. One token was revoked. Another one came after the key
`password` was overwritten. Server 3 is in maintenance, and is to be replaced by
a server that never comes. Then all processes are killed.
"""
import json
import shutil
import sys
import tempfile
from pathlib import Path

from make_sample import TTL_MS, Writer
from pack import pack

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import (COORDINATOR, SERVERS, SHORT_LEASE, Cluster,  # noqa: E402
                             reserve_ports, run, wait_for)

ORDERS = [b"order%d" % number for number in range(60)]


def list_tokens(access: Path, **roles: str) -> None:
    for name in roles:
        if not (path := access / f"{name}.token").exists():
            path.write_text(f"{name}-token-of-this-sample")
    (access / "next").write_text(
        "".join(f"{role} {name}-token-of-this-sample\n" for name, role in roles.items()))
    (access / "next").replace(access / "tokens")


def keep_a_pool(cluster: Cluster, writer: Writer) -> None:
    """Afterwards, only the pool of server 1 knows that the orders were paid."""
    def all_know_of_the_commit() -> bool:
        replicas = cluster.status()["shards"][0]["replicas"]
        end = max(replica["announced"] for replica in replicas)
        return all(replica["keys"] == len(ORDERS) and replica["committed"] == end
                   for replica in replicas)

    writer.put(dict.fromkeys(ORDERS, b"open"))
    # Once it is excluded, server 3 keeps only what it knows to be committed.
    wait_for("the commit", all_know_of_the_commit)
    # Without a process that remembers the lease, the recovery would wait for a minute.
    cluster.pause(3)
    cluster.wait_until_served_by(1, 2)
    Writer(cluster).put(dict.fromkeys(ORDERS, b"paid"))
    cluster.pause(COORDINATOR)
    cluster.kill(1, 2)
    cluster.kill(COORDINATOR)
    cluster.wipe(COORDINATOR)
    cluster.wipe(2)
    cluster.resume(3)
    cluster.start(COORDINATOR, 2)
    wait_for("the recovery", lambda: cluster.tool(
        "admin", "recover", "--confirm", "--accept-loss", code=None).returncode == 0)
    cluster.wait_until_served_by(2, 3)
    cluster.start(1)
    wait_for("the kept pool", lambda: b"is kept" in cluster.tool("status", code=None).stdout)


def exchange_a_token(cluster: Cluster, writer: Writer, access: Path) -> str:
    """Returns the position of a watch from before the new token."""
    path = access / "position"
    watch = cluster.spawn("watch", "watch", "--position-file", path, *cluster.client_flags)
    position = wait_for("the position", lambda: path.exists() and path.read_text())
    watch.kill()
    watch.wait()
    path.unlink()
    writer.put({b"password": b"secret"})
    writer.put({b"password": b"see the vault"})

    revoked = cluster.spawn("revoked", "watch", "--token-file", access / "revoked.token")
    wait_for("the watch", lambda: "following" in cluster.log("revoked"))
    list_tokens(access, admin="admin", server="server", new="read-only")
    wait_for("the end of the revoked watch", lambda: revoked.poll() is not None)
    wait_for("the new token", lambda: run(
        cluster.whale, "get", "password", "--cluster", cluster.address,
        "--token-file", access / "new.token", code=None).returncode == 0)
    return str(position)


def change_the_plan(cluster: Cluster) -> int:
    """Returns the revision that the last request has required."""
    cluster.tool("admin", "set-policy", "--shards", 0, "--mirrors", 2,
                 "--if-epoch", cluster.status()["shards"][0]["epoch"])
    cluster.tool("admin", "start-maintenance", 3)
    revision = int(cluster.status()["plan_revision"])
    cluster.tool("admin", "replace-server", 3, 4, "--if-revision", revision)
    return revision


def write_history(whale: str, work: Path, name: str) -> None:
    access = work / f"{name}-access"
    access.mkdir()
    list_tokens(access, admin="admin", server="server", revoked="read-write")
    with Cluster(whale, work / name, reserve_ports()) as cluster:
        cluster.lease = SHORT_LEASE
        cluster.coordinator_flags += ["--tokens", f"{access}/tokens"]
        cluster.server_flags += ["--domain", "disk", "--token-file", f"{access}/server.token"]
        cluster.client_flags += ["--token-file", f"{access}/admin.token"]
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        writer = Writer(cluster)
        keep_a_pool(cluster, writer)
        position = exchange_a_token(cluster, writer, access)
        revision = change_the_plan(cluster)
        writer.put({b"with a ttl": b"five years"}, TTL_MS)
        writer.save(work / f"{name}.jsonl")
        (work / f"{name}.json").write_text(json.dumps({"position": position, "revision": revision}))
    shutil.rmtree(work / name / "log")
    for sockets in (work / name).glob("*/run"):
        shutil.rmtree(sockets)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as directory:
        write_history(sys.argv[1], Path(directory), sys.argv[2])
        pack(Path(directory), sys.argv[2])
