#!/usr/bin/python3
"""A coordinator, a server and a gateway follow their files of tokens without a restart.

  token_reload_test.py WHALE
"""
import os
import sys
import tempfile
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import COORDINATOR, Cluster, reserve_ports, wait_for  # noqa: E402

ROLES = ("admin", "server", "read-write")
GATEWAY = 2  # its metrics have the port of this member


def token(role, generation):
    return f"{role}-token-of-generation-{generation}"


def replace(name, text):
    Path("next").write_text(text)
    Path("next").replace(name)


def accept(generation):
    replace("tokens", "".join(f"{role} {token(role, generation)}\n" for role in ROLES))


def present(generation, *roles):
    for role in roles:
        replace(role, token(role, generation))


def redis_sets(port, password):
    try:
        with redis.Redis("127.0.0.1", port, password=password) as client:
            return client.set("key", "value")
    except redis.RedisError:
        return False


def main(cluster):
    port = cluster.port + 1
    logs = {COORDINATOR: COORDINATOR, 1: 1, GATEWAY: f"gateway-{port}"}

    def await_reports(failed, text):
        for member, log in logs.items():
            wait_for(f"'{text}' from {log}", lambda: text in cluster.log(log) and any(
                line.startswith("whale_tokens_reload_failed") and line.endswith(f" {failed}")
                for line in cluster.metrics(member).splitlines()))

    accept(1)
    present(1, *ROLES)
    os.environ["WHALE_TOKEN_FILE"] = "admin"
    cluster.coordinator_flags += ["--replicas", "1", "--tokens", "tokens"]
    cluster.server_flags += ["--token-file", "server"]
    cluster.start(COORDINATOR, 1)
    cluster.wait_until_served_by(1)
    cluster.start_gateway(port, "--token-file", "read-write",
                          "--metrics-port", cluster.http_port(GATEWAY))
    wait_for("the gateway", lambda: "are atomic within" in cluster.log(logs[GATEWAY]))

    # Broken files neither lock anybody out nor let anybody in.
    replace("tokens", "")
    replace("server", "not\x01a-header")
    os.remove("read-write")
    await_reports(1, "keeps its earlier tokens")
    cluster.tool("put", "key", "value")
    assert b"a token is needed" in cluster.tool("status", "--token-file", "", code=2).stderr
    wait_for("the old password", lambda: redis_sets(port, token("read-write", 1)))

    # The coordinator is first, and the server keeps serving meanwhile.
    accept(2)
    wait_for("a refusal", lambda: b"token is not known" in cluster.tool("status", code=None).stderr)
    present(2, "admin")
    cluster.tool("put", "key", "value")
    wait_for("the new password", lambda: redis_sets(port, token("read-write", 2)))
    wait_for("the end of the old one", lambda: not redis_sets(port, token("read-write", 1)))

    # A revoked server gets no new key.
    rotation = cluster.spawn("rotation", "admin", "rotate-key", "--timeout", "100s")
    wait_for("the server's refusal", lambda: "token is not known" in cluster.log(1))
    present(2, *ROLES)
    await_reports(0, "tokens reloaded")
    rotation.wait()

    # This ends all earlier tickets, so the gateway needs its new token.
    for _ in range(2):
        wait_for("a new key", lambda: not cluster.tool("admin", "rotate-key", code=None).returncode)
    cluster.wait_until_served_by(1)
    assert not redis_sets(port, None), "a client without a token gets the gateway's rights"
    wait_for("the gateway's own rights",
             lambda: cluster.samples(GATEWAY, "whale_gateway_ready") == [1])


whale = os.path.abspath(sys.argv[1])
with tempfile.TemporaryDirectory() as work, Cluster(whale, Path(work), reserve_ports()) as running:
    os.chdir(work)
    main(running)
