#!/usr/bin/python3 -B
"""Servers follow the addresses of their hosts. Needs root; exits with 77 otherwise.

  addresses_test.py WHALE [unittest's arguments]
"""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT  # noqa: E402
from support.cluster import COORDINATOR, SERVERS, SHORT_LEASE, sample_or_full  # noqa: E402
from support.named_network import CLIENTS, HOSTS, NamedClusterTest, exit_unless_root  # noqa: E402
from support.network import address_of  # noqa: E402
from support.processes import wait_for  # noqa: E402

OTHER_IP = "10.213.0.33"


class Addresses(NamedClusterTest):
    def form(self, *flags):
        self.cluster.start(COORDINATOR)
        for server in SERVERS:
            self.start_server(server, *flags)
        self.cluster.wait_until_served_by(*SERVERS)

    def await_log(self, server, text):
        wait_for(f"server {server} to log '{text}'", lambda: text in self.cluster.log(server))

    def await_address(self, server, ip):
        wait_for(f"server {server} to advertise {ip}", lambda: any(
            one["fabric_address"] == f"{ip}:7411"
            for one in self.cluster.status().get("servers", [])))
        self.cluster.wait_until_served_by(*SERVERS)

    def follow_new_ip(self, *flags):
        self.cluster.lease = SHORT_LEASE
        self.form(*flags)
        self.network.ip(3, "address flush dev link0")
        self.await_log(3, f"has lost the address {address_of(3)}")
        self.await_metric(3, "whale_network_trouble", "address_lost")
        self.await_log(3, f"no coordinator is reached at host0:{PORT}")
        self.await_metric(3, "whale_network_trouble", "no_coordinator")
        self.network.ip(3, f"address add {OTHER_IP}/24 dev link0")
        self.await_address(3, OTHER_IP)  # raises if the process has ended
        self.assertEqual(self.new_client("put", "key", "value"), "")
        self.await_log(3, "a coordinator is reached")
        self.assertEqual(self.cluster.log(3).count("no coordinator is reached"), 1)

    def test_server_waits_without_an_ip_and_takes_the_next(self):
        self.follow_new_ip()

    def test_wildcard_advertises_the_next_ip_and_then_the_first_again(self):
        self.follow_new_ip("--fabric-listen", "0.0.0.0:7411")
        self.network.ip(3, f"address add {address_of(3)}/24 dev link0")
        self.network.ip(3, f"route add {address_of(COORDINATOR)} dev link0 src {address_of(3)}")
        self.await_address(3, address_of(3))

    def form_with_both_families(self, *flags):
        for host in HOSTS:
            self.network.ip(host, f"address add 2001:db8::1{host}/64 dev link0 nodad")
            self.network.names[f"host{host}"].append(f"2001:db8::1{host}")
        self.form(*flags)

    def test_clients_of_either_family_are_served(self):
        self.form_with_both_families()
        self.network.ip(CLIENTS, "-6 address flush dev link0 scope global")
        self.assertEqual(self.new_client("put", "key", "value"), "")
        # The name servers have only IPv4.
        self.network.ip(CLIENTS, "-4 address flush dev link0")
        self.network.ip(CLIENTS, f"address add 2001:db8::1{CLIENTS}/64 dev link0 nodad")
        self.assertEqual(self.new_client("get", "key", coordinator="[2001:db8::10]"), "")

    def test_ipv4_wildcard_advertises_ipv4(self):
        self.form_with_both_families("--fabric-listen", "0.0.0.0:7411")
        self.await_address(1, address_of(1))


if __name__ == "__main__":
    exit_unless_root()
    unittest.main(defaultTest=sample_or_full(
        ["Addresses.test_server_waits_without_an_ip_and_takes_the_next",
         "Addresses.test_clients_of_either_family_are_served"], None))
