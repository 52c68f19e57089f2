"""Draws with gnuplot, in the one style of all plots. Whale is thick and blue, every other
system is thin and keeps its color, and no point touches the axes."""
import math
import re
import subprocess
from dataclasses import dataclass
from typing import Any, Sequence

WHALE_COLORS = ["#0047CC", "#56B4E9", "#6A3D9A"]  # each for as many curves as there are lines
# Color and filled point type. The type before that is the same shape, but open.
OTHERS = [("#D55E00", 5), ("#009E73", 9), ("#CC79A7", 13), ("#777777", 11), ("#E69F00", 15),
          ("#8C564B", 7), ("#222222", 5)]
SYSTEMS = {"chain": 0, "rowan": 1, "write": 2, "rpc": 3, "craq": 4, "hermes": 5, "batch": 6,
           "pipeline": 0, "valkey": 0, "redis": 0, "etcd": 2, "forwarder": 3}
WHALE_LINES = [("1", 7), ("(9,4)", 13), ("(3,2)", 9), ("(12,3,3,3)", 5)]
FRAME = "set border 3 lc '#555555'; set tics nomirror out scale 0.5; set grid lt 1 lc '#e6e6e6'"
MARGIN = 0.05  # of an axis
MAX_MARKED_POINTS = 20

# X is a number, or the label of a group of bars.
Curves = dict[str, list[tuple[Any, float]]]


class PlotError(Exception):
    """The text says why there is no plot."""


@dataclass
class Style:
    color: str
    shape: int
    width: float = 1.5
    dashes: str = "1"

    def line(self) -> str:
        return f"lc rgb '{self.color}' lw {self.width} dt {self.dashes} pt {self.shape} ps 0.7"


def styles(names: Sequence[str], whale: str = "whale") -> dict[str, Style]:
    """The pattern `whale` matches the start of the names of Whale's curves."""
    ours = [name for name in names if re.match(whale, name, re.IGNORECASE)]
    chosen: dict[str, Style] = {}
    for index, name in enumerate(name for name in names if name not in ours):
        system = re.split(r"[ ,:]", name)[0]
        # "WRITE" is an RDMA request, and no system.
        known = SYSTEMS.get(system[:1].lower() + system[1:], index)
        color, shape = OTHERS[known % len(OTHERS)]
        earlier = sum(style.color == color for style in chosen.values())
        chosen[name] = Style(color, shape - earlier % 2,
                             dashes=WHALE_LINES[earlier % len(WHALE_LINES)][0])
    for index, name in enumerate(ours):
        dashes, shape = WHALE_LINES[index % len(WHALE_LINES)]
        color = WHALE_COLORS[index // len(WHALE_LINES) % len(WHALE_COLORS)]
        chosen[name] = Style(color, shape, 2 if index else 3.5, dashes)
    return chosen


def quoted(text: str) -> str:
    return "'" + " ".join(text.replace("'", "’").split()) + "'"


def short(number: float, is_bytes: bool = False) -> str:
    units = ((2 ** 20, " MiB"), (1024, " KiB")) if is_bytes else ((10 ** 6, " M"), (1000, " k"))
    for unit, suffix in units:
        if abs(number) >= unit:
            return f"{number / unit:.3g}{suffix}"
    return f"{number:g}{' B' * is_bytes}"


def axis(name: str, values: Sequence[float], scale: str = "log") -> str:
    """The scales "steps" and "bytes" are logarithmic, with a label at each value."""
    if scale in ("linear", "bars"):
        low, high = min(0, *values), max(0, *values)
        span = high - low or 1
        if scale == "linear" and min(values) < low + MARGIN * span:
            low -= MARGIN * span
        high += MARGIN * span
        power = 10 ** math.floor(math.log10(span / 8))
        step = next(each * power for each in (1, 2, 5, 10) if each * power >= span / 8)
        tics = [index * step for index in range(math.ceil(low / step), int(high / step) + 1)]
        kind = "unset"
    else:
        values = [value for value in values if value > 0] or [1]
        factor = max((max(values) / min(values)) ** MARGIN, 1.15)
        low, high = min(values) / factor, max(values) * factor
        steps = ([1, 1.2, 1.5, 2, 2.5, 3, 4, 5, 6, 7, 8] if high < 8 * low else
                 [1, 2, 5] if high < 300 * low else [1, 3] if high < 1e5 * low else [1])
        tics = ([each * 10 ** power for power in range(-4, 10) for each in steps]
                if scale == "log" else sorted(set(values)))
        kind = "set"
    labels = ", ".join(f"'{short(tic, scale == 'bytes')}' {tic:g}" for tic in tics)
    return f"{kind} logscale {name}; set {name}range [{low}:{high}]; set {name}tics ({labels})"


def gnuplot(script: Sequence[str], suffix: str = ".svg", height: int = 500) -> bytes:
    terminal = "pngcairo fontscale 0.75" if suffix == ".png" else "svg"
    head = (f"set encoding utf8; set terminal {terminal} size 900,{height} noenhanced "
            "font 'sans-serif,14' background 'white'")
    try:
        return subprocess.run(["gnuplot"], capture_output=True, check=True,
                              input="\n".join([head, FRAME, *script, ""]).encode()).stdout
    except FileNotFoundError:
        raise PlotError("gnuplot is missing: install the package gnuplot-nox") from None
    except subprocess.CalledProcessError as error:
        raise PlotError("gnuplot failed: " + error.stderr.decode(errors="replace")) from None


@dataclass
class Plot:
    title: str
    x_label: str
    y_label: str
    x_scale: str = "linear"  # as for axis(), or "bars"
    y_scale: str = "linear"
    whale: str = "whale"  # as for styles()

    def draw(self, curves: Curves, suffix: str = ".svg") -> bytes:
        curves = {name: points for name, points in curves.items() if points}
        if not curves:
            raise PlotError(f"no data for the plot {quoted(self.title)}")
        has_bars = self.x_scale == "bars"
        return gnuplot([
            f"set title {quoted(self.title)} font ',16'",
            f"set xlabel {quoted(self.x_label)} offset 0,0.6; set ylabel {quoted(self.y_label)}",
            "set key below Left reverse height 0.5" if len(curves) > 1 else "unset key",
            axis("y", [y for points in curves.values() for _, y in points],
                 "bars" if has_bars and self.y_scale == "linear" else self.y_scale),
            *(self._bars(curves) if has_bars else self._lines(curves))], suffix)

    def _lines(self, curves: Curves) -> list[str]:
        plots, data = [], []
        for name, style in styles(list(curves), self.whale).items():
            kind = "" if len(curves[name]) <= MAX_MARKED_POINTS else " pointnumber 10"
            plots.append(f"'-' with linespoints {style.line()}{kind} title {quoted(name)}")
            data += [*(f"{float(x)} {y}" for x, y in curves[name]), "e"]
        every = [float(x) for points in curves.values() for x, _ in points]
        scale = "linear" if min(every) <= 0 else self.x_scale
        return [axis("x", every, scale), "plot " + ", ".join(plots), *data]

    def _bars(self, curves: Curves) -> list[str]:
        groups = list(dict.fromkeys(x for points in curves.values() for x, _ in points))
        width = 0.7 / len(curves)
        plots, data = [], []
        for index, (name, style) in enumerate(styles(list(curves), self.whale).items()):
            plots.append(f"'-' with boxes lc rgb '{style.color}' fill solid {0.55 ** index} "
                         f"title {quoted(name)}")
            shift = (index + 0.5) * width - 0.35
            data += [*(f"{groups.index(x) + shift} {y}" for x, y in curves[name]), "e"]
        labels = ", ".join(f"{quoted(group)} {index}" for index, group in enumerate(groups))
        is_crowded = len(groups) * max(map(len, groups)) > 80
        return [f"set boxwidth {width}; set xrange [-0.6:{len(groups) - 0.4}]; set grid noxtics",
                f"set xtics {'rotate by 30 right' * is_crowded} ({labels})",
                "plot " + ", ".join(plots), *data]
