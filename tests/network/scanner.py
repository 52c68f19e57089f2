#!/usr/bin/python3 -B
"""Writes and deletes keys of its own, and checks after each write that a scan finds exactly what
it has written. Ends with its standard input, and prints the number of scans.

  scanner.py WHALE CLUSTER ACCESS_DIRECTORY PREFIX
"""
import random
import select
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import import_sdk  # noqa: E402
from support.peers import tls_flags  # noqa: E402
from support.processes import DEADLINE_SECONDS  # noqa: E402

KEYS = 24
# The larger one reaches the tail of the chain after its commit.
SIZES = (10, 10, 9000)


def main(whale: str, address: str, access: str, prefix: str) -> None:
    ca, cert, key_file = map(str, tls_flags(Path(access))[1::2])
    draws = random.Random(prefix)
    written: dict[bytes, bytes] = {}
    scans = 0
    with import_sdk(whale).connect(
            address, timeout=DEADLINE_SECONDS, tls_ca=ca, tls_cert=cert, tls_key=key_file,
            token=Path(access, "admin.token").read_text().strip()) as client:
        while not select.select([sys.stdin], [], [], 0)[0]:
            key = f"{prefix}{draws.randrange(KEYS):02}".encode()
            if key in written and draws.random() < 0.2:
                client.delete(key)
                del written[key]
            else:
                written[key] = b"%d" % scans + bytes(draws.choice(SIZES))
                client.put(key, written[key])
            found = [(entry.key, entry.value) for entry in client.scan(prefix=prefix)]
            if found != sorted(written.items()):
                sys.exit(f"after a write of {key!r}, a scan differs in "
                         f"{sorted({name for name, _ in set(found) ^ written.items()})}")
            scans += 1
    print(scans)


if __name__ == "__main__":
    main(*sys.argv[1:])
