#!/usr/bin/python3
"""whale bench ycsb: workloads, workload files, and what it says of failures."""
import json
import re
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import (ROOT, SERVERS, Cluster, growing_timeouts,  # noqa: E402
                             reserve_ports, run, wait_for)
from support.pools import POOL_DIRECTORY  # noqa: E402

WHALE = str(Path(sys.argv.pop(1)).resolve())
PORT = reserve_ports()

# As an editor on Windows saves it.
WORKLOAD = ("\ufeff# scans of ordered keys\r\n"
            "workload=site.ycsb.workloads.\\\r\n    CoreWorkload\r\n"
            "recordcount : 300\r\noperationcount 400\r\nthreadcount=2 \r\n"
            "readproportion=1\r\nupdateproportion=0\r\nscanproportion=1\r\n"
            "insertorder=ordered\r\nzeropadding=4\r\nmaxscanlength=20\r\n"
            "fieldcount=2\r\nfieldlengthdistribution=uniform\r\ntable=users\r\n"
            "fieldnameprefix=f\r\n")


class FlagsTest(unittest.TestCase):
    def test_flags_of_the_java_ycsb_get_a_hint(self):
        for theirs, ours in (("-threads 8", "--threads"), ("-target 100", "--rate"),
                             ("-load", "--phase load"), ("-t", "--phase run"), ("-s", "--quiet"),
                             ("-db site.ycsb.BasicDB", "binding")):
            refused = run(WHALE, "bench", "ycsb", "--cluster", f"127.0.0.1:{PORT}",
                          *theirs.split(), code=2)
            self.assertRegex(refused.stderr.decode(), f"no flag {theirs.split()[0]}; .*{ours}")


class YcsbTest(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(dir=POOL_DIRECTORY)))
        self.cluster = self.enterContext(Cluster(WHALE, self.directory, PORT, shards=2))
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)

    def ycsb(self, *flags, code=0):
        return self.cluster.tool("bench", "ycsb", "--quiet", *flags, code=code)

    def report(self, *flags):
        return json.loads(self.ycsb("--json-only", *flags).stdout)

    def test_json_has_settings_bytes_and_a_series_for_each_kind(self):
        report = self.report("--records", 50, "--operations", 200, "--value-bytes", 300,
                             "--processes", 2, "--durability", "replicated",
                             "--consistency", "stale", "--any-replica")
        self.assertEqual([report["client"][name] for name in
                          ("durability", "consistency", "any_replica")],
                         ["replicated", "stale", True])
        self.assertEqual([shard["policy"]["reads"] for shard in report["cluster"]["shards"]],
                         2 * ["auto"])
        load, phase = report["phases"]
        self.assertEqual((load["read_bytes"], load["written_bytes"]), (0, 50 * 300))
        self.assertLessEqual(load["start_unix_ms"], phase["series"][0]["unix_ms"])
        for kind, moved in ("READ", "read_bytes"), ("UPDATE", "written_bytes"):
            self.assertEqual(sum(one["kinds"][kind][moved] for one in phase["series"]),
                             300 * phase["kinds"][kind]["ok"])
        page = (ROOT / "docs/ycsb.md").read_text()
        for name in {*report, *report["client"], *report["cluster"], *report["properties"], *phase,
                     *phase["kinds"]["READ"], *phase["series"][0]}:
            self.assertIn(f"`{name}`", page)

    def test_json_shows_the_optimistic_commit(self):
        for mirrors, value_bytes, min_copies, sent in ((1, 3000, 3, 2), (0, 65536, 1, 1),
                                                       (1, 65536, 2, 1), (2, 65536, 3, 2)):
            self.cluster.tool("admin", "set-policy", "--mirrors", mirrors, "--wait",
                              "--interval", "50ms", "--by-value-max-bytes", 4096)

            def load():
                (phase,) = self.report("--phase", "load", "--records", 20, "--processes", 2,
                                       "--value-bytes", value_bytes, "--durability",
                                       "committed" if mirrors else "replicated")["phases"]
                return "primaries" in phase and phase  # a busy server may not reply in time
            phase = wait_for("the servers' counters", load)
            self.assertEqual(sum(phase["copies"].values()), 20)
            self.assertGreaterEqual(int(min(phase["copies"])), min_copies)
            self.assertEqual(phase["primaries"]["written_bytes"], 20 * value_bytes)
            self.assertAlmostEqual(phase["primaries"]["sent_bytes"] / (20 * value_bytes), sent,
                                   delta=0.2)

    def test_records_stay_apart_from_other_keys(self):
        for key in "user0", "usertable/user0", "zebra":
            self.cluster.tool("put", key, "mine")
        flags = "-p", "insertorder=ordered", "--records", 1, "--operations", 20
        self.ycsb(*flags, "--phase", "run", "--workload", "w")
        (scans,) = self.report(*flags, "--phase", "run", "--workload", "e",
                               "-p", "insertproportion=0")["phases"]
        self.assertEqual(scans["read_bytes"], 20 * 1000)
        self.assertEqual(self.cluster.tool("get", "user0").stdout.strip(), b"mine")
        record = self.cluster.tool("get", "ycsb/usertable/user0").stdout[:1000]
        self.cluster.tool("delete", "--prefix", "ycsb/usertable/")
        self.assertEqual(len(self.cluster.tool("list").stdout.split()), 3)

        self.cluster.tool("put", "user0", "-", stdin=record)  # as 0.21.0 has loaded it
        self.assertRegex(self.ycsb(*flags, "--phase", "run", code=2).stderr,
                         b"0.21.0 .* --phase load")
        self.ycsb(*flags, "--phase", "load")
        self.ycsb(*flags, "--phase", "run")

    def test_refused_puts_are_no_throughput(self):
        file = self.directory / "full.json"
        self.ycsb("--workload", "w", "--distribution", "uniform", "--value-bytes", 1_000_000,
                  "--records", 1000, "--operations", 200, "--phase", "run", "--pipeline", 8,
                  "--json", file, code=2)
        (phase,) = json.loads(file.read_text())["phases"]
        stored, failed = phase["kinds"]["UPDATE"]["ok"], phase["failed"]
        self.assertGreater(failed, 0)
        self.assertEqual(sum(one["failed"] for one in phase["series"]), failed)
        self.assertEqual(phase["written_bytes"], stored * 1_000_000)
        self.assertAlmostEqual(phase["operations_per_second"] * phase["elapsed_ms"] / 1000, stored)
        run(ROOT / "bench/report", "--out", self.directory / "report", file)
        self.assertIn(f"| UPDATE | {failed} |", (self.directory / "report/report.md").read_text())

    def test_all_workloads_run(self):
        self.ycsb("--phase", "load", "--pipeline", 16)
        for letter, kinds in (("a", "READ UPDATE"), ("b", "READ UPDATE"), ("c", "READ"),
                              ("d", "INSERT READ"), ("e", "INSERT SCAN"),
                              ("f", "READ READ-MODIFY-WRITE UPDATE")):
            (phase,) = self.report("--phase", "run", "--workload", letter, "--operations", 300,
                                   "--pipeline", 16, "-p", "dataintegrity=true")["phases"]
            self.assertEqual((sorted(phase["kinds"]), phase["operations"]), (kinds.split(), 300))

    def test_properties_mean_what_they_do_in_ycsb_or_warn(self):
        def run(text, code=0):
            return self.ycsb("--phase", "run", *(f"-p{word}" for word in text.split()), code=code)
        inserts = "recordcount=0 insertproportion=1 readproportion=0 updateproportion=0"
        self.assertIn(b"[INSERT], Return=OK, 1000", run(inserts).stdout)
        self.assertIn(b"only inserts", run("recordcount=0", code=2).stderr)
        self.assertIn(b"readproportion=0.95", run("workload=core").stderr)
        self.assertIn(b"fieldlength", run("fieldlength=50 updateproportion=0", code=2).stderr)

    def test_properties_take_effect_or_are_named(self):
        file = self.directory / "workload"
        file.write_bytes(WORKLOAD.encode())
        loaded = self.ycsb("-P", file, "-p", "insertstart=100", "-p", "dotransactions=false",
                           "--mirrors", 2)
        self.assertRegex(loaded.stderr, b"line 16: fieldnameprefix .* no effect")
        self.assertIn(b"--mirrors has no effect", loaded.stderr)
        rows = [json.loads(line) for line in
                self.cluster.tool("scan", "--keys-only", "--json").stdout.splitlines()]
        self.assertEqual([row["key"] for row in rows],
                         [f"ycsb/users/user{i:04}" for i in range(100, 300)])
        self.assertGreater(len({row["value_bytes"] for row in rows}), 50)

        report = self.report("-P", file, "-p", "operationcount=9", "--operations", 200,
                             "--processes", 2, "--verify")
        self.assertEqual([phase["operations"] for phase in report["phases"]], [300, 200])
        self.assertEqual((report["threads"], report["proportions"]["SCAN"]), (2, 0.5))
        (timed,) = self.report("-P", file, "--phase", "run", "-p", "operationcount=0",
                               "-p", "maxexecutiontime=1", "-p", "target=50")["phases"]
        self.assertLessEqual(timed["operations"], 51)
        self.assertGreaterEqual(timed["elapsed_ms"], 1000)

        file.write_bytes(WORKLOAD.replace("300", "3OO").encode())
        self.assertIn(b'workload, line 4: recordcount is "3OO"',
                      self.ycsb("-P", file, code=2).stderr)

    def test_absent_records_and_failures_are_reported(self):
        reads = ("--phase", "run", "--workload", "c", "--operations", 10)
        done = self.ycsb(*reads)
        self.assertIn(b"[READ-FAILED], Operations, 10\n", done.stdout)
        self.assertIn(b"10 operations found no record", done.stderr)
        self.ycsb(*reads, "-p", "dataintegrity=true", code=2)
        self.assertIn(b"has no record",
                      self.ycsb("--phase", "run", "--operations", 0, "--verify", code=2).stderr)
        self.cluster.kill(*SERVERS)
        for timeout in growing_timeouts():
            done = run(WHALE, "bench", "ycsb", "--cluster", self.cluster.address, "--phase", "load",
                       "--records", 5, "--pipeline", 5, "--timeout", f"{timeout}s", code=2)
            if b"Operations" in done.stdout:  # it has connected
                break
        self.assertEqual(re.findall(rb"\[(.*)\], Operations, (.*)", done.stdout),
                         [(b"INSERT", b"0"), (b"INSERT-FAILED", b"5")])


if __name__ == "__main__":
    unittest.main()
