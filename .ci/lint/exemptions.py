"""The list of old files that are not linted, or not by every linter."""
from collections.abc import Mapping

from . import tree
from .findings import Finding, LintError, run

LIST = ".ci/lint/exempt.txt"
ALL, ANALYZER, FLAKE8 = "all", "analyzer", "flake8"

# For each listed file, what it is exempt from.
Exemptions = Mapping[str, str]


def parse(text: str) -> Exemptions:
    exempt = {}
    section = ""
    for line in text.splitlines():
        if line.startswith("["):
            section = line.strip("[]")
        elif line and not line.startswith("#"):
            if section not in (ALL, ANALYZER, FLAKE8):
                raise LintError(f"{LIST}: {line} is in no known section")
            exempt[line] = section
    return exempt


def load() -> Exemptions:
    return parse(tree.text(LIST))


def grown(earlier: Exemptions, now: Exemptions) -> list[str]:
    """Returns the files that are exempt from more than they were."""
    return [file for file, section in now.items()
            if earlier.get(file) not in (section, ALL)]


def renames(*arguments: str) -> dict[str, str]:
    """Returns the old name of each file that a Git command shows as renamed."""
    _, text = run(["git", *arguments, "--find-renames", "-l0", "--diff-filter=R", "--name-status"])
    return {new: old for _, old, new in (line.split("\t") for line in text.splitlines())}


def check(files: list[str], exempt: Exemptions) -> list[Finding]:
    """Compares the list with the tree, and with each committed version of it.

    An exemption follows a file if one commit renames both the file and its line.
    """
    # A line without its file would exempt the next file of that name.
    problems = {file: "is gone: remove its line" for file in exempt.keys() - files}
    _, commits = run(["git", "log", "--format=%h", "--diff-filter=AM", "--", LIST])
    names = {file: file for file in exempt}
    moved = renames("diff", "HEAD")
    for commit in commits.split():
        names = {file: moved.get(name, name) for file, name in names.items()}
        earlier = parse(run(["git", "show", f"{commit}:{LIST}"])[1])
        known = {file: earlier[name] for file, name in names.items() if name in earlier}
        for file in grown(known, exempt):
            problems[file] = (f"was not exempt in {commit}, and the list may only "
                              "shrink: remove the line and fix the findings")
        moved = renames("show", "--format=", commit)
    lines = tree.text(LIST).splitlines()
    return [Finding(LIST, lines.index(file) + 1, "exemption", f"{file} {problem}")
            for file, problem in problems.items()]
