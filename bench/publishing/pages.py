"""Saves results in docs/results/, and renders them between the markers of the manual's pages."""
import importlib
import json
import re
from pathlib import Path
from types import ModuleType
from typing import Iterable, Mapping, Optional

from publishing.rows import Saved, is_tie
from support.processes import Failure
from tables import NAMES


def module_of(table: str) -> ModuleType:
    return importlib.import_module(f"tables.{table}")


def number(value: float) -> str:
    """Three significant digits."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if rounded >= 100 else f"{rounded:g}"


def cell(figure: Saved) -> str:
    if "values" in figure:
        return ", ".join(f"{value:.{decimals}f}"
                         for value, decimals in zip(figure["values"], figure["decimals"]))
    if "quartiles" in figure:
        digits = 2 if figure["value"] < 10 else 1
        return "{1:.{0}f} ({2:.{0}f}–{3:.{0}f})".format(
            digits, figure["value"], *figure["quartiles"]) + ", tie" * is_tie(figure["quartiles"])
    return number(figure["value"]) if "value" in figure else str(figure.get("note", ""))


def markdown(rows: list[Saved]) -> str:
    labels = list(rows[0]["labels"])
    columns = list(dict.fromkeys(column for row in rows for column in row["figures"]))
    lines = [labels + columns, ["---"] * len(labels + columns)]
    for index, row in enumerate(rows):
        texts = [row["labels"][label] for label in labels]
        if index and len(labels) > 1 and texts[0] == rows[index - 1]["labels"][labels[0]]:
            texts[0] = ""
        lines.append(texts + [cell(row["figures"].get(column, {})) for column in columns])
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def stamps(all_results: Iterable[Saved]) -> str:
    """A line for each build and machine."""
    peers: dict[tuple[str, str], list[str]] = {}
    for results in all_results:
        build = f"Whale {results['release']} (commit {results['commit']})"
        peers.setdefault((build, results["machine"]), []).extend(results["peers"])
    return "".join(f"{', '.join([build, *dict.fromkeys(names)])} on {machine}.\n"
                   for (build, machine), names in peers.items())


def render(marker: str, results_by_table: Mapping[str, Optional[Saved]]) -> str:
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
    parts.append(markdown(rows))
    if losses := [figure["lost"] for row in rows for figure in row["figures"].values()
                  if "lost" in figure]:
        parts.append(f"Whale loses in: {'; '.join(losses)}.\n")
    return "\n".join([*parts, *plots, stamps(measured.values())])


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
            results = {one: self.results(one) for one in NAMES
                       if module_of(one).PAGES.get(marker) == name}
            texts[page], count = re.subn(
                rf"(?<=<!-- {marker} -->\n).*?(?=<!-- /{marker} -->)",
                lambda _: render(marker, results), texts.get(page) or page.read_text(),
                flags=re.DOTALL)
            if count != 1:
                raise Failure(f"{name} needs one pair of <!-- {marker} --> and <!-- /{marker} -->")
        return texts
