"""The files of the project, and what kind each is."""
import functools
import re
from pathlib import Path

from .findings import ROOT, run

SUFFIXES = {
    ".c": "c", ".cc": "c++", ".cpp": "c++", ".cxx": "c++",
    ".h": "header", ".hh": "header", ".hpp": "header",
    ".sh": "shell", ".bash": "shell",
    ".py": "python", ".pyi": "python",
    ".java": "java",
    ".js": "javascript", ".mjs": "javascript", ".cjs": "javascript",
}
FIRST_LINES = {
    rb"#!.*\b(ba|da)?sh\b|# shellcheck shell=": "shell",
    rb"#!.*\bpython": "python",
    rb"#!.*\bnode": "javascript",
}


def files() -> list[str]:
    """Returns every file that Git does not ignore, committed or not."""
    _, output = run(["git", "ls-files", "-z", "--cached", "--others",
                     "--exclude-standard"])
    return sorted({name for name in output.split("\0") if (ROOT / name).is_file()})


@functools.cache
def language(file: str) -> str | None:
    """Returns a value of SUFFIXES, or None for a file that is no source."""
    path = ROOT / file
    if path.suffix in SUFFIXES:
        return SUFFIXES[path.suffix]
    with path.open("rb") as stream:
        first_line = stream.readline(200)
    return next((name for pattern, name in FIRST_LINES.items()
                 if re.match(pattern, first_line)), None)


def is_test(file: str) -> bool:
    return file.startswith("tests/") or Path(file).stem.endswith("_test")


@functools.cache
def text(file: str) -> str:
    return (ROOT / file).read_text(errors="replace")
