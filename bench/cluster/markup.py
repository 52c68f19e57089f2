"""Parts of an HTML page that needs no other file. All text is escaped here."""
import base64
import sys
from html import escape
from pathlib import Path
from typing import Any, Iterable, Mapping, Sequence

sys.path.append(str(Path(__file__).resolve().parents[2]))
from bench import plots as plots  # noqa: E402

STYLE = """
body { font: 15px/1.5 system-ui, sans-serif; color: #1c2330; background: white;
       max-width: 940px; margin: 2em auto; padding: 0 1em }
h2 { margin-top: 2em; border-bottom: 2px solid #0047cc }
img { max-width: 100% }
div { overflow-x: auto }
table { border-collapse: collapse; width: 100%; margin: 1em 0 }
th, td { padding: .25em .6em; border-bottom: 1px solid #ddd; text-align: left;
         vertical-align: top; white-space: pre-line }
th { background: #f2f5fa }
table:has(th:nth-child(12)) { font-size: 13px }
summary { cursor: pointer; color: #0047cc }
.number { text-align: right; font-variant-numeric: tabular-nums }
p.good, p.bad, p.open { margin: .4em 0; padding: .3em .8em; white-space: pre-wrap;
                        overflow-wrap: anywhere }
h1 + p { font-size: 1.2em }
.good { background: #e6f5ec; border-left: 4px solid #1a7f45 }
.open { background: #fff6dd; border-left: 4px solid #b58100 }
.bad { background: #fdecea; border-left: 4px solid #c62828 }
"""


def tag(name: str, text: str, style: str = "") -> str:
    return f"<{name}{f' class={style}' if style else ''}>{escape(text)}</{name}>"


def shown(value: object) -> str:
    if isinstance(value, (int, float)):
        return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
    return "" if value is None else str(value)


def bullets(lines: Iterable[str]) -> str:
    return f"<ul>{''.join(tag('li', line) for line in lines)}</ul>"


def table(head: Sequence[str], rows: Sequence[Sequence[object]],
          marks: Mapping[str, str] = {}) -> str:
    """`marks` has the styles of cells with certain texts."""
    styles = ["" if any(isinstance(row[column], str) for row in rows) else "number"
              for column in range(len(head))]

    def line(name: str, cells: Sequence[object]) -> str:
        return "<tr>" + "".join(tag(name, text, marks.get(text, style))
                                for text, style in zip(map(shown, cells), styles))
    return f"<div><table>{line('th', head)}{''.join(line('td', row) for row in rows)}</table></div>"


def folded(title: str, html: str) -> str:
    return f"<details>{tag('summary', title)}{html}</details>"


def image(svg: bytes, title: str) -> str:
    encoded = base64.b64encode(svg).decode()
    return f'<img alt="{escape(title)}" src="data:image/svg+xml;base64,{encoded}">'


def figure(points: Iterable[tuple[str, Any, float]], *labels: str, **scales: str) -> str:
    """A point is its curve's name, X and Y. The rest is for plots.Plot."""
    curves: plots.Curves = {}
    for name, x, y in points:
        curves.setdefault(name, []).append((x, y))
    try:
        return image(plots.Plot(*labels, **scales).draw(curves), labels[0])
    except plots.PlotError as error:
        return tag("p", f"No plot: {error}", "bad")


def document(title: str, parts: Iterable[str]) -> str:
    return "\n".join([
        '<!doctype html><html lang="en"><meta charset="utf-8">',
        '<meta name="viewport" content="width=device-width, initial-scale=1">',
        tag("title", title), f"<style>{STYLE}</style>", tag("h1", title), *parts, "</html>\n"])
