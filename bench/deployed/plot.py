"""Draws the latency of puts against their rate, with gnuplot."""
import sys
from pathlib import Path

from measure import SATURATED
from processes import Failure
from results import Figures, Results
from setups import DISK, MEMORY, SETUPS

sys.path.append(str(Path(__file__).resolve().parents[2]))
from bench import plots  # noqa: E402

GROUPS = {DISK: "On disk", MEMORY: "In memory"}
PERCENTILES = ("p50", "p99")


def curves(results: Results, group: str) -> dict[str, list[Figures]]:
    """The rates that each store sustained, and last its saturation."""
    return {name: [figures for rate in (*results.conditions.put_rates, SATURATED)
                   if (figures := results.figures(name, "put", rate)) and not figures.overloaded]
            for name in results.names(group)
            if SETUPS[name].is_default and not SETUPS[name].coordinator_flags}


def point(figures: Figures, percentile: str) -> tuple[float, float]:
    return figures.per_second / 1000, getattr(figures, percentile + "_us") / 1000


def panel(results: Results, group: str, percentile: str,
          styles: dict[str, plots.Style]) -> list[str]:
    lines, data = [], []
    titled = {results.title(name).replace("`", ""): curve
              for name, curve in curves(results, group).items()}
    for title, style in styles.items():
        if not (curve := titled.get(title)):
            continue
        *sustained, saturated = ("%g %g" % point(figures, percentile) for figures in curve)
        lines += [f"'-' with linespoints {style.line()} title {plots.quoted(title)}",
                  f"'-' with points lc '{style.color}' lw 2 pt {style.shape - 1} ps 1.2 notitle"]
        data += [*sustained, "e", saturated, "e"]
    return [f"set title '{GROUPS[group]}, {percentile}' offset 0,-0.7",
            "plot " + ", ".join(lines), *data, "unset key"]


def draw(results: Results, path: Path) -> None:
    groups = [group for group in GROUPS if curves(results, group)]
    if not groups:
        raise Failure("none of these stores is in the plot; add one such as whale-memory")
    every = [figures for group in groups for curve in curves(results, group).values()
             for figures in curve]
    conditions = results.conditions
    styles = plots.styles(list(dict.fromkeys(
        results.title(name).replace("`", "")
        for group in groups for name in curves(results, group))))
    script = [
        f"set multiplot layout 2,{len(groups)} margins 0.09,0.98,0.17,0.9 spacing 0.07,0.1 "
        f"title 'Puts of {conditions.value_bytes:,} bytes from {conditions.clients} clients "
        "with TLS. Open marks: saturation'",
        "set key at screen 0.53,0.015 center bottom vertical maxrows 2 Left reverse width -5",
        plots.axis("x", [point(figures, "p50")[0] for figures in every])]
    for percentile in PERCENTILES:
        script += [plots.axis("y", [point(figures, percentile)[1] for figures in every]),
                   "set ylabel 'latency, ms'"]
        for group in groups:
            script += [*panel(results, group, percentile, styles), "unset ylabel"]
        script.append("set xlabel 'thousand puts per second'")
    try:
        path.write_bytes(plots.gnuplot([*script, "unset multiplot"], path.suffix, height=720))
    except plots.PlotError as error:
        raise Failure(str(error)) from None
