#!/usr/bin/env python3
"""Each heading or section that a comment, a model or a message cites exists.

A citation has one of these forms, and may span lines:

    node/README.md, section 14            that page has the section
    protocol, sections 4 and 5         one of the protocol's four pages has each section
    section 8, "Short logs"            the same, and the heading is within that section
    replica/README.md, "History"       that page has the heading
    "Copy a namespace" in kubernetes.md
    (replica/README.md)                that README exists

The bold words that begin a paragraph count as a heading.
"""

import re
import tempfile
import unittest
from pathlib import Path

from links_test import ROOT, SOURCES, files, prose

PROTOCOL = ("docs/internals/protocol.md", "docs/internals/reconfiguration.md",
            "replica/README.md", "node/README.md")
PAGE = r"(?P<page>[\w/]+\.md)"
TITLE = r'"[A-Z][^"]*"'
TITLES = rf"(?P<titles>{TITLE}(?:(?:,| and) {TITLE})*)"
NUMBERS = r"(?P<numbers>\d+(?:(?:,| and| to) \d+)*)\b(?!\.\d)"
FORMS = [re.compile(form) for form in (
    rf"(?:{PAGE}, )?(?<!RFC \d{{4}}, )\b[Ss]ections? {NUMBERS}(?:, {TITLES})?",
    rf"{PAGE}, (?:section )?{TITLES}",
    rf"{TITLES} (?:in|of) {PAGE}",
    rf"\bprotocol, (?:section )?{TITLES}",
    # links_test.py checks the other pages that are named without a heading.
    r"(?<![\w/.$}-])(?P<page>(?:\w+/)+README\.md)")]


def running_text(file):
    """Joins the lines of comments, and the parts of string literals."""
    text = file.read_text(encoding="utf-8", errors="replace")
    if file.suffix in (".h", ".cc"):
        text = re.sub(r'"\n\s*"', "", text)
    text = re.sub(r"\n\s*(?://|#|\*(?!\*))?", " ", text)
    return " ".join(text.replace('\\"', '"').split())


def headings(text):
    found = re.findall(r"^#+ (?:\d+\. )?(.*)", text, re.MULTILINE)
    found += re.findall(r"^\*\*(.+?)[.:]?\*\*", text, re.MULTILINE)
    return {heading.replace("`", "") for heading in found}


def sections(text):
    parts = re.split(r"^(?=## )", text, flags=re.MULTILINE)
    return {number[1]: part for part in parts if (number := re.match(r"## (\d+)\. ", part))}


def cited_texts(root, file, page):
    """A name without a directory may fit several pages. Without a name, the protocol is meant."""
    if page is None:
        return ["\n".join(prose(root / path) for path in PROTOCOL)]
    places = file.parent, root, root / "docs", root / "docs/internals"
    return [prose(place / page) for place in places if (place / page).is_file()]


def has_cited(text, numbers, titles):
    if numbers:
        numbered = sections(text)
        if not set(numbers) <= numbered.keys():
            return False
        text = "\n".join(numbered[number] for number in numbers)
    return set(titles) <= headings(text)


def citations(root):
    """Yields each citation, and whether it is right."""
    for file in files(root):
        if file.suffix not in (*SOURCES, ".md", ".tpl", ".js", ".java") \
                or file.name in ("citations_test.py", "links_test.py"):
            continue
        text = running_text(file)
        if not re.search(r"\.md|[Ss]ection|protocol, ", text):
            continue
        for match in (match for form in FORMS for match in form.finditer(text)):
            parts = match.groupdict()
            numbers = re.findall(r"\d+", parts.get("numbers") or "")
            titles = re.findall(r'"([^"]*)"', parts.get("titles") or "")
            yield (f"{file.relative_to(root)}: {match[0]}",
                   any(has_cited(cited, numbers, titles)
                       for cited in cited_texts(root, file, parts.get("page"))))


class CitationsTest(unittest.TestCase):
    maxDiff = None

    def test_repository(self):
        found = sorted(citations(ROOT))
        self.assertGreater(len(found), 200, "the forms no longer match the comments")
        self.assertEqual([citation for citation, is_right in found if not is_right], [])

    def judge(self, comment):
        with tempfile.TemporaryDirectory() as directory:
            root = Path(directory)
            texts = ("## 4. Commit\n\n**Cells.** A cell.\n", "## 8. Change\n\n### Short logs\n",
                     "## 10. Cleaning\n", "## Tickets\n")
            for path, text in zip(PROTOCOL, texts):
                (root / path).parent.mkdir(parents=True, exist_ok=True)
                (root / path).write_text(text)
            (root / "a.cc").write_text(comment)
            return [is_right for _, is_right in citations(root)]

    def test_right_citations_pass(self):
        for comment in ('// (protocol.md, section 4, "Cells")',
                        '// (protocol, section\n// 8, "Short\n// logs")',
                        "/* (protocol,\n   sections 4 and 8) */",
                        '// (node/README.md, "Tickets")',
                        '// (protocol, "Commit")',
                        "// (protocol, section 10)",
                        "// (replica/README.md)",
                        '"follow \\"Short "\n  "logs\\" in reconfiguration.md"'):
            self.assertEqual(set(self.judge(comment)), {True}, comment)

    def test_each_kind_of_mistake_is_found(self):
        for comment in ("// (docs/internals/protocol.md,\n// section 8)",
                        "// (protocol, sections 4 and 9)",
                        '// (protocol, section 4, "Short logs")',
                        '// (protocol, section "Batches")',
                        '// (protocol.md, "Cells" and "Tickets")',
                        '// (gone.md, "Tickets")',
                        "// (gone/README.md)",
                        '"follow \\"Long "\n  "logs\\" in reconfiguration.md"'):
            self.assertEqual(self.judge(comment), [False], comment)

    def test_sections_of_standards_are_ignored(self):
        self.assertEqual(self.judge("// (RFC 8446, section 5.5), RFC 1035, section 4"), [])


if __name__ == "__main__":
    unittest.main()
