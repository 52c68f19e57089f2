#!/usr/bin/env python3
"""Every link, heading and path that the documents name exists."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# Besides the pages, these files may name a page.
SOURCES = (".h", ".cc", ".c",
           ".sh", ".py", ".txt", ".cmake", ".toml", ".yaml", ".pml", ".proto")


def files(root):
    for directory, below, names in os.walk(root):
        below[:] = [name for name in below if name != "node_modules"
                    and not name.startswith((".", "build"))]
        yield from (Path(directory, name) for name in names)


def prose(page):
    return re.sub(r"^```.*?^```", "", page.read_text(encoding="utf-8"),
                  flags=re.MULTILINE | re.DOTALL)


def anchors(page):
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
            for heading in re.findall(r"^#+ (.*)", prose(page), re.MULTILINE)}


def broken_links(page):
    for link in re.findall(r"\]\(([^)\s:]+)\)", prose(page)):
        path, _, anchor = link.partition("#")
        target = page.parent / path if path else page
        if not target.exists() or anchor and anchor not in anchors(target):
            yield link


def exists(root, path):
    """`path` may have * and {a,b}, as in a shell."""
    braces = re.search(r"\{(.*?)\}", path)
    if braces:
        return all(exists(root, path.replace(braces[0], choice, 1))
                   for choice in braces[1].split(","))
    return any(root.glob(path.rstrip("/")))


def broken_paths(root, page):
    """Paths from the root, in code spans, with a suffix or a final slash."""
    pattern = r"`(([a-z_]+)/(?:[\w/*{},.-]*(?:\.[a-z]+|/))?)[` ]"
    for path, top in re.findall(pattern, prose(page)):
        if top != "build" and (root / top).is_dir() \
                and not exists(root, path) and not exists(page.parent, path):
            yield path


def broken_pages(root, file):
    text = file.read_text(encoding="utf-8", errors="replace")
    for path in re.findall(r"(?:(?<![\w/])|(?<=\\n))docs/[\w/]+\.md", text):
        if not (root / path).exists():
            yield path


def problems(root):
    found = set()
    for file in files(root):
        broken = []
        if file.suffix == ".md":
            broken += [*broken_links(file), *broken_paths(root, file)]
        if file.suffix in (".md", *SOURCES) and file.name != "links_test.py":
            broken += broken_pages(root, file)
        found |= {f"{file.relative_to(root)}: {what}" for what in broken}
    return sorted(found)


class LinksTest(unittest.TestCase):
    maxDiff = None

    def test_repository(self):
        self.assertEqual(problems(ROOT), [])

    def test_installed_manual_has_all_pages_and_no_broken_link(self):
        with tempfile.TemporaryDirectory() as prefix:
            manual = Path(prefix, "share/doc/whale")
            # deploy/CMakeLists.txt installs these beside the pages.
            shutil.copytree(ROOT / "docs", manual, ignore=shutil.ignore_patterns("*.md"))
            shutil.copytree(ROOT / "deploy/example", manual / "example")
            shutil.copy(ROOT / "LICENSE", manual)
            subprocess.run(["cmake", f"-Dsource={ROOT}", f"-Dstaged={prefix}/staged",
                            f"-DCMAKE_INSTALL_PREFIX={prefix}", "-P",
                            ROOT / "deploy/install_manual.cmake"],
                           check=True, stdout=subprocess.DEVNULL)
            installed = {page.read_text().partition("\n")[0] for page in manual.rglob("*.md")}
            for page in ROOT / "README.md", *(ROOT / "docs").rglob("*.md"):
                self.assertIn(page.read_text().partition("\n")[0], installed, page)
            self.assertEqual([f"{page.relative_to(manual)}: {link}" for page in manual.rglob("*.md")
                              for link in broken_links(page)], [])

    def test_pages_that_released_programs_print_stay(self):
        for name in ("backups", "deploy", "durability", "guarantees", "hardware", "kubernetes",
                     "operations", "recovery", "redis", "security", "troubleshooting", "volumes",
                     "ycsb"):
            self.assertTrue((ROOT / f"docs/{name}.md").exists(), name)

    def test_headings_that_released_programs_name_stay(self):
        for name, heading in (("kubernetes", "# Copy a namespace"), ("redis", "# Caches"),
                              ("operations", "# Replace a lost host"), ("ycsb", "# The Java YCSB"),
                              ("security", "Your own CA"), ("security", "# Replace the CA"),
                              ("recovery", "# Replace a lost host"),
                              ("recovery", "# An empty cluster has formed"),
                              ("recovery", "--new-etcd"), ("backups", "# Breaks"),
                              ("backups", "# Restore after a disaster")):
            self.assertIn(heading, prose(ROOT / f"docs/{name}.md"), name)

    def test_each_kind_of_mistake_is_found(self):
        with tempfile.TemporaryDirectory() as directory:
            root = Path(directory)
            (root / "docs").mkdir()
            (root / "docs/a.md").write_text("# The `a` page\n")
            (root / "run.sh").write_text("# docs/a.md, docs/moved.md\n")
            (root / "README.md").write_text(
                "[a](docs/a.md#the-a-page) `docs/*.md` [b](b.md)\n"
                "[c](docs/a.md#c) `docs/{a,d}.md` `docs/e.sh --flag`\n")
            self.assertEqual(problems(root), [
                "README.md: b.md", "README.md: docs/a.md#c",
                "README.md: docs/e.sh", "README.md: docs/{a,d}.md",
                "run.sh: docs/moved.md"])


if __name__ == "__main__":
    unittest.main()
