#!/usr/bin/python3
"""Memory follows the data, a backlog ends, and operators find what causes a load.

  scale_test.py WHALE [TEST...]
"""
import json
import os
import socket
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import redis

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import (  # noqa: E402
    COORDINATOR, DEADLINE_SECONDS, Cluster, growing_timeouts, reserve_ports, wait_for)
from support.heap_peaks import heap_peaks_mib  # noqa: E402

WHALE = sys.argv.pop(1)
PORT = reserve_ports()


class ScaleTest(unittest.TestCase):
    def start(self, shards=1):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = self.enterContext(Cluster(WHALE, self.work, PORT, shards))
        self.cluster.coordinator_flags += ["--replicas", "1", "--mirrors", "0"]
        self.cluster.server_flags += ["--domain", "shm"]
        self.cluster.start(COORDINATOR, 1)
        self.cluster.wait_until_served_by(1)
        self.tool = self.cluster.tool

    def load(self, lines):
        # Records that are written together must have different keys, or only the last one is sent.
        self.tool("load", "-", "--format", "tsv", "--in-flight", 5000,
                  stdin="".join(f"{line}\n" for line in lines).encode())

    def json(self, *words):
        return json.loads(self.tool(*words, "--json").stdout)

    def connect(self, **more):
        return self.enterContext(
            redis.Redis("127.0.0.1", PORT + 1, socket_timeout=DEADLINE_SECONDS, **more))

    def test_restart_takes_no_memory_for_overwritten_records(self):
        self.start()
        self.load(f"{i % 5000}\tv" for i in range(270_000))
        with heap_peaks_mib(self.cluster) as peaks:
            serving = peaks[1]
            self.cluster.kill(1)
            self.cluster.start(1)
            self.cluster.wait_until_served_by(1)
            self.assertEqual(self.tool("get", "4999").stdout, b"v")
        self.assertLess(peaks[1], serving + 12)
        self.assertEqual(self.json("usage")["keys"], 5000)

    def test_expired_key_stays_out_of_later_backups(self):
        self.start()
        backups = self.work / "backups"
        self.load(["k:stays\t1", "k:expires\t2"])
        self.tool("backup", backups)
        self.tool("ttl", "k:expires", "1ms")
        wait_for("the expiry", lambda: self.tool("get", "k:expires", code=None).returncode == 1)
        for _ in range(2):
            summary = self.json("backup", backups)
            self.assertEqual((summary["listed_shards"], summary["forked_shards"]), (0, 0))
        for number, keys in (3, [b"k:stays"]), (1, [b"k:expires", b"k:stays"]):
            self.tool("delete", "--prefix", "k:")
            self.tool("restore", backups, "--backup", number)
            self.assertEqual(sorted(self.tool("list").stdout.split()), keys)

    def test_delete_takes_more_keys_than_it_keeps_in_memory(self):
        self.start(shards=4)  # for a larger pool
        self.load([*(f"k{i:03899}\tv" for i in range(18_000)), "other\tv"])
        for flags in ["--dry-run"], []:
            done = self.json("delete", "--prefix", "k", *flags)
            self.assertEqual((done["keys"], done["bytes"]), (18_000, 18_000 * 3901))
        self.assertEqual(self.tool("list").stdout, b"other\n")

    def test_waiters_of_a_stalled_key_get_tryagain(self):
        self.start()
        for seconds in growing_timeouts():
            try:
                self.cluster.start_gateway(PORT + 1, "--timeout", f"{int(seconds * 1000)}ms")
                break
            except RuntimeError:
                continue
        self.cluster.pause(1)
        readers = []
        for i in range(50):
            line = self.enterContext(
                socket.create_connection(("127.0.0.1", PORT + 1), DEADLINE_SECONDS))
            line.sendall(b"rename hot new%d\r\n" % i)
            readers.append(self.enterContext(line.makefile()))
        replies = [reader.readline() for reader in readers]
        self.assertEqual({reply.split()[0] for reply in replies}, {"-TRYAGAIN"})
        self.assertIn("waited for other commands", "".join(replies))
        self.assertRegex(self.connect().slowlog_get(1)[0]["command"], rb"^rename hot new\d+$")

    def test_client_list_and_slowlog_cover_all_threads(self):
        self.start()
        self.cluster.start_gateway(
            PORT + 1, "--threads", 3, "--slowlog-threshold", "0s", "--timeout", "60s")
        clients = {name: self.connect(client_name=name) for name in "abcdef"}
        for name, client in clients.items():
            client.set(name, "secret")
        operator = self.connect()
        self.assertEqual({row["name"]: row["cmd"] for row in operator.client_list() if row["name"]},
                         dict.fromkeys(clients, "set"))
        self.assertLessEqual({f"set {name}" for name in clients},
                             {row["command"].decode() for row in operator.slowlog_get(-1)})

    def test_usage_and_delete_by_prefix(self):
        self.start(shards=2)
        self.load([f"s:old/{i:04}\tvv" for i in range(1000)] +
                  ["s:new/1\tv", "s\tv", "big\x1b:1\t" + "v" * 20_000])
        self.tool("volume", "create", "disk", "--size", "1MiB")
        self.cluster.start_gateway(PORT + 1, "--timeout", "60s")
        self.connect(db=2).set("s:old/x", "v")
        usage = self.json("usage", "--limit", 2)
        volumes = usage["volumes"]
        self.assertGreater(volumes["bytes"], 0)
        self.assertEqual(usage, {
            "other_databases": [{"database": 2, "keys": 1, "bytes": 8}], "volumes": volumes,
            "total": {"keys": 1004 + volumes["keys"], "bytes": 32024 + volumes["bytes"]},
            "keys": 1003, "bytes": 32016, "ungrouped_keys": 0,
            "prefixes": [{"key": "big\x1b:", "keys": 1, "bytes": 20006},
                         {"key": "s:", "keys": 1001, "bytes": 12008}],
            "largest": [{"key": "big\x1b:1", "bytes": 20006}, {"key": "s:old/0000", "bytes": 12}]})
        self.assertRegex(self.tool("usage", "--prefix", "s:").stdout, rb"1000 +s:old/\n")
        self.assertRegex(self.tool("usage").stdout,
                         rb"(?s)8 B +1 +\(database 2;.*\(volumes;.*big\\x1b:1")
        self.assertNotIn(b"(database 2", self.tool("usage", "--database", 0).stdout)

        for words in ([], ["--prefix", ""], ["s", "--prefix", "s"], ["s", "--dry-run"],
                      ["s", "--database", 2], ["--prefix", "s", "--if-version", 5]):
            self.assertIn(b"--prefix", self.tool("delete", *words, code=2).stderr)
        with mock.patch.dict(os.environ, WHALE_PREFIX="s"):
            self.tool("delete", code=2)
            self.tool("delete", "absent", code=1)
        self.tool("put", "kept", "value")
        config = self.work / "dry.toml"
        config.write_text("dry-run = true\n")
        for variables in ({"WHALE_DRY_RUN": "1"}, {"WHALE_CONFIG": str(config)}):
            with mock.patch.dict(os.environ, variables):
                self.tool("delete", "kept", code=2)
                self.assertTrue(self.json("delete", "--prefix", "kept")["dry_run"])
        self.tool("delete", "kept")
        self.assertEqual(self.json("delete", "--prefix", os.fsdecode(b"\xff"))["keys"], 0)
        self.assertIn(b"disk", self.tool("volume", "list").stdout)
        self.assertEqual(self.json("delete", "--prefix", "s:old/", "--dry-run"),
                         {"keys": 1000, "bytes": 12000, "dry_run": True})
        self.assertEqual(self.json("usage", "--limit", 2), usage)

        self.assertEqual(self.json("delete", "--prefix", "s:old/")["keys"], 1000)
        self.assertEqual(self.json("delete", "--prefix", "s", "--database", 2)["keys"], 1)
        self.assertEqual(self.json("usage", "--database", 2)["keys"], 0)
        self.assertEqual(self.json("usage")["keys"], 3)


if __name__ == "__main__":
    unittest.main(verbosity=2)
