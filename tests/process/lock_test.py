#!/usr/bin/python3 -B
"""whale lock on a real cluster.

  lock_test.py WHALE [TEST...]
"""
import os
import signal
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import TestCase  # noqa: E402
from support.cluster import DEADLINE_SECONDS, SERVERS, pause, run, wait_for  # noqa: E402

# Its child leaves the process group and the session.
WORK = 'setsid sleep 600 & echo $WHALE_LOCK_TOKEN $$ $! >"$0.new"; mv "$0.new" "$0"; wait'
# Fails if one of these processes still runs.
NONE_RUNS = 'for pid; do if kill -0 $pid; then exit 9; fi; done; echo $WHALE_LOCK_TOKEN'


class LockTest(TestCase):

    def setUp(self):
        self.cluster = self.serving_cluster()

    def command_line(self, name, *flags, script):
        return [*self.cluster.command_line("lock", name, *flags), "--", "sh", "-c", *script]

    def lock(self, name, *flags, script=("true",), **expected):
        return run(*self.command_line(name, *flags, script=script), **expected)

    def hold(self, name, ttl, first=""):
        """Returns whale lock, its token, and the pids of the command and its child."""
        facts = self.directory / name
        holder = self.children.launch(
            name, *self.command_line(name, "--ttl", ttl, script=(first + WORK, facts)))
        self.children.wait_for("the command", facts.exists, [name])
        token, *pids = map(int, facts.read_text().split())
        return holder, token, pids

    def check_successor(self, name, token, pids):
        successor = self.lock(name, script=(NONE_RUNS, "sh", *pids))
        self.assertGreater(int(successor.stdout), token)

    def test_it_passes_on_input_output_and_exit_code(self):
        self.assertEqual(self.lock("a", script=("cat; exit 7",), stdin=b"in", code=7).stdout, b"in")
        self.lock("a", "--max-wait", "0s", script=("kill -9 $$",), code=137)
        self.cluster.tool("get", "a", code=1)
        # The command inherits nothing of the client.
        look = "grep -E 'SigBlk|SigIgn' /proc/self/status; ls /proc/self/fd"
        self.assertEqual(self.lock("a", script=(look,)).stdout, run("sh", "-c", look).stdout)

    def test_bad_input_runs_nothing(self):
        self.assertIn(b"5 s", self.lock("a", "--ttl", "4s", code=2).stderr)
        self.assertIn(b"key", self.lock("", code=2).stderr)
        missing = run(*self.cluster.command_line("lock", "a"), "--", "no-such-program", code=2)
        self.assertIn(b"there is no program", missing.stderr)

    def test_a_waiter_gives_up_or_is_interrupted(self):
        holder, token, pids = self.hold("a", "1h")
        ran = self.directory / "ran"
        touch = ('touch "$0"', ran)
        busy = self.lock("a", "--max-wait", "100ms", script=touch, code=1)
        self.assertIn(b"another owner holds a", busy.stderr)
        self.lock("a", "--max-wait", "0s", "--busy-exit-code", 75, script=touch, code=75)
        waiter = self.children.launch("waiter", *self.command_line("a", script=touch))
        wait_for("the waiter", lambda: "waiting for the holder" in self.children.log("waiter"))
        for process in waiter, holder:
            process.terminate()
            self.assertEqual(process.wait(DEADLINE_SECONDS), 128 + signal.SIGTERM)
        self.assertFalse(ran.exists())
        self.check_successor("a", token, pids)

    def test_the_command_ends_before_the_lock_passes_on(self):
        killed, *of_killed = self.hold("killed", "5s")
        killed.kill()
        stopped, *of_stopped = self.hold("stopped", "5s")
        pause(stopped.pid)
        self.check_successor("killed", *of_killed)
        self.check_successor("stopped", *of_stopped)
        os.kill(stopped.pid, signal.SIGCONT)
        self.assertEqual(stopped.wait(DEADLINE_SECONDS), 2)
        self.assertIn("the lock is lost", self.children.log("stopped"))

    def test_a_lost_lock_ends_the_command(self):
        replaced, _, _ = self.hold("replaced", "15s")
        cut_off, _, pids = self.hold("cut-off", "15s", first="trap 'exit 0' TERM; ")
        self.cluster.tool("put", "replaced", "another")
        self.assertEqual(replaced.wait(DEADLINE_SECONDS), 2)
        self.assertIn("deleted or overwritten", self.children.log("replaced"))
        self.assertEqual(self.cluster.tool("get", "replaced").stdout, b"another")

        self.cluster.pause(*SERVERS)
        wait_for("the command's end", lambda: not any(Path(f"/proc/{p}").exists() for p in pids))
        self.cluster.resume(*SERVERS)
        self.assertEqual(cut_off.wait(DEADLINE_SECONDS), 2)
        self.assertIn("not renewed", self.children.log("cut-off"))


if __name__ == "__main__":
    unittest.main()
