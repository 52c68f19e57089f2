#!/usr/bin/python3 -B
"""Only a table that was measured gets the release's stamp."""
import subprocess
import tempfile
import unittest
from pathlib import Path

from publish import find, is_current, publish, release
from published_tables import ROOT, TABLES, Table, as_printed

OLD = "before\n<!-- t -->\nold\n<!-- /t -->\n\nMeasured with Whale 0.1.0.\n\nafter\n"


class PublishTest(unittest.TestCase):
    def setUp(self):
        self.page = Path(self.enterContext(tempfile.TemporaryDirectory())) / "a page.md"
        self.page.write_text(OLD)

    def test_table_and_stamp_are_replaced(self):
        table = Table(str(self.page), ["echo new"], as_printed)
        self.assertFalse(is_current("t", table))
        publish("t", table, {})
        self.assertTrue(is_current("t", table))
        self.assertRegex(release(), r"^\d+\.\d+\.\d+$")
        self.assertEqual(self.page.read_text(),
                         OLD.replace("old", "new").replace("0.1.0", release()))

    def test_failure_keeps_both(self):
        with self.assertRaises(subprocess.CalledProcessError):
            publish("t", Table(str(self.page), ["sed -i s/old/half/ PAGE", "false"]),
                    {"PAGE": str(self.page)})
        with self.assertRaisesRegex(ValueError, "no figures"):
            publish("t", Table(str(self.page), ["true"], as_printed), {})
        self.assertEqual(self.page.read_text(), OLD)

    def test_each_table_has_its_markers_and_programs(self):
        for name, table in TABLES.items():
            find((ROOT / table.page).read_text(), name)
            for command in table.commands:
                self.assertTrue((ROOT / command.split()[0]).exists(), command)


if __name__ == "__main__":
    unittest.main()
