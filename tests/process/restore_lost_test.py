#!/usr/bin/python3 -B
"""`whale restore --lost` on a real cluster. tools/backup/years_test.cc has the rules.

  restore_lost_test.py WHALE [TEST...]
"""
import json
import re
import shlex
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import SERVERS, wait_for  # noqa: E402

KEYS = [f"key{i}{{{i % 500}}}" for i in range(2000)]
HASHES = [f"hash{i}" for i in range(20)]


class RestoreLostTest(TestCase):
    in_memory = True

    def setUp(self) -> None:
        self.backups = self.directory / "backups"
        self.cluster = self.new_cluster()
        self.cluster.coordinator_flags.append("--key-tags")
        self.cluster.server_flags = ["--shards", "1", "--pool-bytes", "280MiB"]
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        self.cluster.start_gateway(PORT + 1, "--timeout", "60s")
        self.redis = self.enterContext(redis.Redis(port=PORT + 1, decode_responses=True))

    def fill(self, value: str) -> None:
        self.cluster.tool("load", "-", "--format", "tsv",
                          stdin="".join(f"{key}\t{value}\n" for key in KEYS).encode())

    def values(self) -> dict[str, str]:
        pipeline = self.redis.pipeline(transaction=False)
        for key in KEYS:
            pipeline.get(key)
        return {key: value for key, value in zip(KEYS, pipeline.execute()) if value}

    def write_volume(self, name: str, byte: bytes) -> None:
        (self.directory / "image").write_bytes(byte * 65536)
        self.cluster.tool("volume", "import", name, self.directory / "image", "--replace")

    def assert_volume(self, name: str, byte: bytes) -> None:
        self.cluster.tool("volume", "export", name, self.directory / name)
        self.assertEqual((self.directory / name).read_bytes(), byte * 65536)

    def split(self, shards: int) -> None:
        self.cluster.tool("admin", "split", "--shards", shards, "--end-atomicity", "--wait")
        self.cluster.wait_until_served_by(*SERVERS)

    def lose_shard_0(self) -> None:
        """It waits for server 3, and the operator gives it up."""
        self.cluster.tool("admin", "set-policy", "--min-replicas", 3, "--shards", 0)
        self.cluster.kill(3)
        wait_for("the loss", lambda: b"whale restore DIR --lost" in self.cluster.tool(
            "admin", "declare-lost", 0, "--discard-remains", "--confirm", code=None).stdout)
        self.cluster.start(3)
        self.cluster.wait_until_served_by(*SERVERS)
        wait_for("the gateway's new session", self.has_certain_writes)

    def has_certain_writes(self) -> bool:
        """The old session is lost with the shard, so a write that it repeats stays in doubt."""
        try:
            return sum(self.redis.delete(f"absent{i}") for i in range(32)) == 0
        except redis.ResponseError as error:
            self.assertRegex(str(error), "UNCERTAIN.*ended this client's session")
            return False

    def restore(self, *flags: str, code: int = 0) -> Any:
        return json.loads(self.cluster.tool("restore", self.backups, "--lost", "--json", *flags,
                                            code=code).stdout)

    def refusal(self, *flags: str) -> str:
        return self.cluster.tool("restore", self.backups, *flags, code=2).stderr.decode()

    def stage_the_loss(self) -> None:
        """The lost range is half of the backup's shard, and twice that of today's shard 0."""
        self.fill("old")
        for name in HASHES:
            self.redis.hset(name, "field", "old")
            self.redis.expire(name, 86400)
        for name in "lost", "healthy":
            self.write_volume(name, b"o")
        self.cluster.tool("backup", self.backups)
        self.assertIn("none was emptied", self.refusal("--lost"))
        self.assertNotIn("--lost", self.refusal())
        self.fill("new")
        self.write_volume("unsaved", b"n")
        for shards in 2, 3:
            self.split(shards)
            self.lose_shard_0()
        self.write_volume("healthy", b"n")

    def test_advice_refills_only_what_was_lost(self) -> None:
        self.stage_the_loss()
        intact = self.values()
        lost = [key for key in KEYS if key not in intact]
        self.assertTrue(0.4 < len(lost) / len(KEYS) < 0.6, len(lost))
        lost_hashes = sum(not self.redis.exists(name) for name in HASHES)
        self.assertGreater(lost_hashes, 0)
        for key in list(intact)[:20]:
            self.redis.delete(key)
            del intact[key]
        self.redis.set(lost[0], "newest")
        intact[lost[0]] = "newest"

        self.assertRegex(self.refusal(), "--lost .*--overwrite, which undoes later writes")
        self.assertIn("needs --lost", self.refusal("--dry-run", "--overwrite"))
        self.assertIn("give one of them", self.refusal("--lost", "--overwrite"))
        advice = self.cluster.tool("backup", self.backups, code=2).stderr.decode()
        command = shlex.split(re.findall(r"whale (restore .*)", advice)[0])
        dry = self.restore("--dry-run", code=2)
        self.assertEqual([dry[name] for name in ("keys", "existing", "restored_volumes")],
                         [len(lost) - 1 + lost_hashes, 1, ["lost"]])
        self.assertEqual(self.values(), intact)

        wanted = dict.fromkeys(lost, "old") | intact
        with ThreadPoolExecutor() as threads:
            running = threads.submit(self.cluster.tool, *command, code=2)
            busy, writes = list(wanted)[::2], 0
            while not running.done():
                key, writes = busy[writes % len(busy)], writes + 1
                wanted[key] = f"write {writes}"
                self.redis.set(key, wanted[key])
        self.assertIn(b"deleted since the backup return", running.result().stderr)
        self.assertIn(b"volume unsaved has lost data", running.result().stderr)
        self.assertEqual(self.values(), wanted)
        for name in HASHES:
            self.assertEqual(self.redis.hgetall(name), {"field": "old"})
            self.assertGreater(self.redis.ttl(name), 0)
        self.assert_volume("lost", b"o")
        self.assert_volume("healthy", b"n")

        for name in "lost", "unsaved":
            self.cluster.tool("volume", "delete", name)
        self.redis.delete(lost[1])
        del wanted[lost[1]]
        self.assertIn(b"open break", self.cluster.tool("backup", self.backups).stderr)
        for flags in (), (), ("--backup", "1"):
            repeat = self.restore(*flags)
            self.assertEqual((repeat["keys"], repeat["volumes"]), (0, 0))
            self.assertNotIn(b"open break", self.cluster.tool("backup", self.backups).stderr)
        self.assertEqual(self.values(), wanted)

    def test_import_of_a_torn_volume_does_not_cost_the_good_one(self) -> None:
        good = b"g" * 200_000 + bytes(50_000) + b"end"
        names = [f"disk{n}" for n in range(6)]  # one whose head is lost cannot be exported
        image, torn, back = (self.directory / name for name in ("image", "torn", "back"))
        image.write_bytes(good)
        self.split(2)
        for name in names:
            self.cluster.tool("volume", "import", name, image)
        self.cluster.tool("backup", self.backups)
        self.lose_shard_0()
        name = next(name for name in names if b"under another name" in self.cluster.tool(
            "volume", "export", name, torn, "--accept-loss", code=None).stderr)
        self.assertNotEqual(torn.read_bytes(), good)
        self.cluster.tool("volume", "import", name, torn, "--replace")
        self.assertEqual(self.restore("--dry-run")["displaced_volumes"],
                         [{"name": name, "file": ""}])
        advice = self.cluster.tool("restore", self.backups, "--lost").stderr.decode()
        command, = re.findall(r"whale (volume import .*)", advice)
        self.cluster.tool(*shlex.split(command))
        self.cluster.tool("volume", "export", name, back)
        self.assertEqual(back.read_bytes(), good)
        self.assertEqual(self.restore()["displaced_volumes"], [])
        self.assertEqual(len(list(self.backups.glob("unrestored-*"))), 1)
        self.assertNotIn(b"open break", self.cluster.tool("backup", self.backups).stderr)

    def test_updates_and_a_second_loss_after_a_split(self) -> None:
        self.fill("old")
        other = self.enterContext(redis.Redis(port=PORT + 1, db=3, decode_responses=True))
        other.hset("customer", "name", "old")
        self.redis.set("counter", 1000, ex=86400)
        self.cluster.tool("backup", self.backups)
        self.lose_shard_0()
        other.hset("customer", "seen", "today")
        self.redis.incr("counter")
        done = self.cluster.tool("restore", self.backups, "--lost", "--json")
        report = json.loads(done.stdout)
        saved, = report["saved_files"]
        self.assertEqual((report["keys"], report["differing"]), (len(KEYS), 2))
        self.assertRegex(done.stderr.decode(), f"2 records .*counter.*{re.escape(saved)}")
        self.assertEqual(Path(saved).stat().st_mode & 0o777, 0o600)
        self.cluster.tool("load", saved)
        self.assertEqual(other.hgetall("customer"), {"name": "old"})
        self.assertEqual(self.redis.get("counter"), "1000")
        self.assertGreater(self.redis.ttl("counter"), 0)

        self.split(2)
        self.lose_shard_0()
        deleted = list(self.values())[:20]
        self.assertEqual(sum(map(self.redis.delete, deleted)), 20)
        self.assertEqual(self.restore()["saved_files"], [])
        self.assertEqual(self.values(), {key: "old" for key in KEYS if key not in deleted})
        self.assertNotIn(b"open break", self.cluster.tool("backup", self.backups).stderr)


if __name__ == "__main__":
    unittest.main()
