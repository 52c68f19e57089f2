#!/usr/bin/python3 -B
"""A pipeline of edits that takes longer than the gateway's timeout. Needs root.

  redis_slow_links_test.py WHALE [unittest's arguments]
"""
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import TestCase  # noqa: E402
from support.cluster import SERVERS, growing_timeouts, wait_for  # noqa: E402
from support.network import Network  # noqa: E402
from support.processes import run  # noqa: E402

KEYS = 100
VALUE_BYTES = 60_000


class SlowLinks(TestCase):
    def pipeline(self, timeout, commands):
        """Returns true if a new gateway with this timeout replies without an error."""
        self.port += 1
        self.cluster.spawn(f"gateway-{self.port}", "redis", "--port", self.port,
                           "--allow-plaintext", "--timeout", f"{timeout}s")
        cli = self.cluster.network.at(0, "redis-cli", "-p", self.port)
        wait_for("the gateway", lambda: run(*cli, "set", "up", 1, code=None).stdout == b"OK\n")
        begin = time.monotonic()
        result = run(*cli, "--pipe", stdin="\r\n".join([*commands, ""]).encode(), code=None)
        self.seconds = time.monotonic() - begin
        print(f"timeout {timeout} s, took {self.seconds:.1f} s:", result.stdout[-30:])
        return f"errors: 0, replies: {len(commands)}" in result.stdout.decode()

    def test_writes_behind_edits_wait_while_those_make_progress(self):
        if run("unshare", "--net", "true", code=None).returncode != 0:
            self.skipTest("needs root, to make network namespaces")
        network = self.enterContext(Network(servers=3, mbit=1000))
        self.port = 6379
        self.cluster = self.new_cluster()
        self.cluster.use_network(network)
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        self.assertTrue(self.pipeline(60, [f"hset {n} f {'x' * VALUE_BYTES}" for n in range(KEYS)]))
        edits = [f"hincrby {n} visits 1" for n in range(KEYS)]
        for timeout in growing_timeouts(2):
            # With any timeout, the links need two of them for the rewritten values.
            for server in SERVERS:
                network.set_rate(server, KEYS * VALUE_BYTES * 8e-6 / (2 * timeout))
            if self.pipeline(timeout, [*edits, "set a 1", "incr b", "del up"]):
                self.assertGreater(self.seconds, timeout)
                break


if __name__ == "__main__":
    unittest.main()
