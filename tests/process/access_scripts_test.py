#!/usr/bin/python3 -B
"""make_access.sh and install_access.sh after the first day, without a cluster.

setup_test.sh and tests/life/ cover what needs services. Needs root; exits with 77 otherwise.
"""
import os
import re
import shutil
import sys
import tarfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.access import (  # noqa: E402
    DEPLOY,
    FIRST_DAY,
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
from support.processes import run  # noqa: E402


def take_by_sudo(source: str, sudo: str, code: int = 0) -> str:
    """From a host at which only `debian` may log in, who cannot read the tokens."""
    ssh = '[ "$3" = debian@host1 ] && exec sh -c "$4"'
    for name, script in ("scp", "exit 1"), ("ssh", ssh), ("sudo", f"cd '{Path.cwd()}'; {sudo}"):
        Path("bin", name).write_text(f"#!/bin/sh\n{script}\n")
        Path("bin", name).chmod(0o755)
    return run("env", f"PATH={Path.cwd()}/bin:{os.environ['PATH']}", "WHALE_SSH_USER=debian",
               DEPLOY / "make_access.sh", "--tokens-from", source, "access",
               code=code).stderr.decode()


class AccessTest(FirstDayTest):
    def test_renewal_extends_all_and_keeps_tokens_that_were_edited(self) -> None:
        run("openssl", "x509", "-in", "etc/ca.pem", "-signkey", "access/ca-key.pem", "-days", 10,
            "-out", "access/ca.pem")
        make("--add-gateway gate --tokens-from etc access")
        edit("etc/tokens", text("access/application/token"), "a" * 32)
        edit("etc/server.token", ".+", "b" * 32)
        tokens = contents("etc", "*token*")
        shutil.copytree("etc", "old")
        make("--renew access 10.0.0.4")
        self.assertIn("etc/tokens differs", install())
        self.assertEqual(contents("etc", "*token*"), tokens)
        for holder in "etc", "access/application", "access/operator", "access/gate":
            verify(holder, holder, "-attime", int(time.time()) + 3600 * 86400)
            verify("old", holder)
            verify(holder, "old")
        verify("etc", "etc", "-verify_ip", "10.0.0.4", "-verify_hostname", "host3")

    def test_revoked_token_never_returns(self) -> None:
        expected = roles()
        make("--add-application shop --role read-only access")
        make("--add-application blog access")
        install()
        shop, blog = text("access/shop/token"), text("access/blog/token")
        self.assertEqual(roles(), expected | {shop: "read-only", blog: "read-write"})
        shutil.copytree("access/host1", "outdated")
        edit("etc/tokens", f".*{blog}.*", "")
        del expected[text("access/application/token")]
        for name in "shop", "application", "shop":
            make(f"--revoke-application {name} access")
        make("--renew access")
        for source in "access/host1", "outdated", "access/host1":
            install(source)
            self.assertEqual(roles(), expected)
        self.assertFalse(Path("access/application").exists())
        self.assertEqual(os.stat("etc/tokens").st_uid, 999)
        self.assertEqual({file.name for file in Path("etc").iterdir() if file.stat().st_mode & 7},
                         {"ca.pem", "cert.pem"})

    def test_new_host_has_the_survivors_tokens_and_later_changes(self) -> None:
        make("--add-application shop access")
        install()
        edit("etc/tokens", text("access/shop/token"), "a" * 32)
        edit("etc/server.token", ".+", "b" * 32)
        expected = roles()
        del expected[text("access/application/token")]
        make("--revoke-application application access")
        self.assertIn("does not accept shop/token", make("--tokens-from etc access"))
        install("access/host3", "new")
        self.assertEqual(roles("new"), expected)
        self.assertEqual(text("new/server.token"), "b" * 32)

    def test_tokens_come_through_sudo_also_from_the_hosts_own_links(self) -> None:
        Path("secret").write_text("b" * 32)
        Path("etc/server.token").rename("etc/server.token.bak")
        Path("etc/server.token").symlink_to("../secret")
        Path("etc").rename("host's etc")
        take_by_sudo("host1:host's etc", 'shift; exec "$@"')
        self.assertEqual(text("access/host2/server.token"), "b" * 32)
        self.assertIn("sudo without a password", take_by_sudo("host1:etc", "exit 1", code=2))

    def test_only_expected_regular_files_are_taken(self) -> None:
        before, key = contents("access"), Path("access/ca-key.pem").resolve()
        for name, kind in (("server.token", tarfile.SYMTYPE), ("server.token", tarfile.LNKTYPE),
                           ("server.token", tarfile.DIRTYPE), ("../key.pem", tarfile.REGTYPE),
                           ("ca-key.pem", tarfile.REGTYPE)):
            with tarfile.open("sent.tar", "w") as archive:
                for file in "tokens", "tokens.done", "tokens.changes", "ca.pem", "cert.pem":
                    archive.add(f"etc/{file}", file)
                member = tarfile.TarInfo(name)
                member.type, member.linkname = kind, str(key)
                archive.addfile(member)
            self.assertIn("regular files", take_by_sudo("debian@host1:etc", "cat sent.tar", code=2))
        Path("etc/server.token").unlink()
        Path("etc/server.token").symlink_to(key)
        self.assertIn("not a regular file", make("--tokens-from etc access", code=2))
        self.assertEqual(contents("access"), before)

    def test_each_token_has_a_name_and_long_names_are_marked(self) -> None:
        long, like_token = "sixteen-bytes-ok", "0123456789abcdef"
        for name in long, like_token:
            make(f"--add-application {name} access")
        install()
        self.assertCountEqual(re.findall(r"(?m)^\S+ \w{48}(?: # (.*))?$", text("etc/tokens")), [
            "read-only.token", "application", "operator", "the servers", "the gateways",
            "the backups", long, like_token])
        self.assertEqual(re.findall("(?m)^#.*", text("etc/tokens")), [f"# name={long}"])

    def test_added_machines_get_their_names_and_only_their_secrets(self) -> None:
        for change in "--add-host four", "--add-gateway gate --open-http", "--add-host four":
            make(f"{change} --tokens-from etc access")
        self.assertEqual(settings("access/four")["serve"], settings("etc")["serve"] | {
            "id": 4, "fabric-advertise": "four", "http-host": "0.0.0.0"})
        for name in "four", "gate":
            install(f"access/{name}", name)
            verify("etc", name, "-verify_hostname", name)
            self.assertNotIn("coordinator", settings(f"access/{name}"))
            self.assertNotIn(text("access/admin.token"), str(contents(f"access/{name}")))
        self.assertNotIn(text("etc/server.token"), str(contents("access/gate")))
        self.assertNotEqual(text("gate/key.pem"), text("etc/key.pem"))
        self.assertIn("without a coordinator", install("access/four", code=2))
        self.assertCountEqual(re.findall(r"- (\w+:\d+)", text("access/prometheus.yml")), [
            "four:7408", "four:7410", "gate:7408",
            *(f"host{n}:{port}" for n in "123" for port in (7408, 7409, 7410))])
        peers = [f"{name}:6379" for name in ("host1", "host2", "host3", "four", "gate")]
        edit("etc/gateway.env", "26379", "0")
        install()
        for directory in "etc", "access/host3", "access/four", "access/gate":
            self.assertEqual(settings(directory)["redis"]["sentinel-peers"], peers)
        self.assertIn("WHALE_SENTINEL_PORT=26379", text("gate/gateway.env"))
        self.assertNotIn("WHALE_PIPELINE_ORDER", text("gate/gateway.env"))
        self.assertIn("WHALE_SENTINEL_PORT=0", text("etc/gateway.env"))
        make("--remove-host four access")
        install()
        peers.remove("four:6379")
        self.assertEqual(settings("etc")["redis"]["sentinel-peers"], peers)
        self.assertNotIn("four", text("access/prometheus.yml"))

    def test_only_the_flag_begins_a_new_etcd_and_once_for_each_token(self) -> None:
        def token(directory: str) -> list[str]:
            return re.findall(r"(?m)^ETCD_INITIAL_CLUSTER_TOKEN=(.*)", text(f"{directory}/etcd"))

        self.assertIn("no new token", install("--new-etcd access/host1", code=2))
        shutil.copy("access/host1/etcd", "default")
        edit("default/etcd", "/var/lib/etcd/whale", f"{Path.cwd()}/data")
        log = Path("data/member/wal")
        log.mkdir(parents=True)
        for generation in 1, 2:
            shutil.copytree("access/host1", "outdated", dirs_exist_ok=True)
            make("--new-etcd --tokens-from etc access")
            new, = token("access/host1")
            make("--update access")
            self.assertIn("only --new-etcd installs", install())
            self.assertIn("this host's directory", install("--new-etcd access/host2", code=2))
            self.assertEqual(token("default"), token("outdated"))
            self.assertFalse(Path("systemctl.log").exists())
            self.assertTrue(log.exists())

            install("--new-etcd access/host1")
            self.assertEqual(text("systemctl.log"),
                             "stop whale-coordinator etcd\nstart --no-block etcd")
            log.mkdir(parents=True)  # fails unless it was set aside
            install("--new-etcd access/host1")
            install("--new-etcd outdated", code=2)
            install("outdated")
            self.assertTrue(log.exists())
            self.assertEqual(len(list(Path().glob("data.old.*/member/wal"))), generation)
            for directory in "default", "access/host2", "access/host3":
                self.assertEqual(token(directory), [new])
            Path("systemctl.log").unlink()
        self.assertEqual(settings("access/host1"), settings("etc"))

    def test_lists_may_have_any_line_ends(self) -> None:
        edit("etc/tokens", ".*the backups", "")  # a repeated change would bring it back
        expected = roles()
        for end in "\r\n", "\r":
            make("--add-application shop access")
            install()
            for file in *contents(".", "tokens*"), Path("access/shop/token"):
                file.write_text(file.read_text(), newline=end)
            self.assertEqual(make("--revoke-application shop --tokens-from etc access"), "")
            self.assertEqual(install(), "")
            self.assertEqual(roles(), expected)

    def test_sizes_are_those_that_a_server_accepts(self) -> None:
        for size in "16G", "1gb", "67108864":
            make(f"--pool-bytes {size} access")
            self.assertEqual(settings("access/host2")["serve"]["pool-bytes"], size)
        for choice, why in (("pool-bytes 32", "is 32 bytes"), ("pool-bytes 64MB", "64000000 bytes"),
                            ("pool-bytes 1.5GiB", "not valid"),
                            ("pool-bytes 99999999T", "too large"),
                            ("segment-bytes 4M", "than 8MiB"), ("segment-bytes 24Mi", "of two")):
            self.assertIn(why, make(f"--{choice} access", code=2))

    def test_failed_repeat_changes_nothing(self) -> None:
        make("other host1")
        before = contents("access")
        for arguments, why in (
                (FIRST_DAY.replace("host3", "host9"), "--add-host adds host9"),
                (FIRST_DAY.replace("workers 2", "workers 3"), "workers was chosen"),
                ("--renew access 1.2.3", "1.2.3"),
                ("--add-application host1 access", "is taken"),
                ("--add-application ../up access", "not valid"),
                ("--add-application operator access", "not with the role"),
                ("--revoke-application host1 access", "no application"),
                ("--revoke-application operator access", "last admin"),
                ("--add-host four access", "--tokens-from"),
                ("--add-host four --tokens-from absent access", "cannot copy"),
                ("--tokens-from other access", "another CA"),
                ("--remove-host host2 access", "only be replaced")):
            self.assertIn(why, make(arguments, code=2))
            self.assertEqual(contents("access"), before, arguments)
        make("new 1.2.3", code=2)
        self.assertFalse(Path("new").exists())
        installed = contents("etc")
        self.assertIn("another CA", install("other", code=2))
        self.assertEqual(contents("etc"), installed)
        make(FIRST_DAY)
        self.assertEqual({file.name for file, content in contents("access").items()
                          if before.get(file) != content}, {"cert.pem"})

    def test_update_of_an_earlier_directory_keeps_edits(self) -> None:
        expected = settings("etc")
        # What 0.15.1 wrote. The life has that release's own files.
        for pattern in "tokens.*", "gateway.*", "backup.token", "client.toml", "*.yml":
            for file in contents(".", pattern):
                file.unlink()
        for file in contents(".", "tokens"):
            edit(file, ".*# the (gateway|backup)s| #.*", "")
        for file in contents(".", "whale.toml"):
            edit(file, "metrics-.*|.*gateway.token.*", "")
            edit(file, ', "host3:6379"', "")
        edit("etc/whale.toml", '127.0.0.1(?="\nhttp-port = 7410)', "10.0.0.1")
        first = roles()
        make("--renew access")
        install()
        self.assertEqual(roles(), first)
        self.assertFalse(Path("etc/gateway.env").exists())
        make("--update --pool-bytes 2GiB --first-version 77 access")
        self.assertEqual(install(), "")
        expected["serve"] |= {"http-host": "10.0.0.1", "pool-bytes": "2GiB"}
        expected["coordinator"]["first-version"] = "77"
        self.assertEqual(settings("etc"), expected)
        self.assertEqual(roles(), first | {text(f"etc/{service}.token"): "read-only"
                                           for service in ("gateway", "backup")})
        self.assertIn("backup.token", text("etc/client.toml"))
        self.assertIn("WHALE_SENTINEL_PORT=26379", text("etc/gateway.env"))
        self.assertNotIn("\nWHALE_PIPELINE_ORDER", text("etc/gateway.env"))


if __name__ == "__main__":
    main()
