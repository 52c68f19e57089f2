"""The linters for shell, Python, Java and JavaScript."""
import os
import re
from collections.abc import Mapping
from pathlib import Path

from . import exemptions, tree
from .findings import ROOT, Finding, LintError, run


def run_linter(command: list[str], files: list[str], pattern: str,
               environment: Mapping[str, str] | None = None) -> list[Finding]:
    """`pattern` matches a finding after PATH:LINE:, with `check` and `message`."""
    if not files:
        return []
    failed, output = run(command + files, (0, 1), environment)
    findings = [
        Finding(os.path.relpath(ROOT / match["path"], ROOT), int(match["line"]),
                match["check"] or command[0], match["message"])
        for match in re.finditer(
            r"^(\[WARN\] )?(?P<path>[^:\n]+):(?P<line>\d+):" + pattern + "$",
            output, re.MULTILINE)]
    if failed and not findings:
        raise LintError(f"{command[0]} failed:\n{output}")
    return findings


def shellcheck(files: list[str]) -> list[Finding]:
    return run_linter(
        ["shellcheck", "--format=gcc", "--external-sources", "--source-path=SCRIPTDIR"],
        files, r"\d+: \w+: (?P<message>.*) \[(?P<check>SC\d+)\]")


def flake8(files: list[str]) -> list[Finding]:
    return run_linter(["flake8"], files, r"\d+: (?P<check>\w+) (?P<message>.*)")


def mypy(files: list[str]) -> list[Finding]:
    # One run per directory, since two scripts of the same name are one module.
    return [
        finding
        for directory in sorted({Path(file).parent for file in files})
        for finding in run_linter(
            ["mypy", "--strict", "--scripts-are-modules", "--follow-imports=silent",
             "--cache-dir=build/mypy"],
            [file for file in files if Path(file).parent == directory],
            r" error: (?P<message>.*?)(  \[(?P<check>[\w-]+)\])?",
            {"MYPYPATH": "client/python:tests:tests/guest/vm"})]


def checkstyle(files: list[str]) -> list[Finding]:
    return run_linter(["checkstyle", "-c", ".checkstyle.xml"], files,
                      r"(\d+:)? (?P<message>.*) \[(?P<check>\w+)\]")


def eslint(files: list[str]) -> list[Finding]:
    return run_linter(
        ["eslint", "--format=unix", "--no-ignore"], files,
        r"\d+: (?P<message>.*) \[\w+(/(?P<check>[\w-]+))?\]",
        # Only Debian's own Node.js looks there by itself.
        {"NODE_PATH": "/usr/share/nodejs:/usr/lib/nodejs"})


def lint(files: list[str], exempt: exemptions.Exemptions) -> list[Finding]:
    def written_in(language: str) -> list[str]:
        return [file for file in files if tree.language(file) == language]

    python = written_in("python")
    return (shellcheck(written_in("shell"))
            + flake8([file for file in python if exempt.get(file) != exemptions.FLAKE8])
            + mypy([file for file in python if not tree.is_test(file)])
            + checkstyle(written_in("java"))
            + eslint(written_in("javascript")))
