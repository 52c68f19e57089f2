"""Which facts of interface.py a release promises, and when the next release may drop one.

The first word of a fact is its kind, which belongs to one of three contracts:

- Users' programs rely on what the manual shows, or what that of an earlier release has shown. Such
  a fact may go or change if the changelog names it under the heading "Breaking changes" of the
  coming release.
- Processes and libraries of the last release run beside the new ones, and rely on BETWEEN_RELEASES
  whatever the manual shows. The same rule applies, and a field may also go if its number is
  reserved.
- Every later release opens what is `stored`, so such a fact never goes.
"""
import re
from pathlib import Path
from typing import Iterable

BETWEEN_RELEASES = ("module", "reserved", "rpc", "symbol", "wire")
# For these, the manual refers to the header, to help() and to the Javadoc.
LIBRARIES = ("c", "java", "python")
# In a fact of each kind, the groups are the names of its subject, with the outermost one first.
SUBJECTS = {
    "argument": r"(.*) \d",
    "c": r"function .*?(\w+)\(|constant (\w+)|member (\w+)",
    "command": r"(.*)",
    "default": r"(.*?) = ",
    "field": r"(\S+)",
    "flag": r"(.*? --\S+)",
    "java": r"whale\.([\w$]+)(?::.*?(\w+)(?:\(| =|$))?",
    "json": r"(.*?): (\S*)",
    "metric": r"\w+ (\w+?)(?:_bucket)?\b(?: label (\w+))?",
    "module": r"(\w+)",
    "python": r"whale\.(?:aio\.)?(\S+)(?: (\w+) = )?",
    "reserved": r"(\w+)",
    "route": r"\w+ (\S+)",
    "rpc": r"([\w.]+)",
    "stored": r"(\S+)",
    "symbol": r"([\w.]+)",
    "wire": r"(\w+)",
}
NAME = re.compile(r"--[\w-]+|\w+(?:-\w+)*")
ROUTE = re.compile(r"/(?:\w+(?:\.\w+)?)?")


def subject(fact: str) -> tuple[str, ...]:
    """Returns the names of what a fact is about, such as ("whale", "load", "--in-flight")."""
    kind, rest = fact.split(" ", 1)
    match = re.match(SUBJECTS[kind], rest)
    assert match, fact
    names = " ".join(filter(None, match.groups()))
    return (names,) if kind == "route" else tuple(NAME.findall(names))


def names_in_code(markdown: str) -> set[str]:
    """Prose does not count, since many names, such as `key`, are also ordinary words."""
    code = " ".join(re.findall(r"(?s:```.*?```)|`[^`]+`|^ {4}.*|^#+ whale .*", markdown, re.M))
    return {*NAME.findall(code), *ROUTE.findall(code)}


def shown_by_manual(source: Path) -> set[str]:
    pages = [source / "README.md", *source.glob("docs/*.md")]
    return {name for page in pages for name in names_in_code(page.read_text())}


def named_as_breaking(changelog: str, last_release: str) -> set[str]:
    coming = changelog[:changelog.index(f"\n## {last_release}\n")]
    notes = "".join(re.findall(r"^### Breaking changes\n(.*?)(?=^##|\Z)", coming, re.M | re.S))
    # The last column of a table says what to use instead, and that must stay.
    return names_in_code(re.sub(r"^(\|.*\|)[^|\n]*\|$", r"\1", notes, flags=re.M))


def promised(facts: Iterable[str], shown: set[str], released: set[str]) -> set[str]:
    """A page often shows a field or a key without the name of its message or command.

    What the last release promised stays promised, even if no page shows it any longer.
    """
    subjects = {(fact.split()[0], subject(fact)) for fact in released}
    return {fact for fact in facts
            if fact.split()[0] in ("stored", *BETWEEN_RELEASES, *LIBRARIES)
            or (fact.split()[0], subject(fact)) in subjects
            or shown.issuperset(subject(fact)[1:] or subject(fact))}


def broken(released: set[str], facts: set[str], named: set[str]) -> list[str]:
    """Returns the released facts that are not among `facts`, although they must be."""
    subjects = {subject(fact) for fact in facts}
    present = {names[:length] for names in subjects for length in range(1, len(names) + 1)}

    def may_go(fact: str) -> bool:
        kind, *words = fact.split()
        names = subject(fact)
        if kind == "stored":
            return False
        if kind in ("reserved", "wire"):
            return names not in present or f"reserved {words[0]} {words[1]}" in facts
        # If a whole command or class has gone, its name stands for all its parts.
        return names[-1] in named or any(names[length - 1] in named
                                         for length in range(1, len(names))
                                         if names[:length] not in present)

    return sorted(fact for fact in released - facts if not may_go(fact))
