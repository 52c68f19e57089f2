#!/usr/bin/python3 -B
"""The coordinator's log says who has made an admin call or a write, and has no secret.

  caller_log_test.py WHALE [TEST...]
"""
import hashlib
import json
import secrets
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, run  # noqa: E402

import redis  # noqa: E402

TOKENS = {name: secrets.token_hex(8) for name in ("olga", "shop", "nameless", "old", "server")}
LIST = """admin {olga} # olga
read-write {shop} # shop
admin {nameless} # {old}
server {server}
"""


class CallerLogTest(TestCase):
    def setUp(self):
        for name, text in {**TOKENS, "tokens": LIST.format(**TOKENS)}.items():
            (self.directory / name).write_text(text)
        self.cluster = self.new_cluster()
        self.cluster.coordinator_flags += ["--tokens", self.directory / "tokens", "--replicas", "1",
                                           "--mirrors", "0", "--log-format", "json"]
        self.cluster.server_flags += ["--token-file", self.directory / "server"]
        self.act_as("olga")
        self.cluster.start(COORDINATOR, 1)
        self.cluster.wait_until_served_by(1)

    def act_as(self, name):
        self.cluster.client_flags = ["--token-file", self.directory / name]

    def final_lines(self, event):
        self.cluster.stop(COORDINATOR)
        log = self.cluster.log(COORDINATOR)
        for token in TOKENS.values():
            self.assertNotIn(token, log)
        lines = [json.loads(line) for line in log.splitlines() if f'"event":"{event}"' in line]
        for line in lines:
            self.assertIn("127.0.0.1:", line["from"])
        return lines

    def test_changes_and_refusals_have_their_caller(self):
        self.cluster.tool("admin", "add-server", 4)
        for name in "shop", "old", "nameless":
            self.act_as(name)
            self.cluster.tool("admin", "rotate-key", code=None)
        lines = self.final_lines("admin call")
        fingerprint = hashlib.sha256(TOKENS["nameless"].encode()).hexdigest()[:8]
        self.assertEqual({(line["call"], line["token"], line["result"]) for line in lines}, {
            ("AddServer", "olga (admin)", "accepted"),
            ("RotateKey", "shop (read-write)",
             "failed: this needs the role admin; the token's is read-write"),
            ("RotateKey", "unknown", "failed: the token is not known here"),
            ("RotateKey", f"sha256:{fingerprint} (admin)", "accepted")})
        self.assertEqual(lines[0]["request"], "server_id: 4")

    def test_a_delete_and_a_batch_lead_to_their_applications(self):
        self.cluster.start_gateway(PORT + 1, "--threads", 1, "--timeout", "60s")
        with redis.Redis("127.0.0.1", PORT + 1, password=TOKENS["shop"]) as client:
            client.mset({"a": 1, "b": 2})
        self.cluster.tool("delete", "a")
        self.cluster.stop(1)
        tokens = {int(line["client"]): line["token"] for line in self.final_lines("new client")}
        dump = run(WHALE, "log", "dump", "--json", self.cluster.pools()[0]).stdout
        self.assertCountEqual(
            [(record["type"], record["key"], tokens[record["client"]])
             for record in map(json.loads, dump.splitlines()) if record.get("key") in ("a", "b")],
            [("put", "a", "shop (read-write)"), ("put", "b", "shop (read-write)"),
             ("delete", "a", "olga (admin)")])


if __name__ == "__main__":
    unittest.main(verbosity=2)
