#!/usr/bin/python3 -B
"""push_access.sh with stand-ins for ssh and the hosts' programs. tests/life/ has real ones."""
import os
import sys
import tempfile
import unittest
from contextlib import chdir
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.access import DEPLOY  # noqa: E402
from support.processes import run  # noqa: E402

SSH = 'AS=${3%@*} HOST=${3#*@} exec sh -c "$(echo "$4" | sed "s|/usr/share/whale|$TOP|")"'
PROGRAM = 'call="$HOST ${0##*/} $1"; echo "$call" >>"$TOP/calls"; [ "$call" != "$FAILS" ]'
SUDO = '[ "$AS $1" = "debian -n" ] && shift && AS=root exec "$@"'
HOSTS = {"host1": "coordinator", "host2": "coordinator", "gateway": "redis"}
INSTALLS = [f"{host} install_access.sh {host}" for host in HOSTS]


class PushTest(unittest.TestCase):
    def setUp(self) -> None:
        self.enterContext(chdir(self.enterContext(tempfile.TemporaryDirectory())))
        for name in "ssh", "sudo", "install_access.sh", "systemctl", "whale":
            script = {"ssh": SSH, "sudo": SUDO}.get(name, f"[ $AS = root ] || exit; {PROGRAM}")
            Path(name).write_text(f"#!/bin/sh\n{script}\n")
            Path(name).chmod(0o755)
        for host, table in HOSTS.items():
            Path("access", host).mkdir(parents=True)
            Path("access", host, "whale.toml").write_text(f"[{table}]\n")

    def push(self, arguments: str, error: str = "", fails: str = "", user: str = "") -> list[str]:
        """Returns what the hosts have run."""
        top = Path.cwd()
        Path("calls").write_text("")
        done = run("env", f"PATH={top}:{os.environ['PATH']}", f"TOP={top}", f"TMPDIR={top}",
                   f"FAILS={fails}", f"WHALE_SSH_USER={user}", DEPLOY / "push_access.sh",
                   *arguments.split(), code=2 if error else 0)
        self.assertIn(error, done.stderr.decode())
        self.assertEqual(list(top.glob("tmp.*")), [], "secrets stay on a host")
        return Path("calls").read_text().splitlines()

    def test_missed_host_fails_the_run_but_holds_up_no_other(self) -> None:
        self.assertEqual(self.push("access"), INSTALLS)
        self.assertEqual(self.push("--restart all access", "on host1.", INSTALLS[0]), INSTALLS)
        Path("access/hosts.unknown").write_text("host4\n")
        self.assertEqual(self.push("access", "not installed on host4."), INSTALLS)
        self.assertEqual(self.push("--add-ca access host2"), ["host2 install_access.sh --add-ca"])
        self.assertEqual(self.push("access host1 host4", "has no host host4"), [])

    def test_failed_wait_saves_the_later_hosts(self) -> None:
        self.assertEqual(
            self.push("--restart all access", "No further host", "host2 whale status"),
            [*INSTALLS, "host1 whale status", "host1 systemctl try-restart", "host1 whale status",
             "host2 systemctl try-restart", "host2 whale status"])

    def test_user_with_sudo_does_what_root_does(self) -> None:
        self.assertEqual(self.push("--restart all access", user="debian"),
                         self.push("--restart all access"))
        self.assertEqual(self.push("access", "not installed on host1", user="guest"), [])
        self.assertEqual(self.push("--user debian access", user="guest"), INSTALLS)
        self.assertEqual(self.push("--user --join access", "name of a user"), [])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
