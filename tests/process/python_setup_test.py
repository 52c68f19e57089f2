#!/usr/bin/python3 -B
"""What the clients of one process share: the set-up of TLS, and the pages of large results.

  python_setup_test.py WHALE [unittest's arguments]
"""
import os
import re
import shutil
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import (  # noqa: E402
    COORDINATOR, DEADLINE_SECONDS, ROOT, growing_timeouts, import_sdk, run, wait_for)

whale = import_sdk(WHALE)

PRINT_FAULTS_PER_GET = f"""
import resource, sys
sys.path.insert(0, {str(ROOT / "tests")!r})
from support.cluster import import_sdk
with import_sdk({WHALE!r}).connect(sys.argv[1], timeout={DEADLINE_SECONDS}) as client:
    client.put("large", bytes(1 << 20))
    for _ in "warm", "counted":
        before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
        assert all(len(client.get("large")) == 1 << 20 for _ in range(20))
    print((resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before) // 20)
"""


class OneProcess(TestCase):
    in_memory = True

    def start(self, tls: bool) -> None:
        self.cluster = self.new_cluster()
        self.cluster.coordinator_flags += ["--replicas", "1"]
        self.cluster.use_tcp()
        self.access = self.directory / "access"
        if tls:
            run(ROOT / "deploy/make_access.sh", self.access, "localhost", "127.0.0.1")
            self.cluster.use_tls(self.access)
        self.cluster.start(COORDINATOR, 1)
        self.cluster.wait_until_served_by(1)

    def connect(self, role: str, files: Path | None = None,
                timeout: float = DEADLINE_SECONDS) -> Any:
        files = files or self.access
        return whale.connect(
            self.cluster.address, timeout=timeout, tls_ca=f"{files}/ca.pem",
            tls_cert=f"{files}/cert.pem", tls_key=f"{files}/key.pem",
            token=(self.access / f"{role}.token").read_text().strip())

    def test_each_client_has_only_the_rights_of_its_own_token(self) -> None:
        self.start(tls=True)
        with self.connect("read-write") as writer, self.connect("read-only") as reader:
            writer.put("key", b"value")
            self.assertRaisesRegex(whale.Error, "needs the role", reader.put, "key", b"")
            tokens, edited = self.access / "tokens", self.access / "edited"
            edited.write_text("".join(line for line in tokens.read_text().splitlines(True)
                                      if not line.startswith("read-write")))
            edited.replace(tokens)
            wait_for("the revocation", lambda: "tokens reloaded" in self.cluster.log(COORDINATOR))
            with self.connect("read-only") as further:
                self.assertRaisesRegex(whale.Error, "not known", self.connect, "read-write")
                self.assertEqual(further.get("key"), b"value")

    def test_open_client_lends_a_new_one_no_trust_in_a_withdrawn_ca(self) -> None:
        self.start(tls=True)
        own = self.directory / "own"
        run(ROOT / "deploy/make_access.sh", own, "localhost")
        own_ca, cluster_ca = ((files / "ca.pem").read_text() for files in (own, self.access))

        def trust(files: Path, cas: str) -> None:
            (files / "edited").write_text(cas)
            (files / "edited").replace(files / "ca.pem")

        def refusal() -> str:
            """Of a new client; empty if it is served."""
            for timeout in growing_timeouts():
                try:
                    with self.connect("read-only", own, timeout) as client:
                        client.get("key")
                    break
                except whale.Error as error:
                    if re.search("TLS|certificate", str(error)):
                        return str(error)
            return ""
        for files in own, self.access:
            trust(files, own_ca + cluster_ca)
        wait_for("the cluster to trust the CA", lambda: not refusal())
        with self.connect("read-write", own) as first:
            first.put("key", b"value")
            trust(own, own_ca)
            self.assertTrue(refusal())
            trust(own, own_ca + cluster_ca)
            with self.connect("read-only", own):  # new clients share its connection
                trust(self.access, cluster_ca)
                wait_for("the cluster to refuse the CA", refusal)
                for name in "cert.pem", "key.pem":
                    shutil.copy(self.access / name, own)
                with self.connect("read-only", own) as renewed:
                    self.assertEqual(renewed.get("key"), b"value")
            self.assertEqual(first.get("key"), b"value")

    def test_forked_process_and_its_parent_connect_again(self) -> None:
        self.start(tls=True)
        with self.connect("read-write") as first, self.connect("read-write") as second:
            first.close()
            second.put("key", b"parent")
        child = os.fork()
        if child == 0:
            try:
                self.connect("read-write").put("key", b"child")
            finally:
                os._exit(0)
        with self.connect("read-only") as client:
            os.waitpid(child, 0)
            self.assertEqual(client.get("key"), b"child")

    def test_large_gets_keep_their_pages_unless_the_program_says_otherwise(self) -> None:
        self.start(tls=False)

        def faults(tunables: str) -> int:
            return int(run("env", f"GLIBC_TUNABLES={tunables}", sys.executable, "-B", "-c",
                           PRINT_FAULTS_PER_GET, self.cluster.address).stdout)
        pages = (1 << 20) // os.sysconf("SC_PAGE_SIZE")
        self.assertLess(faults(""), pages / 4)
        self.assertGreater(faults("glibc.malloc.mmap_threshold=131072"), pages / 4)


if __name__ == "__main__":
    unittest.main()
