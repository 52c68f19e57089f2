"""A report that is written twice: as report.html, which needs no other file, and as report.md
with a PNG and an SVG file for each plot."""
import re
from pathlib import Path
from typing import Sequence

import markup
from markup import plots


def as_markdown(value: object) -> str:
    return re.sub(r"[\\|<\[\]`*&]", r"\\\g<0>", " ".join(markup.shown(value).split()))


class Page:
    def __init__(self, title: str) -> None:
        self._title = title
        self._html: list[str] = []
        self._markdown = [f"# {as_markdown(title)}"]
        self._images: dict[str, bytes] = {}

    def heading(self, text: str) -> None:
        self._html.append(markup.tag("h2", text))
        self._markdown.append(f"## {as_markdown(text)}")

    def text(self, text: str, style: str = "") -> None:
        self._html.append(markup.tag("p", text, style))
        self._markdown.append(as_markdown(text))

    def table(self, head: Sequence[str], rows: Sequence[Sequence[object]], fold: str = "") -> None:
        """With `fold`, the HTML shows only that text until it is clicked."""
        html = markup.table(head, rows)
        self._html.append(markup.folded(fold, html) if fold else html)
        self._markdown.append("\n".join(f"| {' | '.join(map(as_markdown, row))} |"
                                        for row in (head, ["---"] * len(head), *rows)))

    def plot(self, name: str, plot: plots.Plot, curves: plots.Curves) -> None:
        """Does nothing if there are no points."""
        if not any(curves.values()):
            return
        name = re.sub(r"[^\w-]", "-", name.lower())
        assert f"{name}.svg" not in self._images
        for suffix in (".svg", ".png"):
            self._images[name + suffix] = plot.draw(curves, suffix)
        self._html.append(markup.image(self._images[f"{name}.svg"], plot.title))
        self._markdown.append(f"![{as_markdown(plot.title)}]({name}.png)")

    def write(self, out: Path) -> None:
        out.mkdir(parents=True, exist_ok=True)
        for name, text in (("report.html", markup.document(self._title, self._html)),
                           ("report.md", "\n\n".join(self._markdown) + "\n")):
            (out / name).write_text(text, encoding="utf-8", errors="replace")
        for name, image in self._images.items():
            (out / name).write_bytes(image)
