#!/usr/bin/python3 -B
"""A leading coordinator that stops replying is deposed, and servers and clients
follow its successor, although none of their connections breaks.

  silent_leader_test.py WHALE
"""
import contextlib
import http.client
import re
import shutil
import signal
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import SERVERS, accepts, pause, run, wait_for  # noqa: E402
from support.peers import Etcd  # noqa: E402

ADDRESSES = [f"127.0.0.1:{PORT + number}" for number in (0, 1)]


class SilentLeaderTest(TestCase):
    def setUp(self):
        etcd = self.enterContext(Etcd(self.directory, PORT + 2))
        self.cluster = self.new_cluster()
        self.cluster.address = ",".join(ADDRESSES)
        self.coordinators = [
            self.cluster.spawn(f"coordinator-{number}", "coordinator", "--port", PORT + number,
                               "--http-port", PORT + 4 + number, "--store", etcd.store,
                               *self.cluster.coordinator_flags)
            for number in (0, 1)]
        wait_for("their pages", lambda: accepts(PORT + 4) and accepts(PORT + 5))
        self.cluster.start(*SERVERS)
        self.cluster.wait_until_served_by(*SERVERS)

    def leads(self, number):
        """Only the leader has a status page."""
        connection = http.client.HTTPConnection("127.0.0.1", PORT + 4 + number, timeout=60)
        with contextlib.closing(connection):
            connection.request("GET", "/status.json")
            return connection.getresponse().status == 200

    def replace_the_leader(self, value):
        """Returns true if it was deposed before its lease in etcd ran out."""
        wait_for("one leader", lambda: self.leads(0) != self.leads(1))
        leader = 0 if self.leads(0) else 1
        standby = f"coordinator-{1 - leader}"
        # The standby knows the leader once it redirects there.
        run(WHALE, "status", "--cluster", ADDRESSES[1 - leader], "--timeout", "60s")
        deposals = self.cluster.log(standby).count("is deposed")
        pause(self.coordinators[leader].pid)
        self.cluster.tool("put", "key", value)
        # Only a leader that all other servers have found can exclude one.
        self.cluster.kill(3)
        self.cluster.wait_until_served_by(1, 2)
        self.assertEqual(self.cluster.tool("get", "key").stdout.strip(), value.encode())
        self.coordinators[leader].send_signal(signal.SIGCONT)
        wait_for("the former leader to stand by", lambda: not self.leads(leader))
        self.cluster.start(3)
        self.cluster.wait_until_served_by(*SERVERS)
        return self.cluster.log(standby).count("is deposed") > deposals

    def etcd_counts(self):
        """Entries of etcd's log, and transactions that it has served."""
        connection = http.client.HTTPConnection("127.0.0.1", PORT + 2, timeout=60)
        with contextlib.closing(connection):
            connection.request("GET", "/metrics")
            text = connection.getresponse().read().decode()
        return [float(re.search(rf"^{name}\S* (\S+)", text, re.M)[1]) for name in (
            "etcd_server_proposals_committed_total", 'grpc_server_started_total{grpc_method="Txn"')]

    def test_idle_cluster_adds_nothing_to_the_log_of_etcd(self):
        def log_rests_for_ten_transactions():
            entries, transactions = self.etcd_counts()
            wait_for("transactions", lambda: self.etcd_counts()[1] >= transactions + 10)
            return self.etcd_counts()[0] == entries
        wait_for("a log that rests", log_rests_for_ten_transactions)

    def test_standby_takes_over(self):
        # On a busy machine, etcd's lease may be first.
        self.assertTrue(any(self.replace_the_leader(f"value{turn}") for turn in range(5)))


if __name__ == "__main__":
    if shutil.which("etcd") is None:
        print("skipped: etcd is not installed")
        sys.exit(77)
    unittest.main()
