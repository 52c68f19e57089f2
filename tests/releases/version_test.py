#!/usr/bin/python3
"""All that names this release agrees with <whale/version.h>.

  version_test.py BUILD [TEST...]
"""
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import ROOT, run  # noqa: E402

BUILD = Path(sys.argv.pop(1)).resolve()


def preprocess(text):
    return run("cc", "-E", "-P", "-I", ROOT / "client/include", "-",
               stdin=f"#include <whale/version.h>\n{text}\n".encode()).stdout.decode().split()


MAJOR, MINOR, PATCH = map(int, preprocess(
    "WHALE_VERSION_MAJOR WHALE_VERSION_MINOR WHALE_VERSION_PATCH"))
RELEASE = f"{MAJOR}.{MINOR}.{PATCH}"
# The rows of the manual's table, newest first.
RELEASES = re.findall(r"^\| (\d+\.\d+\.\d+) ", (ROOT / "docs/operations.md").read_text(), re.M)


class VersionTest(unittest.TestCase):
    def test_program_has_the_release_of_its_newest_cluster_version(self):
        self.assertIn(f"whale {RELEASE} (speaks versions {MINOR - 1} to {MINOR},",
                      run(BUILD / "tools/whale", "--version").stdout.decode())

    def test_packages_agree(self):
        chart = ROOT / "deploy/helm/whale/Chart.yaml"
        for path, line in ((chart, f"version: {RELEASE}"), (chart, f"appVersion: {RELEASE}"),
                           (ROOT / "client/python/pyproject.toml", f'version = "{RELEASE}"'),
                           (ROOT / "client/java/pom.xml", f"  <version>{RELEASE}</version>"),
                           (BUILD / "client/c/whale.pc", f"Version: {RELEASE}")):
            self.assertIn(line, path.read_text().splitlines(), path)

    def test_table_of_releases_begins_with_it(self):
        self.assertEqual(RELEASES[0], RELEASE)

    def test_maven_repository_has_each_release_with_a_jar(self):
        self.assertIn(f"set(maven_versions {' '.join(RELEASES[RELEASES.index('0.16.0')::-1])})",
                      (ROOT / "client/java/CMakeLists.txt").read_text().splitlines())

    def test_programs_can_ask_for_this_or_an_earlier_release(self):
        work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copy(BUILD / "client/whaleConfigVersion.cmake", work)
        (work / "whaleConfig.cmake").touch()
        for wanted, suits in (("0.1.0", True), (RELEASE, True), (f"{MAJOR}.{MINOR + 1}.0", False)):
            (work / "find.cmake").write_text(f'find_package(whale {wanted.removesuffix(".0")} '
                                             f'REQUIRED PATHS "{work}" NO_DEFAULT_PATH)')
            run("cmake", "-P", work / "find.cmake", code=0 if suits else 1)
            self.assertEqual(suits, bool(preprocess(
                f"#if WHALE_VERSION_AT_LEAST({wanted.replace('.', ',')})\nyes\n#endif")))


if __name__ == "__main__":
    unittest.main()
