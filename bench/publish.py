#!/usr/bin/python3 -B
"""Measures the manual's tables of real processes, writes them, and stamps each with the release.

Run it on an idle machine, as root, after `deploy/install_packages.sh --bench` and
`deploy/build.sh --all`. A table whose command fails stays as it was.

Exit code: 0 if all chosen tables are of this release, 1 if not, 2 for wrong arguments.
"""
import argparse
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from published_tables import ROOT, TABLES, Table

STAMP = r"(?:\nMeasured with Whale (\S+)\.\n)?"


def note(text: str) -> None:
    print(f"publish: {text}", file=sys.stderr, flush=True)


def release() -> str:
    header = (ROOT / "client/include/whale/version.h").read_text()
    return ".".join(re.findall(r"#define \w+_(?:MAJOR|MINOR|PATCH) (\d+)", header))


def find(page: str, name: str) -> "re.Match[str]":
    """The groups are the table, and the release in its stamp."""
    found = re.search(rf"<!-- {name} -->\n(.*?)<!-- /{name} -->\n{STAMP}", page, re.DOTALL)
    if found is None:
        raise ValueError(f"its page needs the markers <!-- {name} --> and <!-- /{name} -->")
    return found


def is_current(name: str, table: Table) -> bool:
    return find((ROOT / table.page).read_text(), name)[2] == release()


def run(command: str, values: dict[str, str]) -> str:
    names = re.compile("|".join(values))
    words = [names.sub(lambda name: values[name[0]], word) for word in command.split()]
    return subprocess.run(words, cwd=ROOT, check=True, text=True, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE).stdout


def publish(name: str, table: Table, values: dict[str, str]) -> None:
    path = ROOT / table.page
    text = find(path.read_text(), name)[0]
    try:
        with tempfile.TemporaryDirectory(prefix="whale-publish-") as scratch:
            output = "".join(run(one, {**values, "SCRATCH": scratch}) for one in table.commands)
            body = (table.text_of(output, Path(scratch)) if table.text_of
                    else find(path.read_text(), name)[1]).strip()
        if not body:
            raise ValueError("the command gave no figures")
        text = f"<!-- {name} -->\n{body}\n<!-- /{name} -->\n\nMeasured with Whale {release()}.\n"
    finally:
        page = path.read_text()
        path.write_text(page.replace(find(page, name)[0], text))


def parse_flags() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("tables", nargs="*", metavar="TABLE", help=f"of {', '.join(TABLES)} (default: all)")
    add("--build", type=Path, default=ROOT / "build/release", help="(default: build/release)")
    add("--valkey", default="valkey-server", help="the program (default: valkey-server)")
    add("--stale", action="store_true", help="skip tables that are of this release")
    add("--check", action="store_true", help="measure nothing; name tables of older releases")
    flags = parser.parse_intermixed_args()
    if unknown := set(flags.tables) - set(TABLES):
        parser.error(f"no table is called {unknown.pop()}; there are {', '.join(TABLES)}")
    flags.tables = [name for name in flags.tables or TABLES
                    if not ((flags.stale or flags.check) and is_current(name, TABLES[name]))]
    if flags.check:
        return flags
    flags.values = {"BUILD": str(flags.build.resolve()), "VALKEY": shutil.which(flags.valkey)}
    if not (flags.build / "tools/whale").exists() or (
            release() not in run("BUILD/tools/whale --version", flags.values).split()):
        parser.error(f"{flags.build} has no whale {release()}; run deploy/build.sh --all")
    commands = [command for name in flags.tables for command in TABLES[name].commands]
    if not flags.values["VALKEY"] and any("VALKEY" in command for command in commands):
        parser.error(f"{flags.valkey} is not installed; see bench/README.md, or give --valkey")
    return flags


def main() -> int:
    flags = parse_flags()
    left = list(flags.tables)
    for number, name in enumerate([] if flags.check else flags.tables, 1):
        note(f"{name} ({number} of {len(flags.tables)})")
        began = time.monotonic()
        try:
            publish(name, TABLES[name], flags.values)
            left.remove(name)
            note(f"{name}: written after {time.monotonic() - began:.0f} s")
        except (OSError, KeyError, ValueError, subprocess.CalledProcessError) as error:
            note(f"{name}: FAILED: {error}")
    if left:
        note(f"to be measured with {release()}: bench/publish.py {' '.join(left)}")
    return 1 if left else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        note("interrupted; --stale continues")
        sys.exit(130)
    except (OSError, ValueError) as failure:
        note(str(failure))
        sys.exit(2)
