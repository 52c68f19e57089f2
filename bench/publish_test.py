#!/usr/bin/python3 -B
"""The pages show the saved results and nothing else, and samples become the right figures."""
import contextlib
import io
import re
import shutil
import signal
import tempfile
import unittest
from pathlib import Path
from types import SimpleNamespace

from check_figures import agrees
from plots import styles
from publish import ROOT, check, release_of_source
from publishing.best_valkey import THREADED, keep_better
from publishing.lab import Lab
from publishing.loads import Shape
from publishing.machine import wait_until_idle
from publishing.pages import Manual, cell, headline_markdown, module_of, number, render
from publishing.rows import (LatencyContest, Median, Note, Percentile, Ratio, Row, headline,
                             summarize)
from publishing.simulator import Case, Simulator
from publishing.stores import Conditions, Store
from publishing.wording import BY_MARKER, HEADLINE_ROWS, SUMMARY_SENTENCES
from support.processes import Failure
from tables import NAMES, breadth, one_sided, sdks
from tables.replication import RATE, Cell

PAGES = ROOT / "README.md", *ROOT.glob("docs/**/*.md")
SYNCED, PAUSE = "puts/s, on disk, 64 clients", "the primary crashes: pause of writes, s"


def results_of(table, *rows, release=release_of_source()):
    return {"release": release, "commit": "abc", "build": "default",
            "peers": ["Other 1.0"], "machine": "2 cores",
            "rows": summarize(table, rows)}


class RepositoryTest(unittest.TestCase):
    def test_pages_show_what_their_results_render(self):
        self.assertEqual(Manual(ROOT).differences(), [])

    def test_each_marker_and_plot_belongs_to_a_table(self):
        modules = {name: module_of(name) for name in NAMES}
        self.assertEqual(
            {(marker, str(page.relative_to(ROOT)))
             for page in PAGES
             for marker in re.findall(r"<!-- /(\S+) -->", page.read_text()) if marker != "stamps"},
            {pair for module in modules.values() for pair in module.PAGES.items()})
        self.assertEqual(
            {file.stem for file in ROOT.glob("docs/plots/*")},
            {plot for name, module in modules.items()
             for plot in ([name] if hasattr(module, "PLOT") else getattr(module, "PLOTS", []))})

    def test_each_module_and_result_is_a_table(self):
        self.assertEqual({file.stem for file in ROOT.glob("bench/tables/[a-z]*.py")}, set(NAMES))
        saved = {file.stem for file in ROOT.glob("docs/results/*.json")}
        self.assertLessEqual(saved, set(NAMES))  # `publish.py --check` names missing ones

    @staticmethod
    def saved_rows(marker):
        return [row for table in NAMES if marker in module_of(table).PAGES
                for row in Manual(ROOT).results(table)["rows"] if row["marker"] == marker]

    def test_each_wording_belongs_to_a_saved_name(self):
        for marker, words in BY_MARKER.items():
            names = {name for row in self.saved_rows(marker)
                     for name in (*row["labels"], *row["labels"].values(), *row["figures"])}
            self.assertEqual(set(words) - names, set(), marker)

    def test_each_row_and_sentence_of_the_readme_has_results(self):
        saved = {row["labels"][""] for row in self.saved_rows("headline")}
        self.assertLessEqual(set(HEADLINE_ROWS), saved)
        self.assertLessEqual(set(SUMMARY_SENTENCES), set(HEADLINE_ROWS))

    def test_the_readmes_ratios_are_those_of_the_other_pages(self):
        readme, *others = (page.read_text() for page in PAGES)
        # The failover table has a row for each store, and so no ratios.
        # The table of stalling disks has ratios only for `--syncs majority`.
        rows = Manual(ROOT).results("failover")["rows"] + [
            row for row in Manual(ROOT).results("zones")["rows"]
            if row["labels"].get("", "").endswith("`--syncs all`")]
        own = {cell(row["figures"]["Whale to Valkey"]).removesuffix(", loss")
               for row in rows if "Whale to Valkey" in row["figures"]}
        ratios = set(re.findall(r"\| ([\d.]+ \([\d.]+–[\d.]+\)), (?:tie|\w+ wins)", readme))
        self.assertEqual(len(ratios), len(HEADLINE_ROWS))
        for ratio in ratios - own:
            self.assertTrue(any(f"| {ratio}" in page for page in others), ratio)


class ManualTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory())) / "a tree"
        for page in PAGES:
            (self.root / page.relative_to(ROOT)).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(page, self.root / page.relative_to(ROOT))
        self.manual, self.readme = Manual(self.root), self.root / "README.md"
        for table in NAMES:
            self.manual.write(table)
        self.rows = [Row({"": "a"}, {"rate": Median([1234, 9999, 1])}),
                     headline(SYNCED, {"Whale": [1234], "Valkey": [617], "etcd": [50]})]

    def check(self, *tables):
        with contextlib.redirect_stdout(io.StringIO()) as output:
            return check(list(tables), self.manual), output.getvalue()

    def test_table_and_stamp_are_replaced(self):
        self.assertIn("\nNot measured yet: run `bench/publish.py deployed`.\n",
                      self.readme.read_text())
        self.assertEqual((self.manual.differences(), self.check("deployed")[0]), ([], 1))
        self.manual.save("deployed", results_of("deployed", *self.rows))
        self.assertIn(f"| {HEADLINE_ROWS[SYNCED]} | 1,230 | 617 | 50 | 2.00 (2.00–2.00), Whale "
                      f"wins |\n\nAll rows were measured with Whale {release_of_source()} "
                      "(commit abc, default build), Other 1.0 on 2 cores.\n<!-- /headline -->",
                      self.readme.read_text())
        self.assertEqual((self.check("deployed")[0], self.check(*NAMES)[0]), (0, 1))

    def test_tables_share_a_marker_and_keep_their_stamps(self):
        self.manual.save("deployed", results_of("deployed", *self.rows))
        rows = [Row({"": "b"}, {"rate": Median([7])}), headline(PAUSE, {"Whale": [7]})]
        for release, stamps in (release_of_source(), 1), ("0.1.0", 2):
            self.manual.save("failover", results_of("failover", *rows, release=release))
            self.assertIn(f"wins |\n| {HEADLINE_ROWS[PAUSE]} | 7 |", self.readme.read_text())
            self.assertEqual(self.readme.read_text().count("abc, default build), Other 1.0 on"),
                             stamps)

    def test_the_first_paragraph_quotes_the_results(self):
        self.manual.save("deployed", results_of("deployed", *self.rows))
        self.assertIn(SUMMARY_SENTENCES[SYNCED].format(Whale="1,230", Valkey=617, etcd=50),
                      " ".join(self.readme.read_text().split()))

    def test_the_readme_shows_only_the_chosen_rows(self):
        other = headline("another row", {"Whale": [4321]})
        self.manual.save("deployed", results_of("deployed", *self.rows, other))
        self.assertNotIn("4,320", self.readme.read_text())
        with self.assertRaisesRegex(Failure, "no rows for headline"):
            self.manual.save("deployed", results_of("deployed", self.rows[0], other))

    def test_a_page_has_one_stamp_unless_its_tables_differ(self):
        page, row = self.root / "docs/benchmarks.md", Row({"": "a"}, {"b": Median([7])})
        for table in "threads", "values":
            self.manual.save(table, results_of(table, row))
        self.assertEqual(page.read_text().count("commit abc"), 1)
        self.manual.save("values", results_of("values", row, release="0.1.0"))
        self.assertIn("- *Value sizes*: Whale 0.1.0 ", page.read_text())
        self.assertIn(f"- *Blocking threads*: Whale {release_of_source()} ", page.read_text())

    def test_older_results_fail_the_check_only_in_the_readme(self):
        self.manual.save("deployed", results_of("deployed", *self.rows, release="0.1.0"))
        self.assertEqual(self.check("deployed")[0], 1)
        self.assertEqual(self.check("values")[0], 1)  # it has no results at all
        row = Row({"": "a"}, {"b": Median([7])})
        self.manual.save("values", results_of("values", row, release="0.1.0"))
        code, output = self.check("values")
        self.assertEqual(code, 0)
        self.assertIn("whose subject has changed: values", output)

    def test_an_edited_figure_or_stamp_fails_the_check(self):
        self.manual.save("deployed", results_of("deployed", *self.rows))
        for file, old, new in ((self.readme, "| 1,230 |", "| 9,230 |"),
                               (self.readme, "against 617", "against 17"),
                               (self.root / "docs/performance.md", "commit abc", "commit abd"),
                               (self.manual.file_of("deployed"), "1234", "9234")):
            text = file.read_text()
            file.write_text(text.replace(old, new))
            code, output = self.check("deployed")
            self.assertEqual(code, 1)
            self.assertIn("the table deployed differs", output)
            file.write_text(text)

    def test_failure_keeps_both(self):
        self.manual.save("deployed", results_of("deployed", *self.rows))
        before = self.readme.read_text(), self.manual.results("deployed")
        with self.assertRaisesRegex(Failure, "no rows for headline"):
            self.manual.save("deployed", results_of("deployed", self.rows[0]))
        self.assertEqual((self.readme.read_text(), self.manual.results("deployed")), before)

    def test_missing_markers_and_corrupt_results_are_named(self):
        self.manual.save("deployed", results_of("deployed", *self.rows))
        self.readme.write_text("no markers")
        self.assertRaisesRegex(Failure, "README.md needs one pair", self.manual.differences)
        self.manual.file_of("deployed").write_text("{}")
        self.assertRaisesRegex(Failure, "deployed.json is corrupt", self.manual.differences)

    def test_the_page_says_where_whale_loses(self):
        self.manual.save("threads", results_of("threads", Row({"": "a"}, {
            "won": Ratio([2], [1], "rate"), "lost": Ratio([1], [2], "other rate"),
            "late": Ratio([2], [1], "latency", lower_wins=True), "no contest": Ratio([1], [2])})))
        self.assertIn("| a | 2.00 (2.00–2.00) | 0.50 (0.50–0.50), loss | 2.00 (2.00–2.00), loss "
                      "| 0.50 (0.50–0.50) |\n",
                      (self.root / "docs/benchmarks.md").read_text())


class FiguresTest(unittest.TestCase):
    def test_turns_alternate_so_that_a_drift_cancels_out(self):
        speeds = iter(range(100, 200))
        with contextlib.redirect_stderr(io.StringIO()):
            turns = Lab(ROOT).alternate("", dict.fromkeys("ab", lambda: next(speeds)), turns=4)
        self.assertEqual(turns, {"a": [102, 105, 106, 109], "b": [103, 104, 107, 108]})

    def test_a_confined_process_runs_only_in_its_own_turns(self):
        lab, signals = Lab(ROOT), []
        with contextlib.redirect_stderr(io.StringIO()), lab.scope():
            lab.confine("b", SimpleNamespace(send_signal=signals.append))
            turns = lab.alternate("", dict.fromkeys("ab", lambda: signals[-1]), 2, warm_up=False)
        self.assertEqual(turns, {"a": [signal.SIGSTOP] * 2, "b": [signal.SIGCONT] * 2})
        self.assertEqual(signals[-1], signal.SIGCONT)

    def test_a_table_waits_for_an_idle_machine_or_fails(self):
        self.assertEqual(wait_until_idle(iter([2, 0.5, 0.1, 0]).__next__), 0.1)
        self.assertRaisesRegex(Failure, "other work takes 1.0 cores", wait_until_idle, lambda: 1)

    def test_a_counted_turn_gets_its_size_from_the_rate(self):
        counts = []
        Lab(ROOT).timed(lambda count: counts.append(count) or 5000, seconds=0.2)()
        self.assertEqual(counts[-1], 1000)

    def test_ratios_are_of_the_same_round(self):
        self.assertEqual(Ratio([1, 20, 300, 4, 50], [1, 10, 100, 1, 10]).summarize(),
                         {"value": 3, "quartiles": [2, 4], "turns": 5})

    def test_a_ratio_whose_quartiles_include_one_is_a_tie(self):
        for samples, text, lost in (([80, 90, 112], "0.90 (0.85–1.01), tie", None),
                                    ([80, 90, 109.6], "0.90 (0.85–1.00), tie", None),
                                    ([80, 90, 108], "0.90 (0.85–0.99)", "rate"),
                                    ([88, 110, 120], "1.10 (0.99–1.15), tie", None)):
            figure = Ratio(samples, [100] * 3, "rate").summarize()
            self.assertEqual((cell(figure), figure.get("lost")), (text, lost))
        ours, rival = (Percentile([[[ns, 99]] for ns in turns], 50)
                       for turns in ((5, 11, 12), (10, 10, 10)))
        self.assertNotIn("lost", LatencyContest(ours, [rival], "p50").summarize())

    def test_a_tiny_ratio_does_not_read_as_zero(self):
        self.assertEqual(cell(Ratio([22], [10_000]).summarize()), "0.0022 (0.0022–0.0022)")

    def test_the_readme_says_who_wins(self):
        for ours, lower_wins, text in ((50, True, "0.50 (0.50–0.50), Whale wins"),
                                       (50, False, "0.50 (0.50–0.50), Valkey wins"),
                                       (134, False, "1.34 (1.34–1.34), Whale wins"),
                                       (134, True, "1.34 (1.34–1.34), Valkey wins"),
                                       (100, False, "1.00 (1.00–1.00), tie")):
            self.assertEqual(self.verdict([ours], [100], lower_wins), text)

    def test_the_readme_shows_the_median_of_paired_ratios(self):
        # The quotient of the medians would be 1.20.
        self.assertEqual(self.verdict([100, 150, 400], [50, 125, 200]),
                         "2.00 (1.60–2.00), Whale wins")
        # The medians favor Whale, and four of five pairs Valkey.
        self.assertEqual(self.verdict([1, 2, 30, 40, 50], [2, 3, 10, 45, 55]),
                         "0.89 (0.67–0.91), Valkey wins")

    @staticmethod
    def verdict(ours, theirs, lower_wins=False):
        row = headline(SYNCED, {"Whale": ours, "Valkey": theirs}, lower_wins)
        return headline_markdown(summarize("", [row])).rsplit("|", 2)[1].strip()

    def test_a_row_keeps_all_turns_of_the_better_valkey(self):
        lab, plain = Lab(ROOT), [10, 10, 10]
        for threaded, kept, gain in ([12, 5, 13], [12, 5, 13], 1.2), ([9, 50, 8], plain, 0.9):
            turns = {"Whale": [1], "Valkey": plain, THREADED: threaded}
            self.assertEqual(keep_better(lab, "gets", turns, list), {"Whale": [1], "Valkey": kept})
            self.assertEqual(lab.thread_gains, {"gets": gain})

    def test_figures_are_of_all_requests(self):
        turns = [[[1000, 9970], [9000, 30]], [[2000, 9800], [5000, 200]]]
        self.assertEqual([Percentile(turns, percent).summarize()["value"]
                          for percent in (50, 99, 99.9)], [0.002, 0.005, 0.009])

    def test_a_percentile_needs_enough_requests_above_it(self):
        self.assertIn("value", Percentile([[[1000, 2000]]], 99).summarize())
        self.assertNotIn("value", Percentile([[[1000, 1999]]], 99).summarize())

    def test_a_latency_loses_to_any_lower_one(self):
        low, high, few = (Percentile([[bucket]], 50) for bucket in ([1, 99], [2, 99], [3, 1]))
        overloaded = Note("overloaded")
        for ours, rivals, lost in ((high, [overloaded, low], "p50"), (overloaded, [high], "p50"),
                                   (low, [low, high], None), (overloaded, [overloaded], None),
                                   (few, [low], None), (high, [few], None)):
            self.assertEqual(LatencyContest(ours, rivals, "p50").summarize().get("lost"), lost)

    def test_each_feature_shows_its_worst_case_and_counts_its_losses(self):
        cases = (("put", "C++", [20] * 3), ("scan", "C++", [1, 2, 30]), ("get", "C++", [8] * 3),
                 ("get", "Java", [5] * 3), ("put", "Java", [3] * 3), ("lock", "C++", [30] * 3))
        results = results_of("breadth", *(
            Row({"feature": feature, "interface": interface},
                {breadth.RATIO: Ratio(ours, [10] * 3, "rate")}, "breadth-single")
            for feature, interface, ours in cases))
        self.assertEqual(render("breadth", {"breadth": results}).splitlines()[2:],
                         ["| scan | C++ | 0.20 (0.15–1.60), tie | 0 of 1 |",
                          "| put | Java | 0.30 (0.30–0.30), loss | 1 of 2 |",
                          "| get | Java | 0.50 (0.50–0.50), loss | 2 of 2 |",
                          "| lock | C++ | 3.00 (3.00–3.00) | 0 of 1 |"])

    def test_each_sdk_has_a_column(self):
        results = results_of("sdks", *(
            Row({"feature": "get", "one call": call, "interface": sdk},
                {sdks.RATIO: Ratio([ours], [10], "rate")})
            for call, sdk, ours in (("1 key", "C", 20), ("1 key", "Java", 5), ("7 keys", "C", 30))))
        self.assertEqual(render("sdks", {"sdks": results}).splitlines(),
                         ["| feature | one call | C | Java |", "| --- | --- | --- | --- |",
                          "| get | 1 key | 2.00 (2.00–2.00) | 0.50 (0.50–0.50), loss |",
                          "|  | 7 keys | 3.00 (3.00–3.00) |  |"])

    def test_curves_of_one_system_differ_in_all_but_color(self):
        for system in "Whale", "Valkey":
            first, second = styles([f"{system}, in memory", f"{system}, on disk"]).values()
            self.assertEqual(first.color, second.color)
            self.assertNotEqual(first.shape, second.shape)
            self.assertNotEqual(first.dashes, second.dashes)

    def test_a_repeated_figure_must_agree_with_the_saved_one(self):
        self.assertEqual([agrees(saved, [100, 1]) for saved in ([102, 1], [100, 1.04], [])],
                         [True, False, False])

    def test_a_simulated_run_grows_until_its_figure_settles(self):
        def measure(rate_of):
            simulator = Simulator(SimpleNamespace(quick=False))
            simulator.result = lambda case: {"millions": rate_of(case.operations)}
            return Cell("", "", "", "", Case(10, {}), RATE).measure(simulator).values

        self.assertEqual(measure({10: 110, 20: 103, 40: 100, 80: 101}.get), [100])
        with self.assertRaisesRegex(Failure, "do not settle"):
            measure(float)

    def test_numbers_have_three_digits(self):
        self.assertEqual([number(value) for value in (0, 0.07123, 9, 99.96, 1234567)],
                         ["0", "0.0712", "9", "100", "1,230,000"])


class OneSidedTest(unittest.TestCase):
    PUTS = one_sided.Load("w", Shape(clients=1, depth=32))

    def test_valkey_waits_for_as_many_replicas_as_whale(self):
        for replicas, awaited in (3, [2, 2, 1, 1, 1]), (1, [0] * 5):
            store = Store(Conditions(replicas=replicas), [], {})
            self.assertEqual([one_sided.awaited_replicas(store, size) for size in one_sided.SIZES],
                             awaited)

    def test_valkey_benchmark_runs_only_plain_loads_that_need_no_wait(self):
        gets, ycsb = one_sided.Load("c", Shape()), one_sided.Load("c", Shape(), is_ycsb=True)
        for load, stores in ((self.PUTS, {"Valkey alone"}), (gets, {"Valkey", "Valkey alone"}),
                             (ycsb, set())):
            set_ups = [one for name in ("Whale", THREADED, "Valkey alone")
                       for one in one_sided.set_ups(load, name)]
            self.assertEqual({one.column for one in set_ups if one.client == one_sided.BENCHMARK},
                             stores)
            self.assertEqual({one.shape.in_flight for one in set_ups}, {load.shape.in_flight})

    def test_each_column_gets_its_fastest_set_up(self):
        lab = Lab(ROOT)
        trials = {one: [1, 10, 10] for name in ("Whale", "Valkey", THREADED, "Valkey alone")
                  for one in one_sided.set_ups(self.PUTS, name)}
        whale, plain, _, _, threaded, *_, alone = trials
        trials.update({plain: [99, 10, 10], threaded: [1, 12, 9], alone: [1, 9, 11]})
        with contextlib.redirect_stderr(io.StringIO()):
            self.assertEqual(one_sided.fastest(lab, self.PUTS, trials), [whale, threaded, alone])
        self.assertEqual(lab.thread_gains, {f"{self.PUTS}, Valkey": 1.2})

    def test_the_floor_of_a_mix_adds_times_and_has_no_scans(self):
        for workload, rate in ("w", 10), ("c", 40), ("a", 16), ("f", 40 / 3):
            self.assertAlmostEqual(one_sided.floor_of(workload, {"get": 40, "put": 10}.get), rate)
        row = one_sided.row_of(one_sided.Load("e", Shape(), is_ycsb=True),
                               {"Whale": [2], "Valkey": [1], "Valkey alone": [4]})
        self.assertEqual([cell(figure.summarize()) for figure in row.figures.values()],
                         ["2", "1", "4", "no scans", "2.00 (2.00–2.00)", "0.50 (0.50–0.50)",
                          "no scans"])


if __name__ == "__main__":
    unittest.main()
