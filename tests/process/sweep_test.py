#!/usr/bin/python3
"""bench/sweep.sh and bench/report. No assertion depends on a speed.

    sweep_test.py WHALE
"""
import copy
import json
import os
import re
import shutil
import signal
import sys
import unittest
from pathlib import Path
from xml.etree import ElementTree

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import DEADLINE_SECONDS, ROOT, run, wait_for  # noqa: E402
from support.peers import Valkey  # noqa: E402
from support.processes import accepts  # noqa: E402

sys.path.insert(0, str(ROOT / "bench/cluster"))
from loads import rise  # noqa: E402

BUILD = Path(WHALE).parents[1]
needs_peer = unittest.skipUnless(
    (BUILD / "bench/whale_bench_peer").exists() and (BUILD / "bench/deployed/libwhale_no_delay.so")
    .exists(), "build the target whale_bench_peer")

UPDATES = {"ok": 90, "not_found": 0, "failed": 0, "wrong_value": 0, "p50_us": 10, "p95_us": 20,
           "p99_us": 30, "p99_9_us": 40, "max_us": 50, "read_bytes": 0, "written_bytes": 9000}
RESULT = {
    "benchmark": "ycsb", "workload": "w", "proportions": {"UPDATE": 1}, "records": 5, "rate": 0,
    "pipeline": 1, "value_bytes": 100, "seed": 1, "interval_ms": 1000, "verified": "no",
    "policy": "", "client": {"durability": "committed"},
    "cluster": {"version": 21, "key_tags": True, "servers": [{"server": 1, "alive": True}],
                "shards": [{"chain": [1, 2, 3], "policy": {"mirrors": 1}}]},
    "phases": [{"phase": "run", "elapsed_ms": 1000, "operations": 90, "failed": 0, "errors": {},
                "operations_per_second": 90, "written_bytes": 9000, "series": [],
                "kinds": {"UPDATE": UPDATES}, "copies": {"2": 60, "3": 30},
                "primaries": {"written_bytes": 9000, "sent_bytes": 13500}}]}


def result(achieved=90, mirrors=1, **fields):
    """An invented one."""
    data = {**copy.deepcopy(RESULT), **fields}
    data["phases"][0]["operations_per_second"] = achieved
    data["cluster"]["shards"][0]["policy"]["mirrors"] = mirrors
    return data


def text_of(element):
    return "".join(element.itertext()).strip()


class ReportTest(TestCase):
    def report(self, results, *flags, code=0):
        files = [self.directory / f"{number}/run.json" for number in range(len(results))]
        for file, data in zip(files, results):
            file.parent.mkdir(exist_ok=True)
            file.write_text(json.dumps(data))
        return run(ROOT / "bench/report", files[0], "--out", self.directory / "out", *flags,
                   *files[1:], code=code).stderr.decode()

    def read(self, name):
        return (self.directory / "out" / name).read_text()

    def curves(self, name):
        """The number of points in each, by its entry in the legend."""
        groups = ElementTree.fromstring(self.read(name)).iterfind(".//{*}g[@id]")
        curves = {}
        for group in (one for one in groups if one.get("id").startswith("gnuplot_plot_")):
            label = "".join(text_of(one) for one in group.iterfind(".//{*}text"))
            curves[label] = len(group.findall(".//{*}use")) - bool(label)
        return curves

    def texts(self, name):
        return list(map(text_of, ElementTree.fromstring(self.read(name)).iterfind(".//{*}text")))

    def test_each_group_of_equal_settings_is_a_curve(self):
        replicated = {"client": {"durability": "replicated"}}
        self.report([result(40, rate=40), result(80, rate=9000, seed=2), result(85),
                     result(40, rate=40, **replicated), result(40, mirrors=2, rate=40)],
                    "--x", "rate")
        self.assertEqual(self.curves("latency-update-p50.svg"), {
            "Whale, 1 mirror, durability committed": 2, "Whale, 1 mirror, durability replicated": 1,
            "Whale, 2 mirrors, durability committed": 1})
        # The axis has what was achieved, and not the rate of 9000.
        self.assertIn("80", self.texts("latency-update-p50.svg"))
        self.assertFalse([text for text in self.texts("latency-update-p50.svg") if " k" in text])
        page = self.read("report.md")
        self.assertIn("committed | 85 | 40 | 2 (66.7%) 3 (33.3%) | 1.5 |", page)
        self.assertIn("replicated | not reached | 40 |", page)
        self.assertEqual(len(re.findall(r"/\d/run.json \|.* UPDATE ", page)), 5)

    def test_stores_in_one_plot_say_how_many_replicas_they_wait_for(self):
        valkey = result(rate=40, store="valkey", client={"wait": 0})
        del valkey["cluster"]
        self.report([result(rate=40), valkey], "--x", "rate")
        self.assertEqual(self.curves("latency-update-p50.svg"),
                         {"Whale, 1 mirror": 1, "Valkey, WAIT 0": 1})

    def test_a_nested_field_has_its_value_and_an_unknown_one_is_refused(self):
        results = [result(mirrors=1), result(mirrors=2)]
        self.assertRegex(self.report(results, "--x", "mirror", code=2), "no field mirror;.*mirrors")
        self.assertIn("not a result", self.report([[]], code=2))
        self.assertFalse((self.directory / "out").exists())
        self.report(results, "--x", "mirrors")
        self.assertEqual(list(self.curves("throughput.svg").values()), [2])
        self.assertLessEqual({"1", "2"}, set(self.texts("throughput.svg")))

    def test_failures_have_no_latency_and_text_stays_text(self):
        failed = result(0, workload="<b>|`id`'")
        failed["phases"][0]["kinds"]["UPDATE"].update(ok=0, failed=90, p50_us=0)
        self.report([failed, result()], "--x", "workload")
        self.assertIn("<b>|`id`’", self.texts("throughput.svg"))
        self.assertNotIn("`id`", self.read("latency-update-p50.svg"))
        self.assertNotIn("<b>", self.read("report.html"))
        self.assertIn(r"| \<b>\|\`id\`' | 0 | UPDATE | 90 |", self.read("report.md"))


class RiseTest(unittest.TestCase):
    def loads(self, rates):
        def store(depth, rate):
            peak = {1: 500, 8: 1000, 64: 900}[depth]
            return result(min(rate or peak, peak), pipeline=depth, rate=rate)
        return [(one["pipeline"], one["rate"]) for one in rise(store, [64, 1, 8], rates)]

    def test_rates_rise_at_the_best_depth_until_the_store_falls_behind(self):
        probes = [(1, 0), (8, 0), (64, 0)]
        self.assertEqual(self.loads(()), probes)
        self.assertEqual(self.loads([4000, 10, 2000]), [*probes, (8, 10), (8, 2000)])
        self.assertEqual(self.loads(None),
                         probes + [(8, rate) for rate in (100, 300, 500, 700, 900, 1100)])


class SweepTest(TestCase):
    in_memory = True

    def setUp(self):
        self.out = self.directory / "the report"
        self.script = (ROOT / "bench/sweep.sh", "--bin", BUILD, "--out", self.out, "--port", PORT,
                       "--records", 10, "--depths", 1, "--rates", 20,
                       "--ycsb-flags", "--timeout 60s")

    def sweep(self, *flags, **environment):
        return self.children.launch("sweep", *self.script, *flags, environment=environment)

    def assert_ends(self, sweep, code):
        self.assertEqual(sweep.wait(5 * DEADLINE_SECONDS), code, self.children.log("sweep"))

    def runs(self):
        return [json.loads(file.read_text()) for file in sorted(self.out.glob("runs/*.json"))]

    @needs_peer
    def test_temporary_stores_share_a_plot_and_end(self):
        (self.directory / "redis-server").symlink_to(shutil.which("redis-check-rdb"))
        self.assert_ends(self.sweep(
            "--seconds", 1, "--value-bytes", "64KiB", "--mirrors", 2, "--valkey", "--etcd",
            "--dev-flags", "--lease 60s --failover lease --spin 0 --pool-bytes 96MiB",
            PATH=f"{self.directory}:{os.environ['PATH']}"), 0)
        self.assertEqual([(one["store"].replace("valkey", "redis"), one["rate"],
                           list(one["phases"][0]["copies"])) for one in self.runs()],
                         [(store, rate, copies) for store, copies in
                          (("whale", ["3"]), ("redis", ["3"]), ("etcd", [])) for rate in (20, 0)])
        for label in "Whale, 2 mirrors", "(Redis|Valkey), WAIT 2", "etcd":
            self.assertRegex((self.out / "latency-update-p50.svg").read_text(), f">{label}<")
        self.assertNotRegex((self.out / "report.html").read_text(), 'href=|src="(?!data:)')
        self.assertFalse(list(filter(accepts, range(PORT, PORT + 54))))

    def test_a_running_cluster_gets_its_policy_and_keys_back(self):
        cluster = self.serving_cluster(shards=2)
        cluster.tool("put", "ycsb/sweep-mine", "kept")
        cluster.tool("admin", "set-policy", "--mirrors", 2, "--shards", 1, "--wait")

        def policies():
            return [shard["policy"] for shard in cluster.status()["shards"]]
        before = policies()
        flags = "--cluster", cluster.address, "--seconds", 1000, "--mirrors"
        self.assertIn(b"--change-policy", run(*self.script, *flags, 0, code=2).stderr)
        self.assertIn(b"3 replicas", run(*self.script, *flags, 3, "--change-policy", code=2).stderr)
        self.assertEqual(policies(), before)

        sweep = self.sweep(*flags, 0, "--change-policy")
        wait_for("the records", lambda: len(cluster.tool("list").stdout.split()) == 11)
        self.assertEqual([policy["mirrors"] for policy in policies()], [0, 0])
        sweep.send_signal(signal.SIGTERM)
        self.assert_ends(sweep, 130)
        wait_for("the old policy", lambda: policies() == before)
        self.assertEqual(cluster.tool("list").stdout.split(), [b"ycsb/sweep-mine"])
        self.assertIn("interrupted", (self.out / "report.html").read_text())

    @needs_peer
    def test_the_peer_keeps_to_its_prefix(self):
        valkey = self.enterContext(Valkey(self.directory, PORT))
        cli = "redis-cli", "-s", valkey.socket()
        run(*cli, "mset", "index", "mine", "user6284781860667377211", "mine")
        for phase in "load", "run":
            run(BUILD / "bench/whale_bench_peer", "--socket", valkey.socket(), "--wait", 0,
                "--workload", "e", "--index", "--records", 5, "--operations", 5, "--phase", phase)
        self.assertEqual(run(*cli, "mget", "index", "user6284781860667377211").stdout.split(),
                         [b"mine"] * 2)
        self.assertEqual(sum(not key.startswith(b"ycsb/usertable/")
                             for key in run(*cli, "keys", "*").stdout.split()), 2)


if __name__ == "__main__":
    unittest.main(buffer=True)
