#!/usr/bin/python3 -B
"""Commands whose input ends early, or whose own pipe or disk stalls.

  pipes_test.py WHALE [TEST...]
"""
import gzip
import random
import re
import signal
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import TestCase  # noqa: E402
from support.cluster import (DEADLINE_SECONDS, SERVERS, growing_timeouts, pause, run,  # noqa: E402
                             wait_for)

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
        for kind, start in ("gzip", gzip.compress(b"disk")), ("qcow", b"QFI\xfb\0\0\0\3"):
            self.assertIn(f"has the format {kind}", self.replace(start.ljust(len(IMAGE), b"\0")))
            self.assert_volume_has(start)

    def test_keys_and_values(self):
        readers = ("load", "-"), ("dump", "--keys=-", "-")
        for words in ("put", "a", "-"), ("cas", "b", 0, "-"), *readers:
            self.assertRegex(self.says(*words), "warning: .*input is empty")
        self.assertEqual(self.says("put", "a", "-", stdin=b"no newline"), "")
        for words in readers:
            self.assertEqual(self.says(*words, "--quiet", stdin=b"a\t123456\n"), "")
        self.assertEqual(self.says(*readers[1], "--quiet", stdin=b"a\t123").count("cut off"), 1)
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
