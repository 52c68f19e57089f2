"""Reads the `--help` of every command of the whale program."""

import subprocess
from dataclasses import dataclass, field
from typing import Iterator

# A name with its kind and default, and its description.
Row = tuple[str, str]


@dataclass
class HelpPage:
    """The help of one command, such as ["admin", "drain"]."""

    words: list[str]
    text: str
    summary: str = ""
    usage: str = ""
    sections: dict[str, list[Row]] = field(default_factory=dict)
    footer: str = ""


def _with_default(name: str, description: str) -> Row:
    text, found, default = description.rpartition(" (default: ")
    return (f"{name}={default[:-1]}", text) if found else (name, description)


def _parse_rows(lines: list[str]) -> list[Row]:
    description_column = 30
    rows: list[Row] = []
    for line in lines:
        if line.startswith("   "):
            name, description = rows[-1]
            rows[-1] = (name, f"{description} {line.strip()}".strip())
        elif line[description_column - 1:description_column] == " ":
            rows.append((line[:description_column].strip(),
                         line[description_column:]))
        else:
            rows.append((line.strip(), ""))
    return [_with_default(*row) for row in rows]


def _parse(words: list[str], text: str) -> HelpPage:
    page = HelpPage(words, text)
    head, *blocks = text.strip().split("\n\n")
    summary, _, page.usage = head.partition("Usage: ")
    page.summary = " ".join(summary.split())
    while blocks:
        title, *lines = blocks[0].split("\n")
        if not lines or not title.endswith(":"):
            break
        if title.startswith("Commands "):
            title = "Subcommands:"
        # A footer may begin with a list, too.
        if title not in ("Positionals:", "Subcommands:") \
                and not lines[0].startswith("  -"):
            break
        page.sections.setdefault(title[:-1], []).extend(_parse_rows(lines))
        del blocks[0]
    page.footer = "\n\n".join(blocks)
    return page


def read_all(whale: str, *words: str) -> Iterator[HelpPage]:
    """Yields the help of a command, and then that of all below it."""
    text = subprocess.check_output([whale, *words, "--help"], text=True)
    page = _parse(list(words), text)
    yield page
    for name, _ in page.sections.get("Subcommands", []):
        yield from read_all(whale, *words, name)
