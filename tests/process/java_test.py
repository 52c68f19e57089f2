#!/usr/bin/python3
"""The Java client and YCSB's binding, by the programs of tests/java under -Xcheck:jni.

  java_test.py WHALE
"""
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import (DEADLINE_SECONDS, ROOT, SERVERS, growing_timeouts,  # noqa: E402
                             import_sdk, run, sample_or_full, wait_for)
from support.java import ADD_BINDING, SHORT_RUN, jar_of, javac  # noqa: E402

if not shutil.which("javac"):
    print("skipped: needs a JDK: deploy/install_packages.sh --tests")
    sys.exit(77)
JAR = jar_of(WHALE)
FIELDS = [f"{process}{thread}" for process in "ab" for thread in range(3)]


def sources(*patterns):
    return [file for pattern in patterns for file in ROOT.glob(pattern + "/*.java")]


class JavaTest(TestCase):
    in_memory = True

    @classmethod
    def setUpClass(cls):
        cls.classes = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        javac(cls.classes, "--release", 8, *sources("client/**", "tests/java/stand_in"))
        javac(cls.classes, "-cp", cls.classes, *sources("tests/java", "bench/java"))
        shutil.rmtree(cls.classes / "whale")  # the tests use the build's jar

    def command(self, *words, jars=JAR):
        return ["env", "-u", "LD_LIBRARY_PATH", "java", "-Xcheck:jni", *SHORT_RUN,
                f"-XX:ErrorFile={self.directory}/crash", f"-Dcluster=127.0.0.1:{PORT}",
                "-cp", f"{jars}:{self.classes}", *words]

    def java(self, *words, output="", **more):
        """The warnings of -Xcheck:jni are part of the output."""
        result = run(*self.command(*words, **more), seconds=3 * DEADLINE_SECONDS)
        self.assertEqual(result.stdout.decode(), output)

    def one_server(self, access=None):
        cluster = self.new_cluster(shards=2)
        cluster.coordinator_flags += ["--replicas", "1"]
        cluster.server_flags = ["--shards", "2", "--pool-bytes", "256MiB"]
        cluster.use_tcp()
        if access:
            run(ROOT / "deploy/make_access.sh", access, "localhost")
            cluster.use_tls(access)
        cluster.start(0, 1)
        cluster.wait_until_served_by(1)
        return cluster

    def gateway(self, cluster):
        cluster.start_gateway(PORT + 1, "--timeout", "50s")
        return self.enterContext(redis.Redis("127.0.0.1", PORT + 1))

    def test_client_with_tls_and_tokens(self):
        self.one_server(self.directory / "access")
        self.java("ClientChecks", self.directory / "access")

    def test_example(self):
        self.java("Main", self.one_server().address,
                  output="tour/greeting = hello, Java\ntour/visits = 1\nfields: [name, city]\n")

    def test_only_a_write_has_an_unknown_outcome(self):
        cluster = self.one_server()
        for seconds in growing_timeouts():
            program = self.children.launch(
                "stalled", *self.command("Stalled", round(1000 * seconds)), piped=True)
            if program.stdout.readline() != b"ready\n":
                continue
            cluster.pause(1)
            write, *reads = program.communicate(timeout=2 * DEADLINE_SECONDS)[0].split()
            cluster.resume(1)
            self.assertEqual(reads, [b"WhaleException"] * 2)
            # On a busy machine, the time may be over before the write is sent.
            if write == b"UnknownOutcomeException":
                break

    def test_records_are_the_hashes_of_the_gateway(self):
        cluster = self.one_server()
        gateway = self.gateway(cluster)
        fields = {("é" * size).encode(): b"\xff" * size for size in (*range(130), 16383, 16384)}
        gateway.hset("original", mapping=fields)
        gateway.hset("binary", mapping={b"\xfe": 1, b"\xff": 2})
        gateway.expire("binary", 3600)
        gateway.sadd("set", "member")
        sdk = import_sdk(WHALE)
        with sdk.connect(cluster.address, timeout=DEADLINE_SECONDS) as client:
            for i, rest in enumerate((b"", b"\0", b"\1\1a\5b", b"\1\0\0x", b"\xff" * 9)):
                client.write(sdk.Put(f"bad{i}", b"h" + rest, typed=True))
        self.java("RecordsChecks")
        self.assertEqual(gateway.hgetall("copy"), fields)
        self.assertEqual(gateway.hgetall("binary"), {b"\xfe": b"1", b"\xff": b"2", b"one": b"1"})
        self.assertGreater(gateway.ttl("binary"), 0)

    def start_counters(self, cluster, how):
        gateway = self.gateway(cluster)
        gateway.hset("counts", mapping=dict.fromkeys(FIELDS, 0))
        return gateway, [self.children.launch(name, *self.command("Counter", name, how), piped=True)
                         for name in "ab"]

    def test_two_processes_lose_no_update_across_a_killed_primary(self):
        cluster = self.new_cluster()
        cluster.use_tcp()
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        gateway, counters = self.start_counters(cluster, "update")

        def counts():
            return [int(count) for count in gateway.hmget("counts", FIELDS)]

        def wait_for_progress():
            goals = [count + sample_or_full(30, 1000) for count in counts()]
            self.children.wait_for("each field to grow", lambda: all(
                count >= goal for count, goal in zip(counts(), goals)))

        wait_for_progress()
        cluster.kill(*(replica["server"] for replica in cluster.status()["shards"][0]["replicas"]
                       if replica["role"] == "primary"))
        wait_for_progress()
        printed = b"".join(each.communicate(timeout=DEADLINE_SECONDS)[0] for each in counters)
        self.assertEqual([each.returncode for each in counters], [0, 0],
                         self.children.log("a") + self.children.log("b"))
        self.assertEqual(sorted(printed.decode().splitlines()),
                         [f"{field} {count}" for field, count in zip(FIELDS, counts())])

    def test_blind_puts_lose_updates(self):
        _, counters = self.start_counters(self.one_server(), "put")
        self.assertEqual(wait_for("a loss", lambda: counters[0].poll() or counters[1].poll()), 3)

    def test_binding_in_a_stand_in_for_ycsb(self):
        home, access = self.directory / "the ycsb", self.directory / "access"
        self.assertIn(b"not YCSB's directory", run(ADD_BINDING, "--jar", JAR, home, code=2).stderr)
        for name in "bin", "lib":
            (home / name).mkdir(parents=True)
        (home / "bin/bindings.properties").write_text("other:without.Newline")
        run("jar", "cf", home / "lib/core.jar", "-C", self.classes, "site")
        for _ in range(2):
            run(ADD_BINDING, "--jar", JAR, home)
        self.assertEqual((home / "bin/bindings.properties").read_text().split(),
                         ["other:without.Newline", "whale:whale.ycsb.WhaleDB"])

        cluster = self.one_server(access)
        cluster.tool("put", "text/k1", "no hash")
        self.java(f"-Dwhale.cluster={cluster.address}", "-Dwhale.timeout=100s",
                  f"-Dwhale.token-file={access}/read-write.token",
                  *(f"-Dwhale.tls-{name}={access}/{name}.pem" for name in ("ca", "cert", "key")),
                  "BindingChecks", jars=home / "whale-binding/lib/*")


if __name__ == "__main__":
    unittest.main()
