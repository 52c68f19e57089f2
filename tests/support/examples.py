#!/usr/bin/env python3
"""Joins the examples of docs/clients.md into one program per language.

  examples.py cpp|c|java|python FILE

The program connects to $WHALE_CLUSTER, and with TLS to $WHALE_TLS_CLUSTER.
"""
import re
import sys
from pathlib import Path

DOCS = Path(__file__).resolve().parents[2] / "docs"
ADDRESSES = {'"127.0.0.1:7400"': "WHALE_CLUSTER", '"host1:7400"': "WHALE_TLS_CLUSTER"}


def blocks_of(page: str, language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", (DOCS / page).read_text(), re.M | re.S)


def command_of(page: str, pattern: str) -> str:
    """The page's one indented command line that matches."""
    (line,) = re.findall(rf"^    (whale {pattern}.*)$", (DOCS / page).read_text(), re.M)
    return str(line)


def as_trial(script: str, port: int, settings: str) -> str:
    """Gives a test's ports and variables to a page's script that starts its own cluster."""
    forget = 'unset "${!WHALE_@}"\n'
    if forget not in script:
        raise ValueError("the script keeps the variables of a deployed cluster")
    script = re.sub(r"\b770(\d)\b", lambda match: str(port + int(match[1])), script)
    return script.replace(forget, f"{forget}export {settings}\n")


def with_addresses(text: str, getenv: str) -> str:
    for address, variable in ADDRESSES.items():
        text = text.replace(address, f'{getenv}("{variable}")')
    return text


def program_of(language: str) -> str:
    first, *others = blocks_of("clients.md", language)
    rest = "".join(others)
    if language == "python":
        return "import os\n" + with_addresses(first + rest, "os.getenv")
    if language != "cpp" and others:
        raise ValueError(f"further examples in {language} belong in client/example/")
    if language == "java":
        return with_addresses(first, "System.getenv")
    # The later examples continue main(), and name their headers in comments.
    headers = ["<stdlib.h>", *re.findall(r"// (<\S+>)", rest)]
    end = first.rindex("}")
    text = "".join(f"#include {name}\n" for name in headers) + first[:end] + rest + first[end:]
    return with_addresses(text, "getenv")


if __name__ == "__main__":
    Path(sys.argv[2]).write_text(program_of(sys.argv[1]))
