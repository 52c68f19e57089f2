"""Runs make_access.sh and install_access.sh without a cluster. Needs root."""
import re
import shutil
import sys
import tempfile
import tomllib
import unittest
from contextlib import chdir
from pathlib import Path
from typing import Any

from support.processes import run

DEPLOY = Path(__file__).resolve().parents[2] / "deploy"
FIRST_DAY = "--hosts --pool-bytes 1GiB --workers 2 access host1 host2 host3"
# The installer sees only the users and the etcd of the test.
AS_HOST = ("unshare", "--mount", "sh", "-ec",
           'mount --bind passwd /etc/passwd; mount --bind group /etc/group; '
           'mount --bind default /etc/default; PATH=$PWD/bin:$PATH; exec "$@"', "-")


def make(arguments: str, code: int = 0) -> str:
    return run(DEPLOY / "make_access.sh", *arguments.split(), code=code).stderr.decode()


def install(source: str = "access/host1", to: str = "etc", code: int = 0) -> str:
    return run(*AS_HOST, DEPLOY / "install_access.sh", *source.split(), to,
               code=code).stderr.decode()


def text(file: str) -> str:
    return Path(file).read_text().strip()


def edit(file: object, pattern: str, replacement: str) -> None:
    changed, count = re.subn(pattern, replacement, text(str(file)) + "\n")
    assert count, f"{file} has no {pattern}"
    Path(str(file)).write_text(changed.strip())  # as some editors, without a last newline


def roles(directory: str = "etc") -> dict[str, str]:
    lines = (line.partition("#")[0].split() for line in text(f"{directory}/tokens").splitlines())
    return {token: role for role, token in filter(None, lines)}


def settings(directory: str) -> dict[str, Any]:
    return tomllib.loads(text(f"{directory}/whale.toml"))


def contents(directory: str, pattern: str = "*") -> dict[Path, object]:
    return {file: file.is_dir() or file.read_bytes() for file in Path(directory).rglob(pattern)}


def verify(ca: str, holder: str, *flags: object) -> None:
    run("openssl", "verify", *flags, "-trusted", f"{ca}/ca.pem", f"{holder}/cert.pem")


class FirstDayTest(unittest.TestCase):
    """Each test has a new `access`, whose host1 is installed in `etc`."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.enterClassContext(chdir(cls.enterClassContext(tempfile.TemporaryDirectory())))
        Path("passwd").write_text("root:x:0:0::/:/bin/sh\nwhale:x:999:999::/:/bin/false\n")
        Path("group").write_text("root:x:0:\nwhale:x:999:\n")
        Path("default").mkdir()
        Path("bin").mkdir()
        Path("bin/systemctl").write_text('#!/bin/sh\necho "$*" >>systemctl.log\n')
        Path("bin/systemctl").chmod(0o755)
        make(FIRST_DAY)
        install()
        shutil.copy("access/host1/whale.toml", "etc")

    def setUp(self) -> None:
        copy = self.enterContext(tempfile.TemporaryDirectory())
        run("cp", "-a", ".", copy)
        self.enterContext(chdir(copy))


def main() -> None:
    if run("unshare", "--mount", "true", code=None).returncode != 0:
        print("skipped: needs root, to make a mount namespace")
        sys.exit(77)
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
