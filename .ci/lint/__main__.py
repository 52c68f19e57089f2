"""Lints every source file and script of the tree, or those named.

  C and C++    clang-tidy with the static analyzer (.clang-tidy)
  shell        shellcheck
  Python       flake8 (.flake8), and mypy --strict except for tests
  Java         checkstyle (.checkstyle.xml)
  JavaScript   eslint (.eslintrc.json)

.ci/lint/exempt.txt lists the old files that are exempt. A run of the whole tree
also checks that this list only shrinks, and that each linter finds the mistakes
in .ci/lint/canaries.

Results of clang-tidy are cached by content in ~/.cache/whale-lint.
Exit code 1 if there are findings, 2 if a linter cannot run.
"""
import argparse
import os
import sys
from pathlib import Path

from . import canary, clang_tidy, exemptions, scripts, tree
from .findings import ROOT, Finding, LintError


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="tests/lint.sh", description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("paths", metavar="PATH", nargs="*", type=Path,
                        help="a file or a directory")
    parser.add_argument("--build", metavar="DIR", type=Path,
                        help="use the compile commands of this Ninja build "
                        "(default: configure build/release)")
    parser.add_argument("--jobs", metavar="N", type=int,
                        default=len(os.sched_getaffinity(0)),
                        help="runs of clang-tidy at once (default: one per core)")
    return parser.parse_args()


def select(files: list[str], paths: list[Path]) -> list[str]:
    """Returns the files at or below `paths`."""
    selected: set[str] = set()
    for path in paths:
        found = {file for file in files
                 if (ROOT / file).is_relative_to(path.resolve())}
        if not found:
            raise LintError(f"{path} does not exist, or Git ignores it")
        selected |= found
    return sorted(selected)


def lint(arguments: argparse.Namespace) -> list[Finding]:
    files = tree.files()
    exempt = exemptions.load()
    chosen = select(files, arguments.paths) if arguments.paths else files
    sources = [file for file in chosen if tree.language(file)]
    linted = [file for file in sources if exempt.get(file) != exemptions.ALL]
    print(f"Linting {len(linted)} files; {len(sources) - len(linted)} are exempt.",
          flush=True)
    findings = scripts.lint(linted, exempt)
    findings += clang_tidy.lint(linted, exempt, arguments.build, arguments.jobs)
    if arguments.paths:
        return findings
    return canary.reconcile(files, findings) + exemptions.check(files, exempt)


def main() -> int:
    try:
        findings = sorted(set(lint(parse_arguments())))
    except LintError as error:
        print(f"lint: {error}", file=sys.stderr)
        return 2
    for finding in findings:
        print(finding)
    print(f"Findings: {len(findings)}.")
    return 1 if findings else 0


sys.exit(main())
