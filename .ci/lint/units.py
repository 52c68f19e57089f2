"""Groups C and C++ files into the translation units that clang-tidy reads.

Much of clang-tidy's time goes into parsing system headers, so files that
the build compiles as one are linted as one. The static analyzer and some checks
look at the main file only. So a unit's main file contains the text of its sources
and headers, instead of including them.
"""
import functools
import json
import os
import re
import shlex
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from . import exemptions, tree
from .findings import ROOT, run

INCLUDE = re.compile(r'^#include "([^"]+)"', re.MULTILINE)
SDK_HEADERS = "client/include"
PLUGIN = ".ci/lint/own_code.cc"
# Of files that a script compiles.
EXTRA_FLAGS = {"tests/arm64/orders.cc": ["-fno-access-control"]}
# readability-duplicate-include forgets earlier includes at each macro.
SEPARATOR = ["#define WHALE_LINT_NEXT_FILE", "#undef WHALE_LINT_NEXT_FILE"]


@dataclass
class Unit:
    flags: list[str]
    files: list[str] = field(default_factory=list)
    has_precompiled_gtest: bool = False

    @property
    def is_test(self) -> bool:
        return any(map(tree.is_test, self.files))

    def main_file(self, exempt: exemptions.Exemptions) -> list[tuple[str, str, int]]:
        """Returns each line of the main file, with the file and line it is from."""
        # A header must come before all that include it, or its guard hides it.
        headers = [file for file in included_first(self.files)
                   if file in self.files and tree.language(file) == "header"]
        lines = []
        for file in headers + [file for file in self.files if file not in headers]:
            if exempt.get(file) == exemptions.ANALYZER:
                lines.append((f'#include "{file}"', file, 1))
            else:
                lines += [(line, file, number) for number, line
                          in enumerate(tree.text(file).split("\n"), 1)]
            lines += [(line, file, 1) for line in SEPARATOR]
        return lines


@functools.cache
def includes(file: str) -> list[str]:
    """Returns the files of the tree that `file` includes directly."""
    candidates = (os.path.normpath(os.path.join(directory, name))
                  for name in INCLUDE.findall(tree.text(file))
                  for directory in (os.path.dirname(file), "", SDK_HEADERS))
    return [path for path in candidates if (ROOT / path).is_file()]


def included_first(files: Iterable[str]) -> list[str]:
    """Returns `files` and all that they include, each after what it includes."""
    seen = set()

    def visit(names: Iterable[str]) -> Iterator[str]:
        for name in names:
            if name not in seen:
                seen.add(name)
                yield from visit(includes(name))
                yield name

    return list(visit(files))


@functools.cache
def gcc_library() -> str:
    """Returns the flag without which clang would take the C++ library of Debian's older GCC."""
    return f"--gcc-install-dir={Path(run(['g++', '-print-libgcc-file-name'])[1]).parent}"


def parser_flags(command: str) -> list[str]:
    """Returns the flags of a compile command that change what the source means."""
    flags = [gcc_library()]  # that of a cross-build comes later, and replaces it
    words = iter(shlex.split(command))
    for word in words:
        if word == "-isystem":
            flags += [word, next(words)]
        elif word.startswith(("-I", "-D", "-U", "-std=", "--target=", "--sysroot=", "--gcc-")):
            flags.append(word)
    return flags


def compiled_units(build: Path) -> Iterator[Unit]:
    """Yields the translation units of a build, with their sources."""
    for entry in json.loads((build / "compile_commands.json").read_text()):
        path = Path(entry["file"]).resolve()
        if not path.is_relative_to(build):
            files = [os.path.relpath(path, ROOT)]
        elif path.exists():  # a unity file, or generated code
            files = [name for name in INCLUDE.findall(path.read_text())
                     if name.endswith(".cc")]
        else:
            continue
        command = entry["command"]
        yield Unit(parser_flags(command), files,
                   bool(re.search(r"/precompiled_(tests|sim)\w*\.h", command)))


def plugin_flags() -> list[str]:
    return ["-std=c++17", "-isystem", run(["llvm-config-22", "--includedir"])[1].strip()]


def default_flags(file: str, build: Path) -> list[str]:
    if file == PLUGIN:
        return plugin_flags()
    standard = "-std=gnu23" if tree.language(file) == "c" else "-std=c++23"
    return [standard, gcc_library(), f"-I{ROOT}", f"-I{build}", f"-I{ROOT / SDK_HEADERS}",
            *EXTRA_FLAGS.get(file, [])]


def make_units(files: list[str], build: Path) -> list[Unit]:
    """Puts each of `files` into exactly one unit."""
    left = {file for file in files if tree.language(file) != "header"}
    units = []
    for unit in compiled_units(build):
        unit.files = [file for file in unit.files if file in left]
        left -= set(unit.files)
        if unit.files:
            units.append(unit)
    # Examples, fuzzers, and sources for other platforms.
    units += [Unit(default_flags(file, build), [file]) for file in sorted(left)]

    units.sort(key=lambda unit: unit.is_test)
    reached = [(unit, set(included_first(unit.files))) for unit in units]
    unreached: dict[Path, Unit] = {}
    for header in (file for file in files if tree.language(file) == "header"):
        users = [unit for unit, names in reached if header in names]
        directory = Path(header).parent
        if users:
            unit = min(users, key=lambda user: Path(user.files[0]).parent != directory
                       or user.is_test)
        else:
            unit = unreached.setdefault(directory, Unit(default_flags(header, build)))
        unit.files.append(header)
    return units + list(unreached.values())
