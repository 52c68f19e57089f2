#!/usr/bin/python3
"""What runs on the machine `app`, in an application's directory of make_access.sh.

  application.py count       increments until SIGTERM, and exits with 1 at a wrong count
  application.py read        prints the cluster's counts
  application.py hold        writes over one connection until its token is refused
  application.py ask TOKEN...    prints which of the tokens each coordinator accepts
"""
import json
import signal
import sys
import time
import tomllib
from pathlib import Path

import whale

COORDINATORS = tomllib.loads(Path("client.toml").read_text())["cluster"]
KEYS = [f"count-{n}" for n in range(8)]
COUNTS = Path.home() / "counts"
PAUSE_SECONDS = 0.05


def connect() -> whale.Client:
    return whale.connect(COORDINATORS, token=Path("token").read_text().strip(), timeout=20,
                         tls_ca="ca.pem", tls_cert="cert.pem", tls_key="key.pem")


def advance(client: whale.Client, key: str, acknowledged: int) -> None:
    """Adds exactly 1. The write is conditional, so one with an unknown outcome can be repeated."""
    is_uncertain = False
    while True:
        try:
            entry = client.get_entry(key)
            found, version = (int(entry.value), entry.version) if entry else (0, 0)
            if is_uncertain and found == acknowledged + 1:
                return
            if found != acknowledged:
                sys.exit(f"{key} is {found}, but {acknowledged} was acknowledged")
            is_uncertain = True
            if client.compare_and_put(key, version, str(found + 1)):
                return
        except whale.Error as error:
            print(repr(error), flush=True)
            time.sleep(1)


def count() -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    client = connect()
    rounds = int(COUNTS.read_text())
    while not signal.sigtimedwait([signal.SIGTERM], len(KEYS) * PAUSE_SECONDS):
        for key in KEYS:
            advance(client, key, rounds)
        rounds += 1
        COUNTS.with_suffix(".new").write_text(str(rounds))
        COUNTS.with_suffix(".new").replace(COUNTS)


def read() -> None:
    client = connect()
    print(json.dumps([int(client.get(key) or 0) for key in KEYS]))


def hold() -> None:
    client = connect()
    while True:
        try:
            client.put("held", "open")
            Path("wrote").touch()
        except (whale.Unauthenticated, whale.PermissionDenied):
            Path("refused").touch()
            return
        except whale.Error as error:
            print(repr(error), flush=True)
        time.sleep(5 * PAUSE_SECONDS)


def ask(*tokens: str) -> None:
    """The SDK would follow a standby to the leader, and so test only the leader's list."""
    import grpc
    credentials = grpc.ssl_channel_credentials(
        *(Path(f"{part}.pem").read_bytes() for part in ("ca", "key", "cert")))
    accepted: dict[str, list[str]] = {address: [] for address in COORDINATORS}
    for address in COORDINATORS:
        with grpc.secure_channel(address, credentials) as channel:
            call = channel.unary_unary("/whale.proto.Cluster/GetLeader")
            for token in tokens:
                try:
                    call(b"", 120, [("authorization", f"Bearer {token}")], wait_for_ready=True)
                    accepted[address].append(token)
                except grpc.RpcError as error:
                    if error.code() != grpc.StatusCode.UNAUTHENTICATED:
                        raise
    print(json.dumps(accepted))


if __name__ == "__main__":
    {"count": count, "read": read, "hold": hold, "ask": ask}[sys.argv[1]](*sys.argv[2:])
