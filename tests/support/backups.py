"""For tests that edit the files of a backup."""
import json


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
