#!/usr/bin/python3 -B
"""Restore, load, dump and delete destroy nothing that their user has not named, and write in bulk.

  data_commands_test.py WHALE [TEST...]
"""
import json
import re
import shlex
import sys
import unittest
import urllib.request
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.backups import RECEIPT_KEY, mark_restore_unfinished  # noqa: E402
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, run  # noqa: E402


class DataCommandsTest(TestCase):
    in_memory = True

    def setUp(self) -> None:
        self.cluster = self.new_cluster()
        self.cluster.coordinator_flags += ["--replicas", "1"]
        self.cluster.start(COORDINATOR, 1)
        self.cluster.wait_until_served_by(1)
        self.tool = self.cluster.tool
        self.backups = self.directory / "backups"

    def load(self, records: str, *flags: object) -> None:
        self.tool("load", "-", *flags, stdin=records.encode())

    def keys(self, database: int = 0) -> dict[str, str]:
        lines = self.tool("scan", "--database", database).stdout.decode().splitlines()
        return {key: value for key, value, *_ in (line.split("\t") for line in lines)}

    def refusal(self, *words: object, setting: str = "A=", stdin: bytes = b"") -> str:
        return run("env", "-C", self.directory, setting, *self.cluster.command_line(*words),
                   stdin=stdin, code=2).stderr.decode(errors="replace")

    def restore(self, *flags: object, code: int = 0) -> tuple[Any, str]:
        done = self.tool("restore", self.backups, "--json", *flags, code=code)
        return json.loads(done.stdout), done.stderr.decode()

    def import_volume(self, name: str, content: bytes) -> None:
        self.tool("volume", "import", name, "-", "--size", 4096, "--replace", stdin=content * 4096)

    def volume(self, name: str) -> bytes:
        path = self.directory / "exported"
        path.unlink(missing_ok=True)
        self.tool("volume", "export", name, path)
        return path.read_bytes()[:1]

    def test_unfinished_restore_continues_and_keeps_what_clients_have_written(self) -> None:
        self.load("k/absent\told\nk/equal\told\nk/lock\told\t\\@3600000\nk/typed\t\\!old\n")
        self.import_volume("same", b"1")
        self.import_volume("taken", b"2")
        self.tool("backup", self.backups)
        self.tool("backup", self.backups)
        self.assertNotIn("have returned", self.restore("--overwrite")[1])
        self.tool("delete", "k/absent")
        self.load("k/lock\tnew\nk/typed\told\n")
        self.tool("volume", "delete", "taken")
        self.import_volume("taken", b"3")
        self.assertIn("the cluster has", self.refusal("restore", self.backups))
        mark_restore_unfinished(self.cluster, overwrites=True)
        self.assertIn("the cluster has", self.refusal("restore", self.backups))
        mark_restore_unfinished(self.cluster)
        self.assertIn("the cluster has", self.refusal("restore", self.backups, "--backup", 1))

        report, said = self.restore(code=2)
        self.assertEqual([report[name] for name in ("keys", "existing", "differing", "volumes")],
                         [1, 3, 2, 0])
        self.assertIn("that clients have deleted since then have returned", said)
        self.assertEqual(self.keys(),
                         {"k/absent": "old", "k/equal": "old", "k/lock": "new", "k/typed": "old"})
        self.assertEqual(self.volume("taken"), b"3")
        records, _ = report["saved_files"]
        self.assertRegex("".join(sorted(Path(records).read_text().splitlines(keepends=True))),
                         r"^k/lock\told\t\\@\d+\nk/typed\t\\!old\n$")
        self.assertIn("the cluster has", self.refusal("restore", self.backups))
        for command in re.findall(r"run: whale (.*)", said):
            self.tool(*shlex.split(command))
        self.assertEqual((self.tool("get", "k/lock").stdout, self.volume("taken")), (b"old", b"2"))

    def test_prefix_brings_back_only_absent_keys_of_its_part(self) -> None:
        for database in 0, 2:
            self.load("user/a\told\nuser/b\told\nother\told\n", "--database", database)
        self.import_volume("disk", b"1")
        self.tool("backup", self.backups)
        self.tool("volume", "delete", "disk")
        for database in 0, 2:
            for prefix in "user/a", "other":
                self.tool("delete", "--prefix", prefix, "--database", database)
        for flags, setting in (((), "WHALE_PREFIX=user/"), (("--overwrite",), "WHALE_DATABASE=2"),
                               (("--prefix", ""), "A="), (("--prefix", "u", "--lost"), "A="),
                               (("--prefix", "typo"), "A=")):
            self.assertIn("prefix", self.refusal("restore", self.backups, *flags, setting=setting))

        report, said = self.restore("--prefix", "user/")
        self.assertEqual((report["keys"], report["existing"]), (1, 1))
        self.assertIn("deleted on purpose", said)
        self.assertEqual((self.keys(), self.keys(2)),
                         ({"user/a": "old", "user/b": "old"}, {"user/b": "old"}))
        self.load("user/b\tnew\n", "--database", 2)
        self.assertEqual(self.restore("--prefix", "", "--database", 2, code=2)[0]["differing"], 1)
        self.assertEqual(self.keys(2), {"other": "old", "user/a": "old", "user/b": "new"})
        self.assertEqual(self.tool("volume", "list", "--json").stdout, b"")
        self.tool("get", RECEIPT_KEY, code=1)

    def test_commands_share_requests_and_the_last_record_of_a_key_wins(self) -> None:
        def requests() -> float:
            url = f"http://127.0.0.1:{self.cluster.http_port(1)}/metrics"
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as reply:
                return sum(map(float, re.findall(rb"(?m)^whale_requests_total.* (\S+)$",
                                                 reply.read())))

        file = self.directory / "keys.tsv"
        file.write_text("".join(f"k{i}\t{i}\nkey\t{i}\n" for i in range(20_000)))
        wanted = {"key": "19999"} | {f"k{i}": str(i) for i in range(20_000)}
        summary = json.loads(self.tool("load", file, "--json").stdout)
        self.assertEqual(summary["records"], 40_000)
        self.tool("backup", self.backups)
        deleted = json.loads(self.tool("delete", "--prefix", "k", "--json").stdout)
        self.assertEqual((deleted["keys"], self.restore()[0]["keys"]), (20_001, 20_001))
        self.assertTrue(self.keys() == wanted)
        self.assertTrue(0 < requests() < 2000, requests())

    def test_database_applies_or_is_refused(self) -> None:
        self.load("k\tof 0\n")
        self.load("k\tof 1\n", "--database", 1)
        for words in ("load", "-"), ("dump", "-"), ("load", "redis://127.0.0.1:1/0"):
            self.assertRegex(self.refusal(*words, setting="WHALE_DATABASE=1", stdin=b"k\tv\n"),
                             "nothing was .*database")
        dump = self.tool("dump", "-", "--database", 1).stdout
        self.assertRegex(dump, rb"^[^\n]+k\tof 1\n$")
        self.assertIn("does not belong", self.refusal("load", "-", "--database", 2, stdin=dump))
        self.tool("delete", "--prefix", "k", "--database", 1)
        self.tool("load", "-", "--database", 1, stdin=dump)
        self.assertEqual([self.keys(n) for n in range(3)], [{"k": "of 0"}, {"k": "of 1"}, {}])
        self.cluster.stop(1)
        pool = self.cluster.pools()[0]
        self.assertEqual(run(WHALE, "dump", "-", "--database", 1, "--pool", pool).stdout, dump)

    def test_dump_is_private_and_replaces_nothing_by_mistake(self) -> None:
        self.load("k\tv\n")
        file = self.directory / "dump"
        run("sh", "-c", 'umask 022; exec "$@"', "sh", *self.cluster.command_line("dump", file))
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        for listed, said in (b"", "names no key"), (b"\n", "names no key"), (b"a", "within a line"):
            self.assertIn(said, self.refusal("dump", "--keys", "-", file, stdin=listed))
        for flag in "--keys", "--pool":
            self.assertIn("is empty", self.refusal("dump", flag, "", file))
        self.assertEqual(file.read_text(), "k\tv\n")
        self.assertIn("--format resp", self.refusal("dump", "keys.resp"))
        for command in "backup", "restore":
            self.assertIn("./-", self.refusal(command, "-"))
        self.assertFalse((self.directory / "-").exists())

        self.cluster.stop(1)
        pool, cut = Path(self.cluster.pools()[0]), self.directory / "cut"
        with pool.open("rb") as start:
            cut.write_bytes(start.read(1 << 20))
        self.assertIn("is a pool", self.refusal("dump", pool))
        self.assertIn("is a pool", self.refusal("dump", "--pool", pool, cut))
        self.assertEqual(cut.stat().st_size, 1 << 20)


if __name__ == "__main__":
    unittest.main()
