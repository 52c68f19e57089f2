"""The tables and plots of a set of YCSB runs."""
from operator import attrgetter
from typing import Any, Callable, Optional, Sequence

from curves import NO_SETTINGS, Run, grouped, setting_text, text_of
from markup import plots
from page import Page

# These fields raise the load, so the other results are drawn over the achieved throughput.
LOADS = {"rate": "requested operations/s", "pipeline": "operations in flight",
         "threads": "threads", "processes": "processes"}
ACHIEVED = "achieved operations/s"
COPIES, SENT = "copies at the reply", "bytes sent per byte written"
PERCENTILES = {"p50": "Median latency", "p99": "99th percentile of the latency"}

Groups = dict[str, list[Run]]


def copies_text(run: Run) -> str:
    return "\n".join(f"{copies}\N{NBSP}({100 * share:.3g}%)"
                     for copies, share in run.copies().items())


class Chart:
    """Draws groups of runs over one X axis."""

    def __init__(self, page: Page, groups: Groups, x_of: Callable[[Run], Any], x_label: str,
                 x_scale: str, value_bytes: Optional[int] = None) -> None:
        """`value_bytes` is for titles and file names, if other charts have other sizes."""
        self._page, self._groups, self._x_of = page, groups, x_of
        self._x_label, self._x_scale, self._value_bytes = x_label, x_scale, value_bytes

    def draw(self, name: str, title: str, y_label: str, y_of: Callable[[Run], Optional[float]],
             y_scale: str = "linear") -> None:
        # A logarithmic axis has no place for 0.
        curves = {label: [(self._x_of(run), y) for run in runs
                          if (y := y_of(run)) is not None and (y > 0 or y_scale != "log")
                          and (self._x_scale != "log" or self._x_of(run) > 0)]
                  for label, runs in self._groups.items()}
        drawn = [label for label, points in curves.items() if points]
        if len(drawn) == 1 and drawn[0]:  # such a plot has no legend
            title += f": {drawn[0]}"
        elif self._value_bytes is not None:
            title += f" of {setting_text('value_bytes', self._value_bytes)}"
        if self._value_bytes is not None:
            name += f"-{self._value_bytes}"
        self._page.plot(name, plots.Plot(title, self._x_label, y_label, self._x_scale, y_scale,
                                         "whale|$"), curves)

    def draw_latencies(self) -> None:
        runs = [run for runs in self._groups.values() for run in runs]
        for kind in dict.fromkeys(kind for run in runs for kind in run.kinds):
            for point, title in PERCENTILES.items():
                is_slow = any((run.latency_us(kind, point) or 0) >= 1000 for run in runs)
                self.draw(f"latency-{kind}-{point}", f"{title} of {kind.lower()}s",
                          "ms" if is_slow else "µs",
                          lambda run: (us := run.latency_us(kind, point)) and us / 1000 ** is_slow,
                          "log")

    def draw_commit(self) -> None:
        self.draw("copies", "Copies at the replies to puts", "mean copies", Run.mean_copies)
        self.draw("sent", "What the primaries send for puts", SENT, Run.sent_per_byte)


def saturation(page: Page, groups: Groups) -> None:
    page.heading("Saturation")
    page.text("A curve saturates at the highest throughput of its runs, provided that one of them "
              "had no limit or fell behind its rate. The copies and bytes are those of that run.")
    rows: list[list[object]] = []
    for label, runs in groups.items():
        peak = max(runs, key=attrgetter("throughput"))
        kept = [run.fields["rate"] for run in runs if not run.is_saturated()]
        rows.append([label, peak.throughput if len(kept) < len(runs) else "not reached",
                     max(kept, default=None), copies_text(peak), peak.sent_per_byte()])
    page.table(["curve", "saturates at, operations/s", "highest rate kept", COPIES, SENT], rows)


def charts_of(page: Page, groups: Groups, x: str) -> tuple[Chart, list[Chart]]:
    """Returns the chart for the throughput, and those for the other results."""
    if not x:
        chart = Chart(page, groups, attrgetter("name"), "", "bars")
        return chart, [chart]
    if any(type(run.fields[x]) not in (int, float) for runs in groups.values() for run in runs):
        chart = Chart(page, groups, lambda run: text_of(run.fields[x]), x, "bars")
        return chart, [chart]
    # A rate of 0 stands for no limit, so it has no place among the rates. The latency of such a
    # run also omits the time that operations wait for their turn.
    groups = {label: sorted((run for run in runs if x != "rate" or run.fields[x]),
                            key=lambda run: float(run.fields[x]))
              for label, runs in groups.items()}
    chart = Chart(page, groups, lambda run: run.fields[x],
                  {**LOADS, "value_bytes": "size of a value"}.get(x, x),
                  {"rate": "log", "value_bytes": "bytes"}.get(x, "steps"))
    if x not in LOADS:
        return chart, [chart]
    sizes = sorted({runs[0].fields["value_bytes"] for runs in groups.values() if runs})
    return chart, [Chart(page, {label: runs for label, runs in groups.items()
                                if runs and runs[0].fields["value_bytes"] == size},
                         attrgetter("throughput"), ACHIEVED, "log",
                         size if len(sizes) > 1 else None) for size in sizes]


def figures(page: Page, groups: Groups, x: str) -> None:
    throughput, charts = charts_of(page, groups, x)
    page.heading("Latency and throughput")
    if x == "rate":
        page.text("Lower and further right is better. Latency counts from the time at which an "
                  "operation was due, so it rises steeply where a store saturates. Runs without "
                  "a limit of the rate are only in the tables.")
    for chart in charts:
        chart.draw_latencies()
    throughput.draw("throughput", "Throughput", ACHIEVED, attrgetter("throughput"),
                    "log" if x in ("rate", "value_bytes") else "linear")
    writers = [run for runs in groups.values() for run in runs if run.copies()]
    if not writers:
        return
    page.heading("The optimistic commit")
    page.text("Whale acknowledges a large put once the primary and its mirrors have the value, and "
              "the other replicas then get the value along the chain. So the put has fewer copies "
              "at its reply, and the primary sends it only to the mirrors. A small put goes to all "
              "replicas at once, and its key and header count among the bytes sent.")
    page.text("On disks, or if its link is saturated, a primary may choose to relay puts along the "
              "chain before it replies. Such puts have all their copies at the reply, although "
              "the primary has sent them only to the mirrors.")
    if any(run.fields["store"] == "whale" and "primaries" not in run.phase for run in writers):
        page.text("Some runs could not count the bytes sent. The client must reach the HTTP port "
                  "of each server; see ycsb.md.", "open")
    for chart in charts:
        chart.draw_commit()


def data(page: Page, groups: Groups, x: str) -> None:
    page.heading("Data")
    for label, runs in groups.items():
        rows: list[list[object]] = []
        for run in runs:
            at = [run.fields[x] or "max"] if x == "rate" else [text_of(run.fields[x])] if x else []
            rows += ([run.name, *at, run.throughput, kind, one["failed"] + one["wrong_value"],
                      (one["read_bytes"] + one["written_bytes"]) / run.phase["elapsed_ms"] / 1000
                      if "read_bytes" in one else None,
                      *(run.latency_us(kind, point)
                        for point in ("p50", "p95", "p99", "p99_9", "max")),
                      copies_text(run), run.sent_per_byte()] for kind, one in run.kinds.items())
        if label:
            page.text(label)
        page.table(["run", *[x] * bool(x), "achieved per s", "operation", "failed", "MB/s",
                    "p50, µs", "p95, µs", "p99, µs", "p99.9, µs", "max, µs", COPIES, SENT], rows)


def settings(page: Page, groups: Groups, x: str) -> None:
    owners: dict[str, dict[str, dict[str, None]]] = {}
    for label, runs in groups.items():
        for run in runs:
            for name in run.fields.keys() - {x}:
                owner = run.name if not label or name in NO_SETTINGS else label
                owners.setdefault(name, {}).setdefault(text_of(run.fields[name]), {})[owner] = None
    every = [run for runs in groups.values() for run in runs]

    def who(name: str, values: dict[str, Any], value: str) -> str:
        stores = {run.fields["store"] for run in every if name in run.fields}
        if len(values) == 1 and all(name in run.fields for run in every
                                    if run.fields["store"] in stores):
            return "all runs" + f" of {', '.join(sorted(stores))}" * any(
                name not in run.fields for run in every)
        return "; ".join(values[value])

    page.table(["setting", "value", "in"],
               [[name, value, who(name, values, value)] for name, values in sorted(owners.items())
                for value in values], fold="All settings")


def series(page: Page, run: Run, number: int) -> None:
    length = run.fields["interval_ms"]
    # The last, partial interval would look like an outage. The intervals of release 0.20.0 have no
    # kinds, and cannot tell when operations have failed.
    intervals = [one for one in run.phase["series"]
                 if one["from_ms"] + length <= run.phase["elapsed_ms"]
                 and ("kinds" in one or not run.phase["errors"])]
    if len(intervals) < 2:
        return
    rates: plots.Curves = {}
    latencies: plots.Curves = {}
    for interval in intervals:
        second = interval["from_ms"] / 1000
        for kind, one in interval.get("kinds", {"all": interval}).items():
            for name, key in ((kind.lower(), "operations"), (f"{kind.lower()}, failed", "failed")):
                rates.setdefault(name, []).append((second, one.get(key, 0) * 1000 / length))
            for point in PERCENTILES if one["operations"] else ():
                latencies.setdefault(f"{kind.lower()}, {point}", []).append(
                    (second, one[f"{point}_us"] / 1000))
    page.plot(f"series-{number}",
              plots.Plot(f"{run.name} over time", "s", "operations/s", whale=""),
              {name: points for name, points in rates.items()
               if not name.endswith("failed") or any(y for _, y in points)})
    page.plot(f"series-{number}-latency",
              plots.Plot(f"Latency of {run.name} over time", "s", "ms", whale=""), latencies)


def add_runs(page: Page, runs: Sequence[Run], x: str) -> None:
    """`x` is the field over which the runs are drawn. Without one, each run is a bar."""
    groups = grouped(runs, x) if x else {"": list(runs)}
    if x == "rate":
        saturation(page, groups)
    figures(page, groups, x)
    data(page, groups, x)
    settings(page, groups, x)
    for number, run in enumerate(runs, 1):
        series(page, run, number)
