#!/usr/bin/python3
"""whale watch on a real cluster.

  watch_test.py WHALE [TEST...]
"""
import json
import os
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
from volume_users import (WHALE, ClusterTest, children_of, growing_timeouts,  # noqa: E402
                          read_line, read_until)

DATABASE_2 = b"\xffwhale\xff\x93\xd1\x8e\xb7\xe4\xa9\xc2\xf5/d\x02"


def run(*words, data=None):
    subprocess.run([WHALE, *words], input=data, check=True, stdout=subprocess.DEVNULL)


class Watching(ClusterTest):

    def watch(self, *flags):
        watch = self.start(WHALE, "watch", *flags)
        self.await_message(watch, "from now on")
        return watch


class OutputTest(Watching):

    def test_text_and_json(self):
        run("put", "user/1", "before")
        text, lines = self.watch("--prefix", "user/"), self.watch("--json", "--prefix", "user/")
        other_database = self.watch("--database", "2", "--prefix", "user/")
        run("put", "other", "v")
        run("put", DATABASE_2 + b"user/1", "in 2")
        run("put", "user/1", b"a\tb\n\x1b[2J\xff")
        run("put", "user/1", "v", "--ttl", "1h")
        run("delete", "user/1")
        self.assertEqual(read_line(text.stdout), "put\tuser/1\ta\\tb\\n\\x1b[2J\\xff\n")
        self.assertRegex(read_line(text.stdout), r"^put\tuser/1\tv\t\\@3\d{6}\n")
        self.assertEqual(read_line(text.stdout), "delete\tuser/1\n")
        self.assertEqual(read_line(other_database.stdout), "put\tuser/1\tin 2\n")
        first, second, third = (json.loads(read_line(lines.stdout)) for _ in range(3))
        self.assertEqual((first["change"], first["value_base64"]), ("put", "YQliChtbMkr/"))
        self.assertGreater(second["ttl_ms"], 3_000_000)
        self.assertLess(second["version"], third.pop("version"))
        self.assertEqual(third, {"change": "delete", "key": "user/1", "shard": first["shard"]})
        for watch, stop in ((text, signal.SIGINT), (lines, signal.SIGTERM),
                            (other_database, signal.SIGINT)):
            watch.send_signal(stop)
            self.assertEqual(self.finish(watch), "")

    def test_keys_only_has_versions_and_ttls_and_resumes(self):
        with tempfile.TemporaryDirectory() as directory:
            flags = ["--keys-only", "--prefix", "thumb/"]
            stored = ["--json", "--position-file", f"{directory}/position"]
            text, lines = self.watch(*flags), self.watch(*flags, *stored)
            run("put", "thumb/1", "v" * 100_000, "--ttl", "1h")
            first = json.loads(read_line(lines.stdout))
            self.assertEqual(set(first),
                             {"change", "key", "ttl_ms", "version", "shard", "position"})
            self.assertRegex(read_line(text.stdout),
                             rf"^put\tthumb/1\t{first['version']}\t\\@3\d{{6}}\n")
            lines.send_signal(signal.SIGINT)
            self.finish(lines)
            run("delete", "thumb/1")
            lines = self.start(WHALE, "watch", *flags, *stored)
            second = json.loads(read_line(lines.stdout))
            self.assertEqual(read_line(text.stdout), f"delete\tthumb/1\t{second['version']}\n")
            for watch in text, lines:
                watch.send_signal(signal.SIGINT)
                self.finish(watch)

    def test_it_ends_when_its_reader_has_gone(self):
        watch = self.watch()
        watch.stdout.close()
        run("put", "key", "v")
        self.assertEqual(watch.wait(), 2)
        self.assertEqual(watch.stderr.read(), b"")

    def test_a_stalled_cluster(self):
        patient = self.watch("--timeout", "1h")
        for timeout in growing_timeouts():
            hasty = self.start(WHALE, "watch", "--timeout", f"{timeout}s")
            if "from now on" in read_until(hasty.stderr, "from now on"):
                break
        self.signal_cluster(signal.SIGSTOP)
        try:
            self.await_message(hasty, "does not reply; still trying")
            patient.send_signal(signal.SIGINT)
            self.finish(patient)
        finally:
            self.signal_cluster(signal.SIGCONT)
        run("put", "key", "after")
        self.assertEqual(read_line(hasty.stdout), "put\tkey\tafter\n")


class FailoverTest(Watching):
    cluster_flags = ["--pool-bytes", "256MiB"]

    def test_each_change_comes_once_and_in_order(self):
        watch = self.watch()
        servers = [pid for pid in children_of(self.cluster.process.pid)
                   if b"\0serve\0" in Path(f"/proc/{pid}/cmdline").read_bytes()]
        seen = {f"k{key}": [] for key in range(30)}
        for value in range(3):
            run("load", "--quiet", "-", data="".join(f"{key}\t{value}\n" for key in seen).encode())
            if value == 0:
                os.kill(servers[0], signal.SIGKILL)
        for _ in range(3 * len(seen)):
            _, key, value = read_line(watch.stdout).split()
            seen[key].append(value)
        self.assertEqual(seen, dict.fromkeys(seen, ["0", "1", "2"]))
        watch.send_signal(signal.SIGINT)
        self.assertEqual(self.finish(watch), "")


class CleaningTest(Watching):
    cluster_flags = ["--shards", "1", "--replicas", "1", "--pool-bytes", "72MiB"]

    def test_it_says_that_it_fell_behind(self):
        watch = self.watch("--prefix", "none")
        watch.send_signal(signal.SIGSTOP)
        run("load", "--quiet", "--in-flight=1", "-",
            data=(b"key\t" + b"v" * (1 << 20) + b"\n") * 80)
        watch.send_signal(signal.SIGCONT)
        self.finish(watch, 2, "fell behind the log of shard 0")


if __name__ == "__main__":
    unittest.main()
