"""Saves results in docs/results/, and renders them between the markers of the manual's pages."""
import importlib
import json
import re
import textwrap
from pathlib import Path
from types import ModuleType
from typing import Mapping, Optional

from publishing.rows import HEADLINE, HEADLINE_RATIO, SUMMARY, Saved, is_tie
from publishing.wording import BUILDS, HEADLINE_ROWS, HEADLINE_SUBJECTS, SUMMARY_SENTENCES, shown
from support.processes import Failure
from tables import NAMES

# For each marker of the README, the words of the rows that it shows.
README_WORDS = {HEADLINE: HEADLINE_ROWS, SUMMARY: SUMMARY_SENTENCES}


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
        digits = 4 if figure["value"] < 0.01 else 2 if figure["value"] < 10 else 1
        spread = " ({1:.{0}f}–{2:.{0}f})".format(digits, *figure["quartiles"])
        return f"{figure['value']:.{digits}f}{spread}" + ", tie" * is_tie(figure["quartiles"])
    if "range" in figure:
        return f"{number(figure['value'])} ({'–'.join(map(number, figure['range']))})"
    return number(figure["value"]) if "value" in figure else str(figure.get("note", ""))


def as_table(header: list[str], lines: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(line)} |\n" for line in (header, ["---"] * len(header), *lines))


def columns_of(rows: list[Saved]) -> list[str]:
    return list(dict.fromkeys(column for row in rows for column in row["figures"]))


def markdown(marker: str, rows: list[Saved]) -> str:
    labels, columns, lines = list(rows[0]["labels"]), columns_of(rows), []
    for index, row in enumerate(rows):
        texts = [shown(marker, row["labels"][label]) for label in labels]
        if index and len(labels) > 1 and (
                row["labels"][labels[0]] == rows[index - 1]["labels"][labels[0]]):
            texts[0] = ""
        figures = [row["figures"].get(column, {}) for column in columns]
        lines.append(texts + [cell(figure) + ", loss" * ("lost" in figure) for figure in figures])
    return as_table([shown(marker, name) for name in labels + columns], lines)


def headline_cell(column: str, figures: Saved) -> str:
    """A ratio reads as on the page that has the measurement's details, and names the winner."""
    if column not in figures:
        return "" if column == HEADLINE_RATIO else "not measured"
    figure = figures[column]
    if "quartiles" not in figure or is_tie(figure["quartiles"]):
        return cell(figure)
    return f"{cell(figure)}, {'Valkey' if 'lost' in figure else 'Whale'} wins"


def with_words(marker: str, rows: list[Saved]) -> list[tuple[str, Saved]]:
    """Returns the README's words and the figures of each row, in the README's order."""
    figures = {row["labels"][""]: row["figures"] for row in rows}
    return [(words, figures[name]) for name, words in README_WORDS[marker].items()
            if name in figures]


def headline_markdown(rows: list[Saved]) -> str:
    columns = sorted(columns_of(rows), key=lambda column: column == HEADLINE_RATIO)
    return as_table([shown(HEADLINE, name) for name in ("", *columns)],
                    [[title, *(headline_cell(column, figures) for column in columns)]
                     for title, figures in with_words(HEADLINE, rows)])


def summary_markdown(rows: list[Saved]) -> str:
    sentences = (words.format_map({store: number(one["value"]) for store, one in figures.items()})
                 for words, figures in with_words(SUMMARY, rows))
    return textwrap.fill(" ".join(sentences), 120, break_on_hyphens=False) + "\n"


def tables_by_setup(results_by_table: Mapping[str, Optional[Saved]]) -> dict[str, list[str]]:
    """Groups tables by the build and machine that measured them, and describes each of those."""
    builds: dict[tuple[str, str], dict[str, list[str]]] = {}
    for table, results in results_by_table.items():
        if results is not None:
            # Up to 0.16.0 there was one build, which was also that of the packages.
            preset = results.get("build", "shipped")
            build = (f"Whale {results['release']} (commit {results['commit']}, "
                     f"{BUILDS.get(preset, preset + ' build')})")
            builds.setdefault((build, results["machine"]), {})[table] = results["peers"]
    setups = {}
    for (build, machine), peers in builds.items():
        names = dict.fromkeys(name for of_table in peers.values() for name in of_table)
        setups[f"{', '.join([build, *names])} on {machine}"] = list(peers)
    return setups


def sections_of(tables: list[str], page: str) -> list[str]:
    """The headings under which `page` shows these tables. Without a heading, the table's name."""
    names = {marker: table for table in tables for marker in module_of(table).PAGES}
    heading, sections = "", []
    for title, marker in re.findall(r"^(?:#+ (.*)|<!-- (\S+) -->)$", page, re.MULTILINE):
        heading = title or heading
        if marker in names:
            sections.append(f"*{heading}*" if heading else names[marker])
    return list(dict.fromkeys(sections))


def stamps(results_by_table: Mapping[str, Optional[Saved]], page: str = "") -> str:
    """A line for each build and machine. If there are several, each names its parts of `page`."""
    setups = tables_by_setup(results_by_table)
    return "".join(f"- {'; '.join(sections_of(tables, page))}: " * (len(setups) > 1) + f"{setup}.\n"
                   for setup, tables in setups.items())


def headline_stamps(results_by_table: Mapping[str, Optional[Saved]]) -> str:
    """As `stamps`, for the README, whose one table has rows from several measurements."""
    setups, text = tables_by_setup(results_by_table), ""
    for setup, tables in setups.items():
        *others, last = (HEADLINE_SUBJECTS.get(table, table) for table in tables)
        subjects = f"{', '.join(others)}, and {last}" if others else last
        rows = f"The rows for {subjects}" if len(setups) > 1 else "All rows"
        text += f"{rows} were measured with {setup}.\n"
    return text


def with_block(name: str, page: str, marker: str, block: str) -> str:
    text, count = re.subn(rf"(?<=<!-- {marker} -->\n).*?(?=<!-- /{marker} -->)",
                          lambda _: block, page, flags=re.DOTALL)
    if count != 1:
        raise Failure(f"{name} needs one pair of <!-- {marker} --> and <!-- /{marker} -->")
    return text


def rows_at(marker: str, table: str, saved: list[Saved]) -> list[Saved]:
    """Returns the rows that a page shows of this table at this marker."""
    if marker in README_WORDS:
        return [row for row in saved
                if row["marker"] == HEADLINE and row["labels"][""] in README_WORDS[marker]]
    if view := getattr(module_of(table), "VIEWS", {}).get(marker):
        return list(view(saved))
    return [row for row in saved if row["marker"] == marker]


def render(marker: str, results_by_table: Mapping[str, Optional[Saved]]) -> str:
    measured = {table: saved for table, saved in results_by_table.items() if saved is not None}
    parts = [f"Not measured yet: run `bench/publish.py {table}`.\n"
             for table in results_by_table if table not in measured]
    rows, plots = [], []
    for table, results in measured.items():
        if not (own := rows_at(marker, table, results["rows"])):
            raise Failure(f"the results of {table} have no rows for {marker}; delete them, and "
                          "measure it again")
        rows += own
        if any("curve" in row for row in own):
            plots.append(f"![{module_of(table).PLOT.title}](plots/{table}.svg)\n")
    if not rows:
        return "\n".join(parts)
    if marker == HEADLINE:
        return "\n".join([*parts, headline_markdown(rows), headline_stamps(measured)])
    if marker == SUMMARY:
        return "\n".join([*parts, summary_markdown(rows)])
    return "\n".join([*parts, markdown(marker, rows), *plots])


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
            stamps({table: results})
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
            text = with_block(name, texts.get(page) or page.read_text(), marker,
                              render(marker, results))
            # The README's table has its own stamp. Other pages have many tables, which share one.
            if marker not in README_WORDS:
                text = with_block(name, text, "stamps", stamps(of_page, text))
            texts[page] = text
        return texts
