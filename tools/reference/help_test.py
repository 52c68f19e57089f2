#!/usr/bin/env python3
"""The help of every command fits 100 columns and groups its flags.

    help_test.py WHALE
"""

import re
import sys
import unittest

sys.dont_write_bytecode = True
from help_pages import read_all  # noqa: E402

PAGES = {" ".join(page.words): page for page in read_all(sys.argv.pop(1))}


class HelpTest(unittest.TestCase):
    def test_nested_commands_are_found(self):
        self.assertLessEqual({"", "dev", "admin", "admin drain"}, set(PAGES))

    def test_commands_are_grouped_and_defaults_named(self):
        self.assertRegex(PAGES[""].text, r"Commands for keys:\n  put ")
        self.assertRegex(PAGES["dev"].text, r"--port N +port .* \(default: 7400\)")

    def test_no_flag_has_two_defaults(self):
        twice = [f"{name} {flag}" for name, page in PAGES.items()
                 for rows in page.sections.values() for flag, description in rows
                 if "=" in flag and re.search("default:|by default", description, re.IGNORECASE)]
        self.assertEqual(twice, [], "use Options::DescribeDefault")

    def test_only_the_common_footer_lists_all_exit_codes(self):
        self.assertEqual([name for name, page in PAGES.items()
                          if len(re.findall(r"(?i)exit\scode[^.]*\s0\b", page.footer)) != 1], [])

    def test_lines_fit(self):
        long = [f"{name}: {line}" for name, page in PAGES.items()
                for line in page.text.splitlines() if len(line) > 100]
        self.assertEqual(long, [])

    def test_no_section_is_longer_than_a_screen(self):
        long = [f"{name}: {title}" for name, page in PAGES.items()
                for title, rows in page.sections.items()
                if title != "Subcommands" and len(rows) > 24]
        self.assertEqual(long, [], "split it with Options::Section")

    def test_every_flag_is_parsed_with_a_description(self):
        for name, page in PAGES.items():
            described = {flag.split()[0] for rows in page.sections.values()
                         for flag, description in rows if description}
            flags = re.findall(r"^  (--[a-z0-9-]+)", page.text, re.MULTILINE)
            self.assertLessEqual(set(flags), described, name)


if __name__ == "__main__":
    unittest.main()
