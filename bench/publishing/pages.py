"""Saves results in docs/results/, and renders them between the markers of the manual's pages."""
import importlib
import json
import re
from pathlib import Path
from types import ModuleType
from typing import Mapping, Optional

from publishing.rows import Saved, is_tie
from support.processes import Failure
from tables import NAMES


def module_of(table: str) -> ModuleType:
    return importlib.import_module(f"tables.{table}")


def number(value: float) -> str:
    """Three significant digits."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if rounded >= 100 else f"{rounded:g}"


def in_words(ratio: Saved, figures: Saved) -> str:
    """The quotient of the figures that a row of the README shows, if the paired turns confirm it.
    Whether more or less wins differs from row to row."""
    ours, theirs = (float(f"{figures[name]['value']:.3g}") for name in ("Whale", "Valkey"))
    factor = max(ours / theirs, theirs / ours)
    if is_tie(ratio["quartiles"]) or (ours > theirs) != (ratio["value"] > 1) or factor < 1.05:
        return "level"
    return f"{factor:.{2 if factor < 10 else 0}f} times {'worse' if 'lost' in ratio else 'better'}"


def cell(figure: Saved) -> str:
    if "values" in figure:
        return ", ".join(f"{value:.{decimals}f}"
                         for value, decimals in zip(figure["values"], figure["decimals"]))
    if "quartiles" in figure:
        digits = 2 if figure["value"] < 10 else 1
        spread = " ({1:.{0}f}–{2:.{0}f})".format(digits, *figure["quartiles"])
        return f"{figure['value']:.{digits}f}{spread}" + ", tie" * is_tie(figure["quartiles"])
    if "range" in figure:
        return f"{number(figure['value'])} ({'–'.join(map(number, figure['range']))})"
    return number(figure["value"]) if "value" in figure else str(figure.get("note", ""))


def markdown(rows: list[Saved], quartiles: bool) -> str:
    labels = list(rows[0]["labels"])
    columns = list(dict.fromkeys(column for row in rows for column in row["figures"]))
    lines = [labels + columns, ["---"] * len(labels + columns)]
    for index, row in enumerate(rows):
        texts = [row["labels"][label] for label in labels]
        if index and len(labels) > 1 and texts[0] == rows[index - 1]["labels"][labels[0]]:
            texts[0] = ""
        figures = [row["figures"].get(column, {}) for column in columns]
        lines.append(texts + [
            in_words(figure, row["figures"]) if "quartiles" in figure and not quartiles
            else cell(figure) + ", loss" * ("lost" in figure) for figure in figures])
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def stamps(results_by_table: Mapping[str, Optional[Saved]]) -> str:
    """A line for each build and machine. If there are several, each names its tables."""
    builds: dict[tuple[str, str], dict[str, list[str]]] = {}
    for table, results in results_by_table.items():
        if results is not None:
            # Up to 0.16.0 there was one build, which was also that of the packages.
            preset = results.get("build", "shipped")
            build = f"Whale {results['release']} (commit {results['commit']}, {preset} build)"
            builds.setdefault((build, results["machine"]), {})[table] = results["peers"]
    text = ""
    for (build, machine), peers in builds.items():
        names = dict.fromkeys(name for of_table in peers.values() for name in of_table)
        tables = f"- {', '.join(peers)}: " if len(builds) > 1 else ""
        text += f"{tables}{', '.join([build, *names])} on {machine}.\n"
    return text


def with_block(name: str, page: str, marker: str, block: str) -> str:
    text, count = re.subn(rf"(?<=<!-- {marker} -->\n).*?(?=<!-- /{marker} -->)",
                          lambda _: block, page, flags=re.DOTALL)
    if count != 1:
        raise Failure(f"{name} needs one pair of <!-- {marker} --> and <!-- /{marker} -->")
    return text


def render(marker: str, results_by_table: Mapping[str, Optional[Saved]], *,
           quartiles: bool = True, stamped: bool = True) -> str:
    measured = {table: saved for table, saved in results_by_table.items() if saved is not None}
    parts = [f"Not measured yet: run `bench/publish.py {table}`.\n"
             for table in results_by_table if table not in measured]
    rows, plots = [], []
    for table, results in measured.items():
        if not (own := [row for row in results["rows"] if row["marker"] == marker]):
            raise Failure(f"the results of {table} have no rows for {marker}; delete them, and "
                          "measure it again")
        rows += own
        if any("curve" in row for row in own):
            plots.append(f"![{module_of(table).PLOT.title}](../plots/{table}.svg)\n")
    if not rows:
        return "\n".join(parts)
    parts.append(markdown(rows, quartiles))
    return "\n".join(parts + plots + ([stamps(measured)] if stamped else []))


class Manual:
    """The pages and results below `root`."""

    def __init__(self, root: Path) -> None:
        self.root = root

    def file_of(self, table: str) -> Path:
        return self.root / f"docs/results/{table}.json"

    def results(self, table: str) -> Optional[Saved]:
        try:
            results: Saved = json.loads(self.file_of(table).read_text())
            for marker in module_of(table).PAGES:
                render(marker, {table: results})
            return results
        except FileNotFoundError:
            return None
        except (ValueError, KeyError, TypeError) as error:
            raise Failure(f"{self.file_of(table)} is corrupt ({error!r}); restore it from git, "
                          "or delete it") from None

    def save(self, table: str, results: Saved) -> None:
        """Changes nothing unless the results have rows for each page."""
        for marker in module_of(table).PAGES:
            render(marker, {table: results})
        file = self.file_of(table)
        file.parent.mkdir(exist_ok=True)
        file.with_suffix(".new").write_text(
            json.dumps(results, indent=1, ensure_ascii=False) + "\n")
        file.with_suffix(".new").replace(file)
        self.write(table)

    def write(self, table: str) -> None:
        for page, text in self._rendered(table).items():
            page.write_text(text)
        module, results = module_of(table), self.results(table)
        if results is None:
            return
        for name, plot in getattr(module, "PLOTS", {}).items():
            (self.root / f"docs/plots/{name}.svg").write_bytes(plot.draw({
                curve: figure["points"] for row in results["rows"] if row["marker"] == name
                for curve, figure in row["figures"].items()}))
        if hasattr(module, "PLOT"):
            (self.root / f"docs/plots/{table}.svg").write_bytes(module.PLOT.draw({
                row["curve"]: [(x, row["figures"][column]["value"])
                               for column, x in module.X_OF_COLUMN.items()
                               if "value" in row["figures"].get(column, {})]
                for row in results["rows"] if "curve" in row}))

    def differences(self) -> list[str]:
        """Names each table whose page does not show what its results render."""
        return [f"{page.relative_to(self.root)}: the table {table} differs from its results; "
                "run bench/publish.py --render"
                for table in NAMES for page, text in self._rendered(table).items()
                if text != page.read_text()]

    def _rendered(self, table: str) -> dict[Path, str]:
        texts: dict[Path, str] = {}
        for marker, name in module_of(table).PAGES.items():
            page = self.root / name
            of_page = {one: self.results(one) for one in NAMES
                       if name in module_of(one).PAGES.values()}
            results = {one: saved for one, saved in of_page.items()
                       if module_of(one).PAGES.get(marker) == name}
            # The README has one short table. Other pages have many, which share a stamp.
            is_readme = name == "README.md"
            text = with_block(name, texts.get(page) or page.read_text(), marker,
                              render(marker, results, quartiles=not is_readme, stamped=is_readme))
            texts[page] = text if is_readme else with_block(name, text, "stamps", stamps(of_page))
        return texts
