#!/usr/bin/python3 -B
"""Runs each kind of store for a moment. No assertion depends on speed.

  deployed_test.py BUILD [TEST...]
"""
import dataclasses
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import measure
import tables
from flags import DEFAULTS
from processes import Failure, Processes
from results import Results, figures_of
from setups import ROOT, SETUPS, Host
from stores import SYSTEMS

sys.path.insert(0, str(ROOT / "tests"))
from support.cluster import (  # noqa: E402
    DEADLINE_SECONDS, children_of, reserve_ports, run, wait_for)

BUILD = Path(sys.argv.pop(1)).resolve()
PORT = reserve_ports()
# Large values fill a pool quickly, and span TLS records and HTTP/2 windows.
SMALL = dataclasses.replace(
    DEFAULTS, clients=2, value_bytes=70_000, put_rates=[1000], get_rates=[1000], seconds=0.01,
    rounds=1, pool_mib=96, fill_percent=70, serve_flags="--shards 1",
    coordinator_flags="--lease 10s --failover lease", etcd_flags="--election-timeout 5000")
SMALL_FLAGS = [f"--{name.replace('_', '-')}={str(value).strip('[]')}"
               for name, value in vars(SMALL).items()]


class DeployedTest(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.json = self.work / "results.json"
        # Debian's redis-tools has the server under another name.
        self.redis = self.work / "redis-server"
        self.redis.symlink_to(shutil.which("redis-check-rdb"))
        self.command = [ROOT / "bench/deployed/run.py", BUILD, "--json", self.json,
                        "--port", str(PORT), "--valkey", self.redis]

    def start(self, name, processes):
        access = processes.directory / "access"
        run(ROOT / "deploy/make_access.sh", access, "localhost")
        host = Host(BUILD, str(self.redis), "etcd", self.work, access, PORT)
        return SYSTEMS[SETUPS[name].system](SETUPS[name], SMALL, host, processes)

    def test_measures_redoes_and_reports(self):
        failed = run(*self.command, *SMALL_FLAGS, "--valkey", "false", "--stores",
                     "whale-memory-cleaned,valkey-pipeline,whale-shm", code=1)
        self.assertIn(b"use --redo valkey-pipeline\n", failed.stderr)
        first = Results.load(self.json)
        self.assertGreater(first.figures("whale-memory-cleaned", "put", 0).copied_per_byte, 0)
        self.assertAlmostEqual(first.stores["whale-memory-cleaned"]["runs"][-1]["live_ratio"],
                               SMALL.fill_percent / 100, delta=0.05)

        printed = run(*self.command, "--redo", "valkey-pipeline").stdout
        self.assertRegex(printed, rb"\| Redis \S+ one `WAIT 2` per packet .* k \|")
        self.assertEqual(run(*self.command, "--report").stdout, printed)
        results = Results.load(self.json)
        self.assertEqual(results.stores["whale-shm"], first.stores["whale-shm"])
        for page, text_of in tables.PAGES.items():
            self.assertIn(f"<!-- deployed -->\n{text_of(results)}<!-- /deployed -->",
                          tables.with_tables((ROOT / page).read_text(), text_of(results)))

    def test_each_protocol_checks_replies(self):
        for name in ("whale-memory", "gateway-memory", "valkey-disk", "etcd-memory", "floor-disk"):
            parent = self.work if name.endswith("disk") else Path("/dev/shm")
            with self.subTest(name), Processes(parent) as processes:
                store = self.start(name, processes)
                store.add_keys(7)
                gets = store.run("get", keys=10, operations=10, sequential=True)
                self.assertEqual((gets["operations"], gets["errors"]),
                                 (10, 0) if name == "floor-disk" else (7, 3))

    def test_pools_that_are_not_cleaned_are_refused(self):
        with Processes(Path("/dev/shm")) as processes:
            store = self.start("whale-memory-cleaned", processes)
            store.add_keys(1)
            with self.assertRaisesRegex(Failure, "copied next to nothing"):
                measure.cleaned_puts(store, measure.SATURATED, 0)

    def test_signal_ends_all_processes(self):
        bench = self.enterContext(subprocess.Popen(
            [*self.command, *SMALL_FLAGS, "--stores", "floor-memory", "--seconds", "600"]))
        self.addCleanup(bench.kill)
        wait_for("the floor and its clients", lambda: len(children_of(bench.pid)) == 4)
        started = [Path(f"/proc/{pid}") for pid in children_of(bench.pid)]
        wait_for("their programs", lambda: all(
            (path / "comm").read_text().startswith("whale") for path in started))
        log = (started[0] / "fd/2").readlink()
        bench.terminate()
        self.assertEqual(bench.wait(DEADLINE_SECONDS), 143)
        self.assertFalse(log.parent.exists())
        wait_for("their end", lambda: not any((path / "exe").exists() for path in started))

    def test_bad_flags_name_their_cause(self):
        for flags, cause in (("--stores whale", "--help lists them"), ("--report", "no results"),
                             ("--put-rates 10,0", "0 is not between"),
                             ("--report --clients 2", "remove --clients"),
                             ("--etcd /missing", "name it with --etcd"),
                             ("--dir /dev/shm", "not a directory on a disk")):
            self.assertIn(cause, run(*self.command, *flags.split(), code=2).stderr.decode())

    def test_figures_are_of_all_requests(self):
        figures = figures_of([
            {"operations": 500, "seconds": 1, "histogram_ns": [[1000, 498], [9000, 2]]},
            {"operations": 500, "seconds": 3, "histogram_ns": [[2000, 491], [5000, 9]]}])
        self.assertEqual((figures.per_second, figures.p50_us, figures.p99_us, figures.p999_us),
                         (250, 2, 5, 9))


if __name__ == "__main__":
    unittest.main()
