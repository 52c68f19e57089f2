#!/usr/bin/python3 -B
"""`whale load` with files that real servers have written, and with gateways as the source.
It runs the commands that the program prints. Only their ports differ.

  load_sources_test.py WHALE [TEST...]
"""
import itertools
import json
import os
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import DEADLINE_SECONDS, DevCluster, run, wait_for  # noqa: E402
from support.peers import Etcd, Valkey  # noqa: E402

GATEWAY, OTHER_GATEWAY, OTHER_CLUSTER = PORT + 1, PORT + 2, PORT + 14
SMALL = ("--shards", 1, "--pool-bytes", "72MiB")
ALL_BYTES = bytes(range(256))
ports = itertools.count(PORT + 28, 2)


def url_of(port, database=0):
    return f"redis://127.0.0.1:{port}/{database}"


class SourcesTest(TestCase):
    @classmethod
    def setUpClass(cls):
        directory = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.cluster = cls.enterClassContext(DevCluster(WHALE, directory, PORT, *SMALL))
        cls.cluster.start_gateway(GATEWAY, "--timeout", "60s")

    def connect(self, port, database=0):
        client = redis.Redis.from_url(url_of(port, database))
        self.addCleanup(client.connection_pool.disconnect)
        return client

    def take_keys(self, database=0):
        """Returns and deletes what the cluster has."""
        client = self.connect(GATEWAY, database)
        return {key: client.getdel(key) for key in client.keys()}

    def refusal(self, *words, stdin=b""):
        said = self.cluster.tool("load", *words, stdin=stdin, code=2).stderr.decode()
        self.assertEqual(self.take_keys(), {})
        return said

    def follow(self, advice, ready, code=0):
        """Returns what the import has printed. `ready` is a line in the server's log."""
        port = next(ports)
        for usual, own in ((6380, port), (2479, port), (2480, port + 1)):
            advice = re.sub(rf"\b{usual}\b", str(own), advice)
        serve, load = re.findall(r"(?:^  .*\n)+", advice, re.M)
        environment = {"PATH": f"{Path(WHALE).parent}:{self.directory}:{os.environ['PATH']}",
                       "TMPDIR": self.directory, "ETCDCTL_ENDPOINTS": self.cluster.address,
                       "WHALE_CLUSTER": f"127.0.0.1:{OTHER_CLUSTER}"}
        # The server takes the shell's place, so that it ends with the test.
        serve = re.sub(r"(?m)^  (?=redis-server |etcd )", "exec ", serve)
        self.children.launch(port, "bash", "-c", serve, environment=environment)
        self.children.wait_for("the copy", lambda: ready in self.children.log(port), [str(port)])
        load = load.replace("etcdctl", "etcdctl --dial-timeout 60s --command-timeout 60s")
        shell = self.children.launch("load", "bash", "-c", load, environment=environment)
        self.assertEqual(shell.wait(DEADLINE_SECONDS), code, self.children.log("load"))
        return self.children.log("load")

    def redis_files(self, *flags):
        """Returns their directory. The snapshots in it are missing the key `late`."""
        files, port = self.directory / "it's saved", next(ports)
        files.mkdir()
        with Valkey(self.directory, port, "--dir", files, "--appendonly", "yes", "--appendfsync",
                    "always", "--appendfilename", "my.aof", *flags):
            source = self.connect(port)
            source.set("early", ALL_BYTES)
            source.save()
            source.bgrewriteaof()
            wait_for("the rewrite", lambda: not source.info()["aof_rewrite_in_progress"])
            source.set("late", "v")
        return files

    def assert_imports(self, path, kind, expected):
        before = run("ls", "-lR", "--full-time", path.parent).stdout
        advice = self.refusal(path)
        self.assertIn(kind, advice)
        self.assertIn("undoes later writes", advice)
        self.follow(advice, "Ready to accept")
        self.assertEqual(self.take_keys(), expected)
        self.assertEqual(run("ls", "-lR", "--full-time", path.parent).stdout, before)

    def check_append_only_files(self, files):
        everything = {b"early": ALL_BYTES, b"late": b"v"}
        parts = files / "appendonlydir"
        self.assert_imports(parts, "multi-part", everything)
        advice = self.refusal(parts).partition("this is")[2]
        base, tail, manifest = sorted(parts.iterdir())
        for part in base, tail, manifest:
            self.assertEqual(self.refusal(part).partition("this is")[2], advice)
        self.assertIn("only one part", self.refusal(shutil.copy(base, self.directory)))
        snapshot = base.read_bytes()
        base.write_bytes(b"VALKEY080" + snapshot[9:])
        self.assertIn("\n  valkey-server ", self.refusal(parts))
        # Before Redis 7, both were one file.
        (files / "single").write_bytes(snapshot + tail.read_bytes())
        self.assert_imports(files / "single", "an append-only file", everything)

    def test_rdb(self):
        self.assert_imports(self.redis_files() / "dump.rdb", "RDB", {b"early": ALL_BYTES})

    def test_aof_that_begins_with_a_snapshot(self):
        self.check_append_only_files(self.redis_files())

    def test_aof_of_commands_and_timestamps(self):
        self.check_append_only_files(self.redis_files(
            "--aof-use-rdb-preamble", "no", "--aof-timestamp-enabled", "yes"))

    def test_snapshot_and_exports_of_etcd(self):
        etcd = self.enterContext(Etcd(self.directory, next(ports)))

        def etcdctl(*words, stdin=b""):
            return run("etcdctl", "--endpoints", etcd.urls[0], "--dial-timeout", "60s",
                       "--command-timeout", "60s", *words, stdin=stdin).stdout

        etcdctl("put", "a/empty", "")
        etcdctl("put", "bytes", stdin=ALL_BYTES)
        etcdctl("put", "held", "v", "--lease", etcdctl("lease", "grant", 9999).split()[1].decode())
        etcdctl("snapshot", "save", self.directory / "my snapshot")
        said = self.follow(self.refusal(self.directory / "my snapshot"), "ready to serve client",
                           code=2)
        self.assertRegex(said, 'skipped 1 key with a lease.*"held"')
        self.assertEqual(self.take_keys(), {b"a/empty": b"", b"bytes": ALL_BYTES})

        self.assertNotIn("--skip-hash-check", self.refusal(self.directory / "my snapshot"))
        member = shutil.copy(self.directory / "etcd-0/member/snap/db", self.directory)
        self.follow(self.refusal(member), "ready to serve client", code=2)
        self.assertEqual(self.take_keys()[b"bytes"], ALL_BYTES)

        get, load = ("get", "", "--prefix", "-w", "json"), ("-", "--format", "etcd")
        self.assertIn("--format etcd", self.refusal("-", stdin=etcdctl(*get)))
        summary = self.cluster.tool("load", *load, "--skip-unsupported", "--json",
                                    stdin=etcdctl(*get))
        self.assertIn(b'{"lease":{"count":1,"first":[{"key":"held"}]}}', summary.stdout)
        self.assertEqual((len(self.take_keys()), summary.stderr), (2, b""))
        keys = etcdctl(*get, "--keys-only", "--limit", 1)
        fix = re.search(r"--keys-only.*(jq '.*')", self.refusal(*load, stdin=keys))[1]
        loaded = self.cluster.tool("load", *load, stdin=run("sh", "-c", fix, stdin=keys).stdout)
        self.assertIn(b"--limit", loaded.stderr)
        self.assertEqual(self.take_keys(), {b"a/empty": b""})

    def test_flags_for_consul_and_seconds(self):
        export = b'[{"key": "open", "flags": 0, "value": "dHJ1ZQ=="}]'
        self.assertIn("--format consul", self.refusal("-", stdin=export))
        self.cluster.tool("load", "-", "--format", "json", stdin=export)
        self.assertEqual(self.take_keys(), {b"open": b"dHJ1ZQ=="})
        self.cluster.tool("load", "-", "--format", "consul", stdin=export)
        self.cluster.tool("load", "-", "--ttl-column", "ttl_s", "--ttl-unit", "s",
                          stdin=b"key,value,ttl_s\nday,v,86400\n")
        self.assertAlmostEqual(self.connect(GATEWAY).ttl("day"), 86400, delta=3600)
        self.assertEqual(self.take_keys(), {b"open": b"true", b"day": b"v"})
        self.assertIn(b"can only be loaded",
                      self.cluster.tool("dump", "-", "--format", "consul", code=2).stderr)

    def test_text_in_utf16(self):
        expected = {"Köln".encode(): "🐋".encode() * 40_000, b"b": b"2"}
        value = expected["Köln".encode()].decode()
        texts = {"csv": f"key;value\r\nKöln;{value}\r\nb;2\r\n", "tsv": f"Köln\t{value}\nb\t2\n",
                 "json": f'[{{"key": "Köln", "value": "{value}"}}, {{"key": "b", "value": "2"}}]'}
        for (suffix, text), encoding in itertools.product(texts.items(), ("utf-16le", "utf-16be")):
            file = Path(self.directory, f"keys.{suffix}")
            file.write_bytes(f"\ufeff{text}".encode(encoding))
            self.cluster.tool("load", file)
            self.assertEqual(self.take_keys(), expected)
        self.cluster.tool("load", "-", stdin=texts["tsv"].encode("utf-16"))
        dump = self.cluster.tool("dump", "--keys", "-", "-", stdin="Köln\r\n".encode("utf-16"))
        self.assertEqual(dump.stdout.decode(), f"Köln\t{value}\n")
        self.assertEqual(self.take_keys(), expected)

    def test_values_that_look_like_utf16_stay_as_they_are(self):
        value = "text".encode("utf-16")
        self.cluster.tool("put", "k", "-", stdin=value)
        self.connect(GATEWAY).set(value, ALL_BYTES)
        files = [Path(self.directory, f"dump.{suffix}") for suffix in ("tsv", "csv", "json")]
        for file in files:
            self.cluster.tool("dump", file)
        self.assertTrue(files[1].read_bytes().startswith(b"key,value,ttl_ms\n"))
        self.assertEqual(self.take_keys(), {b"k": value, value: ALL_BYTES})
        for file in files:
            self.cluster.tool("load", file)
            self.assertEqual(self.take_keys(), {b"k": value, value: ALL_BYTES})

    def test_ambiguous_csv_loads_nothing_until_a_flag_decides(self):
        file = Path(self.directory, "users.csv")
        file.write_text("name,city\nAnn,Bonn\n")
        self.assertIn("--header yes", self.refusal(file))
        self.cluster.tool("load", file, "--header", "yes")
        self.assertEqual(self.take_keys(), {b"Ann": b"Bonn"})
        file.write_text("key,value,ttl_seconds\na,1,3600\n")
        self.assertIn("--ttl-unit s", self.refusal(file, "--ttl-column", "ttl_seconds"))
        self.cluster.tool("load", file, "--ttl-column", "ttl_seconds", "--ttl-unit", "s")
        self.assertGreater(self.connect(GATEWAY).pttl("a"), 3600)
        self.assertEqual(self.take_keys(), {b"a": b"1"})

    def test_a_partial_load_says_what_a_repeat_does(self):
        said = self.cluster.tool("load", "-", stdin=b"a\t1\nno tab\n", code=2).stderr
        self.assertIn(b"undoes later writes", said)
        self.assertEqual(self.take_keys(), {b"a": b"1"})

    def test_keys_are_not_copied_onto_themselves(self):
        def version():
            return json.loads(self.cluster.tool("get", "key", "--json").stdout)["version"]

        self.connect(GATEWAY).set("key", "of 0")
        self.connect(GATEWAY, 3).set("key", "of 3")
        before = version()
        for words in ([url_of(GATEWAY)], [f"valkey://localhost:{GATEWAY}"], [url_of(GATEWAY, 3)],
                      [url_of(GATEWAY, 3), "--target-database", 3]):
            self.assertRegex(self.cluster.tool("load", *words, code=2).stderr,
                             rb"gateway of the target cluster.*\(0 records")
        self.assertEqual(version(), before)
        self.cluster.tool("load", url_of(GATEWAY, 3), "--target-database", 0)
        self.assertEqual([self.take_keys(), self.take_keys(3)], [{b"key": b"of 3"}] * 2)

    def test_gateway_of_another_cluster_is_a_source(self):
        other = self.enterContext(DevCluster(WHALE, self.directory, OTHER_CLUSTER, *SMALL))
        other.start_gateway(OTHER_GATEWAY, "--timeout", "60s")
        for database in 0, 3:
            self.connect(OTHER_GATEWAY, database).set("key", database)
            self.cluster.tool("load", url_of(OTHER_GATEWAY, database))
            self.assertEqual(self.take_keys(database), {b"key": b"%d" % database})


if __name__ == "__main__":
    unittest.main()
