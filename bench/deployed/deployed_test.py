#!/usr/bin/python3 -B
"""Runs each kind of store, and bench/publish.py, for a moment. No assertion depends on speed.

  deployed_test.py BUILD [TEST...]
"""
import os
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from publish import ROOT  # noqa: E402
from breadth import drivers  # noqa: E402
from breadth.contents import Contents, State  # noqa: E402
from publishing import stores  # noqa: E402
from publishing.copy_floor import CopyFloor  # noqa: E402
from publishing.lab import Lab  # noqa: E402
from publishing.loads import Clients, Shape  # noqa: E402
from support.processes import DEADLINE_SECONDS, Failure, children_of, run, wait_for  # noqa: E402
from tables.full_pools import Pools  # noqa: E402

BUILD = Path(sys.argv.pop(1)).resolve()
# Large values fill a pool quickly, and span TLS records and HTTP/2 windows.
SHAPE = Shape(clients=2, value_bytes=70_000)


class DeployedTest(unittest.TestCase):
    def setUp(self):
        self.lab = Lab(BUILD, quick=True)
        self.enterContext(self.lab.scope())
        self.work = self.lab.directory()
        # Debian's redis-tools has the server under another name.
        self.lab.valkey = str(self.work / "redis-server")
        Path(self.lab.valkey).symlink_to(shutil.which("redis-check-rdb"))
        self.command = [ROOT / "bench/publish.py", "--build", BUILD, "--valkey", self.lab.valkey,
                        "--quick"]

    def test_measures_and_continues_after_a_failure(self):
        def files():
            return {file: file.read_bytes() for pattern in ("docs/**/*.md", "docs/results/*")
                    for file in ROOT.glob(pattern)}
        before = files()
        result = run(*self.command, "--dir", "/dev/shm", "failover", "control", code=1)
        self.assertRegex(result.stderr, rb"failover FAILED: /dev/shm is not a directory on a disk")
        self.assertRegex(result.stdout.decode(),
                         r"TLS( \| [\d.]+ \([\d.–]+\)(, tie)?){2} \|\n\n.* Redis ")
        self.assertEqual(files(), before)

    def test_each_protocol_checks_replies(self):
        lab, memory, disk = self.lab, stores.Conditions(), stores.Conditions(on_disk=True)
        whale = stores.Whale(lab, memory, pool_mib=96)
        for name, start in (("sdk", lambda: whale), ("gateway", whale.gateway),
                            ("valkey", lambda: stores.valkey(lab, disk)),
                            ("etcd", lambda: stores.etcd(lab, memory)),
                            ("floor", lambda: stores.floor(lab, disk, SHAPE.value_bytes, 2))):
            with self.subTest(name):
                clients = Clients(lab, start(), SHAPE)
                plan = {"first_key": clients.store.keys - 7, "keys": 10, "operations": 10,
                        "sequential": True}
                gets = clients.ask("get", **plan)
                self.assertEqual((gets["operations"], gets["errors"]),
                                 (10, 0) if name == "floor" else (7, 3))
                if name != "floor":
                    self.assertRaisesRegex(Failure, "3 gets have", clients.turn, "get", **plan)

    def test_the_jobs_of_the_features_check_their_results(self):
        lab, data = self.lab, drivers.Input(keys=4, batch=2)
        whale = stores.Whale(lab, stores.Conditions(tls=False), pool_mib=96)
        gateway = whale.gateway("--allow-flush")
        contents = Contents(lab, gateway)
        contents.prepare(State.VALUES, data)
        for store in whale, gateway:
            run_job = drivers.start_driver(lab, drivers.CPP, store)
            self.assertGreater(run_job("get_many", data), 0)
            with self.assertRaisesRegex(Failure, "a reply is wrong"):
                run_job("get_many", drivers.Input(keys=4, batch=2, value_bytes=99))
        contents.check(State.VALUES, data)
        self.assertRaisesRegex(Failure, "EXISTS k:0+ got", contents.check, State.ABSENT, data)

    def test_pools_that_are_not_cleaned_are_refused(self):
        pools = Pools(self.lab, 96, SHAPE.value_bytes)
        with self.assertRaisesRegex(Failure, "copied next to nothing"):
            pools.amplification(0, pools.whale.keys)
        pools.fill(0.7)
        self.assertAlmostEqual(pools.live_ratio(), 0.7, delta=0.05)
        self.assertGreater(pools.amplification(0, pools.records), 1)

    @unittest.skipIf(len(os.sched_getaffinity(0)) < 2, "the floor needs two cores")
    def test_the_floor_copies_values_of_one_or_many_pieces(self):
        floor = CopyFloor(self.lab)
        for operation in "put", "get":
            for shape in Shape(1, 1, 100), Shape(16, 4, 1 << 20):
                self.assertGreater(floor.rate(operation, shape, records=32, seconds=0.001), 0)
        with self.assertRaisesRegex(Failure, "is no job"):
            floor.rate("get", Shape(1, 1, 1 << 20), records=1000, seconds=0.001)

    def test_signal_ends_all_processes(self):
        # A driver that never replies keeps the table from finishing first.
        build = self.work / "build"
        (build / stores.DRIVER).parent.mkdir(parents=True)
        (build / stores.DRIVER).write_text("#!/bin/sh\nexec sleep 600\n")
        (build / stores.DRIVER).chmod(0o755)
        for name in "tools", "bench/deployed/libwhale_no_delay.so":
            (build / name).symlink_to(BUILD / name)
        bench = self.lab.processes().launch("bench", *self.command, "--build", build, "control")
        driver = wait_for("the driver", lambda: run(
            "pgrep", "-P", bench.pid, "-x", "sleep", code=None).stdout)
        started = [Path(f"/proc/{pid}") for pid in children_of(bench.pid)]
        self.assertEqual(len(started), 7)
        log = Path(f"/proc/{int(driver)}/fd/2").readlink()
        bench.terminate()
        self.assertEqual(bench.wait(DEADLINE_SECONDS), 143)
        self.assertFalse(log.parent.exists())
        self.assertFalse(any(path.exists() for path in started))

    def test_bad_flags_name_their_cause(self):
        for flags, code, cause in (("whale", 2, "no table is called whale; there are deployed"),
                                   ("--check", 2, "not allowed with argument --quick"),
                                   ("--build /missing", 2, "run deploy/build.sh"),
                                   ("control --valkey /missing", 1, "or give --valkey"),
                                   ("control --valkey true", 1, "check --valkey")):
            self.assertIn(cause, run(*self.command, *flags.split(), code=code).stderr.decode())


if __name__ == "__main__":
    unittest.main()
