#!/usr/bin/python3 -B
"""No message repeats a secret that was given in the wrong place, and each names the mistake.

  secrets_test.py WHALE [TEST...]
"""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import import_sdk, run  # noqa: E402

# Each part of these has the mark, so a message that shows any part is noticed.
MARK = "s3cr"
TOKEN = "s3cr1/s3cr2.s3cr3+s3cr4="
KEY = "-----BEGIN PRIVATE KEY-----\ns3cr1/s3cr2\ns3cr3==\n-----END PRIVATE KEY-----\n"
PASSWORDS = "s3cr", "s3cr1,s3cr2 s3cr3@s3cr4://s3cr5's3cr6"
ADDRESS = f"127.0.0.1:{PORT}"  # nothing listens there


class SecretsTest(TestCase):
    def setUp(self):
        self.file = self.directory / "file"
        self.file.write_text("text")
        self.tls = {"tls-ca": self.file, "tls-cert": self.file, "tls-key": self.file}

    def check(self, said, names):
        self.assertNotIn(MARK, said)
        self.assertIn(names, said)

    def refused(self, *words, names):
        done = run(WHALE, *words, code=2)
        self.check((done.stdout + done.stderr).decode(), names)

    def test_contents_instead_of_a_path(self):
        at = "--cluster", ADDRESS
        for option in self.tls:
            flags = [f"--{name}={value}" for name, value in {**self.tls, option: KEY}.items()]
            self.refused("get", "k", *at, *flags, names=option)
        self.refused("get", "k", *at, "--token-file", TOKEN, names="--token-file")
        self.refused("get", "k", *at, "--token-file", self.directory / TOKEN,
                     names=f"{self.directory}/***")
        self.refused("coordinator", "--port", PORT, "--store", f"file:{self.directory}/store",
                     "--tokens", f"admin {TOKEN}", names="--tokens")
        self.refused("load", f"redis://{ADDRESS}", *at, "--source-password-file", TOKEN,
                     names="--source-password-file")
        self.refused("volume", "serve", "disk", *at, "--port", PORT + 1, "--nbd-tls-dir", KEY,
                     names="--nbd-tls-dir")

    def test_mistyped_path_is_shown_with_its_origin(self):
        config = self.directory / "whale.toml"
        config.write_text('\ntoken-file = "/etc/wahle/app.token"\n')
        said = run(WHALE, "get", "k", "--cluster", ADDRESS, "--config", config, code=2).stderr
        self.assertRegex(said.decode(), r"/etc/wahle/app.token \(from .*whale.toml.*2\): No such")

    def test_command_lines_that_cannot_be_parsed(self):
        self.refused("put", "--tls-key", *KEY.split(), "k", "v", names="too many arguments")
        self.refused("status", "--token-file", "admin", TOKEN, names="too many arguments")
        self.refused("put", "--token", TOKEN, names="--token-file")
        self.refused(f"--token={TOKEN}", names="whale")
        for password in PASSWORDS:
            self.refused("load", "--source-password", password, "-x", names="no flag -x")
            self.refused("status", f"user:{password}@host:1", names="@host:1")

    def test_passwords_in_addresses(self):
        for password in PASSWORDS:
            for scheme in "", "http://", "redis+sentinel://":
                address = f"{scheme}root:{password}@{ADDRESS}"
                for words in (("status", "--cluster", address),
                              ("serve", "--coordinator", f"{ADDRESS},{address}"),
                              ("coordinator", "--port", PORT, "--store", address),
                              ("coordinator", "--port", PORT, "--store", f"etcd:{address}"),
                              ("load", address, "--cluster", ADDRESS)):
                    with self.subTest(words):
                        self.refused(*words, names=f"***@{ADDRESS}")
        self.refused("status", "--cluster", f"redis://host?password={MARK}", names="host?***")

    def test_properties_of_ycsb(self):
        self.file.write_text(f"redis.password={TOKEN}\nrecordcount=1")
        ycsb = "bench", "ycsb", "--cluster", ADDRESS, "--timeout", "10ms"
        self.refused(*ycsb, "-P", self.file, names="line 1: redis.password")
        self.refused(*ycsb, "-p", f"db.passwd:{MARK}", names="db.passwd")

    def test_sdk(self):
        whale = import_sdk(WHALE)
        tls = {"tls_ca": str(self.file), "tls_cert": str(self.file)}
        for address, options, names in (
                (ADDRESS, {**tls, "tls_key": KEY}, "tls-key"),
                (ADDRESS, {**tls, "tls_key": KEY.encode()}, "tls-key"),
                *((f"root:{password}@{ADDRESS}", {}, f"***@{ADDRESS}") for password in PASSWORDS)):
            with self.assertRaises(whale.Error) as raised:
                whale.connect(address, **options)
            self.check(repr(raised.exception), names)


if __name__ == "__main__":
    unittest.main(verbosity=2)
