#!/usr/bin/python3 -B
"""plant_bugs.py on a small tree: the copy that it writes, and each of its complaints."""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SOURCE = """\
int Least(int a, int b) {
  // Not: return a;
  if (a < b &&  // the usual case
      a != 0) {
    return a;
  }
  return b;
}
"""
NAME = "# the first always wins\nfirst-wins: seeds 1\n"
EDIT = """\
  core/least.cc
    if ({+Planted("first-wins") ||  // a comment
        (+}a < b && a != 0{+)+}) {
"""


class PlantBugsTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.copy = self.root / "build/sources"
        self.write("core/CMakeLists.txt", "")
        self.write("core/least.cc", SOURCE)
        self.write("core/least.h", "int Least(int a, int b);\n")
        self.write("sim/planted_bugs.txt", NAME + EDIT)
        self.script = shutil.copy(Path(__file__).with_name("plant_bugs.py"), self.root / "sim")

    def write(self, name, text):
        (self.root / name).parent.mkdir(exist_ok=True)
        (self.root / name).write_text(text)

    def plant(self, *arguments, code=0):
        result = subprocess.run([sys.executable, self.script, *arguments], cwd=self.root,
                                capture_output=True, text=True)
        self.assertEqual(result.returncode, code, result.stderr)
        return result

    def assert_complains(self, listing, complaint):
        self.write("sim/planted_bugs.txt", listing)
        for argument in ("--check", self.copy):
            self.assertIn(complaint, self.plant(argument, code=1).stderr)
        self.assertFalse(self.copy.exists())

    def test_copy_has_the_bug_and_the_same_line_numbers(self):
        self.assertCountEqual(self.plant(self.copy).stdout.split(";"),
                              ["core/least.cc", "core/least.h"])
        expected = (SOURCE.replace("(a < b", '( Planted("first-wins") || ( a < b')
                    .replace("a != 0", "a != 0 ) "))
        self.assertEqual((self.copy / "core/least.cc").read_text(),
                         '#include "common/planted_bug.h"\n#line 1 "core/least.cc"\n' + expected)
        self.assertEqual((self.copy / "core/least.h").read_text(), "int Least(int a, int b);\n")
        self.assertEqual((self.root / "core/least.cc").read_text(), SOURCE)

    def test_two_bugs_may_quote_the_same_code(self):
        self.write("sim/planted_bugs.txt", """\
early: seeds 1
  core/least.cc
    {+if (Planted("early")) return 0;+} return b;
larger: seeds 1
  core/least.cc
    return b {++ Planted("larger")+};
""")
        self.plant(self.copy)
        self.assertIn('if (Planted("early")) return 0; return b + Planted("larger") ;',
                      (self.copy / "core/least.cc").read_text())

    def test_only_changed_files_are_written_again(self):
        self.plant(self.copy)
        for file in self.copy.glob("core/*"):
            os.utime(file, (0, 0))
        self.write("core/least.h", "long Least(int a, int b);\n")
        self.plant(self.copy)
        self.assertEqual([file.name for file in self.copy.glob("core/*") if file.stat().st_mtime],
                         ["least.h"])

    def test_check_writes_nothing(self):
        before = sorted(self.root.rglob("*"))
        self.assertEqual(self.plant("--check").stdout, "")
        self.assertEqual(sorted(self.root.rglob("*")), before)

    def test_usage(self):
        self.assertIn("plant_bugs.py --check", self.plant(code=2).stderr)

    def test_switch_in_a_source(self):
        self.write("core/least.h", 'bool is_early = Planted("early");\n')
        self.assert_complains(NAME + EDIT, "core/least.h: only sim/planted_bugs.txt may ask")

    def test_quoted_code_has_changed(self):
        self.write("core/least.cc", SOURCE.replace("a < b", "a <= b"))
        self.assert_complains(NAME + EDIT, "sim/planted_bugs.txt:3: core/least.cc: "
                                           "the file contains this piece 0 times")

    def test_quoted_code_occurs_twice(self):
        self.write("core/least.cc", 2 * SOURCE)
        self.assert_complains(NAME + EDIT, "the file contains this piece 2 times")

    def test_file_has_moved(self):
        self.assert_complains(NAME + EDIT.replace("least.cc", "min.cc"),
                              "sim/planted_bugs.txt:3: core/min.cc: there is no such source file")

    def test_edit_adds_nothing(self):
        self.assert_complains(NAME + EDIT + "  core/least.cc\n    return b;\n",
                              "sim/planted_bugs.txt:6: core/least.cc: this edit adds nothing")

    def test_wrong_indentation(self):
        self.assert_complains(NAME + EDIT + "   return b;\n",
                              "check its indentation:\n   return b;")

    def test_name_without_an_edit(self):
        self.assert_complains(NAME, "first-wins needs both a line with its name and an edit")

    def test_edit_without_a_name(self):
        self.assert_complains(EDIT, "first-wins needs both a line with its name and an edit")


if __name__ == "__main__":
    unittest.main()
