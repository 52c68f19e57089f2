#!/usr/bin/python3 -B
"""Running processes refuse a renewed certificate that would lock new clients out.

  refused_renewals_test.py WHALE
"""
import shutil
import sys
import unittest
from contextlib import chdir
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import COORDINATOR, ROOT, run, wait_for  # noqa: E402
from support.peers import tls_flags  # noqa: E402

NAMES = "subjectAltName=DNS:localhost,IP:127.0.0.1,IP:::1"
IS_CA = "basicConstraints=critical,CA:TRUE"
GATEWAY_PORT = PORT + 1


def issue(name: str, signer: str, *extensions: str, common_name: str = "", days: int = 90) -> None:
    """Writes NAME.pem for the key that all certificates here share."""
    Path("extensions").write_text("\n".join(extensions))
    run("openssl", "req", "-new", "-key", "host/key.pem", "-subj", f"/CN={common_name or name}",
        "-out", "request")
    key = "access/ca-key.pem" if signer == "access/ca" else "host/key.pem"
    run("openssl", "x509", "-req", "-in", "request", "-CA", f"{signer}.pem", "-CAkey", key,
        "-days", days, "-extfile", "extensions", "-out", f"{name}.pem")


def install(*chain: str) -> None:
    Path("next").write_text("".join(Path(f"{name}.pem").read_text() for name in chain))
    Path("next").replace("host/cert.pem")


class RenewalTest(TestCase):
    in_memory = True

    def test_each_process_tries_handshakes_first(self) -> None:
        self.enterContext(chdir(self.directory))
        run(ROOT / "deploy/make_access.sh", "access", "localhost")
        shutil.copytree("access", "host")
        cluster = self.new_cluster()
        cluster.use_tcp()
        cluster.use_tls(Path("host"))
        cluster.client_flags = [*tls_flags(Path("access")), "--token-file", "access/admin.token"]
        cluster.coordinator_flags += ["--replicas", "1"]
        cluster.start(COORDINATOR, 1)
        cluster.wait_until_served_by(1)
        cluster.start_gateway(GATEWAY_PORT, "--tls", "--no-client-cert", *tls_flags(Path("host")))
        members = (COORDINATOR, 1, f"gateway-{GATEWAY_PORT}")

        def expect(text: str, *chain: str) -> None:
            marks = {member: len(cluster.log(member)) for member in members}
            install(*chain)
            wait_for(text, lambda: all(text in cluster.log(member)[mark:]
                                       for member, mark in marks.items()))
            cluster.tool("put", "key", "value")
            reply = run("redis-cli", "-p", GATEWAY_PORT, "--tls", "--cacert", "access/ca.pem",
                        "-a", Path("access/read-only.token").read_text().strip(), "get", "key")
            self.assertEqual(reply.stdout, b"value\n")

        issue("issuer", "access/ca", IS_CA)
        issue("expired", "access/ca", IS_CA, common_name="issuer", days=-1)
        issue("good", "issuer", NAMES)
        issue("in-subject", "issuer", "subjectAltName=IP:127.0.0.1,IP:::1", common_name="localhost")
        issue("without-ip", "issuer", "subjectAltName=DNS:localhost,IP:::1")
        expect("expired certificate", "good", "expired")
        expect("is not for localhost", "in-subject", "issuer")
        expect("is not for 127.0.0.1", "without-ip", "issuer")
        expect("certificates reloaded", "good", "issuer")
        for member in members:
            self.assertNotIn("peers may refuse", cluster.log(member))


if __name__ == "__main__":
    unittest.main()
