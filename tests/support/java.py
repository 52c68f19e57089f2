"""The Java client of a build, and the YCSB in $YCSB_HOME."""
import os
import re
import shutil
from pathlib import Path

from support.cluster import ROOT
from support.processes import Failure, run

ADD_BINDING = ROOT / "client/java/ycsb/add_binding.sh"
# These halve the CPU time of a short run.
SHORT_RUN = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData")


def jar_of(whale: str) -> Path:
    jar = Path(whale).resolve().parents[1] / "client/java/whale.jar"
    if not jar.is_file():
        raise Failure(f"{jar} is missing; run deploy/install_packages.sh --tests, and build again")
    return jar


def javac(classes: Path, *arguments: object) -> None:
    """All warnings are errors, except that later JDKs call Java 8 obsolete."""
    run("javac", *(f"-J{flag}" for flag in SHORT_RUN), "-Werror", "-Xlint:all,-options",
        "-Xdoclint:all,-missing", "-d", classes, *arguments)


def ycsb_with_binding(home: Path, jar: Path) -> Path:
    """Makes `home` a copy of the installed YCSB, which stays as it is, and adds our binding."""
    installed = Path(os.environ.get("YCSB_HOME", "")).resolve()
    if not os.environ.get("YCSB_HOME") or not list(installed.glob("lib/core-*.jar")):
        raise Failure("set YCSB_HOME to an unpacked release of YCSB, with lib/core-VERSION.jar")
    shutil.copytree(installed / "bin", home / "bin")
    for name in "lib", "workloads", "redis-binding":
        (home / name).symlink_to(installed / name)
    run(ADD_BINDING, "--jar", jar, home)
    return home


def successes(summary: str) -> dict[str, int]:
    """Returns the count of each operation. YCSB's exit code is 0 whatever has failed."""
    results = re.findall(r"^\[(\S+)\], Return=(\w+), (\d+)$", summary, re.MULTILINE)
    if not results or any(status != "OK" for _, status, _ in results):
        raise Failure(f"YCSB's operations have failed: {results or summary[-2000:]}")
    return {operation: int(count) for operation, _, count in results}
