#!/usr/bin/python3 -B
"""The client inside ordinary programs: signals, forks, threads, gunicorn and outages.

  python_programs_test.py WHALE [TEST...]
"""
import http.client
import os
import shutil
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from subprocess import Popen

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import (  # noqa: E402
    COORDINATOR, DEADLINE_SECONDS, ROOT, SERVERS, accepts, run, wait_for)

LIBRARY = Path(WHALE).parents[1] / "client/c"
PROGRAMS = Path(__file__).with_name("programs")
os.environ.update(LD_LIBRARY_PATH=str(LIBRARY), PYTHONDONTWRITEBYTECODE="1",
                  PYTHONPATH=f"{ROOT}/client/python:{PROGRAMS}", ADDRESS=f"localhost:{PORT}")


def fetch(path):
    connection = http.client.HTTPConnection("127.0.0.1", PORT + 1, timeout=DEADLINE_SECONDS)
    try:
        connection.request("GET", path)
        return connection.getresponse().read()
    finally:
        connection.close()


class ProgramsTest(TestCase):
    in_memory = True

    def setUp(self):
        self.cluster = self.new_cluster()

    def start(self):
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)

    def test_python_programs(self):
        self.start()
        for name in ("forks", "few_descriptors", "interrupts", "cancels", "idle_threads",
                     "many_watches"):
            with self.subTest(name):
                run(sys.executable, "-c", f"import habits; habits.{name}()")

    def test_canceled_thread_leaves_the_client_usable(self):
        self.start()
        program = Path(WHALE).parents[1] / "tests/process_test_canceled_thread"
        for is_shared in ("true", "false"):
            run(program, self.cluster.address, is_shared)

    def test_preloaded_gunicorn_by_host_name_with_tls(self):
        access = self.directory / "access"
        run(ROOT / "deploy/make_access.sh", access, "localhost")
        tls = ["--tls-ca", access / "ca.pem", "--tls-cert", access / "cert.pem",
               "--tls-key", access / "key.pem"]
        self.cluster.coordinator_flags += [*tls, "--tokens", access / "tokens"]
        self.cluster.server_flags += [*tls, "--token-file", access / "server.token"]
        self.cluster.use_tcp()
        self.cluster.start()
        for kind in ("sync", "gthread --threads 4", "gevent"):
            command = (f"-m gunicorn --preload -w 2 -k {kind} -b 127.0.0.1:{PORT + 1} -t 0 "
                       "--log-level warning web_app:serve")
            with self.subTest(kind), Popen([sys.executable, *command.split()], cwd=access) as web:
                try:
                    wait_for("gunicorn", lambda: accepts(PORT + 1))
                    with ThreadPoolExecutor(8) as pool:
                        counts = sorted(map(int, pool.map(fetch, ["/count"] * 60)))
                        self.assertEqual(counts, list(range(1, 61)))
                        self.assertEqual(set(pool.map(fetch, ["/watch"] * 8)), {b"seen"})
                finally:
                    web.terminate()

    def test_watch_waits_for_its_cluster(self):
        self.cluster.spawn("watch", "watch", "--timeout", "2s")
        wait_for("a warning", lambda: "waiting for the cluster" in self.cluster.log("watch"))
        self.start()
        wait_for("the watch", lambda: "from now on" in self.cluster.log("watch"))

    @unittest.skipUnless(shutil.which("nbdkit"), "nbdkit is not installed")
    def test_standbys_outlast_the_coordinator(self):
        def standby(name):
            return self.cluster.spawn(name, "volume", "serve", "disk", "--size", "1MiB",
                                      "--standby", "--takeover-after", "6s", "--timeout", "2s",
                                      "--socket", self.directory / name)

        def says(name, text):
            self.cluster.children.wait_for(
                f"{name}: {text}", lambda: text in self.cluster.log(name), [name])

        first = standby("first")
        says("first", "waiting for the cluster")
        self.start()
        says("first", "serving")
        standby("second")
        says("second", "another command")
        self.cluster.kill(COORDINATOR)
        first.terminate()
        says("second", "cannot be opened")
        self.cluster.start(COORDINATOR)
        says("second", "serving")


if __name__ == "__main__":
    unittest.main()
