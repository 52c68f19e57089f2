#!/usr/bin/python3 -B
"""Whale for arm64 under qemu-user, beside the native one. `.ci/run arm64` builds both.

  tests/arm64/emulated.py WHALE ARM64_BUILD [unittest's arguments]
"""
import json
import random
import signal
import sys
import unittest
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase, next_program  # noqa: E402
from support.cluster import COORDINATOR, DEADLINE_SECONDS, ROOT, SERVERS, run  # noqa: E402
from support.java import SHORT_RUN, javac  # noqa: E402
from support.processes import wait_for  # noqa: E402

BUILD = Path(next_program())
EMULATE, ARM = BUILD / "emulate", str(BUILD / "emulated_whale")
# Each length takes its own way through the checksum.
VALUES = {b"\xff\x80%d" % length: random.Random(length).randbytes(length)
          for length in (*range(600), 4096, 4097, 70001, 900001)}


class EmulatedTest(TestCase):
    in_memory = True

    def start(self, *arm_members, tcp=True, shards=1):
        cluster = self.new_cluster(shards=shards)
        cluster.server_flags += ["--spin", "0us"]
        if tcp:
            cluster.use_tcp()
        for member in COORDINATOR, *SERVERS:
            cluster.start(member, whale=ARM if member in arm_members else "")
        cluster.wait_until_served_by(*SERVERS)
        return cluster

    def test_servers_return_with_their_pools_on_the_other_processor(self):
        cluster = self.start(1, 3)
        cluster.start_gateway(PORT + 1, "--timeout", "60s")
        cluster.start_gateway(PORT + 2, "--timeout", "60s", whale=ARM)
        gateways = [self.enterContext(redis.Redis(port=PORT + i)) for i in (1, 2)]
        for number, (key, value) in enumerate(VALUES.items()):
            gateways[number % 2].set(key, value)
        verify = cluster.children.launch("verify", *cluster.command_line(
            "bench", "verify", "--json", "--quiet", "--seconds", 3600, "--rate", 100,
            "--max-value-bytes", "64KiB", whale=ARM), piped=True)

        def commits():
            return sum(sum(cluster.samples(server, "whale_commits_total")) for server in SERVERS)

        for server, whale in (1, ""), (2, ARM):
            goal = commits() + 100
            wait_for("the load", lambda goal=goal: commits() > goal)
            cluster.kill(server)
            cluster.wait_until_served_by(*set(SERVERS) - {server})
            cluster.start(server, whale=whale)
            cluster.wait_until_served_by(*SERVERS)
        verify.send_signal(signal.SIGINT)
        output = verify.communicate(timeout=DEADLINE_SECONDS)[0]
        self.assertEqual(verify.returncode, 0, output)
        self.assertGreater(json.loads(output)["writes"], 20)
        for gateway in gateways:
            self.assertEqual([key for key in VALUES if gateway.get(key) != VALUES[key]], [])
        # As docs/limits.md says.
        for gateway, stored in zip(gateways, (b"128.10000000000000001", b"128.1")):
            gateway.set("number", 128)
            gateway.incrbyfloat("number", 0.1)
            self.assertEqual(gateway.get("number"), stored)

    def test_shared_memory_and_each_sdk(self):
        cluster = self.start(COORDINATOR, *SERVERS, tcp=False, shards=3)
        root, libraries = BUILD / "root", f"LD_LIBRARY_PATH={BUILD}/client/c"
        self.assertIn(b"all passed", run(
            EMULATE, BUILD / "tests/process_test_c_client", cluster.address).stdout)
        run("env", libraries, f"PYTHONPATH={ROOT}/client/python", f"PYTHONHOME={root}/usr",
            EMULATE, root / "usr/bin/python3", "-B", "-c",
            f"import whale; whale.connect('{cluster.address}', timeout=60).put('python', 'snake')")
        self.assertEqual(cluster.tool("get", "python").stdout.strip(), b"snake")

        cluster.start_gateway(PORT + 1, "--timeout", "60s")
        gateway = self.enterContext(redis.Redis(port=PORT + 1))
        gateway.hset("counts", "unused", 0)
        jar = BUILD / "client/java/whale.jar"
        javac(self.directory, "-cp", jar, *(ROOT / f"tests/java/{name}.java"
                                            for name in ("Counter", "Check", "Caller")))
        java = cluster.children.launch(
            "java", "env", libraries, EMULATE, root / "usr/lib/jvm/default-java/bin/java",
            *SHORT_RUN, f"-Dcluster={cluster.address}", "-cp", f"{jar}:{self.directory}",
            "Counter", "java", "update", piped=True)
        cluster.children.wait_for("Java's writes", lambda: gateway.hget("counts", "java0"))
        output = java.communicate(timeout=DEADLINE_SECONDS)[0]
        self.assertEqual(java.returncode, 0, output)

    def test_refusals_give_their_reasons(self):
        cluster = self.new_cluster()
        cluster.start(COORDINATOR)
        serve = (ARM, "serve", "--id", 1, "--coordinator", cluster.address, "--shards", 1,
                 "--http-port", cluster.http_port(1), "--pool-bytes", "72MiB", "--dir")
        for reason, command in (
                (b"servers cannot use verbs, because",
                 (*serve, self.directory / "verbs", "--fabric", "verbs", "--domain", "shm")),
                (b"persistent memory, because",
                 ("env", "PMEM_IS_PMEM_FORCE=1", *serve, self.directory / "dax", "--domain",
                  "pmem")),
                (b"VMs cannot run, because",
                 (ARM, "vm", "run", "--volume", "web", "--", "qemu-system-x86_64"))):
            self.assertIn(reason, run(*command, code=2).stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
