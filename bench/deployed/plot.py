"""Draws the latency of puts against their rate, with gnuplot."""
import subprocess
from pathlib import Path

from measure import SATURATED
from processes import Failure
from results import Figures, Results
from setups import DISK, MEMORY, SETUPS

# By system and cleaning: a color-blind safe color, width, dashes, and a filled point type.
# The type before that is the same shape, but open.
STYLES = {("whale", False): ("#56B4E9", 3, 1, 7), ("whale", True): ("#004C99", 3, 1, 7),
          ("gateway", False): ("#009E73", 1.5, 1, 13), ("valkey", False): ("#D55E00", 1.5, 1, 5),
          ("etcd", False): ("#CC79A7", 1.5, 1, 9), ("floor", False): ("#777777", 1.5, 2, 11)}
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


def axis(name: str, values: list[float]) -> str:
    low, high = max(min(values), 0.001) / 1.3, max(values) * 1.3
    steps = (1, 2, 5) if high < 300 * low else (1, 3)
    tics = ", ".join(f"{step * 10 ** power:g}" for power in range(-3, 6) for step in steps)
    return f"set {name}range [{low}:{high}]; set {name}tics nomirror ({tics})"


def panel(results: Results, group: str, percentile: str) -> list[str]:
    plots, data = [], []
    for name, curve in curves(results, group).items():
        color, width, dashes, shape = STYLES[SETUPS[name].system, SETUPS[name].cleaned]
        title = results.title(name).replace("`", "")
        *sustained, saturated = ("%g %g" % point(figures, percentile) for figures in curve)
        plots += [f"'-' with linespoints lc '{color}' lw {width} dt {dashes} pt {shape} ps 0.7 "
                  f'title "{title}"',
                  f"'-' with points lc '{color}' lw 2 pt {shape - 1} ps 1.2 notitle"]
        data += [*sustained, "e", saturated, "e"]
    return [f"set title '{GROUPS[group]}, {percentile}' offset 0,-0.7",
            "plot " + ", ".join(plots), *data, "unset key"]


def draw(results: Results, path: Path) -> None:
    groups = [group for group in GROUPS if curves(results, group)]
    if not groups:
        raise Failure("none of these stores is in the plot; add one such as whale-memory")
    every = [figures for group in groups for curve in curves(results, group).values()
             for figures in curve]
    conditions = results.conditions
    script = [
        f"set terminal {'pngcairo fontscale 0.75' if path.suffix == '.png' else 'svg'} "
        "size 900,720 noenhanced font 'sans-serif,14' background 'white'",
        f"set multiplot layout 2,{len(groups)} margins 0.09,0.98,0.17,0.9 spacing 0.07,0.1 "
        f"title 'Puts of {conditions.value_bytes:,} bytes from {conditions.clients} clients "
        "with TLS. Open marks: saturation'",
        "set logscale xy; set grid lc '#dddddd' dt 1; set border 3",
        "set key at screen 0.53,0.015 center bottom vertical maxrows 2 Left reverse width -5",
        axis("x", [point(figures, "p50")[0] for figures in every])]
    for percentile in PERCENTILES:
        script += [axis("y", [point(figures, percentile)[1] for figures in every]),
                   "set ylabel 'latency, ms'"]
        for group in groups:
            script += [*panel(results, group, percentile), "unset ylabel"]
        script.append("set xlabel 'thousand puts per second'")
    drawn = subprocess.run(["gnuplot"], capture_output=True,
                           input="\n".join([*script, "unset multiplot\n"]).encode())
    if drawn.returncode != 0:
        raise Failure("gnuplot failed: " + drawn.stderr.decode(errors="replace"))
    path.write_bytes(drawn.stdout)
