#!/usr/bin/python3 -B
"""install_access.sh with certificates that peers would refuse.

Needs root; exits with 77 otherwise.
"""
import shutil
import sys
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
    text,
)
from support.processes import run  # noqa: E402

NAMES = "subjectAltName=DNS:host1,IP:127.0.0.1"
IS_CA = "basicConstraints=critical,CA:TRUE"


def issue(holder, *extensions, ca="access/ca.pem", ca_key="access/ca-key.pem",
          name="whale", days=9):
    """A new key and a certificate, as an operator's own CA makes them."""
    Path(holder).mkdir(exist_ok=True)
    Path("extensions").write_text("\n".join(extensions))
    run("openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1",
        "-nodes", "-keyout", f"{holder}/key.pem", "-subj", f"/O=shop/CN={name}", "-out", "request")
    signer = ("-CA", ca, "-CAkey", ca_key) if ca else ("-signkey", f"{holder}/key.pem")
    run("openssl", "x509", "-req", "-in", "request", *signer, "-days", days,
        "-extfile", "extensions", "-out", f"{holder}/cert.pem")


def issue_by(ca, holder, *extensions):
    issue(holder, *extensions, ca=f"{ca}/cert.pem", ca_key=f"{ca}/key.pem")


def concatenate(target, *files):
    Path(target).write_text("".join(text(file) + "\n" for file in files))


class CertificateTest(FirstDayTest):
    def check_refused(self, why, source="access/host1", to="etc"):
        before = contents(to)
        self.assertIn(why, install(source, to, code=2))
        self.assertEqual(contents(to), before)

    def check_installed(self, source="access/host1", to="etc"):
        self.assertEqual(install(source, to), "")
        self.assertEqual(text(f"{to}/cert.pem"), text(f"{source}/cert.pem"))

    def test_each_fault_is_named_before_anything_changes(self):
        make("--add-application shop access")
        for why, extensions, more in (
                ("usage clientAuth", (NAMES, "extendedKeyUsage=serverAuth"), {}),
                ("usage serverAuth", (NAMES, "extendedKeyUsage=clientAuth"), {}),
                ("name host1", ("subjectAltName=DNS:host10,IP:127.0.0.1",), {}),
                ("name host1", ("subjectAltName=IP:127.0.0.1",), {"name": "host1"}),
                ("name 127.0.0.1", ("subjectAltName=DNS:host1",), {}),
                ("common name whale", (NAMES,), {"name": "whale2"}),
                ("has expired", (NAMES,), {"days": -1})):
            issue("access/host1", *extensions, **more)
            self.check_refused(why)
            self.check_refused(why, to="new")
        issue("access/host1", NAMES, "extendedKeyUsage=serverAuth,clientAuth")
        self.check_installed()

    def test_chain_needs_its_intermediate_and_that_needs_the_usages(self):
        issue("middle", IS_CA, name="middle")
        issue_by("middle", "access/host1", NAMES)
        self.check_refused("intermediate")
        concatenate("access/host1/cert.pem", "access/host1/cert.pem", "middle/cert.pem")
        self.check_installed()
        issue("middle", IS_CA, "extendedKeyUsage=serverAuth", name="middle")
        issue_by("middle", "access/host1", NAMES)
        concatenate("access/host1/cert.pem", "access/host1/cert.pem", "middle/cert.pem")
        self.check_refused("usage clientAuth")

    def test_names_are_those_of_the_hosts_own_settings(self):
        names = f"{NAMES},DNS:*.whale.test,IP:fd00::1,IP:10.0.0.1"
        issue("access/host1", names)
        self.check_installed()
        shutil.copytree("access/host1", "fewer")
        issue("fewer", NAMES)
        original = text("etc/whale.toml")
        for pattern, line, name in (
                ("(?m)^advertise.*", "advertise = '[fd00::1]:7400' # new", "fd00::1"),
                ("fabric-advertise.*", 'fabric-advertise = "db1.whale.test."', "db1.whale.test."),
                ("tls-ca", 'fabric-advertise-clients="10.0.0.1:7411"\ntls-ca', "10.0.0.1"),
                ("sentinel-advertise.*", 'sentinel-advertise = "A.whale.test:1"', "A.whale.test")):
            Path("etc/whale.toml").write_text(original)
            edit("etc/whale.toml", pattern, line)
            self.check_installed()
            self.check_refused(f"missing the name {name}. ", "fewer")
        edit("etc/whale.toml", r"\[redis\]", '[redis]\ntls-cert = "/etc/ssl/public.pem"')
        self.check_installed("fewer")

    def test_set_up_with_final_dots_is_installed(self):
        make("--hosts --pool-bytes 1GiB dots a.test. b.test. c.test.")
        self.check_installed("dots/b.test.", "new")

    def test_gateway_needs_a_server_certificate_only_to_serve_tls(self):
        make("--add-gateway gate --tokens-from etc access")
        self.check_installed("access/gate", "gate")
        shutil.copy("access/gate/whale.toml", "gate")
        issue("access/gate", "extendedKeyUsage=clientAuth")
        self.check_refused("serverAuth", "access/gate", "gate")
        self.check_refused("name gate", "access/gate", "gate")
        edit("gate/whale.toml", "tls = true", "tls = false")
        self.check_installed("access/gate", "gate")
        issue("access/gate", "extendedKeyUsage=serverAuth")
        self.check_refused("clientAuth", "access/gate", "gate")

    def test_fault_that_the_host_has_already_holds_up_no_revocation(self):
        edit("etc/whale.toml", "sentinel-advertise.*", 'sentinel-advertise = "balancer"')
        revoked = text("access/application/token")
        make("--revoke-application application access")
        self.assertIn("missing the name balancer", install())
        self.assertNotIn(revoked, roles())
        issue("access/host1", NAMES, "extendedKeyUsage=serverAuth")
        self.check_refused("clientAuth")
        issue("etc", NAMES, days=-1)
        self.assertIn("no better", install())
        self.assertEqual(text("etc/cert.pem"), text("access/host1/cert.pem"))

    def test_own_ca_changes_in_three_steps_in_either_order_of_the_cas(self):
        issue("root", IS_CA, ca=None, name="root")
        shutil.copytree("access/host1", "next")
        issue_by("root", "next", NAMES, "extendedKeyUsage=serverAuth,clientAuth")
        cas = "access/ca.pem", "root/cert.pem"
        for to, order in ("first", cas), ("second", cas[::-1]):
            shutil.copytree("etc", to)
            for source in "access/host1", "next":
                concatenate(f"{source}/ca.pem", *order)
                self.check_installed(source, to)
            concatenate("next/ca.pem", "root/cert.pem")
            self.check_installed("next", to)
            self.assertEqual(text(f"{to}/ca.pem"), text("root/cert.pem"))


if __name__ == "__main__":
    main()
