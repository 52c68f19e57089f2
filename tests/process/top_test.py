#!/usr/bin/python3
"""`whale top` finds a hot key, its client and a stuck request, and the status a skewed shard.

  top_test.py WHALE [TEST...]
"""
import json
import signal
import socket
import sys
import threading
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import (  # noqa: E402
    COORDINATOR, DEADLINE_SECONDS, SERVERS, growing_timeouts, wait_for)

import redis  # noqa: E402

HOT = "hotspot\x1b[2J\n"


class TopTest(TestCase):
    def start(self, *flags, shards=1, servers=SERVERS, tcp=True):
        self.cluster = self.new_cluster(shards=shards)
        self.cluster.coordinator_flags += flags
        if tcp:
            self.cluster.use_tcp()
        self.cluster.start(COORDINATOR, *servers)
        self.cluster.wait_until_served_by(*servers)

    def start_alone(self, *flags, **more):
        self.start("--replicas", "1", "--mirrors", "0", *flags, servers=[1], tcp=False, **more)

    def top(self, name, *flags, timeout="60s"):
        return self.cluster.spawn(name, "top", "--interval", "200ms", "--timeout", timeout, *flags)

    def frames(self):
        return [json.loads(line) for line in self.cluster.log("top").split("\n")[:-1]
                if line.startswith("{")]

    def next_frame(self, what, condition):
        seen = len(self.frames())
        wait_for(what, lambda: any(map(condition, self.frames()[seen:])))
        return next(filter(condition, self.frames()[seen:]))

    def start_load(self):
        """One gateway only writes the hot key, and another only reads cold ones."""
        self.writer, _ = (self.cluster.start_gateway(PORT + i, "--threads", 1, "--timeout", "60s")
                          for i in (1, 2))
        stop = threading.Event()

        def load():
            with redis.Redis("127.0.0.1", PORT + 1) as hot, \
                    redis.Redis("127.0.0.1", PORT + 2) as cold:
                while not stop.is_set():
                    number = hot.incr(HOT)
                    cold.mget([f"cold{number}:{i}" for i in range(5)])

        thread = threading.Thread(target=load)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(stop.set)

    def check_hot_key(self, condition):
        """Returns its row in a frame that covers several rounds of the load."""
        frame = self.next_frame("the load", lambda frame: condition(frame) and sum(
            row["key"].startswith("cold") for row in frame["keys"]) == 11 and
            frame["keys"][0]["key"] == HOT)
        self.assertEqual([row["client"] for row in frame["clients"] if row["writes_per_s"]],
                         [frame["keys"][0]["client"]])
        self.assertNotEqual(frame["keys"][0]["client"], frame["keys"][1]["client"])
        return frame["keys"][0]

    def test_names_the_hot_key_and_its_client_across_a_failover(self):
        self.start("--failover", "lease")
        self.start_load()
        top = self.top("top", "--json", "--limit", 12)
        before = self.check_hot_key(lambda frame: not frame["missing"])
        status = self.cluster.status()
        for text in json.dumps(status), *map(self.cluster.metrics, (COORDINATOR, *SERVERS)):
            self.assertNotIn("hotspot", text)

        primary = status["shards"][0]["replicas"][0]["server"]
        self.cluster.kill(primary)
        after = self.check_hot_key(lambda frame: [
            row["server"] for row in frame["missing"] if "unreachable" in row["why"]] == [primary])
        self.assertEqual(after["client"], before["client"])
        self.cluster.start(primary)
        self.next_frame("the restarted server", lambda frame: not frame["missing"])
        top.send_signal(signal.SIGINT)
        self.assertEqual(top.wait(DEADLINE_SECONDS), 0)
        self.assertTrue(self.cluster.log("top").endswith("}\n"))

    def test_text_is_escaped_and_errors_name_their_cause(self):
        self.start_alone()
        self.assertIn(b"--interval", self.cluster.tool("top", "--interval", "0s", code=2).stderr)
        once = ("top", "--count", 1, "--interval", "100ms")
        self.assertEqual(json.loads(self.cluster.tool(*once, "--json").stdout)["keys"], [])
        self.start_load()
        for name in "abcd":
            self.top(name)
            wait_for("the key", lambda: r"hotspot\x1b[2J\n" in self.cluster.log(name))
            self.assertNotIn("\x1b", self.cluster.log(name))
        self.assertIn(b"server 1 already serves 4", self.cluster.tool(*once, code=2).stderr)

    def test_ranks_a_large_value_by_bytes_and_a_hot_key_by_requests(self):
        self.start_alone()
        self.cluster.tool("load", "-", "--format", "tsv",
                          stdin=b"large\t" + b"v" * 1_000_000 + b"\n")
        self.start_load()
        self.top("top", "--json", "--limit", 1)

        def found():
            self.cluster.tool("get", "large")
            return [frame for frame in self.frames() if [HOT, "large"] == [
                row["key"] for row in frame["keys"] + frame["keys_by_bytes"]]]
        wait_for("both keys", found)
        frame = found()[0]
        self.assertEqual(frame["clients_by_bytes"][0]["writes_per_s"], 0)
        for row in frame["keys_by_bytes"] + frame["clients_by_bytes"]:
            self.assertAlmostEqual(row["bytes_per_s"] / row["reads_per_s"], 1_000_000, places=3)

    def test_counts_rewritten_values_and_the_replies_to_watches(self):
        self.start_alone()
        self.cluster.start_gateway(PORT + 1, "--threads", 1, "--timeout", "60s")
        client = self.enterContext(redis.Redis("127.0.0.1", PORT + 1))
        large = "v" * 100_000
        client.mset({"log": large, "session": large})
        client.hset("cart", "items", large)
        self.top("top", "--json")

        def await_row(table, command, matches):
            def is_heavy(row):
                return 0 < 10_000 * (row["reads_per_s"] + row["writes_per_s"]) < row["bytes_per_s"]

            def found():
                client.execute_command(*command)
                return any(matches(row) and is_heavy(row)
                           for frame in self.frames()[seen:] for row in frame[table])
            seen = len(self.frames())
            wait_for(f"the bytes of {command}", found)

        for command in (("APPEND", "log", "."), ("EXPIRE", "session", 600),
                        ("HINCRBY", "cart", "n", 1)):
            await_row("keys_by_bytes", command, lambda row, key=command[1]: row["key"] == key)
        self.cluster.spawn("watch", "watch", "--prefix", "log")
        await_row("clients_by_bytes", ("APPEND", "log", "."), lambda row: not row["writes_per_s"])

    def test_shows_a_request_that_waits_for_a_paused_backup(self):
        self.start("--failover", "lease", "--lease", "60s")
        self.cluster.start_gateway(PORT + 1, "--threads", 1, "--timeout", "120s")
        client = self.enterContext(socket.create_connection(("127.0.0.1", PORT + 1)))
        client.sendall(b"set warm 1\r\n")
        self.assertEqual(client.recv(100), b"+OK\r\n")
        replicas = self.cluster.status()["shards"][0]["replicas"]
        primary, backup, _ = (row["server"] for row in replicas)
        for seconds in growing_timeouts():
            top = self.top("top", "--json", timeout=f"{int(seconds * 1000)}ms")
            wait_for("a frame", lambda: top.poll() is not None or self.frames())
            if top.poll() is None:
                break
        self.next_frame("all servers", lambda frame: not frame["missing"])
        self.cluster.pause(backup)
        self.next_frame("the silent server", lambda frame: any(
            row["server"] == backup and "no reply" in row["why"] for row in frame["missing"]))
        client.sendall(b"set stuck 1\r\n")
        slowest = self.next_frame("the request", lambda frame: [
            row["key"] for row in frame["slowest"]] == ["stuck"])["slowest"][0]
        self.assertEqual([slowest[name] for name in ("request", "server", "wait", "still_waiting")],
                         ["put", primary, "commit", True])
        self.next_frame("the backup's name", lambda frame: any(
            row["waited_for"] == backup and row["duration_us"] > 100_000
            for row in frame["slowest"]))
        self.cluster.resume(backup)
        wait_for("the counter", lambda: self.cluster.samples(
            primary, r'whale_slow_requests_total\{wait="commit"\}')[0] > 0)
        wait_for("the line", lambda: f"from server {backup} (commit)" in self.cluster.log(primary))
        self.assertNotIn("stuck", self.cluster.log(primary))
        self.next_frame("its end", lambda frame: not frame["missing"] and not frame["slowest"])

        # A paused primary cannot see a request arrive, and counts it after the pause.
        def behind_thread() -> float:
            return self.cluster.samples(primary, r'whale_slow_requests_total\{wait="cpu"\}')[0]

        before = behind_thread()
        self.cluster.pause(primary)
        client.sendall(b"set late 1\r\n")
        for _ in range(5):  # longer than any sleep that the server has planned
            self.next_frame("the silent primary", lambda frame: any(
                row["server"] == primary for row in frame["missing"]))
        self.cluster.resume(primary)
        wait_for("the count of the pause", lambda: behind_thread() > before)
        wait_for("its line", lambda: f"the thread of server {primary}" in self.cluster.log(primary))

    def test_status_names_a_skewed_shard_but_no_key(self):
        self.start_alone("--key-tags", shards=2)
        lines = "".join(f"{{hotspot}}{i}\t{'v' * 100_000}\n" for i in range(100))
        self.cluster.tool("load", "-", "--format", "tsv", stdin=lines.encode())
        wait_for("the skew", lambda: b"is skewed: it has 100 % of the data for 50 %" in
                 self.cluster.tool("status", code=None).stdout)
        self.assertNotIn("hotspot", json.dumps(self.cluster.status()))


if __name__ == "__main__":
    unittest.main(verbosity=2)
