#!/usr/bin/python3 -B
"""Commands do not report a success that is none: loads, restores and backups that
are not complete, writes to the keys of volumes, and flags without effect.

  tools_truth_test.py WHALE [TEST...]
"""
import base64
import json
import os
import random
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import Cluster, growing_timeouts, run, wait_for  # noqa: E402

VOLUME_PREFIX = b"\xffwhale\xff\x93\xd1\x8e\xb7\xe4\xa9\xc2\xf5/v"
IMAGE = random.Random(1).randbytes(1 << 17)


def key_of(line):
    record = json.loads(line)
    return record["key"].encode() if "key" in record else base64.b64decode(record["key_base64"])


class ToolsTest(TestCase):

    def setUp(self):
        self.work = self.directory
        (self.work / "image").write_bytes(IMAGE)
        self.count = 0

    def cluster(self, *flags, shards=1):
        """One server, which has the only replicas."""
        self.count += 1
        cluster = self.enterContext(Cluster(WHALE, self.work / f"cluster{self.count}",
                                            PORT + 12 * (self.count - 1), shards))
        cluster.coordinator_flags += ["--replicas", "1", *flags]
        cluster.server_flags += ["--domain", "shm"]
        cluster.start(0, 1)
        cluster.wait_until_served_by(1)
        return cluster

    def two_servers(self):
        """Each has the only replica of one shard."""
        cluster = self.cluster(shards=2)
        cluster.tool("admin", "add-server", 2)  # or the server is refused, and exits
        cluster.start(2)
        cluster.tool("admin", "add-server", 2, "--wait")
        return cluster

    def exported(self, cluster, name):
        """None if there is no such volume, or it is lost."""
        path = self.work / "exported"
        path.unlink(missing_ok=True)
        result = cluster.tool("volume", "export", name, path, code=None)
        return path.read_bytes() if result.returncode == 0 else None

    def test_load_and_restore_tell_of_evicted_keys(self):
        records = [b"k%d\t%s\n" % (i, b"v" * 100_000) for i in range(500)]
        cache = self.cluster("--when-full", "evict")
        cache.tool("load", "-", stdin=b"".join(records[:50]) + b"short\tlived\t\\@1\n")
        said = cache.tool("load", "-", stdin=b"".join(records), code=2).stderr.decode()
        held = len(cache.tool("list", "--prefix", "k").stdout.split())
        self.assertIn("of the 500 keys are gone again, because the cluster evicts", said)
        self.assertLess(held, 500)

        large = self.cluster(shards=3)
        large.tool("load", "-", stdin=b"".join(records))
        large.tool("backup", self.work / "backup")
        said = cache.tool("restore", "--overwrite", self.work / "backup",
                          "--allow-lower-versions", code=2).stderr
        self.assertIn(b"of the 500 keys are gone again", said)

        cache.tool("delete", "--prefix", "k")
        cache.tool("load", "-", stdin=b"".join(b"k%d\tnewer\n" % i for i in range(0, 500, 10)))
        said = cache.tool("restore", "--prefix", "k", self.work / "backup",
                          "--allow-lower-versions", code=2).stderr
        self.assertIn(b"keys are gone again", said)
        [saved] = (self.work / "backup").glob("unrestored-*.tsv")
        self.assertIn(os.fsencode(saved), said)
        self.assertRegex(saved.read_bytes()[:20], rb"^k\d*0\tvvv")

    def test_a_clients_delete_is_no_eviction(self):
        cache = self.cluster("--when-full", "evict")
        with subprocess.Popen(cache.command_line("load", "-", "--format", "tsv"),
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as load:
            load.stdin.write(b"deleted\tv\nkept\tv\n")
            load.stdin.flush()
            wait_for("the key", lambda: cache.tool("get", "deleted", code=None).returncode == 0)
            cache.tool("delete", "deleted")
            self.assertIn(b"loaded 2 records", load.communicate()[0])
        self.assertEqual(load.returncode, 0)

    def test_commands_leave_the_keys_of_volumes_alone(self):
        cluster = self.cluster()
        cluster.tool("volume", "import", "disk", self.work / "image")
        head = os.fsdecode(VOLUME_PREFIX + b"hdisk")
        for words in (("put", head, "x"), ("cas", head, 1, "x"), ("delete", head),
                      ("ttl", head, "1ms")):
            self.assertIn(b"reserved for a volume", cluster.tool(*words, code=2).stderr)
        page = VOLUME_PREFIX + b"p%s/" + (1).to_bytes(8, "big") + bytes(4)
        for key in (VOLUME_PREFIX + b"hdisk", page % b"disk", page % b"later", VOLUME_PREFIX):
            record = {"key_base64": base64.b64encode(key).decode(), "value": "x" * 4096}
            cluster.tool("load", "--format", "json", "-", stdin=json.dumps(record).encode(), code=2)
        self.assertEqual(self.exported(cluster, "disk"), IMAGE)
        cluster.tool("volume", "create", "later", "--size", 4096)
        self.assertEqual(self.exported(cluster, "later"), bytes(4096))

    def test_dump_of_pools_loads_with_its_volumes(self):
        old = self.cluster()
        old.tool("volume", "import", "disk", self.work / "image")
        old.tool("put", "key", "value")
        old.stop(1)
        lines = run(WHALE, "dump", "--format", "json", "--pool", old.pools()[0],
                    "-").stdout.splitlines(keepends=True)
        lines.sort(key=lambda line: not key_of(line).startswith(VOLUME_PREFIX + b"h"))
        new = self.cluster()

        def load(chosen, code=0):
            return new.tool("load", "--json", "--format", "json", "-", stdin=b"".join(chosen),
                            code=code)

        load([*lines[:len(lines) // 2], b'{"key": "cut'], code=2)
        self.assertIsNone(self.exported(new, "disk"))
        for _ in range(2):
            self.assertEqual(json.loads(load(lines).stdout)["records"], len(lines))
            self.assertEqual(self.exported(new, "disk"), IMAGE)
        (self.work / "newer").write_bytes(IMAGE[::-1])
        new.tool("volume", "import", "--replace", "disk", self.work / "newer")
        new.tool("delete", "key")
        self.assertIn(b"volume disk is not loaded", load(lines, code=2).stderr)
        self.assertEqual(self.exported(new, "disk"), IMAGE[::-1])
        self.assertEqual(new.tool("get", "key").stdout, b"value")

    def test_salvage_passes_over_a_pool_that_does_not_open(self):
        cluster = self.cluster()
        cluster.tool("put", "key", "value")
        cluster.stop(1)
        pools = f"{self.work}/image,{cluster.pools()[0]}"
        run(WHALE, "dump", "--pool", pools, "-", code=2)
        result = run(WHALE, "dump", "--salvage", "--pool", pools, "-")
        self.assertEqual(result.stdout, b"key\tvalue\n")
        self.assertIn(b"this pool is left out", result.stderr)
        run(WHALE, "dump", "--salvage", "--pool", self.work / "image", "-", code=2)

    def test_backup_has_all_but_the_lost_volume(self):
        cluster = self.two_servers()
        cluster.tool("volume", "import", "broken", self.work / "image")
        cluster.kill(2)
        cluster.wipe(2)
        cluster.start(2)

        def is_declared():
            cluster.tool("admin", "declare-lost", "all", "--confirm", code=None)
            status = cluster.status()
            return status["all_active"] and any(s["lost_writes"] for s in status["shards"])

        wait_for("the loss", is_declared)
        cluster.tool("volume", "import", "intact", self.work / "image")
        cluster.tool("put", "key", "value")
        backups = self.work / "backups"
        result = cluster.tool("backup", "--json", backups, code=2)
        self.assertEqual(json.loads(result.stdout)["lost_volumes"], ["broken"])
        self.assertIn(b"does not have volume broken", result.stderr)

        new, mixed = self.cluster(), self.work / "mixed"
        run("cp", "-a", backups, mixed)
        new.tool("backup", mixed, "--full-every", "7d", code=2)
        self.assertIn(b"without its lost volumes", new.tool("restore", mixed, code=2).stderr)
        self.assertIn(b"does not have volume broken",
                      new.tool("restore", backups, "--allow-lower-versions").stderr)
        self.assertEqual(self.exported(new, "intact"), IMAGE)
        self.assertIsNone(self.exported(new, "broken"))
        self.assertEqual(new.tool("get", "key").stdout, b"value")
        cluster.tool("volume", "delete", "broken")
        cluster.tool("backup", backups)
        listed = cluster.tool("backup", backups, "--list").stdout.splitlines()
        self.assertEqual([row.split()[4] for row in listed[1:]], [b"incomplete", b"complete"])

    def test_backup_has_all_but_the_unavailable_shard(self):
        cluster = self.two_servers()
        cluster.tool("volume", "import", "disk", self.work / "image")
        keys, backups = [f"key{i}" for i in range(20)], self.work / "backups"

        def put_all(value):
            lines = (json.dumps({"key": key, "value": value}) + "\n" for key in keys)
            cluster.tool("load", "-", "--format", "json", stdin="".join(lines).encode())

        def restored(directory, code):
            new = self.cluster()
            new.tool("restore", directory, "--allow-lower-versions", code=code)
            records = map(json.loads, new.tool("dump", "-", "--format", "json").stdout.splitlines())
            return [record["value"] for record in records], self.exported(new, "disk")

        put_all("old")
        cluster.tool("backup", backups)
        put_all("new")
        cluster.kill(2)
        wait_for("a shard to wait", lambda: not cluster.status()["all_active"])
        for directory in (backups, self.work / "first"):
            for timeout in growing_timeouts(1):
                earlier = set(directory.glob("0*"))
                result = run(WHALE, "backup", "--json", "--cluster", cluster.address,
                             "--timeout", f"{timeout}s", directory, code=2)
                if result.stdout and len(json.loads(result.stdout)["skipped_shards"]) < 2:
                    break
                # The healthy shard has timed out, too.
                for backup in set(directory.glob("0*")) - earlier:
                    shutil.rmtree(backup)
            [shard] = json.loads(result.stdout)["skipped_shards"]
            self.assertIn(b"shard %d was unavailable" % shard, result.stderr)
        values, image = restored(backups, code=2)
        self.assertEqual((len(values), set(values), image), (20, {"old", "new"}, IMAGE))
        self.assertEqual(restored(self.work / "first", code=2),
                         (["new"] * values.count("new"), None))

        cluster.start(2)
        wait_for("all shards", lambda: cluster.status()["all_active"])
        for directory in (backups, self.work / "first"):
            cluster.tool("backup", directory)
            self.assertEqual(restored(directory, code=0), (["new"] * 20, IMAGE))

    def test_volumes_share_one_listing_in_a_backup(self):
        cluster, new = self.cluster(), self.cluster()
        images = {"a": IMAGE, "a-b": bytes(8192) + IMAGE, "b": IMAGE[:4096] + bytes(5 << 20)}
        for name, image in images.items():
            cluster.tool("volume", "import", name, "-", "--size", len(image), stdin=image)
        cluster.tool("backup", self.work / "backups")
        new.tool("restore", self.work / "backups", "--allow-lower-versions")
        self.assertEqual({name: self.exported(new, name) for name in images}, images)

    def test_flags_without_effect_are_named_and_keep_the_exit_code(self):
        cluster = self.cluster()
        cluster.tool("put", "key", "value")
        cluster.tool("backup", self.work / "backup")
        (self.work / "records").write_text("key\tvalue\n")
        for flag, *words in (
                ("--any-replica", "get", "key", "--any-replica", "--replica", 1),
                ("--verbs", "get", "key", "--fabric", "shm", "--verbs", "device=none"),
                ("--durability", "ttl", "key", "--durability", "replicated"),
                ("--salvage", "dump", "-", "--salvage"),
                ("--cluster", "dump", "-", "--pool", cluster.pools()[0]),
                ("--cluster", "backup", "--list", self.work / "backup"),
                ("--source-ca", "load", self.work / "records", "--source-ca", "ca.pem")):
            self.assertIn(f"warning: {flag} is ignored: ", cluster.tool(*words).stderr.decode())
        self.assertIn(b"only the last --cluster counts",
                      cluster.tool("get", "key", "--cluster", f"localhost:{PORT}").stderr)
        self.assertEqual(cluster.tool("get", "key", "--any-replica").stderr, b"")
        cluster.tool("ttl", "key", "", code=2)

        server = cluster.spawn("second", "serve", "--id", 2, "--dir", self.work / "second",
                               "--coordinator", cluster.address, "--http-port",
                               cluster.http_port(2), "--shards", 1, "--pool-bytes", "72MiB",
                               "--worker", 2, "--fabric-advertise", "localhost")
        wait_for("the warnings", lambda: server.poll() is not None or all(
            f"{flag} is ignored" in cluster.log("second")
            for flag in ("--worker", "--fabric-advertise")))
        self.assertIsNone(server.poll())


if __name__ == "__main__":
    unittest.main()
