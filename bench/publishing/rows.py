"""What a table returns: rows of raw samples. `summarize` makes them the figures that are saved."""
import math
import statistics
from dataclasses import dataclass
from typing import Any, Iterable, Sequence

from support.processes import Failure

# A percentile with fewer requests above it shows single pauses of the machine.
MIN_REQUESTS_ABOVE = 20
# The marker of the README's table, and its column of ratios.
HEADLINE, HEADLINE_RATIO = "headline", "Whale to Valkey"
# The marker of the sentences in the README's first paragraph, which quote that table.
SUMMARY = "summary"

Histogram = Sequence[Sequence[int]]  # pairs of a bucket's max nanoseconds and its count
Saved = dict[str, Any]


def is_tie(quartiles: Sequence[float]) -> bool:
    """Judges a ratio by the digits that a page shows."""
    return round(quartiles[0], 2) <= 1 <= round(quartiles[1], 2)


@dataclass
class Median:
    samples: Sequence[float]  # one of each turn
    shows_range: bool = False

    def summarize(self) -> Saved:
        return {"value": statistics.median(self.samples), "turns": len(self.samples),
                **({"range": [min(self.samples), max(self.samples)]} if self.shows_range else {})}


@dataclass
class Ratio:
    """Of turns in the same round, between which the machine's speed has drifted least."""
    samples: Sequence[float]
    base: Sequence[float]
    # If Whale competes here, the results name this where it loses, and the page marks the cell.
    contest: str = ""
    lower_wins: bool = False

    def summarize(self) -> Saved:
        ratios = [ours / theirs for ours, theirs in zip(self.samples, self.base, strict=True)]
        median = statistics.median(ratios)
        low, _, high = (statistics.quantiles(ratios, method="inclusive") if len(ratios) > 1
                        else ratios * 3)
        loses = self.contest and not is_tie([low, high]) and (median > 1) == self.lower_wins
        return {"value": median, "quartiles": [low, high], "turns": len(ratios),
                **({"lost": self.contest} if loses else {})}


def percentile_ms(histograms: Iterable[Histogram], percent: float) -> float:
    buckets = sorted(tuple(bucket) for histogram in histograms for bucket in histogram)
    missing = sum(count for _, count in buckets) * percent / 100
    for max_ns, count in buckets:
        if (missing := missing - count) <= 1e-6:
            return max_ns / 1e6
    raise Failure("a turn had no requests")


@dataclass
class Percentile:
    """In milliseconds, of the requests of all turns together."""
    histograms: Sequence[Histogram]
    percent: float

    def summarize(self) -> Saved:
        requests = sum(count for histogram in self.histograms for _, count in histogram)
        if round(requests * (100 - self.percent) / 100, 6) < MIN_REQUESTS_ABOVE:
            return {"note": "too few requests", "requests": requests}
        return {"value": percentile_ms(self.histograms, self.percent), "requests": requests}

    def by_turn(self) -> list[float]:
        return [percentile_ms([histogram], self.percent) for histogram in self.histograms]


@dataclass
class Note:
    """Says why there is no figure."""
    text: str

    def summarize(self) -> Saved:
        return {"note": self.text}


@dataclass
class LatencyContest:
    """Shows Whale's latency. It has lost `contest` if a rival's is lower, and no tie."""
    ours: Percentile | Note  # a note: overloaded
    rivals: Sequence[Percentile | Note]
    contest: str

    def summarize(self) -> Saved:
        saved = self.ours.summarize()
        ours = math.inf if isinstance(self.ours, Note) else saved.get("value", 0)
        loses = any(rival.summarize().get("value", math.inf) < ours and not self._ties(rival)
                    for rival in self.rivals)
        return {**saved, **({"lost": self.contest} if loses else {})}

    def _ties(self, rival: Percentile | Note) -> bool:
        return isinstance(self.ours, Percentile) and isinstance(rival, Percentile) and is_tie(
            Ratio(self.ours.by_turn(), rival.by_turn()).summarize()["quartiles"])


@dataclass
class Exact:
    """Results of a simulation, which share a cell."""
    values: Sequence[float]
    decimals: Sequence[int]

    def summarize(self) -> Saved:
        return {"values": list(self.values), "decimals": list(self.decimals)}


@dataclass
class Points:
    """A curve that no table shows. Its column is its name, and its row's marker its plot."""
    points: Sequence[tuple[float, float]]

    def summarize(self) -> Saved:
        return {"points": list(self.points)}


Figure = Median | Exact | Points | Ratio | Percentile | Note | LatencyContest


@dataclass
class Row:
    """Both dictionaries are by column. Rows with equal labels and marker become one."""
    labels: dict[str, str]
    figures: dict[str, Figure]
    marker: str = ""  # of the page; default: the table's name
    curve: str = ""  # its name in the table's plot, if it is there


def headline(title: str, samples: dict[str, list[float]], lower_wins: bool = False,
             shows_range: bool = False) -> Row:
    """A row that the README can show. wording.py says whether it does, and in which words."""
    figures: dict[str, Figure] = {name: Median(samples[name], shows_range)
                                  for name in ("Whale", "Valkey", "etcd") if name in samples}
    if "Valkey" in samples:
        figures[HEADLINE_RATIO] = Ratio(samples["Whale"], samples["Valkey"], title, lower_wins)
    return Row({"": title}, figures, marker=HEADLINE)


def summarize(table: str, rows: Iterable[Row]) -> list[Saved]:
    merged: dict[object, Saved] = {}
    for row in rows:
        marker = row.marker or table
        saved = merged.setdefault((marker, *row.labels.values()), {
            "marker": marker, "labels": row.labels, "figures": {},
            **({"curve": row.curve} if row.curve else {})})
        saved["figures"].update({column: figure.summarize()
                                 for column, figure in row.figures.items()})
    return list(merged.values())
