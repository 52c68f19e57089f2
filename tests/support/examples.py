#!/usr/bin/env python3
"""Joins the examples of docs/clients.md into one program per language.

  examples.py cpp|c|python FILE

The program connects to $WHALE_CLUSTER.
"""
import re
import sys
from pathlib import Path

DOCS = Path(__file__).resolve().parents[2] / "docs"
ADDRESS = '"127.0.0.1:7400"'


def blocks_of(page: str, language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", (DOCS / page).read_text(), re.M | re.S)


def program_of(language: str) -> str:
    first, *others = blocks_of("clients.md", language)
    rest = "".join(others)
    if language == "python":
        return "import os\n" + (first + rest).replace(ADDRESS, 'os.environ["WHALE_CLUSTER"]')
    # The later examples continue main(), and name their headers in comments.
    headers = ["<stdlib.h>", *re.findall(r"// (<\S+>)", rest)]
    end = first.rindex("}" if language == "cpp" else "  whale_close(client);")
    text = "".join(f"#include {name}\n" for name in headers) + first[:end] + rest + first[end:]
    return text.replace(ADDRESS, 'getenv("WHALE_CLUSTER")')


if __name__ == "__main__":
    Path(sys.argv[2]).write_text(program_of(sys.argv[1]))
