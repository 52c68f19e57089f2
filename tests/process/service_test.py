#!/usr/bin/python3 -B
"""What a supervisor and its operator learn about a server: doctor, exit codes and status.

  service_test.py WHALE [unittest's arguments]
"""
import json
import re
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import (  # noqa: E402
    COORDINATOR, DEADLINE_SECONDS, ROOT, Cluster, run, wait_for)


class Doctor(TestCase):
    in_memory = True

    def findings(self, table: str, *flags: str) -> str:
        config = self.directory / "whale.toml"
        config.write_text(f'[serve]\ndir = "{self.directory}/not/yet"\n{table}')
        result = run(WHALE, "doctor", "--json", "--config", config, *flags, code=None)
        text = "\n".join("{verdict} {what}: {text}".format(**one)
                         for one in json.loads(result.stdout))
        self.assertEqual(result.returncode, 2 if "PROBLEM" in text else 0)
        self.assertEqual(list(self.directory.iterdir()), [config])
        return text

    def test_pool_that_cannot_start_is_a_problem(self) -> None:
        text = self.findings('pool-bytes = "1000TiB"')
        self.assertIn("PROBLEM memory", text)
        self.assertIn("PROBLEM space for pools", text)

    def test_each_worker_has_a_pool(self) -> None:
        self.assertIn(f"2 pools of 1.0 MiB fit into {self.directory}",
                      self.findings('pool-bytes = "1MiB"\nworkers = 2'))

    def test_own_table_and_flags_come_first(self) -> None:
        tables = 'pool-bytes = "1MiB"\n[doctor]\npool-bytes = "2MiB"'
        self.assertIn("1 pools of 2.0 MiB", self.findings(tables))
        self.assertIn("1 pools of 3.0 MiB", self.findings(tables, "--pool-bytes", "3MiB"))

    def test_missing_certificate_is_a_problem(self) -> None:
        table = "".join(f'tls-{part} = "{self.directory}/no.pem"\n'
                        for part in ("ca", "cert", "key"))
        self.assertRegex(self.findings(table), r"PROBLEM TLS files: cannot read tls-ca \S+/no.pem")

    def test_certificate_must_fit_each_service_of_the_file(self) -> None:
        access, config = self.directory / "access", self.directory / "whale.toml"
        run(ROOT / "deploy/make_access.sh", access, "db.test")

        def faults(tables: str, holder: Path = access) -> str:
            config.write_text("".join(f'tls-{part} = "{holder}/{part}.pem"\n'
                                      for part in ("ca", "cert", "key")) + tables)
            result = run(WHALE, "doctor", "--json", "--config", config, "--dir", self.directory,
                         "--pool-bytes", "1MiB", code=None)
            return "\n".join(one["text"] for one in json.loads(result.stdout)
                             if one["what"] == "TLS files")

        for tables in ('[coordinator]\nadvertise = "NAME:7400"',
                       '[serve]\nfabric-advertise = "NAME"',
                       '[serve]\nfabric-advertise-clients = "NAME:7411"',
                       '[redis]\ntls = true\nsentinel-advertise = "NAME"'):
            self.assertIn("is not for other.test", faults(tables.replace("NAME", "other.test")))
        self.assertEqual(faults('[coordinator]\nadvertise = "db.test:7400"\n[redis]\ntls = true'),
                         "usable")
        self.assertIn("serverAuth", faults("[redis]\ntls = true", access / "application"))
        self.assertEqual(faults("[redis]\ntls = false", access / "application"), "usable")


class Server(TestCase):
    in_memory = True

    def form(self, workers: int = 1) -> Cluster:
        cluster = self.new_cluster(shards=workers)
        cluster.coordinator_flags += ["--replicas", "1"]
        cluster.server_flags += ["--workers", str(workers)]
        cluster.start(COORDINATOR)
        wait_for("the advice", lambda: "journalctl -u whale-server" in str(cluster.status()))
        cluster.start(1)
        cluster.tool("status", "--wait-whole", "--interval", "100ms")
        return cluster

    def check_exit_codes(self, workers: int) -> None:
        def exit_code(host: int) -> int:
            cluster.start(host)
            return cluster.processes.pop(host).wait(DEADLINE_SECONDS)

        cluster = self.form(workers)
        cluster.tool("admin", "add-server", 2)
        removal = cluster.tool("admin", "remove-server", 2, "--wait", "--interval", "100ms")
        self.assertIn(b"systemctl disable", removal.stderr)
        self.assertEqual(exit_code(2), 2)
        unit = (ROOT / "deploy/systemd/whale-server.service").read_text()
        (code,) = re.findall(r"WHALE_REMOVED_EXIT_CODE=(\d+)\nSuccessExitStatus=\1\n", unit)
        cluster.server_flags += ["--removed-exit-code", code]
        self.assertEqual(exit_code(2), int(code))
        self.assertEqual(exit_code(3), 2)  # it may yet be added

    def test_only_a_removed_server_has_the_exit_code_of_the_unit(self) -> None:
        self.check_exit_codes(workers=1)

    def test_so_has_a_removed_host_with_workers(self) -> None:
        self.check_exit_codes(workers=2)

    def test_status_has_live_keys_and_metrics_tell_a_cache(self) -> None:
        cluster = self.form()
        for key in "abc":
            cluster.tool("put", key, "value")
        cluster.tool("delete", "a")
        wait_for("the counts", lambda: {"keys": 3, "deleted_keys": 1, "live_keys": 2}.items()
                 <= cluster.status()["shards"][0]["replicas"][0].items())
        text = cluster.tool("status").stdout.decode()
        ((before, row),) = re.findall(r"^(SHARD .*)KEYS.*\n(.*)", text, re.MULTILINE)
        self.assertEqual(row[len(before):].split()[0], "2")

        for when_full, evicts in ("refuse", 0), ("evict", 1):
            cluster.tool("admin", "set-policy", "--when-full", when_full)
            wait_for("the metric", lambda: cluster.samples(
                COORDINATOR, "whale_coordinator_shard_evicts") == [evicts])


if __name__ == "__main__":
    unittest.main()
