#!/usr/bin/python3 -B
"""The status names a host with other CAs or other workers, until that is fixed.

  odd_hosts_test.py WHALE
"""
import re
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.access import make  # noqa: E402
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import COORDINATOR, tls_flags, wait_for  # noqa: E402


class OddHostsTest(TestCase):
    def setUp(self):
        self.cluster = self.new_cluster(shards=2)
        self.cluster.coordinator_flags += ["--replicas", "1"]
        self.cluster.use_tcp()

    def warns(self, pattern):
        return any(re.search(pattern, text) for text in self.cluster.status().get("warnings", []))

    def expect(self, pattern):
        wait_for(f"the warning {pattern}", lambda: self.warns(pattern))

    def test_host_that_still_trusts_an_old_ca(self):
        cluster = self.cluster
        old, new, host = (self.directory / name for name in ("old", "new", "host"))
        make(f"{old} localhost")
        make(f"{new} localhost")
        shutil.copytree(new, host)
        (host / "ca.pem").write_text((new / "ca.pem").read_text() + (old / "ca.pem").read_text())
        cluster.use_tls(new)
        cluster.server_flags = [flag.replace(str(new), str(host)) for flag in cluster.server_flags]
        cluster.start(COORDINATOR, 1)
        cluster.wait_until_served_by(1)
        cluster.start_gateway(PORT + 1, *tls_flags(host), "--token-file", host / "admin.token")
        self.expect(r"the CAs of server 1 on \S+, the gateway on \S+ differ")
        doctor = cluster.tool("doctor", "--pool-bytes", "1MiB", code=None)
        self.assertNotEqual(doctor.returncode, 0)
        self.assertIn(b"the CAs of server 1", doctor.stdout)
        shutil.copy(new / "ca.pem", host / "ca.pem")
        wait_for("no warning", lambda: cluster.status().get("warnings") == [])

    def test_host_that_returns_without_pools_and_with_fewer_workers(self):
        cluster = self.cluster
        cluster.server_flags += ["--workers", "2"]
        cluster.start(COORDINATOR, 1)
        cluster.tool("status", "--wait-whole")
        cluster.stop(1)
        cluster.wipe(1)
        cluster.server_flags[-1] = "1"
        cluster.start(1)
        self.expect("host 1 was refused.*`--workers 2`")
        cluster.kill(1)
        cluster.server_flags[-1] = "2"
        cluster.start(1)
        wait_for("the host", lambda: not self.warns("was refused"))


if __name__ == "__main__":
    unittest.main()
