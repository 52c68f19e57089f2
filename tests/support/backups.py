"""For tests that edit the files of a backup, or the receipt of a restore."""
import json
import os

from support.cluster import Cluster

RECEIPT_KEY = os.fsdecode(b"\xffwhale\xff\x93\xd1\x8e\xb7\xe4\xa9\xc2\xf5/restore")


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def store_manifest(manifest_path, manifest):
    compact = json.dumps(manifest["backup"], separators=(",", ":"))
    manifest["crc32c"] = crc32c(compact.encode())
    manifest_path.write_text(json.dumps(manifest))


def mark_restore_unfinished(cluster: Cluster, overwrites: bool = False) -> None:
    """Gives the cluster the receipt that a restore leaves if it is killed."""
    receipt = json.loads(cluster.tool("get", RECEIPT_KEY).stdout)
    cluster.tool("put", RECEIPT_KEY,
                 json.dumps(receipt | {"finished": False, "overwrites": overwrites}))
