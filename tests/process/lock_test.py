#!/usr/bin/python3 -B
"""whale lock on a real cluster.

  lock_test.py WHALE [TEST...]
"""
import gzip
import os
import signal
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import TestCase  # noqa: E402
from support.cluster import DEADLINE_SECONDS, SERVERS, pause, run, wait_for  # noqa: E402
from support.processes import children_of  # noqa: E402

# Its child leaves the process group and the session.
WORK = 'setsid sleep 600 & echo $WHALE_LOCK_TOKEN $$ $! >"$0.new"; mv "$0.new" "$0"; wait'
# Fails if one of these processes still runs.
NONE_RUNS = 'for pid; do if kill -0 $pid; then exit 9; fi; done; echo $WHALE_LOCK_TOKEN'
# Prints its signals, and ends after SIGUSR2.
LISTENER = '''
import signal
signals = {signal.SIGTERM, signal.SIGUSR1, signal.SIGUSR2}
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
print("listening", flush=True)
while (got := signal.sigwait(signals)) != signal.SIGUSR2:
    print(got.name, flush=True)
print("cleaned up")
'''


def await_end(*pids):
    wait_for("processes to end", lambda: not any(Path(f"/proc/{p}").exists() for p in pids))


class LockTest(TestCase):

    def setUp(self):
        self.cluster = self.serving_cluster()

    def command_line(self, name, *flags, script):
        return [*self.cluster.command_line("lock", name, *flags), "--", "sh", "-c", *script]

    def lock(self, name, *flags, script=("true",), **expected):
        return run(*self.command_line(name, *flags, script=script), **expected)

    def hold(self, name, ttl, first="", grace="none", before=()):
        """Returns whale lock, its token, and the pids of the command and its child."""
        facts = self.directory / name
        holder = self.children.launch(name, *before, *self.command_line(
            name, "--ttl", ttl, "--grace", grace, script=(first + WORK, facts)))
        self.children.wait_for("the command", facts.exists, [name])
        token, *pids = map(int, facts.read_text().split())
        return holder, token, pids

    def check_successor(self, name, token, pids):
        successor = self.lock(name, script=(NONE_RUNS, "sh", *pids))
        self.assertGreater(int(successor.stdout), token)

    def await_line(self, name, text):
        self.children.wait_for(text, lambda: text in self.children.log(name), [name])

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
        self.assertIn(b"--grace", self.lock("a", "--grace", "long", code=2).stderr)
        self.cluster.tool("put", "two\nlines", "another owner")
        busy = self.lock("two\nlines", "--max-wait", "300ms", code=1)
        self.assertIn(b"holds two", busy.stderr)
        self.assertNotIn(b"\nlines", busy.stderr)
        # Not a file, because the test's directory may forbid programs.
        with open(os.memfd_create("job"), "wb", buffering=0) as job:
            job.write(b"#!/bin/sh\r\ntrue\r\n")
            path = f"/proc/{os.getpid()}/fd/{job.fileno()}"
            failed = run(*self.cluster.command_line("lock", "a"), "--", path, code=127)
        self.assertIn(f"cannot run {path}: its interpreter is missing", failed.stderr.decode())

    def test_descendants_finish_or_are_killed_and_named(self):
        late = "(while kill -0 $$ 2>&-; do sleep 0.1; done; seq 1000) | gzip & exit 3"
        done = self.lock("a", script=(late,), code=3)
        self.assertEqual((len(gzip.decompress(done.stdout).split()), done.stderr), (1000, b""))
        done = self.lock("a", "--grace", "100ms", script=("setsid sleep 600 & echo $!",))
        self.assertRegex(done.stderr.decode(), rf"killing \w+ \(pid {int(done.stdout)}\).*--grace")
        self.check_successor("a", 0, [int(done.stdout)])
        holder, _, (first, child) = self.hold("b", "1h", first="trap 'exit 0' USR1; ")
        os.kill(first, signal.SIGUSR1)
        await_end(first)
        holder.terminate()
        self.assertEqual(holder.wait(DEADLINE_SECONDS), 0)
        self.assertRegex(self.children.log("b"), rf"signal 15 .* went to .*\(pid {child}\)")

    def test_signals_go_to_the_first_process_and_then_to_its_descendants(self):
        script = ('trap "echo trapped" USR1; "$0" -c "$1" & wait; wait', sys.executable, LISTENER)
        for name, send, heard in ("alone", os.kill, []), ("group", os.killpg, ["SIGTERM"]):
            holder = self.children.launch(
                name, "setsid", *self.command_line(name, "--grace", "none", script=script))
            self.await_line(name, "listening")
            first, = children_of(*children_of(holder.pid))
            holder.send_signal(signal.SIGUSR1)
            self.await_line(name, "trapped")
            send(holder.pid, signal.SIGTERM)
            await_end(first)
            self.await_line(name, "".join(heard))
            self.lock(name, "--max-wait", "0s", code=1)
            holder.send_signal(signal.SIGUSR2)
            self.assertEqual(holder.wait(DEADLINE_SECONDS), 128 + signal.SIGTERM)
            self.assertEqual(self.children.log(name).splitlines(),
                             ["listening", "trapped", *heard, "cleaned up"])

    def test_ctrl_c_stops_the_calling_script(self):
        self.cluster.tool("put", "waits", "another owner")
        sleeper = (f"exec {sys.executable} -uc 'import signal; signal.signal(2, signal.SIG_DFL); "
                   "print(\"waiting\"); signal.pause()'")
        daemon = "while kill -0 $0 2>&-; do sleep 0.1; done; " + sleeper
        editor = "trap 'exit 0' INT; echo waiting; while :; do sleep 0.1; done"
        for name, script, code in (
                ("waits", ["true"], -signal.SIGINT),
                ("runs", [sleeper], -signal.SIGINT),
                ("lingers", ['setsid -f bash -c "$0" $$', daemon], -signal.SIGINT),
                ("handles", [editor], 9)):
            keyboard, terminal = os.openpty()
            for descriptor in keyboard, terminal:
                self.addCleanup(os.close, descriptor)
            shell = self.children.launch(
                name, "env", "--default-signal=INT", "sh", "-c", 'exec setsid --ctty "$@" <"$0"',
                os.ttyname(terminal), "bash", "-c", '"$@"; exit 9', "bash",
                *self.command_line(name, "--grace", "none", script=script))
            self.await_line(name, "waiting")
            os.write(keyboard, b"\x03")
            self.assertEqual(shell.wait(DEADLINE_SECONDS), code, name)
        self.cluster.tool("get", "runs", code=1)

    def test_the_job_ends_with_its_guardian(self):
        # As after `> >(tee log)`, whale lock has a child that is no part of the job.
        before = ("sh", "-c", 'sleep 600 & echo $!; exec "$@"', "sh")
        for name in "running", "lingering":
            holder, token, pids = self.hold(name, "1h", before=before)
            bystander = int(self.children.log(name).split()[0])
            self.addCleanup(os.kill, bystander, signal.SIGKILL)
            guardian, = set(children_of(holder.pid)) - {bystander}
            self.assertEqual(Path(f"/proc/{guardian}/cmdline").read_text().strip("\0"), "guardian")
            if name == "lingering":
                os.kill(pids[0], signal.SIGKILL)
                await_end(pids[0])
            os.kill(guardian, signal.SIGKILL)
            self.check_successor(name, token, pids)
            self.assertEqual(holder.wait(DEADLINE_SECONDS), 128 + signal.SIGKILL)
            self.assertIn(f"(pid {pids[1]})", self.children.log(name))
            self.assertTrue(Path(f"/proc/{bystander}").exists())

    @unittest.skipUnless(os.geteuid() == 0, "needs root, to run a process as another user")
    def test_the_lock_stays_while_a_process_runs_that_cannot_be_killed(self):
        script = ('setpriv --reuid 65534 sh -c \'echo other $$; exec sleep 600\' & read _; exit 3',)
        for name, code in ("grace", 3), ("guardian", 128 + signal.SIGKILL):
            holder = self.children.launch(
                name, "setpriv", "--bounding-set", "-kill", "sh", "-c", 'exec "$@" >&2', "sh",
                *self.command_line(name, "--grace", "0s", script=script), piped=True)
            self.await_line(name, "other")
            other = os.pidfd_open(int(self.children.log(name).split()[1]))
            try:
                if name == "grace":
                    holder.stdin.close()
                else:
                    os.kill(*children_of(holder.pid), signal.SIGKILL)
                self.await_line(name, "cannot kill")
                self.lock(name, "--max-wait", "500ms", code=1)
                self.assertIsNone(holder.poll())
            finally:
                signal.pidfd_send_signal(other, signal.SIGKILL)
                os.close(other)
            self.assertEqual(holder.wait(DEADLINE_SECONDS), code)
            self.lock(name, "--max-wait", "0s")

    def test_a_waiter_gives_up_or_is_interrupted(self):
        holder, token, pids = self.hold("a", "1h", grace="0s")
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
        holders = {}
        for name in "killed", "stopped", "killed-in-grace", "stopped-in-grace":
            holder, _, pids = holders[name] = self.hold(name, "5s")
            if name.endswith("grace"):
                os.kill(pids[0], signal.SIGKILL)
                await_end(pids[0])
            if name.startswith("killed"):
                holder.kill()
            else:
                pause(holder.pid)
        for name, (holder, token, pids) in holders.items():
            self.check_successor(name, token, pids)
            if name.startswith("stopped"):
                os.kill(holder.pid, signal.SIGCONT)
                self.assertEqual(holder.wait(DEADLINE_SECONDS), 2)
                self.assertIn("the lock is lost", self.children.log(name))

    def test_a_lost_lock_ends_the_command(self):
        replaced, _, _ = self.hold("replaced", "15s")
        cut_off, _, pids = self.hold("cut-off", "15s", first="trap 'exit 0' TERM; ")
        self.cluster.tool("put", "replaced", "another")
        self.assertEqual(replaced.wait(DEADLINE_SECONDS), 2)
        self.assertIn("deleted or overwritten", self.children.log("replaced"))
        self.assertEqual(self.cluster.tool("get", "replaced").stdout, b"another")

        self.cluster.pause(*SERVERS)
        await_end(*pids)
        self.cluster.resume(*SERVERS)
        self.assertEqual(cut_off.wait(DEADLINE_SECONDS), 2)
        self.assertIn("not renewed", self.children.log("cut-off"))


if __name__ == "__main__":
    unittest.main()
