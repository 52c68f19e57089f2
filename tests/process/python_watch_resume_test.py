#!/usr/bin/python3 -B
"""Watches of Python and of `whale watch` continue at a stored position.

  python_watch_resume_test.py WHALE [TEST...]
"""
import collections
import json
import select
import shlex
import signal
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import (DEADLINE_SECONDS, SERVERS, import_sdk, sample_or_full,  # noqa: E402
                             wait_for)
from support.examples import command_of  # noqa: E402

whale = import_sdk(WHALE)
CONSUMER = Path(__file__).resolve().parent / "programs/consumer.py"


class KilledConsumerTest(TestCase):

    def test_each_change_comes_once_across_a_split_and_a_failover(self):
        self.cluster = cluster = self.new_cluster()
        cluster.coordinator_flags.append("--key-tags")
        cluster.server_flags[-1] = "256MiB"
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        self.client = self.enterContext(whale.connect(cluster.address, timeout=100))
        self.output = self.directory / "output"
        self.output.write_text(self.client.watch("in/").position + "\n")
        self.written = collections.defaultdict(list)
        self.consumer, self.lives = None, 0

        self.write()
        split = cluster.spawn("split", "admin", "split", "--shards", 3, "--end-atomicity",
                              "--wait", "--interval", "50ms", "--timeout", "100s")
        self.write()
        wait_for("the split", lambda: self.revive() or split.poll() is not None)
        self.assertEqual(split.returncode, 0, cluster.log("split"))
        self.write()
        cluster.kill(cluster.status()["shards"][0]["replicas"][0]["server"])
        self.write()

        total = sum(map(len, self.written.values()))
        wait_for("all changes", lambda: self.revive() or len(self.lines()) >= total)
        seen = collections.defaultdict(list)
        for key, value, _ in self.lines():
            seen[key].append(value)
        self.assertEqual(seen, self.written)
        self.assertGreater(self.lives, 1)

    def lines(self):
        return [line.split() for line in self.output.read_text().splitlines()[1:]]

    def revive(self):
        if self.consumer is not None:
            if self.consumer.poll() is None:
                return
            self.assertEqual(self.consumer.returncode, -signal.SIGKILL,
                             self.children.log("consumer"))
        self.lives += 1
        self.consumer = self.children.launch(
            "consumer", sys.executable, "-B", CONSUMER, WHALE, self.cluster.address, self.output,
            "asyncio" if self.lives % 2 else "blocking")

    def write(self):
        for number in range(sample_or_full(22, 600)):
            self.revive()
            keys = [f"in/{{{number % 11}}}{i}" for i in range(1 + number % 4)]
            value = str(len(self.written[keys[0]]))
            self.client.commit([whale.Put(key, value) for key in keys])
            for key in keys:
                self.written[key].append(value)


class PositionTest(TestCase):

    def setUp(self):
        self.cluster = self.serving_cluster()
        self.client = self.enterContext(whale.connect(self.cluster.address, timeout=60))
        self.file = self.directory / "users.position"

    def watch(self, *flags):
        """The manual's command."""
        words = shlex.split(command_of("data.md", "watch .*--position-file"))[1:]
        return self.children.launch("watch", *self.cluster.command_line(*words, *flags),
                                    piped=True, cwd=self.directory)

    def stop(self, watch):
        watch.terminate()
        self.assertEqual((watch.stdout.read(), watch.wait(DEADLINE_SECONDS)), (b"", 0))

    def test_a_timeout_advances_the_position_and_a_wrong_one_is_refused(self):
        watch = self.client.watch("quiet/")
        first = watch.position
        self.client.put("other", "value")
        wait_for("a new position", lambda: watch.next(0.1) is None and watch.position != first)
        for prefix, position in (("loud/", first), ("quiet/", first[:-1]), ("quiet/", bytes(9))):
            self.assertRaises(whale.InvalidArgument, self.client.watch, prefix, position=position)

    def test_whale_watch_keeps_its_position_in_a_file(self):
        watch = self.watch()
        self.children.wait_for("the file", self.file.exists)
        first = self.file.read_text()
        self.client.put("other", "value")
        wait_for("a quiet watch to move", lambda: self.file.read_text() != first)
        self.client.put("user/1", "a")
        self.assertEqual(watch.stdout.readline(), b"put\tuser/1\ta\n")
        self.stop(watch)

        self.client.commit([whale.Put("user/2", "b"), whale.Put("user/3", "c")])
        # This reader leaves the changes in its pipe.
        watch = self.watch()
        self.assertTrue(select.select([watch.stdout], [], [], DEADLINE_SECONDS)[0])
        watch.terminate()
        self.assertEqual(watch.wait(DEADLINE_SECONDS), 0)
        for keys in (["user/2", "user/3"], ["user/3"]):
            watch = self.watch("--json")
            lines = [json.loads(watch.stdout.readline()) for _ in keys]
            self.assertEqual([line["key"] for line in lines], keys)
            self.stop(watch)
            self.file.write_text(lines[0]["position"])

        self.file.write_text("something else\n")
        self.assertEqual(self.watch().wait(DEADLINE_SECONDS), 2)
        self.assertRegex(self.children.log("watch"), "not the position.*users.position")
        self.assertEqual(self.file.read_text(), "something else\n")


if __name__ == "__main__":
    unittest.main()
