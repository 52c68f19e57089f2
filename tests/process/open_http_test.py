#!/usr/bin/python3 -B
"""Where the set-up's HTTP ports listen, and what prometheus.yml says about them.

setup_test.sh connects to them. Needs root; exits with 77 otherwise.
"""
import re
import shutil
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.access import (  # noqa: E402
    FIRST_DAY,
    FirstDayTest,
    contents,
    edit,
    install,
    main,
    make,
    settings,
    text,
)

CLOSED, OPEN = ["127.0.0.1"] * 3, ["0.0.0.0"] * 3
TARGETS = {f"host{n}:{port}" for n in "123" for port in (7408, 7409, 7410)}


def addresses(directory="etc"):
    tables = settings(directory)
    return [tables["coordinator"]["http-host"], tables["serve"]["http-host"],
            tables["redis"]["metrics-host"]]


def targets(directory="access"):
    file = Path(directory, "prometheus.yml")
    return set(re.findall(r"- (\w+:\d+)", text(file))) if file.exists() else None


class HttpTest(FirstDayTest):
    def check(self, change, expected):
        self.assertEqual(make(f"{change} access") + install(), "")
        self.assertEqual([addresses(), addresses("access/host3")], [expected] * 2)
        self.assertEqual(targets(), TARGETS if expected == OPEN else None)

    def test_only_the_two_flags_move_the_ports(self):
        for change, expected in (("--update", CLOSED), ("--open-http", OPEN), ("--update", OPEN),
                                 ("--open-http", OPEN), ("--close-http", CLOSED),
                                 ("--update --open-http", OPEN)):
            self.check(change, expected)
        self.assertIn("either", make("--open-http --close-http access", code=2))
        self.assertIn("does not exist", make("--open-http absent", code=2))

    def test_new_set_up_can_be_open_and_added_hosts_follow(self):
        make("--open-http " + FIRST_DAY.replace("access", "new"))
        make("--add-gateway gate --tokens-from new/host1 new")
        self.assertEqual(addresses("new/host2"), OPEN)
        self.assertEqual(targets("new"), TARGETS | {"gate:7408"})

    def test_open_set_up_of_an_earlier_release_stays_open(self):
        for file in contents(".", "whale.toml"):
            edit(file, '-host = "127.0.0.1"', '-host = "0.0.0.0"')
        self.check("--update", OPEN)
        make("--take-over --tokens-from etc new")
        self.assertEqual((addresses("new/host2"), targets("new")), (OPEN, TARGETS))
        self.check("--close-http", CLOSED)

    def test_old_copy_learns_that_the_ports_were_opened(self):
        shutil.copytree("access", "old")
        self.check("--open-http", OPEN)
        Path("etc/whale.toml.changes").unlink()
        make("--tokens-from etc old")
        self.assertEqual((addresses("old/host2"), targets("old")), (OPEN, TARGETS))

    def test_address_of_one_host_stays_there_and_reaches_no_other(self):
        edit("etc/whale.toml", "metrics-host.*", 'metrics-host = "10.0.0.1"')
        make("--open-http access")
        self.assertIn("metrics-host was edited", install())
        self.assertEqual(addresses(), [*OPEN[:2], "10.0.0.1"])
        self.assertIn("leaves out host1:7408 host2:7408 host3:7408,",
                      make("--take-over --tokens-from etc new"))
        self.assertEqual(addresses("new/host2"), [*OPEN[:2], "127.0.0.1"])
        self.assertEqual(targets("new"), {target for target in TARGETS if "7408" not in target})


if __name__ == "__main__":
    main()
