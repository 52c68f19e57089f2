#!/usr/bin/python3 -B
"""Runs the examples of docs/clients.md and of client/example/. Only the ports differ.

  python_examples_test.py WHALE CPP_EXAMPLES C_EXAMPLE C_TASKS C_TLS [TEST...]
"""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import ROOT, DevCluster, reserve_ports, run  # noqa: E402
from support.examples import command_of, program_of  # noqa: E402
from support.java import SHORT_RUN, jar_of  # noqa: E402

WHALE, CPP, C, C_TASKS, C_TLS = (Path(sys.argv.pop(1)).resolve() for _ in range(5))
BUILD = WHALE.parents[1]
PYTHON = ("env", f"PYTHONPATH={ROOT}/client/python", f"LD_LIBRARY_PATH={BUILD}/client/c",
          sys.executable)
PORT = reserve_ports()
os.environ.update(WHALE_CLUSTER=f"127.0.0.1:{PORT}", WHALE_TIMEOUT="60s", WHALE_REDIS_PORT="0",
                  WHALE_LEASE="10s", PYTHONDONTWRITEBYTECODE="1")


class ExamplesTest(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_clients(self):
        cluster = self.enterContext(
            DevCluster(str(WHALE), self.work, PORT, "--fabric", "tcp"))
        self.start_tls_cluster()
        cluster.tool("load", "-", stdin=b"order/2024-1\tbook\nprize\tonce\n{cart7}wanted\tpen\n")
        self.assertRegex(run(CPP).stdout, rb"^hello has version \d+\n1\norder/2024-1 book\n"
                                          rb"hello visitor 1\n$")
        for key, value in (("{cart7}bought", b"pen"), ("other", b"value"), ("key999", b"value"),
                           ("key", b"header" + bytes(12288))):
            self.assertEqual(cluster.tool("get", key).stdout, value)
        self.assertEqual(run(C).stdout, b"hello\n")
        self.assertEqual(run(C_TLS, os.environ["WHALE_TLS_CLUSTER"]).stdout, b"written\n")
        self.assertRegex(run(C_TASKS, f"127.0.0.1:{PORT}").stdout,
                         rb"^2\ntoken [1-9]\d*\nonce\norder/2024-1\n0 changes before w1\.\S+\n$")
        cluster.tool("get", "{cart7}bought", code=1)
        printed = run(*PYTHON, "-c", program_of("python")).stdout
        self.assertEqual(printed.decode().splitlines(), [
            "3", "5", "somebody else has it", "b'greeting'", "1", "b'order/2024-1' b'book'",
            "b'user/1' b'Ada'"])
        self.assertEqual(cluster.tool("get", "motto").stdout, b"!")
        self.assertEqual(cluster.tool("get", "{cart7}first").stdout, b"book")
        locked = run("env", f"PATH={WHALE.parent}:{os.environ['PATH']}", "sh", "-c",
                     command_of("clients.md", "lock "))
        self.assertRegex(locked.stdout, rb"^token [1-9]\d*\n$")
        self.check_complete_programs(cluster)
        with self.subTest("Java"):
            self.check_java()

    def start_tls_cluster(self):
        data = self.work / "secure/data"
        secure = self.enterContext(DevCluster(
            str(WHALE), data.parent, PORT + 32, "--tls", "--dir", data, "--fabric", "tcp",
            "--replicas", 1, "--shards", 1, "--pool-bytes", "72MiB"))
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(data.parent)
        shutil.copytree("data/tls", "application")
        shutil.copy("data/tls/read-write.token", "application/token")
        os.environ.update(WHALE_TLS_CLUSTER=secure.address)

    def check_java(self):
        if not shutil.which("javac"):
            self.skipTest("needs a JDK: deploy/install_packages.sh --tests")

        def printed(source, *arguments):
            return run("java", *SHORT_RUN, "-cp", jar_of(WHALE), source, *arguments).stdout

        (self.work / "Hello.java").write_text(program_of("java"))
        self.assertEqual(printed(self.work / "Hello.java"), b"hello\n")
        examples = ROOT / "client/example"
        self.assertEqual(printed(examples / "Tls.java", os.environ["WHALE_TLS_CLUSTER"]),
                         b"written\n")
        self.assertRegex(printed(examples / "Locking.java", f"127.0.0.1:{PORT}"),
                         rb"^page 1 with token ([1-9]\d*)\npage 2 with token \1\n$")

    def check_complete_programs(self, cluster):
        def command(name):
            return BUILD / f"client/whale_example_{name}", f"127.0.0.1:{PORT}"

        for _ in range(2):
            self.assertEqual(run(*command("transfer")).stdout, b"transferred\n")
        self.assertEqual(cluster.tool("get", "{bank}bob").stdout, b"20")
        self.assertEqual(run(*command("event_loop")).stdout, b"100 puts acknowledged\n")
        listed = run(*PYTHON, ROOT / "client/example/registry.py", f"127.0.0.1:{PORT}").stdout
        self.assertEqual(listed, b"[b'web1:80']\n[b'web1:80', b'web2:80']\n[b'web1:80']\n")
        watch = self.enterContext(subprocess.Popen(command("watch"), stdout=subprocess.PIPE))
        self.addCleanup(watch.kill)
        self.assertEqual(watch.stdout.readline(), b"watching\n")
        cluster.tool("put", "config/color", "blue")
        self.assertEqual(watch.stdout.readline(), b"config/color = blue\n")
        cluster.tool("put", "config/stop", "now")
        self.assertEqual(watch.wait(), 0)


if __name__ == "__main__":
    unittest.main()
