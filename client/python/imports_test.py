#!/usr/bin/python3 -B
"""The modules of the package do not import each other in a circle.

An import also counts if it is in a function or under TYPE_CHECKING.
"""
import ast
import graphlib
import unittest
from collections.abc import Iterator
from pathlib import Path

PACKAGE = Path(__file__).resolve().parent / "whale"


def imported_names(source: str) -> Iterator[str]:
    """Yields the full name of each imported module or member, such as whale._lock.Lock."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            parents = filter(None, [PACKAGE.name if node.level else None, node.module])
            parent = ".".join(parents)
            yield from (f"{parent}.{alias.name}" for alias in node.names)


def find_circle(sources: dict[str, str]) -> list[str]:
    """Takes the source of each module. Returns modules of which each imports the next one,
    and the last is the first, or [] if there is no circle."""
    graph: graphlib.TopologicalSorter[str] = graphlib.TopologicalSorter()
    for module, source in sorted(sources.items()):
        for name in imported_names(source):
            package, member, *_ = *name.split("."), "__init__"
            if package == PACKAGE.name:
                graph.add(member if member in sources else "__init__", module)
    try:
        graph.prepare()
    except graphlib.CycleError as error:
        return list(error.args[1])
    return []


class ImportsTest(unittest.TestCase):
    def test_package_has_no_circle(self) -> None:
        sources = {path.stem: path.read_text() for path in PACKAGE.rglob("*.py")}
        self.assertIn("_client", sources)
        circle = find_circle(sources)
        self.assertFalse(circle, "each of these modules imports the next one; "
                                 "move what they share into a module that imports none of them")

    def test_each_form_of_import_is_found(self) -> None:
        upper = {"__init__": "from .a import A", "a": "from .b import B"}
        for source in ("from . import a", "from .a import A", "import whale.a as a",
                       "from whale import a", "from whale.a import A",
                       "import whale", "from . import A",
                       "def f():\n  from . import a", "if TYPE_CHECKING:\n  from . import a"):
            with self.subTest(source):
                self.assertLessEqual({"a", "b"}, set(find_circle({**upper, "b": source})))
        self.assertEqual(find_circle({**upper, "b": "import a\nfrom other import a"}), [])


if __name__ == "__main__":
    unittest.main()
