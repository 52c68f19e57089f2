#!/usr/bin/python3 -B
"""Commands whose input ends early, or whose own pipe or disk stalls.

  pipes_test.py WHALE [TEST...]
"""
import bz2
import gzip
import json
import lzma
import random
import re
import signal
import sys
import tarfile
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import TestCase  # noqa: E402
from support.cluster import (DEADLINE_SECONDS, SERVERS, growing_timeouts,  # noqa: E402
                             import_sdk, pause, run, wait_for)

IMAGE = random.Random(1).randbytes(600_000)
RECORDS = [b"%03d\t%s\n" % (i, b"%05d" % i * 20_000) for i in range(200)]
# Stalls at each 6 MB that are read from files or written to them.
SLOW_DISK = b"""
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
static long Moved(int fd, long bytes) {
  static long total;
  struct stat file;
  if (bytes > 0 && !fstat(fd, &file) && S_ISREG(file.st_mode) && (total += bytes) > 6000000) {
    total = 0;
    syscall(SYS_write, 2, "stall\\n", 6);
    usleep(atof(getenv("STALL_SECONDS")) * 1e6);
  }
  return bytes;
}
ssize_t read(int fd, void* to, size_t n) { return Moved(fd, syscall(SYS_read, fd, to, n)); }
ssize_t write(int fd, const void* p, size_t n) { return Moved(fd, syscall(SYS_write, fd, p, n)); }
"""


class EarlyEndTest(TestCase):
    in_memory = True

    def setUp(self):
        self.cluster = self.serving_cluster()

    def says(self, *words, stdin=b"", code=0):
        return self.cluster.tool(*words, stdin=stdin, code=code).stderr.decode()

    def replace(self, piped, *flags, file="-", code=0):
        return self.says("volume", "import", "disk", file, "--size", len(IMAGE), "--replace",
                         "--quiet", *flags, stdin=piped, code=code)

    def assert_volume_has(self, start):
        path = self.directory / "export"
        self.says("volume", "export", "disk", path)
        self.assertTrue(path.read_bytes() == start.ljust(len(IMAGE), b"\0"))
        path.unlink()

    def test_volumes(self):
        for piped in b"", b"x":
            self.assertIn("nothing was imported", self.replace(piped, code=2))
        self.assertEqual(self.cluster.tool("volume", "list", "--json").stdout, b"")
        self.assertEqual(self.replace(IMAGE), "")

        # A fence would raise the generation.
        listed = self.cluster.tool("volume", "list", "--json").stdout
        short = self.directory / "short"
        short.write_bytes(b"short")
        self.assertIn("only 5 of", self.replace(b"", "--exact", file=short, code=2))
        for name in "-", "/dev/stdin":
            self.assertIn("only 0 of", self.replace(b"", file=name, code=2))
        self.assertEqual(self.cluster.tool("volume", "list", "--json").stdout, listed)

        for size in 1, 256 << 10, len(IMAGE) - 1:
            self.assertIn(f"only {size} of", self.replace(b"x" * size, code=2))
        self.assertIn("larger --size", self.replace(b"x" + IMAGE, code=2))
        self.assert_volume_has(IMAGE)

        for name, start in (short, b"short"), ("/dev/null", b""):
            self.assertRegex(self.replace(start, file=name), f"warning.*only {len(start)} of.*cut")
            self.assert_volume_has(start)

    def test_images_that_are_not_raw(self):
        self.replace(IMAGE)
        listed = self.cluster.tool("volume", "list", "--json").stdout
        file = self.directory / "image"
        for kind, start in (("gzip", gzip.compress(b"disk")), ("xz", lzma.compress(b"disk")),
                            ("bzip2", bz2.compress(b"disk", 1)), ("qcow", b"QFI\xfb\0\0\0\3"),
                            ("tar", tarfile.TarInfo("disk.raw").tobuf())):
            file.write_bytes(start.ljust(len(IMAGE), b"\0"))
            for name in "-", file:
                self.assertRegex(self.replace(file.read_bytes(), file=name, code=2),
                                 f"has the format {kind}.*--raw")
        self.assertEqual(self.cluster.tool("volume", "list", "--json").stdout, listed)
        self.assertEqual(self.replace(file.read_bytes(), "--raw"), "")
        self.assert_volume_has(start)

    def test_killed_imports_are_listed_until_their_space_is_freed(self):
        def unfinished():
            lines = self.cluster.tool("volume", "list", "--json").stdout.splitlines()
            return {one["name"]: one["unfinished_bytes"] for one in map(json.loads, lines)}

        self.replace(IMAGE)
        self.assertEqual(unfinished(), {"disk": 0})
        for name in "disk", "new":
            job = self.children.launch(name, *self.cluster.command_line(
                "volume", "import", name, "-", "--size", "1GiB", "--replace"), piped=True)
            job.stdin.write(IMAGE * 2)
            job.stdin.flush()
            wait_for("pages", lambda name=name: unfinished().get(name))
            job.kill()
            job.wait()
        listed = self.cluster.tool("volume", "list")
        self.assertRegex(listed.stdout, rb"\ndisk .* ok .*\nnew +- +unfinished\n$")
        self.assertRegex(listed.stderr, b"of disk .*next import.*\n.*whale volume delete new")
        self.assert_volume_has(IMAGE)
        self.says("volume", "delete", "new")
        self.says("volume", "delete", "new", code=1)
        self.replace(IMAGE)
        self.assertEqual(unfinished(), {"disk": 0})
        # A mark that stayed would make each listing count the pages.
        with import_sdk(self.cluster.whale).connect(self.cluster.address, timeout=60) as client:
            marks = b"\xffwhale\xff\x93\xd1\x8e\xb7\xe4\xa9\xc2\xf5/vu"
            self.assertEqual(client.count_keys(marks, with_reserved=True).keys, 0)

    def test_import_that_loses_its_name_stays_listed(self):
        job = self.children.launch("import", *self.cluster.command_line(
            "volume", "import", "new", "-", "--size", 4 * len(IMAGE)), piped=True)
        job.stdin.write(IMAGE * 2)
        job.stdin.flush()
        wait_for("pages", lambda: self.cluster.tool("volume", "list", "--json").stdout)
        self.says("volume", "delete", "new")
        job.stdin.write(IMAGE * 2)
        job.stdin.close()
        self.assertEqual(job.wait(DEADLINE_SECONDS), 2)
        self.assertIn("whale volume delete new", self.says("volume", "list"))

    def test_empty_input_is_no_value(self):
        self.says("put", "a", "kept")
        for words in ("put", "a", "-"), ("cas", "b", 0, "-"):
            self.assertIn("give '' as VALUE", self.says(*words, code=2))
        put = ("sh", "-c", '"$@" <"$0"')
        run(*put, "/dev/null", *self.cluster.command_line("put", "a", "-"), code=2)
        self.assertEqual(self.cluster.tool("dump", "-").stdout.splitlines()[-1:], [b"a\tkept"])
        (self.directory / "empty").touch()
        run(*put, self.directory / "empty", *self.cluster.command_line("put", "a", "-"))
        self.assertEqual(self.cluster.tool("get", "a").stdout, b"")

    def test_keys_and_values(self):
        readers = ("load", "-"), ("dump", "--keys=-", "-")
        self.assertRegex(self.says(*readers[0]), "warning: .*input is empty")
        self.assertEqual(self.says("put", "a", "-", stdin=b"no newline"), "")
        for words in readers:
            self.assertEqual(self.says(*words, "--quiet", stdin=b"a\t123456\n"), "")
        self.assertIn("within a line", self.says(*readers[1], stdin=b"a\t123", code=2))
        for piped in b"a\t123", b"c\t1\na\t123", b"key,value\nd,1\na,123":
            self.assertIn("within a line", self.says("load", "-", stdin=piped, code=2))
        self.assertEqual([self.cluster.tool("get", key).stdout for key in "acd"],
                         [b"123456", b"1", b"1"])
        file = self.directory / "edited"
        file.write_bytes(b"a\t123")
        self.assertEqual(self.says("load", file).count("cut off"), 1)
        self.assertEqual(self.cluster.tool("get", "a").stdout, b"123")


class StallTest(TestCase):
    """Each stall outlasts the timeout, which grows until a busy machine meets it."""
    in_memory = True

    def setUp(self):
        self.cluster = self.new_cluster()
        self.cluster.server_flags = ["--shards", 1, "--pool-bytes", "128MiB"]
        self.cluster.use_tcp()  # there, a value moves only while its client polls
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)

    def shell(self, script):
        for timeout in growing_timeouts(0.6):
            done = run("env", "-C", self.directory, f"WHALE_CLUSTER={self.cluster.address}",
                       f"WHALE_TIMEOUT={timeout * 1000:.0f}ms", f"STALL_SECONDS={1.2 * timeout}",
                       f"whale={self.cluster.whale}", "bash", "-o", "pipefail", "-c", script,
                       code=None)
            if done.returncode == 0:
                return done
            print(script, done.stderr.decode())

    def assert_has_records(self, dump):
        self.assertTrue(sorted(dump.stdout.splitlines(keepends=True)) == RECORDS)

    def test_pipes(self):
        self.cluster.tool("load", "-", stdin=b"".join(RECORDS))
        self.assert_has_records(self.shell(
            '"$whale" dump - | (dd bs=1 count=1; sleep $STALL_SECONDS; cat)'))
        self.assert_has_records(self.shell(
            '(echo 000; sleep $STALL_SECONDS{,}; seq -w 199) | "$whale" dump --keys - -'))

    def test_expiry_times_stay(self):
        """Clients take up to 2 s for the skew of clocks."""
        def expiries(reader):
            dump = self.shell(f'"$whale" dump --timeout 60s --format resp - | ({reader})').stdout
            return dict(re.findall(rb"PEXPIREAT\r\n\$\d+\r\n(\d+)\r\n\$13\r\n(\d+)", dump))

        self.cluster.tool("load", "-", stdin=b"".join(
            b"%d\t%s\t\\@3600000\n" % (i, b"v" * 2000) for i in range(600)))
        wanted = expiries("cat")
        self.assertEqual(len(wanted), 600)
        self.assertTrue(expiries("dd bs=1 count=1; sleep 3; cat") == wanted)

    def test_disks(self):
        def stalled(words):
            self.assertIn(b"stall\n", self.shell(f'LD_PRELOAD=./slow.so "$whale" {words}').stderr)

        run("cc", "-shared", "-fPIC", "-o", self.directory / "slow.so", "-xc", "-", stdin=SLOW_DISK)
        (self.directory / "records").write_bytes(b"".join(RECORDS))
        stalled("load records")
        stalled("backup saved")
        self.cluster.tool("delete", "--prefix", "1")
        stalled("restore saved --overwrite")
        self.assert_has_records(self.cluster.tool("dump", "-"))

    def test_a_write_outlasts_a_stop_but_not_an_outage(self):
        def send(record):
            load.stdin.write(record)
            load.stdin.flush()

        def value():
            return self.cluster.tool("get", "key", code=None).stdout

        for timeout in growing_timeouts(1):
            load = self.children.launch(timeout, self.cluster.whale, "load", "-", "--cluster",
                                        self.cluster.address, f"--timeout={timeout}s", piped=True)
            send(b"key\t%d\n" % timeout)
            if wait_for("a write", lambda: load.poll() or value() == b"%d" % timeout) is not True:
                continue
            self.cluster.pause(*SERVERS)
            send(b"key\tfirst\nkey\tlast\n")
            time.sleep(timeout / 10)
            pause(load.pid)
            time.sleep(timeout)
            load.send_signal(signal.SIGCONT)
            time.sleep(timeout / 10)
            self.cluster.resume(*SERVERS)
            load.stdin.close()
            if load.wait(DEADLINE_SECONDS) == 0:
                break
        self.assertEqual(value(), b"last")
        self.cluster.pause(*SERVERS)
        for words in "load -", "dump --keys - -":
            self.shell(f'(echo "a\tb"; sleep $STALL_SECONDS) | ("$whale" {words} 2>&1; echo $?) |'
                       """tee /dev/stderr | tr -d '\n' | grep 'key "a" failed.*2$'""")


if __name__ == "__main__":
    unittest.main()
