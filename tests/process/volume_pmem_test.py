#!/usr/bin/python3 -B
"""`whale volume run` with an unchanged libpmemobj program, pmem_bank.c. Another path of
the pool file stands for another host.

  volume_pmem_test.py WHALE PMEM_BANK [TEST...]

WHALE_KILLS: how often the program is killed (2, at full size 5; beside standbys 1).
"""
import json
import os
import random
import select
import signal
import struct
import sys
import unittest
from pathlib import Path

from volume_standbys import KILLS, Standbys
from volume_users import (DEADLINE_SECONDS, WHALE, ClusterTest, growing_timeouts, read_line,
                          sample_or_full, wait_for)

if len(sys.argv) < 2:
    print("skipped: needs libpmemobj-dev: deploy/install_packages.sh --volumes")
    sys.exit(77)
BANK = os.path.abspath(sys.argv.pop(1))
FOREVER = 10**12
LINE_BYTES = 64
FREE_CHUNK = 2


def acknowledged():
    return struct.unpack("4Q", Path("acks").read_bytes().ljust(32, b"\0"))


class PmemTest(ClusterTest):
    def command(self, pool, *arguments, flags=()):
        return (WHALE, "volume", "run", "--volume", self.volume, "--pool", pool, "--json", *flags,
                "--", BANK, pool, *arguments)

    def counts(self, line):
        self.assertRegex(line, "^ok ")
        return [int(word) for word in line.splitlines()[0].split()[1:]]

    def recover(self, pool):
        """Returns each thread's count of transactions, as the volume has them."""
        return self.counts(self.expect(*self.command(pool, 0, 0)))

    def start_bank(self, pool, transactions=10, timeouts=(60,)):
        """Returns once each of four threads has acknowledged so many more transactions."""
        Path("acks").write_bytes(b"")
        for timeout in timeouts:
            flags = ("--timeout", f"{timeout}s", "--quiet")
            bank = self.start(*self.command(pool, 4, FOREVER, "acks", flags=flags))
            if line := read_line(bank.stdout):
                break
            bank.wait(DEADLINE_SECONDS)
        else:
            self.finish(bank, says="ok")
        self.found = self.counts(line)
        wait_for("transactions", lambda: bank.poll() is not None or all(
            now >= before + transactions for now, before in zip(acknowledged(), self.found)))
        return bank

    def assert_has(self, found, acks):
        for thread in range(4):
            self.assertIn(found[thread] - acks[thread], (0, 1), (found, acks))

    def test_kills_lose_nothing_that_was_acknowledged(self):
        choice = random.Random(1)
        acks = (0, 0, 0, 0)
        for _ in range(int(os.environ.get("WHALE_KILLS", sample_or_full(2, 5)))):
            pool = choice.choice(("host1", "host2"))
            bank = self.start_bank(pool, choice.randint(1, 200))
            self.assert_has(self.found, acks)
            self.kill(bank)
            self.assertEqual(bank.returncode, 128 + signal.SIGKILL)
            acks = acknowledged()
            if choice.random() < 0.5:
                os.remove(pool)
        self.assert_has(self.recover("host3"), acks)

    def test_transaction_takes_one_round_trip(self):
        self.recover("pool")
        for threads in (1, 4):
            counts = json.loads(self.expect(*self.command("pool", threads, 100)).splitlines()[-1])
            # Each thread also aborts two, and drains once. The open drains, too.
            self.assertEqual(counts["transactions"], threads * 102)
            self.assertLessEqual(counts["round_trips"], threads * 103 + 1)
            self.assertGreater(counts["round_trips"], 100)

    def test_volume_equals_the_pool(self):
        self.expect(*self.command("pool", 4, 300))
        self.expect(*self.command("pool", "fill", 5))
        self.expect(*self.command("pool", 4, 100))
        self.expect(WHALE, "volume", "export", self.volume, "exported")
        pool, volume = Path("pool").read_bytes(), Path("exported").read_bytes()
        self.assertEqual(len(pool), len(volume))
        different = [line for page in range(0, len(pool), 4096)
                     if pool[page:page + 4096] != volume[page:page + 4096]
                     for line in range(page, page + 4096, LINE_BYTES)
                     if pool[line:line + LINE_BYTES] != volume[line:line + LINE_BYTES]]
        # What libpmemobj never flushes, because each open makes it anew.
        root, = struct.unpack_from("Q", pool, 6144)
        heap, = struct.unpack_from("Q", pool, 5136)
        chunk_headers, chunks = heap + 1088, heap + 1024 + (512 << 10)
        volatile = {"footers of large chunks": range(chunk_headers, chunk_headers + 512),
                    "links in free chunks": [
                        chunks + (i << 18) + LINE_BYTES for i in range(64)
                        if pool[chunk_headers + 8 * i] == FREE_CHUNK],
                    "state of the device": range(3968, 4096),
                    "run-time part of the descriptor": range(6656, 8192),
                    "locks": range(root - root % LINE_BYTES, root + 128)}
        self.assertEqual([line for line in different
                          if not any(line in lines for lines in volatile.values())], [])
        self.assertEqual(self.counts(self.expect(BANK, "exported", 0, 0)), [400] * 4)

    def test_takeover_ends_the_old_program(self):
        old = self.start_bank("host1")
        found = self.recover("host2")
        self.finish(old, code=2, says="another writer")
        self.assert_has(found, acknowledged())

    def script(self, pool, text, *flags):
        """Runs a shell script, in which $0 is the bank."""
        return self.start(WHALE, "volume", "run", "--volume", self.volume, "--pool", pool,
                          "--quiet", *flags, "--", "sh", "-c", text, BANK)

    def test_a_run_that_was_replaced_stays_replaced(self):
        old = self.script("host1", '"$0" host1 1 1; echo; read _; "$0" host1 1 1; sleep 999')
        self.counts(read_line(old.stdout))
        read_line(old.stdout)
        new = self.start_bank("host2")
        old.stdin.write(b"\n")
        self.assertEqual(self.finish(old, code=2, says="another writer"), "")
        before = acknowledged()
        wait_for("more transactions", lambda: new.poll() or min(acknowledged()) > max(before) + 2)
        self.assertIsNone(new.poll())

    def test_a_program_that_cannot_run_fences_nobody(self):
        bank = self.start_bank("host1")
        self.finish(self.script("host2", "exit 5"), code=5, says="nothing was mirrored")
        self.finish(self.script("host2", '"$0" typo 1 1'), code=2, says="--allow-other-pools")
        self.assertFalse(os.path.exists("typo"))
        before = acknowledged()
        wait_for("more transactions", lambda: bank.poll() or min(acknowledged()) > max(before) + 2)
        self.assertIsNone(bank.poll())

    def test_processes_of_a_run_take_turns(self):
        self.recover("pool")
        turns = 'for _ in 1 2 3; do until "$0" pool 1 1 2>/dev/null; do :; done; done'
        self.finish(self.script("pool", f"({turns}) & ({turns}) & wait"))
        self.assertEqual(self.recover("host2"), [6, 0, 0, 0])

    def test_opens_that_are_not_mirrored_never_look_so(self):
        self.expect(*self.command("pool", 1, 1))
        self.finish(self.script("pool", 'PMEMOBJ_CONF=copy_on_write.at_open=1 "$0" pool 1 5'),
                    code=2, says="not mirrored, because it is opened copy-on-write")
        self.finish(self.script("pool", '"$0" pool 0 0; env -u LD_PRELOAD "$0" pool 1 1'),
                    code=2, says="without mirroring")
        self.assertEqual(self.recover("host2"), [1, 0, 0, 0])

    def test_other_pools_need_a_flag(self):
        self.finish(self.script("pool", '"$0" pool 1 1 && "$0" cache 1 1', "--allow-other-pools"),
                    says="cache is not mirrored")
        self.assertEqual(self.recover("host2"), [1, 0, 0, 0])

    def test_program_that_creates_its_pool_without_the_library_is_ended(self):
        self.finish(self.script("pool", f'env -u LD_PRELOAD "$0" pool 1 {FOREVER}'),
                    code=2, says="without mirroring")

    def test_what_the_close_persists_is_mirrored(self):
        self.finish(self.script("pool", 'PMEMOBJ_CONF=stats.enabled=both "$0" pool 1 9'))
        self.expect(WHALE, "volume", "export", self.volume, "exported")
        allocated = [struct.unpack_from("Q", Path(name).read_bytes(), 6184)[0]
                     for name in ("pool", "exported")]
        self.assertGreater(allocated[0], 0)
        self.assertEqual(allocated[0], allocated[1])

    def test_no_process_outlives_whale(self):
        run = self.script("pool", "(setsid sleep 999 & echo $!); sleep 999 & echo $!; wait")
        orphans = [os.pidfd_open(int(read_line(run.stdout))) for _ in range(2)]
        run.kill()
        for orphan in orphans:
            self.addCleanup(os.close, orphan)
            if not select.select([orphan], [], [], DEADLINE_SECONDS)[0]:
                signal.pidfd_send_signal(orphan, signal.SIGKILL)
                self.fail("a process outlives whale")

    def test_standbys_take_over_and_nothing_acknowledged_is_lost(self):
        group = self.enterContext(Standbys(Path(), lambda number: self.command(
            f"host{number}", 4, FOREVER, f"acks{number}", flags=["--standby"])))

        def acks_of(number):
            path = Path(f"acks{number}")
            acks = path.read_bytes() if path.exists() else b""
            return struct.unpack("4Q", acks.ljust(32, b"\0"))

        for _ in range(KILLS):
            old = group.writer
            wait_for("transactions", lambda: min(acks_of(old)) > 0)
            group.end_writer()
            group.await_takeover()
            wait_for("the program", lambda: "\nok " in group.log(group.writer))
            log = group.log(group.writer)
            self.assert_has(self.counts(log[log.index("\nok ") + 1:]), acks_of(old))
            group.fill()
        self.assertEqual(sum(group.turns()), KILLS + 1)

    def test_standbys_exit_when_the_program_succeeds(self):
        script = 'until test -e go; do sleep 0.05; done; "$0" "$1" 1 3'
        group = self.enterContext(Standbys(Path(), lambda number: (
            WHALE, "volume", "run", "--volume", self.volume, "--pool", f"host{number}",
            "--standby", "--", "sh", "-c", script, BANK, f"host{number}")))
        Path("go").touch()
        self.assertEqual([process.wait(DEADLINE_SECONDS) for process in group.processes], [0] * 3)
        self.assertEqual(self.recover("other"), [3, 0, 0, 0])

    def test_program_waits_for_a_stalled_cluster(self):
        bank = self.start_bank("pool", timeouts=growing_timeouts(2))
        self.addCleanup(self.signal_cluster, signal.SIGCONT)
        self.signal_cluster(signal.SIGSTOP)
        before = acknowledged()
        self.await_message(bank, "waits")
        stalled = acknowledged()
        self.assert_has(stalled, before)  # only replies that were on their way
        self.signal_cluster(signal.SIGCONT)
        wait_for("more transactions", lambda: min(acknowledged()) > max(stalled))
        bank.terminate()
        self.finish(bank, code=128 + signal.SIGTERM)
        self.assert_has(self.recover("host2"), acknowledged())

    def test_existing_pool_goes_into_a_larger_volume(self):
        self.expect("env", "PMEM_IS_PMEM_FORCE=1", BANK, "pool", 2, 7)
        self.expect(WHALE, "volume", "create", self.volume, "--size", "1MiB")
        self.expect(*self.command("pool", 0, 0), code=2, says="needs 16MiB")
        self.expect(WHALE, "volume", "delete", self.volume)
        self.expect(WHALE, "volume", "create", self.volume, "--size", "20MiB")
        self.assertEqual(self.recover("pool"), [7, 7, 0, 0])
        self.assertEqual(self.recover("host2"), [7, 7, 0, 0])
        self.assertEqual(os.path.getsize("host2"), os.path.getsize("pool"))

    def test_interrupted_upload_leaves_no_trace(self):
        text = b"Whale: incomplete copy of a pool"
        Path("image").write_bytes(text.ljust(15 << 20, b"\0") + b"x" * (1 << 20))
        self.expect(WHALE, "volume", "import", self.volume, "image")
        self.assertEqual(self.recover("pool"), [0] * 4)
        self.expect(WHALE, "volume", "export", self.volume, "exported")
        self.assertNotIn(b"xxxx", Path("exported").read_bytes()[15 << 20:])

    def test_script_runs_programs_in_turn_with_its_own_words(self):
        script = 'cd / && "$0" "$1" 1 5 && "$0" "$1" 2 5 && echo "$2" && cat && exit 7'
        shell = self.start(WHALE, "volume", "run", "--volume", self.volume, "--pool", "pool", "--",
                           "sh", "-c", script, BANK, os.path.abspath("pool"), "[a,b] --json")
        shell.stdin.write(b"input\n")
        self.assertEqual(self.finish(shell, code=7),
                         "ok 0 0 0 0\nok 5 0 0 0\n[a,b] --json\ninput\n")
        self.assertEqual(self.recover("host2"), [10, 5, 0, 0])

    def assert_refused(self, pool, says, volume=None):
        before = Path(pool).read_bytes()
        self.expect(WHALE, "volume", "run", "--volume", volume or self.volume, "--pool", pool,
                    "--", BANK, pool, 1, 1, code=2, says=says)
        self.assertTrue(Path(pool).read_bytes() == before)

    def test_no_file_is_overwritten_and_nobody_is_fenced(self):
        self.recover("changed")
        self.expect("env", "PMEM_IS_PMEM_FORCE=1", BANK, "changed", 1, 1)
        self.expect("env", "PMEM_IS_PMEM_FORCE=1", BANK, "plain", 1, 1)
        self.expect(WHALE, "volume", "run", "--volume", "other", "--pool", "others", "--",
                    BANK, "others", 1, 1)
        for name, text in (("text", "mine"), ("set", "PMEMPOOLSET\n"), ("named", ""),
                           ("named.volume", "mine")):
            Path(name).write_text(text)
        bank = self.start_bank("pool")
        self.assert_refused("others", "belongs to volume other")
        self.assert_refused("others", "belongs to volume other", volume="absent")
        self.assert_refused("plain", "is no copy of volume")
        self.assert_refused("text", "is no copy of volume")
        self.assert_refused("changed", "opened without whale volume run")
        self.assert_refused("set", "pool set")
        self.assert_refused("named", "named.volume exists")
        self.expect(*self.command("pool", 0, 0), code=2, says="another process has the pool")
        self.expect(*self.command(".", 0, 0), code=2, says="no regular file")
        self.expect(*self.command("no/directory", 0, 0), code=2, says="cannot write")
        self.assertEqual(Path("named.volume").read_text(), "mine")
        before = acknowledged()
        wait_for("more transactions", lambda: bank.poll() or min(acknowledged()) > max(before) + 2)
        self.assertIsNone(bank.poll())

    def test_file_that_is_newer_than_its_volume_stays(self):
        self.recover("pool")
        self.expect(WHALE, "backup", "backup")
        self.recover("pool")
        self.expect(*self.command("pool", 1, 1))
        self.expect(WHALE, "restore", "backup", "--overwrite")
        self.assert_refused("pool", "restored from a backup")

    def test_no_volume_is_overwritten(self):
        self.expect("env", "PMEM_IS_PMEM_FORCE=1", BANK, "plain", 1, 1)
        Path("image").write_bytes(bytes(65536) + b"a disk")
        self.expect(WHALE, "volume", "import", "disk", "image")
        self.assert_refused("plain", "no libpmemobj pool", volume="disk")
        self.expect(*self.command("pool", 1, 3))
        self.expect(*self.command("pool", "create", 0), code=2, says="whale volume delete")
        self.assertEqual(self.recover("pool"), [3, 0, 0, 0])

    def test_what_cannot_be_mirrored_is_an_error(self):
        run = (WHALE, "volume", "run", "--volume", self.volume, "--pool", "pool")
        self.expect(*run, code=2, says="program to run is missing")
        self.expect(*run[:5], "--", "true", code=2, says="--pool FILE")
        self.expect(*run, "--", "no-such-program", code=2, says="no program no-such-program")
        self.expect(*run, "--", "env", "PMEM_IS_PMEM_FORCE=1", BANK, "another", 1, 1, code=2,
                    says="--allow-other-pools")
        self.expect(*run, "--", "true", code=2, says="nothing was mirrored")
        self.expect(*self.command("pool", "fork", 0), code=2, says=r"after fork\(\)")


if __name__ == "__main__":
    unittest.main()
