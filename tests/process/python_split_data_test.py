#!/usr/bin/python3 -B
"""What must survive splits of real servers: the data of an earlier release, lists, backups,
dumps, Redis commands and volumes, also if processes are killed.

  python_split_data_test.py WHALE [TEST...]

WHALE_SPLIT_KILLS=all kills either primary and the coordinator in each step.
OLD_WHALE names the program of the last release.
"""
import json
import os
import random
import signal
import subprocess
import unittest
from pathlib import Path

import redis
import whale
from counting_load import COORDINATOR, SERVERS, WHALE, LoadTest, sample_or_full, wait_for
from support.processes import pause

SAMPLE = Path(__file__).resolve().parent.parent / "releases" / "samples" / "format11.tar.xz"
STEPS = ("copy", "name", "give_up", "finish", "take_over", "drop")
VICTIMS = ("parent", "child", "coordinator")
SHARDS_AFTER = sample_or_full(4, 6)


def contents(lines):
    """Returns the records of a dump that have no TTL."""
    records = [json.loads(line) for line in lines.splitlines()]
    return sorted(json.dumps(record, sort_keys=True) for record in records
                  if not record.get("ttl_ms"))


def has_open_file(pid, part):
    """Also finds a file that has no name yet, by the name of its directory."""
    try:
        return any(part in os.readlink(link) for link in Path(f"/proc/{pid}/fd").iterdir())
    except FileNotFoundError:  # the process has just closed a file
        return False


class SplitDataTest(LoadTest):

    def start(self, *command):
        process = self.enterContext(subprocess.Popen(
            [WHALE, *map(str, command), "--cluster", self.cluster.address, "--timeout", "60s"],
            stdout=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def start_cluster(self):
        self.cluster.server_flags[-1] = sample_or_full("352MiB", "512MiB")
        self.cluster.start()
        self.cluster.tool("status", "--wait-whole")

    def split(self, shards, *flags):
        self.cluster.tool("admin", "split", "--shards", shards, "--end-atomicity",
                          "--interval", "50ms", *flags)

    def dump(self, cluster):
        return contents(cluster.tool("dump", "--format", "json", "-").stdout)

    def backup(self):
        return json.loads(
            self.cluster.tool("backup", "--json", self.directory / "backups").stdout)

    def restore(self):
        restored = self.new_cluster("restored", self.cluster.port, shards=1)
        restored.start()
        restored.tool("status", "--wait-whole")
        restored.tool("restore", self.directory / "backups", "--allow-lower-versions")
        return restored

    def start_upgraded_sample(self):
        subprocess.run(["tar", "--no-same-owner", "-xSf", SAMPLE, "-C", self.directory],
                       check=True)
        self.cluster = self.new_cluster("format11", self.cluster.port)
        (self.directory / "format11-backup").rename(self.directory / "backups")
        self.cluster.start()
        self.cluster.tool("status", "--wait-whole")
        wait_for("pools that can grow", lambda: all(
            server["pool_version"] >= 20 for server in self.cluster.status()["servers"]))
        self.cluster.stop_all()
        self.start_cluster()

    def test_pools_of_version_11_are_split_under_load(self):
        self.start_upgraded_sample()
        ycsb = ("bench", "ycsb", "--workload", "a", "--records", 500, "--value-bytes", 100,
                "--quiet", "--threads", 1)
        self.cluster.tool(*ycsb, "--phase", "load")
        client = self.enterContext(whale.connect(self.cluster.address, timeout=60))
        lasting = {key for key in client.keys() if client.get_entry(key).ttl is None}
        page = client.list_keys(max_keys=20)
        listed = {entry.key for entry in page.keys}
        self.start_counters(timeout=60)
        load = self.start(*ycsb, "--phase", "run", "--operations", 2000, "--rate", 500)

        self.split(SHARDS_AFTER)
        while self.backup()["shards"] < SHARDS_AFTER:  # these meet the splits
            pass
        self.split(SHARDS_AFTER, "--wait")
        self.assertEqual(load.wait(), 0)
        self.wait_for_progress()
        self.finish_counters()
        while page.cursor:
            page = client.list_keys(cursor=page.cursor)
            listed.update(entry.key for entry in page.keys)
        self.assertEqual(lasting - listed, set())

        # Deleted keys are still in the logs of their former shards, and in earlier backups.
        for key in sorted(lasting)[::3]:
            client.delete(key)
        last = self.backup()
        self.assertEqual((last["listed_shards"], last["forked_shards"]), (0, 0))
        expected = self.dump(self.cluster)
        self.cluster.stop_all()
        pools = [f"--pool={pool}" for pool in self.cluster.pools()]
        dumped = subprocess.check_output([WHALE, "dump", "--format", "json", "-", *pools])
        self.assertEqual(contents(dumped), expected)
        self.assertIn(b"shard %d: epoch" % (SHARDS_AFTER - 1), subprocess.check_output(
            [WHALE, "log", "verify", self.cluster.pools()[0]]))
        self.assertEqual(self.dump(self.restore()), expected)

    def test_backup_that_a_split_overtakes_begins_again(self):
        self.start_cluster()
        with whale.connect(self.cluster.address, timeout=60) as client:
            for i in range(300):
                client.put(b"key/%d" % i, b"value")
        self.cluster.pause(*SERVERS)
        # While the shards count as active, the backup would first wait for a restore's receipt.
        wait_for("the outage", lambda: not any(
            shard["active"] for shard in self.cluster.status()["shards"]))
        backup = self.start("backup", "--json", self.directory / "backups")
        # With its first file open, the backup knows of three shards, and waits for the first.
        wait_for("the backup", lambda: has_open_file(backup.pid, "unfinished-backup/"))
        pause(backup.pid)
        self.cluster.resume(*SERVERS)
        self.split(4, "--wait")
        backup.send_signal(signal.SIGCONT)
        self.assertEqual(json.loads(backup.communicate()[0])["shards"], 4)

        expected = self.dump(self.cluster)
        self.assertEqual(len(expected), 300)
        self.cluster.stop_all()
        self.assertEqual(self.dump(self.restore()), expected)

    def kill_in(self, step, victim):
        """Splits one shard. A step may take only milliseconds: the kill comes in the first
        one from `step` on that the status shows."""
        status = self.cluster.status()
        shards = len(status["shards"]) + 1
        self.split(shards)
        split = None
        while len(status["shards"]) < shards or status["split"]:
            split = status["split"] or split
            if split and split["step"].replace(" ", "_") in STEPS[STEPS.index(step):]:
                break
            status = self.cluster.status()
        member = COORDINATOR
        if victim != "coordinator":
            shard = split[victim] if split else shards - 1
            # A child that is not in the map yet leads on a server that is not known here.
            replicas = status["shards"][min(shard, len(status["shards"]) - 1)]["replicas"]
            member = replicas[0]["server"]
        self.cluster.stop(member, how=signal.SIGKILL)
        self.cluster.start(member)
        self.cluster.tool("status", "--wait-whole")
        self.split(shards, "--wait")
        self.wait_for_progress()

    def test_kills_lose_no_key(self):
        cases = [("copy", "parent"), ("name", "coordinator"), ("finish", "child")]
        cases = sample_or_full(cases[:1], cases)
        if os.environ.get("WHALE_SPLIT_KILLS") == "all":
            cases = [(step, victim) for step in STEPS for victim in VICTIMS]
        self.cluster.server_flags[-1] = f"{128 * (3 + len(cases))}MiB"
        self.cluster.start()
        self.cluster.tool("status", "--wait-whole")
        keys = {b"key/%d" % i: b"%d" % i * 100 for i in range(1000)}
        client = self.enterContext(whale.connect(self.cluster.address, timeout=60))
        versions = {key: client.put(key, value) for key, value in keys.items()}
        self.start_counters(timeout=60)
        for step, victim in cases:
            self.kill_in(step, victim)
        self.finish_counters()
        for key, value in keys.items():
            self.assertEqual(client.get_entry(key)[:2], (value, versions[key]))

    def test_redis_commands_and_volumes_notice_nothing(self):
        self.cluster.coordinator_flags.append("--key-tags")
        self.start_cluster()
        image = self.directory / "image"
        image.write_bytes(random.Random(1).randbytes(1 << 20))
        self.cluster.tool("volume", "import", "disk", image)
        port = self.cluster.port + 1
        self.start("redis", "--port", port)
        gateway = redis.Redis(port=port, socket_timeout=60)

        def replies():
            try:
                return gateway.ping()
            except redis.ConnectionError:
                return False

        wait_for("the gateway", replies)
        tags = [b"{%d}" % i for i in range(40)]
        for tag in tags:
            gateway.mset({tag + b"a": 1, tag + b"b": 1})
            gateway.hset(tag + b"h", "field", tag)
        cursor, scanned = gateway.scan(0, count=5)
        watchers = {tag: gateway.pipeline() for tag in tags}
        for tag, pipeline in watchers.items():
            pipeline.watch(tag + b"a")

        self.split(SHARDS_AFTER, "--wait")
        while cursor:
            cursor, more = gateway.scan(cursor)
            scanned += more
        self.assertEqual(len(set(scanned)), 3 * len(tags))
        self.assertEqual(gateway.dbsize(), 3 * len(tags))
        for tag in tags[::2]:
            gateway.set(tag + b"a", 1)
        for tag, pipeline in watchers.items():
            pipeline.multi()
            pipeline.incr(tag + b"a").incr(tag + b"b")
            if tag in tags[::2]:
                self.assertRaises(redis.WatchError, pipeline.execute)
            else:
                self.assertEqual(pipeline.execute(), [2, 2])
            self.assertEqual(gateway.hget(tag + b"h", "field"), tag)
        self.cluster.tool("volume", "export", "disk", self.directory / "exported")
        self.assertEqual((self.directory / "exported").read_bytes(), image.read_bytes())

    if "OLD_WHALE" in os.environ:
        def test_client_of_the_last_release_follows_a_split(self):
            old = os.environ["OLD_WHALE"]
            self.start_cluster()
            self.cluster.tool("put", "key", "value", whale=old)
            self.split(4, "--wait")
            self.assertEqual(self.cluster.tool("get", "key", whale=old).stdout, b"value")


if __name__ == "__main__":
    unittest.main()
