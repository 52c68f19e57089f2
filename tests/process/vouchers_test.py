#!/usr/bin/python3 -B
"""Which reads a real cluster confirms, depending on the kernels of its processes.

  vouchers_test.py WHALE [unittest's arguments]
"""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import COORDINATOR, SERVERS, run, wait_for  # noqa: E402
from support.processes import accepts  # noqa: E402

GETS = 200


class VouchersTest(TestCase):
    in_memory = True

    def start(self, kernels):
        """`kernels`: by member, and of the gateway."""
        self.cluster = self.new_cluster()
        self.cluster.use_tcp()
        self.cluster.server_flags += ["--spin", "0"]
        self.cluster.kernels = kernels
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        self.cluster.tool("put", "key", "value")
        self.cluster.spawn("gateway", "redis", "--port", PORT + 1, "--timeout", "60s")
        wait_for("the gateway", lambda: accepts(PORT + 1) and self.say("get", "key") == b"value\n")

    def say(self, *words):
        return run("redis-cli", "-p", PORT + 1, *words, code=None).stdout

    def total(self, metric):
        return sum(sum(self.cluster.samples(server, metric)) for server in SERVERS)

    def confirmed_gets(self):
        before = self.total("whale_lease_waits_total")
        self.assertEqual(self.say("-r", GETS, "get", "key"), b"value\n" * GETS)
        return self.total("whale_lease_waits_total") - before

    def await_unconfirmed_gets(self):
        wait_for("gets without confirmations", lambda: self.confirmed_gets() < GETS / 4)

    def test_client_on_another_kernel_gets_vouchers(self):
        self.start({member: member for member in (COORDINATOR, *SERVERS)})
        self.await_unconfirmed_gets()
        self.assertGreater(self.total("whale_vouchers_total"), 0)

    def test_gateway_on_the_primarys_kernel_reads_at_another_member(self):
        self.start({**{member: member for member in SERVERS}, "gateway": 1})
        self.await_unconfirmed_gets()
        self.assertEqual(self.cluster.samples(1, "whale_vouchers_total"), [0])

    def test_cluster_on_one_kernel_needs_neither_vouchers_nor_confirmations(self):
        self.start({})
        self.await_unconfirmed_gets()
        self.assertEqual(self.total("whale_vouchers_total"), 0)

    def test_coordinator_on_another_kernel_ends_that_shortcut(self):
        self.start({COORDINATOR: 0})
        self.assertGreaterEqual(self.confirmed_gets(), GETS)
        self.assertEqual(self.total("whale_vouchers_total"), 0)


if __name__ == "__main__":
    unittest.main()
