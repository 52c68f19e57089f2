#!/usr/bin/python3 -B
"""The access scripts with an old or a lost directory. Needs root; exits with 77 otherwise."""
import shutil
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.access import (  # noqa: E402
    FirstDayTest,
    contents,
    edit,
    install,
    main,
    make,
    roles,
    settings,
    text,
    verify,
)
from support.processes import run, wait_for  # noqa: E402


def next_second() -> None:
    """Certificates have no finer time."""
    began = int(time.time())
    wait_for("the clock", lambda: time.time() > began + 1.05)


class OldAccessTest(FirstDayTest):
    def test_old_copy_revokes_by_name_and_passes_revocations_on(self) -> None:
        expected = roles()
        make("--add-application shop access")
        install("access/host2", "stale")
        shutil.copytree("access", "old")
        del expected[text("access/application/token")]
        for change in "revoke application", "revoke shop", "add shop", "add blog":
            make("--{}-application {} access".format(*change.split()))
        install()
        make("--revoke-application shop old")
        self.assertIn("is an old copy", install("old/host1"))
        self.assertEqual(roles(), expected | {text("access/blog/token"): "read-write"})
        self.assertIn("--tokens-from", make("--revoke-application blog old", code=2))
        self.assertIn("another copy", make("--add-application blog --tokens-from etc old", code=2))
        make("--revoke-application blog --tokens-from etc old")
        make("--tokens-from stale old")  # as from a backup that precedes all revocations
        for host in "etc", "stale", "new":
            self.assertNotIn("old copy", install("old/host1", host))
            self.assertEqual(roles(host), expected)

    def test_source_without_a_revocation_that_no_journal_has_is_refused(self) -> None:
        install("access/host2", "stale")
        shutil.copytree("access", "old")
        make("--revoke-application application access")
        install()
        Path("etc/tokens.changes").unlink()  # 0.16.0 kept none
        make("--tokens-from etc old")
        self.assertIn("has missed changes", make("--tokens-from stale old", code=2))
        make("--tokens-from old/host1 old")
        self.assertEqual(roles("old/host2"), roles())

    def test_addition_that_arrives_after_its_revocation_and_blank_line_do_nothing(self) -> None:
        expected = roles()
        install("access/host2", "stale")
        shutil.copytree("access", "old")
        make("--add-application shop access")
        install()
        Path("etc/tokens.changes").unlink()
        make("--revoke-application shop --tokens-from etc old")
        install("old/host2", "stale")
        journal = "access/host2/tokens.changes"
        Path(journal).write_text(text(journal) + "\n\n")
        install("access/host2", "stale")
        self.assertEqual(roles("stale"), expected)

    def test_old_copy_takes_settings_and_gives_no_id_twice(self) -> None:
        make("--add-gateway gone --tokens-from etc access")
        shutil.copytree("access", "old")
        make("--add-host four --pool-bytes 2GiB --tokens-from etc access")
        make("--remove-host gone access")
        install()
        Path("etc/whale.toml.changes").unlink()  # 0.16.0 kept none
        make("--first-version 7 old")
        self.assertRegex(make("--tokens-from etc old"), "not list gone.*\n.*no files for four")
        self.assertIn("give --id", make("--add-host five --tokens-from etc old", code=2))
        self.assertIn("has the id 3", make("--add-host four --id 3 --tokens-from etc old", code=2))
        make("--add-host four --id 4 --tokens-from etc old")
        self.assertEqual(settings("old/four"), settings("access/four"))
        self.assertEqual(make("--add-host five --tokens-from etc old") + install("old/host1"), "")
        self.assertEqual(settings("old/five")["serve"]["id"], 5)
        self.assertEqual(settings("etc"), settings("old/host1"))
        self.assertEqual(settings("etc")["coordinator"]["first-version"], "7")
        self.assertEqual(settings("etc")["redis"]["sentinel-peers"][3:], ["four:6379", "five:6379"])

    def test_old_copy_with_a_revoked_operator_makes_another(self) -> None:
        shutil.copytree("access", "old")
        make("--add-application boss --role admin access")
        make("--revoke-application operator access")
        install()
        self.assertIn("does not accept operator/token", make("--tokens-from etc old"))
        make("--add-application rescue --role admin old")
        install("old/host1", "new")
        self.assertEqual(roles("new")[text("old/rescue/token")], "admin")

    def test_old_copy_undoes_no_renewal_and_drops_no_name(self) -> None:
        for copy in "old", "forked":
            shutil.copytree("access", copy)
        next_second()
        make("--renew access 10.0.0.4")
        install()
        renewed = contents("etc", "*.pem")
        self.assertIn("is newer", install("old/host1"))
        make("forked 10.0.0.5")
        self.assertIn("is missing IP:10.0.0.4", install("forked/host1", code=2))
        self.assertEqual(contents("etc", "*.pem"), renewed)
        make("--tokens-from etc old")
        for file in "ca.pem", "cert.pem":
            self.assertEqual(text(f"old/host3/{file}"), text(f"etc/{file}"))
        make("--tokens-from etc forked")
        install("forked/host1")
        for address in "10.0.0.4", "10.0.0.5":
            verify("etc", "etc", "-verify_ip", address)

    def test_lost_directory_is_rebuilt_with_another_ca(self) -> None:
        make("--add-application shop --pool-bytes 2GiB access 10.0.0.4")
        install()
        expected = roles()
        edit("etc/tokens", " # (application|operator|the servers)", "")  # as 0.18.0 wrote them
        self.assertIn("exists", make("--take-over --tokens-from etc access", code=2))
        make("--take-over --tokens-from etc new")
        self.assertEqual(settings("new/host2"), settings("access/host2"))
        for name in "shop", "application", "operator":
            self.assertEqual(text(f"new/{name}/token"), text(f"access/{name}/token"))
        self.assertIn("--add-ca", install("new/host1", code=2))
        self.assertEqual(install("--add-ca new/host1"), "")
        for client in "access/shop", "new/shop":
            verify("etc", client)
            verify(client, "etc")
        shutil.copytree("new", "both")
        make("--drop-old-ca new")
        self.assertIn("does not cover", install("--add-ca new/host1", code=2))
        self.assertEqual(install("both/host1"), "")
        self.assertIn("before --take-over", install(code=2))
        self.assertEqual(install("new/host1"), "")
        self.assertIn("is newer", install("both/host1"))
        make("--tokens-from etc both")
        self.assertEqual(text("both/host3/ca.pem"), text("new/ca.pem"))
        verify("new/shop", "etc", "-verify_ip", "10.0.0.4")
        run("openssl", "verify", "-trusted", "etc/ca.pem", "access/cert.pem", code=2)
        self.assertIn("another CA", install(code=2))
        self.assertEqual(roles(), expected)

    def test_new_tokens_end_every_old_one_and_cut_no_service_off(self) -> None:
        make("--add-host four --tokens-from etc access")
        install()
        make("--add-application unseen access")  # reaches only host2
        hosts = {"host1": "etc", "host2": "etc2", "four": "etc4"}
        for host in "host2", "four":
            install(f"access/{host}", hosts[host])
        shutil.copy("access/host2/whale.toml", "etc2")
        edit("etc/tokens", r"\Z", " admin by-hand\r\n# a comment\nread-write named # shop")
        edit("etc2/tokens", r"\Z", "server only-here")
        stolen = roles().keys() | roles("etc2").keys()
        self.assertIn("needs --take-over", make("--new-tokens access", code=2))
        self.assertRegex(make("--take-over --new-tokens --tokens-from etc new"),
                         r"^.*admin token that begins with by-h.*\n.*no files for four")
        self.assertIn("would cut off four", make("--drop-old-ca new", code=2))
        make("--add-host four --id 4 --tokens-from etc new")

        def install_all(flag: str = "") -> None:
            for host, to in hosts.items():
                install(f"{flag} new/{host}", to)
                used = {text(str(file)) for file in Path().glob("etc*/*.token")}
                self.assertLessEqual(used, roles().keys() & roles("etc2").keys())

        install_all("--add-ca")
        self.assertIn("add --new-tokens", make("--take-over --tokens-from etc other", code=2))
        install_all()
        self.assertLess(stolen, roles().keys() | roles("etc2").keys())
        make("--drop-old-ca --tokens-from etc2 new")
        install_all()
        expected = {text(f"new/{file}"): role for role, files in {
            "admin": ["operator/token"], "server": ["server.token"],
            "read-write": ["application/token", "shop/token"],
            "read-only": ["read-only.token", "gateway.token", "backup.token"],
        }.items() for file in files}
        self.assertEqual([roles(), roles("etc2")], [expected] * 2)
        self.assertFalse(stolen & expected.keys())

    def test_host_that_missed_all_steps_has_a_way_back(self) -> None:
        stolen = roles()
        next_second()
        make("--take-over --new-tokens --tokens-from etc new")
        make("--drop-old-ca new")
        for flag in "", "--add-ca":
            self.assertIn("--replace-ca", install(f"{flag} new/host1", code=2))
        Path("default/etcd").write_text(f"ETCD_TRUSTED_CA_FILE={Path.cwd()}/etc/ca.pem\n")
        self.assertEqual(install("--replace-ca new/host1"), "")
        self.assertEqual(text("systemctl.log"), "restart --no-block etcd")
        self.assertIn("old CA back", install("--replace-ca access/host1", code=2))
        for file in "ca.pem", "cert.pem", "key.pem", "server.token", "tokens":
            self.assertEqual(text(f"etc/{file}"), text(f"new/{file}"))
        self.assertFalse(stolen.keys() & roles().keys())

    def test_first_read_only_token_is_revoked_by_its_name(self) -> None:
        expected = roles()
        del expected[text("access/read-only.token")]
        make("--take-over --tokens-from etc named")
        for directory in "access", "etc":
            edit(f"{directory}/tokens", " # read-only.token", "")  # as 0.17.0 wrote it
        make("--take-over --tokens-from etc unnamed")
        for directory in "access", "named", "unnamed":
            make(f"--revoke-application read-only.token {directory}")
            self.assertEqual(roles(directory), expected)
        install()
        self.assertEqual(roles(), expected)


if __name__ == "__main__":
    main()
