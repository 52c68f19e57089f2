#!/usr/bin/python3 -B
"""Which reads a real cluster confirms, depending on its policy and its machines.

  vouchers_test.py WHALE [unittest's arguments]
"""
import re
import sys
import time
import unittest
import urllib.error
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import COORDINATOR, SERVERS, run, wait_for  # noqa: E402
from support.processes import accepts, http_get  # noqa: E402

GETS = 200
SILENT_ROUNDS = 15  # more than a gateway tolerates
INVENTED = "0f0e7c0a-5d3b-4b52-9d0c-3f1a2b4c5d6e"
EMULATED = "0f0e7c0a-5d3b-4b52-9d0c-7e577e577e57"
IS_PHYSICAL = re.search(r"^flags\b(?!.* hypervisor)", Path("/proc/cpuinfo").read_text(), re.M)
MOUNT_BOOT_ID = 'mount --bind "$0" /proc/sys/kernel/random/boot_id; exec "$@"'


def is_ready():
    try:
        http_get(PORT + 2, "/readyz")
        return True
    except urllib.error.URLError:
        return False


class VouchersTest(TestCase):
    in_memory = True
    port = PORT + 1  # of the gateway that is asked

    def start(self, kernels, *gateway_flags, reads="leased", tcp=True):
        """`kernels`: by member, and of the gateway. `reads`: None for the default."""
        self.cluster = self.new_cluster()
        if tcp:
            self.cluster.use_tcp()
        if reads:
            self.cluster.coordinator_flags += ["--reads", reads]
        self.cluster.server_flags += ["--spin", "0"]
        self.cluster.kernels = kernels
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        self.cluster.tool("put", "key", "value")
        self.cluster.spawn("gateway", "redis", "--port", PORT + 1, "--timeout", "60s",
                           *gateway_flags)
        wait_for("the gateway", lambda: accepts(PORT + 1) and self.say("get", "key") == b"value\n")

    def say(self, *words):
        return run("redis-cli", "-p", self.port, *words, code=None).stdout

    def total(self, metric):
        return sum(sum(self.cluster.samples(server, metric)) for server in SERVERS)

    def confirmed_gets(self):
        before = self.total("whale_lease_waits_total")
        self.assertEqual(self.say("-r", GETS, "get", "key"), b"value\n" * GETS)
        return self.total("whale_lease_waits_total") - before

    def await_unconfirmed_gets(self):
        wait_for("gets without confirmations", lambda: self.confirmed_gets() < GETS / 4)

    def await_status(self, line):
        wait_for(line, lambda: line in self.cluster.tool("status").stdout.decode().splitlines())

    def test_by_default_a_vm_confirms_reads_until_the_operator_chooses_leases(self):
        self.start({member: member for member in (COORDINATOR, *SERVERS)}, reads=None)
        if IS_PHYSICAL:
            self.await_status("reads: leased to other machines, because the host is physical")
            self.await_unconfirmed_gets()
            return
        for _ in range(2):
            self.await_status("reads: confirmed, because the machine may be virtual")
            self.assertGreaterEqual(self.confirmed_gets(), GETS)
            self.cluster.tool("admin", "set-policy", "--reads", "leased", "--wait")
            self.await_status("reads: leased, because the policy is --reads leased")
            self.await_unconfirmed_gets()
            self.cluster.tool("admin", "set-policy", "--reads", "confirmed", "--wait")
            self.await_status("reads: confirmed, because the policy is --reads confirmed")
            self.cluster.tool("admin", "set-policy", "--reads", "auto", "--wait")

    def test_by_default_one_boot_id_proves_nothing_over_tcp(self):
        self.start({}, reads=None)
        self.assertGreaterEqual(self.confirmed_gets(), GETS)

    def test_by_default_servers_that_share_memory_trust_their_leases(self):
        self.start({}, reads=None, tcp=False)
        self.await_status(
            "reads: leased, because all replicas and the coordinator share one machine")
        self.await_unconfirmed_gets()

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

    def test_gateway_stays_ready_while_a_failover_waits_for_a_long_lease(self):
        self.start({member: member for member in (COORDINATOR, *SERVERS)},
                   "--metrics-port", PORT + 2, reads=None)
        self.cluster.tool("admin", "set-policy", "--lease", "60s", "--wait")
        self.cluster.wait_until_served_by(*SERVERS)
        wait_for("the first probe", is_ready)
        self.cluster.pause(3)
        for _ in range(SILENT_ROUNDS):
            time.sleep(1)
            self.assertTrue(is_ready())
        # One member might be the isolated host of this gateway.
        self.cluster.pause(2)
        wait_for("503", lambda: not is_ready())

    def test_gateway_stays_ready_beside_a_silent_member_of_two(self):
        self.start({member: member for member in (COORDINATOR, *SERVERS)},
                   "--metrics-port", PORT + 2, reads=None)
        self.cluster.tool("admin", "set-replicas", 2, "--wait")
        self.cluster.tool("admin", "set-policy", "--lease", "60s", "--wait")
        wait_for("the first probe", is_ready)
        self.cluster.pause(self.cluster.status()["shards"][0]["replicas"][1]["server"])
        for _ in range(SILENT_ROUNDS):
            time.sleep(1)
            self.assertTrue(is_ready())

    def test_boot_id_that_a_container_has_invented_gets_no_vouchers(self):
        if run("unshare", "--mount", "true", code=None).returncode != 0:
            self.skipTest("needs root")
        self.start({member: member for member in (COORDINATOR, *SERVERS)})
        for port, boot_id, gets_vouchers in (PORT + 2, INVENTED, False), (PORT + 3, EMULATED, True):
            file = self.cluster.directory / boot_id
            file.write_text(boot_id + "\n")
            self.cluster.prefix = ["unshare", "--mount", "sh", "-ec", MOUNT_BOOT_ID, str(file)]
            self.cluster.start_gateway(port, "--timeout", "60s")
            self.port = port
            if gets_vouchers:
                self.await_unconfirmed_gets()
            else:
                self.assertGreaterEqual(self.confirmed_gets(), GETS)

    def test_coordinator_on_another_kernel_ends_that_shortcut(self):
        self.start({COORDINATOR: 0})
        self.assertGreaterEqual(self.confirmed_gets(), GETS)
        self.assertEqual(self.total("whale_vouchers_total"), 0)


if __name__ == "__main__":
    unittest.main()
