"""Runs clang-tidy on translation units, and caches its findings by content."""
import dataclasses
import functools
import hashlib
import json
import os
import re
import shlex
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from . import exemptions, tree
from .findings import ROOT, Finding, LintError, run
from .units import PLUGIN, Unit, make_units, plugin_flags

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "whale-lint")
# The analyzer gives up on a function after so many steps. Its default is 225,000.
PRODUCT_ANALYSIS = "max-nodes=30000"
TEST_ANALYSIS = "mode=shallow,max-nodes=5000"
CLANG, CLANG_TIDY = "clang-22", "clang-tidy-22"
HUGE_PAGES = {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"}

DIAGNOSTIC = re.compile(r"^(\S+):(\d+):\d+: (error|warning|note): (.*?)"
                        r"(?: \[([\w.+-]+)[\w.,+-]*\])?$", re.MULTILINE)
COMPILE_ERROR = "clang-diagnostic-error"
PATH_SENSITIVE = re.compile(r"clang-analyzer-(?!deadcode|security)")
# A header declares names for other files.
UNUSED_NAME = ("misc-unused-using-decls", "misc-unused-alias-decls")


def prepare(build: Path | None) -> Path:
    """Makes the compile commands and the generated headers."""
    if build is None:
        # Ninja must not run twice in one directory, and build/release may be in use.
        build = ROOT / "build/lint"
        run(["cmake", "--preset", "release", "-B", build])
    build = build.resolve()
    _, targets = run(["ninja", "-C", build, "-t", "targets", "all"])
    run(["ninja", "-C", build,
         *re.findall(r"^([^/]\S*\.h): CUSTOM_COMMAND$", targets, re.MULTILINE)])
    return build


@functools.cache
def digest(path: str) -> str:
    return hashlib.sha256((ROOT / path).read_bytes()).hexdigest()


@functools.cache
def version() -> str:
    return run([CLANG_TIDY, "--version"])[1].partition("Host CPU")[0]


def build_plugin() -> Path:
    """Returns the compiled plugin, which is cached like the findings."""
    key = hashlib.sha256((version() + digest(PLUGIN)).encode()).hexdigest()
    plugin = CACHE / f"{key}.so"
    if not plugin.exists():
        CACHE.mkdir(parents=True, exist_ok=True)
        new = plugin.with_suffix(f".{os.getpid()}")
        run([CLANG, "--driver-mode=g++", "-shared", "-fPIC", *plugin_flags(), PLUGIN, "-o", new])
        os.replace(new, plugin)
    return plugin


def precompile(unit: Unit, directory: Path) -> Path:
    """Compiles the headers that tests share, with the flags of one of them."""
    header = directory / "tests.pch"
    run([CLANG, *unit.flags, "-w", "-fpch-instantiate-templates", "-xc++-header",
         "cmake/precompiled_tests.h", "-o", header])
    return header


def cache_entry(main: Path, flags: list[str], unit: Unit, build: Path) -> Path:
    """Names an entry by all that the result depends on, without its location."""
    # If this fails, clang-tidy does too, and says why.
    _, rule = run([CLANG, "-M", *flags, main], (0, 1))
    inputs = shlex.split(rule.replace("\\\n", ""))[2:] + [".clang-tidy", PLUGIN, __file__]
    key = json.dumps([version(), flags, unit.files, main.read_text(),
                      [(path, digest(path)) for path in inputs]])
    key = key.replace(str(build), "BUILD").replace(str(ROOT), "ROOT")
    return CACHE / hashlib.sha256(key.encode()).hexdigest()


def parse(output: str, main: Path, lines: list[tuple[str, str, int]]) -> list[Finding]:
    findings: list[Finding] = []
    for path, number, severity, message, check in DIAGNOSTIC.findall(output):
        if path == str(main):
            _, path, number = lines[min(int(number), len(lines)) - 1]
        elif (ROOT / path).is_relative_to(ROOT):
            path = os.path.relpath(ROOT / path, ROOT)
        if severity != "note":
            findings.append(Finding(path, int(number), check, message))
        elif findings:
            findings[-1] = dataclasses.replace(
                findings[-1],
                message=f"{findings[-1].message}\n    {path}:{number}: {message}")
    return findings


def analyze(unit: Unit, exempt: exemptions.Exemptions, build: Path,
            plugin: Path, precompiled: Path | None) -> list[Finding]:
    """Returns all that clang-tidy finds in a unit, in whichever file."""
    lines = unit.main_file(exempt)
    flags = unit.flags + sorted({f"-iquote{(ROOT / file).parent}" for file in unit.files})
    flags += ["-w", "-Xclang", "-analyzer-config", "-Xclang",
              TEST_ANALYSIS if unit.is_test else PRODUCT_ANALYSIS]
    is_c = tree.language(unit.files[0]) == "c"
    if is_c:
        # Headers stand before the source, whose own definition comes too late for them.
        flags.append("-D_GNU_SOURCE=")
    with tempfile.TemporaryDirectory(prefix="whale-lint.") as directory:
        main = Path(directory, "unit.c" if is_c else "unit.cc")
        main.write_text("".join(line + "\n" for line, _, _ in lines))
        entry = cache_entry(main, flags, unit, build)
        if entry.exists():
            return [Finding(*fields) for fields in json.loads(entry.read_text())]
        # The product goes without, so that a missing include shows.
        if unit.has_precompiled_gtest:
            flags += ["-include-pch", str(precompiled), "-Xclang", "-fno-validate-pch"]
        begun = time.monotonic()
        failed, output = run([CLANG_TIDY, "--quiet", "--config-file=.clang-tidy",
                              f"--load={plugin}", main, "--", *flags], (0, 1), HUGE_PAGES)
    findings = parse(output, main, lines)
    if failed and not findings:
        raise LintError(f"clang-tidy failed on {unit.files[0]}:\n{output}")
    print(f"{time.monotonic() - begun:5.0f} s  {unit.files[0]}"
          + (f" and {len(unit.files) - 1} more" if unit.files[1:] else ""), flush=True)
    if all(finding.check != COMPILE_ERROR for finding in findings):
        CACHE.mkdir(parents=True, exist_ok=True)
        with tempfile.NamedTemporaryFile("w", dir=CACHE, delete=False) as new:
            json.dump([dataclasses.astuple(finding) for finding in findings], new)
        os.replace(new.name, entry)
    return findings


def counts(finding: Finding, unit: Unit, files: set[str],
           exempt: exemptions.Exemptions) -> bool:
    """Returns true if a finding is in a file that is subject to its check."""
    if finding.check == COMPILE_ERROR:
        return True
    if finding.path not in files:
        return False
    if exempt.get(finding.path) == exemptions.ANALYZER:
        # New callers and tests must not demand changes in these files.
        return not PATH_SENSITIVE.match(finding.check) and not (
            unit.is_test and finding.path not in unit.files)
    return not (finding.check in UNUSED_NAME and tree.language(finding.path) == "header")


def lint(files: list[str], exempt: exemptions.Exemptions, build: Path | None,
         jobs: int) -> list[Finding]:
    files = [file for file in files if tree.language(file) in ("c", "c++", "header")]
    if not files:
        return []
    prepared = prepare(build)
    units = make_units(files, prepared)
    units.sort(key=lambda unit: -len(unit.files))  # the longest begin first
    linted = set(files)
    plugin = build_plugin()
    test = next((unit for unit in units if unit.has_precompiled_gtest), None)
    with (tempfile.TemporaryDirectory(prefix="whale-lint.") as directory,
          ThreadPoolExecutor(jobs) as pool):
        precompiled = precompile(test, Path(directory)) if test else None
        results = pool.map(lambda unit: analyze(unit, exempt, prepared, plugin, precompiled),
                           units)
        return [finding for unit, findings in zip(units, results)
                for finding in findings if counts(finding, unit, linted, exempt)]
