#!/usr/bin/python3 -B
"""The verdict of bench/cluster.sh, on invented results."""
import json
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "bench/cluster"))
import report  # noqa: E402
from steps import Load, crowds  # noqa: E402
from verdict import judge  # noqa: E402

METHODS = "rpc write batch rowan chain craq hermes whale".split()
LARGE = "Puts of 64 KiB, one primary"
# Whale's speed in each run, where that of the others is 1.
TWICE, HALF, NOISE = (2, 2.1, 1.9), (0.5, 0.55, 0.45), (0.7, 1, 1.4)


def cases_of(speeds, value_bytes, depths, **others):
    """At speed 1, 16 large puts in flight fill a link of 8.4 Gbit/s."""
    return [dict(method=method, clients=depth, workers=1, operations=1000, elapsed_us=2e6,
                 hardware=["mlx5_1 port 1, InfiniBand"], value_bytes=value_bytes, get_p50_us=None,
                 operations_per_second=1000 * depth * speed, put_p50_us=100 * depth / speed,
                 put_p99_us=200 * depth / speed, replicas=5, mirrors=1)
            for whale in speeds for depth in depths for method in METHODS
            for speed in [whale if method == "whale" else others.get(method, 1)]]


def results_of(speeds, depths=(1, 4, 16), servers="abcde", **others):
    ports = ["mlx5_0/1: Ethernet, 1 Gb/sec (1X SDR)", "mlx5_1/1: InfiniBand, 20 Gb/sec (4X DDR)"]
    return dict(
        date="today", fabric="verbs", servers=list(servers), clients=["z"],
        outcomes={"replication": "passed"},
        hosts=[dict(name=name, boot_id=name, doctor=[], facts={"RDMA ports": ports})
               for name in servers + "z"],
        replication=[dict(title=title, skipped=[], cases=cases_of(speeds, size, depths, **others),
                          simulated=cases_of([1.25], size, depths))
                     for title, size in (("YCSB A, small values", 0), (LARGE, 65536))])


def verdicts_of(judgment):
    return [claim.verdict for claims in judgment.claims.values() for claim in claims]


class VerdictTest(unittest.TestCase):
    def test_report_begins_with_one_of_three_verdicts(self):
        for speeds, verdict, text in ((TWICE, "holds", "holds on these hosts. .* 2.00 times"),
                                      (HALF, "fails", "fails on these hosts. .* 0.50 times"),
                                      (NOISE, "undecided", "is undecided .* differ too much")):
            results = results_of(speeds)
            self.assertEqual(verdicts_of(judge(results)), [verdict] * 8)
            with tempfile.TemporaryDirectory() as out:
                Path(out, "results.json").write_text(json.dumps(results))
                said = subprocess.run([ROOT / "bench/cluster.sh", "--report-only", "--out", out],
                                      check=True, capture_output=True, text=True).stderr
                page = Path(out, "report.html").read_text()
            self.assertRegex(said, text)
            self.assertRegex(re.search("</h1>\n(.*)", page)[1], text)
            self.assertIn("<td>1.25</td>", page)
            self.assertNotIn("passed", page)

    def test_plot_and_copies_follow_the_verdict_in_units_that_suit(self):
        for speed, units, figure in (1, "µs.*GB/s", "100"), (0.01, "ms.*MB/s", "10"):
            results = results_of([speed], **dict.fromkeys(METHODS, speed))
            large = results["replication"][1]
            large["waiting_for_all"] = [one for one in large["cases"] if one["method"] == "whale"]
            _, _, plot, table = report.page(results).split("</h1>\n")[1].splitlines()[:4]
            self.assertRegex(plot, "^<img")
            self.assertRegex(table, units)
            self.assertEqual(
                dict(re.findall(rf"<td>([a-z, ]+)</td><td>[^<]+\D+(\d)\D+{figure}<", table)),
                {**dict.fromkeys(METHODS, "5"), "whale": "2", "whale, waiting for all": "5"})

    def test_a_lone_put_has_one_client_whatever_the_workers(self):
        self.assertEqual(list(crowds(Load("", 2, 1, []), [16, 1, 4])), [
            ["--workers", 1, "--clients", "1"], ["--workers", 2, "--clients", "8,32"]])

    def test_ratios_are_of_peaks_and_lone_puts_against_chain_and_the_best_other(self):
        results = results_of(TWICE, chain=1.6, rowan=4)
        for case in results["replication"][1]["cases"]:
            if case["method"] == "whale" and case["clients"] == 16:
                case["operations_per_second"] /= 8  # its peak is at 4 in flight
        judgment = judge(results)
        self.assertEqual(
            [(claim.ratio.other, round(claim.ratio.median, 2), claim.verdict)
             for claim in judgment.claims[LARGE]],
            [("chain", 0.31, "fails"), ("chain", 0.8, "holds"),
             ("rowan", 0.12, "fails"), ("rowan", 2, "fails")])
        self.assertEqual(judgment.verdict, "fails")

    def test_wins_ties_and_losses_against_the_chain_of_pieces(self):
        def with_pipeline(cases):
            return cases + [{**one, "method": "pipeline", "put_p50_us": one["put_p50_us"] / 4,
                             "operations_per_second": one["operations_per_second"] * 2}
                            for one in cases if one["method"] == "chain"]
        results = {**results_of(TWICE), "delay_ms": 5, "link_gbit": 0.1, "distant": [
            {"title": "far", "cases": with_pipeline(cases_of(speeds, 65536, [1]))}
            for speeds in ((8, 8, 8), (4.1, 4.1, 4.1), (3, 5, 6), (8, 8))]}
        large = results["replication"][1]
        large["cases"] = with_pipeline(large["cases"])
        judgment = judge(results)
        self.assertEqual([one.outcome for one in judgment.against_pipeline],
                         ["win", "tie", "undecided", "undecided", "loss", "tie"])
        self.assertEqual([claim.ratio.other for claim in judgment.claims[LARGE]],
                         ["chain", "chain", "pipeline", "pipeline"])
        self.assertIn("5 replicas, no delay, lone put latency: 2.00, loss",
                      report.headline(judgment))
        self.assertIn("<td class=bad>loss</td>", report.page(results).partition("<img")[0])

    def test_too_little_evidence_decides_nothing(self):
        without_whale = results_of(TWICE)
        without_whale["replication"][1]["cases"][7:] = []
        trial = results_of(HALF)
        trial["replication"][1]["is_trial"] = True
        for results, reason in ((results_of(TWICE[:2]), "needs 3 runs"),
                                (results_of(HALF[:1]), "needs 3 runs"),
                                (results_of(TWICE, depths=(4, 16)), "Add 1 to --depths"),
                                (trial, "too short"),
                                (without_whale, "not both measured"),
                                ({**results_of(TWICE), "replication": []}, "has not measured")):
            judgment = judge(results)
            self.assertEqual(judgment.verdict, "undecided")
            self.assertIn(reason, judgment.reason)

    def test_conditions_are_named_only_where_they_apply(self):
        results = results_of(TWICE)
        self.assertEqual(judge(results).conditions, [])
        self.assertAlmostEqual(judge(results).utilization, 0.84, places=2)
        shared, short = results_of(TWICE), results_of(TWICE)
        shared["hosts"][1]["boot_id"] = "a"
        short["replication"][1]["cases"][3]["elapsed_us"] = 50_000
        for changed, condition in ((results_of(TWICE, servers="abc"), "Too few hosts"),
                                   ({**results, "link_gbit": 100}, "not saturated.* 17%"),
                                   ({**results, "hosts": []}, "link is unknown"),
                                   ({**results, "fabric": "tcp", "link_gbit": 20}, "about RDMA"),
                                   (shared, "share a machine"), (short, "only 0.05 s")):
            (found,) = judge(changed).conditions
            self.assertRegex(found, condition)

    def test_rate_of_a_tcp_link_is_that_of_the_route(self):
        results = {**results_of(TWICE), "fabric": "tcp"}
        for speed, utilization in (("25000", 0.67), ("-1", None)):
            results["hosts"][0]["facts"] = {"link to its peers": [f"eth1: {speed} Mbit/s"]}
            found = judge(results).utilization
            self.assertEqual(found and round(found, 2), utilization)


if __name__ == "__main__":
    unittest.main()
