#!/usr/bin/python3
"""The Java client and YCSB's binding, by the programs of tests/java under -Xcheck:jni.

  java_test.py WHALE

tests/java/versions.sh sets WHALE_TEST_JAVA and WHALE_TEST_THREADS for other JVMs.
"""
import os
import runpy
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
JAVA = os.environ.get("WHALE_TEST_JAVA", "java")
# With one carrier, a single call that occupies it stops all virtual threads.
THREADS = (f"-Dthreads={os.environ.get('WHALE_TEST_THREADS', 'platform')}",
           "-Djdk.virtualThreadScheduler.maxPoolSize=1")
FIELDS = [f"{process}{thread}" for process in "ab" for thread in range(3)]


def sources(*patterns):
    return [file for pattern in patterns for file in ROOT.glob(pattern + "/*.java")]


def chain_of(cluster):
    return [replica["server"] for replica in cluster.status()["shards"][0]["replicas"]]


class JavaTest(TestCase):
    in_memory = True

    @classmethod
    def setUpClass(cls):
        cls.classes = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        javac(cls.classes, "--release", 8, *sources("client/**", "tests/java/stand_in"))
        # Those that call nothing newer also run on Java 8.
        javac(cls.classes, "-source", 8, "-target", 8, "-cp", cls.classes,
              *sources("tests/java", "bench/java"))
        shutil.rmtree(cls.classes / "whale")  # the tests use the build's jar

    def command(self, *words, jars=JAR):
        # Java 8 warns of signals that a shell ignores for its background jobs.
        return ["env", "--default-signal", "-u", "LD_LIBRARY_PATH",
                JAVA, "-Xcheck:jni", *SHORT_RUN, *THREADS,
                f"-XX:ErrorFile={self.directory}/crash", f"-Dcluster=127.0.0.1:{PORT}",
                "-cp", f"{jars}:{self.classes}", *words]

    def java(self, *words, output="", **more):
        """The warnings of -Xcheck:jni are part of the output."""
        result = run(*self.command(*words, **more), seconds=3 * DEADLINE_SECONDS)
        self.assertEqual(result.stdout.decode(), output)

    def one_server(self, access=None, flags=()):
        cluster = self.new_cluster(shards=2)
        cluster.coordinator_flags += ["--replicas", "1", *flags]
        cluster.server_flags = ["--shards", "2", "--pool-bytes", "256MiB"]
        cluster.use_tcp()
        if access:
            run(ROOT / "deploy/make_access.sh", access, "localhost")
            cluster.use_tls(access)
        cluster.start(0, 1)
        cluster.wait_until_served_by(1)
        return cluster

    def three_servers(self):
        cluster = self.new_cluster()
        cluster.use_tcp()
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        return cluster

    def start_until(self, line, name):
        program = self.children.launch(name, *self.command(name), piped=True)
        self.assertEqual(program.stdout.readline(), line, self.children.log(name))

    def finish(self, name):
        program = self.children.named[name]
        printed = program.communicate(timeout=2 * DEADLINE_SECONDS)[0]
        self.assertEqual(program.returncode, 0, self.children.log(name))
        return printed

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

    def test_stalled_calls_hold_up_only_their_own_threads(self):
        cluster = self.one_server()
        self.start_until(b"ready\n", "Bystander")
        cluster.pause(0, 1)
        self.assertEqual(self.finish("Bystander"), b"")

    def test_class_loaders_side_by_side(self):
        self.one_server()
        copies = self.directory / "copies"
        refused = run(*self.command(f"-Djava.io.tmpdir={copies}", "Loaders"), code=1)
        self.assertIn(b"set -Djava.io.tmpdir", refused.stderr)
        copies.mkdir()
        # As in a web application, which has its own copy of the jar.
        self.java(f"-Djava.io.tmpdir={copies}", f"-Djava.library.path={JAR.parent}", "Loaders",
                  jars=shutil.copy(JAR, self.directory), output="2345")
        self.assertEqual(list(copies.iterdir()), [])

    def test_waiting_for_all_replicas(self):
        # Over shared memory, a commit does not need the tail's CPU.
        cluster = self.new_cluster()
        cluster.lease = "60s"
        cluster.coordinator_flags += ["--failover", "lease"]
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        cluster.tool("put", "connected", "yes")
        tail = chain_of(cluster)[-1]
        cluster.pause(tail)
        self.start_until(b"not replicated\n", "Replicated")
        cluster.resume(tail)
        self.assertEqual(self.finish("Replicated"), b"replicated\n")

    def test_locks(self):
        self.one_server()
        self.java("LockChecks")

    def test_lock_in_a_cache(self):
        self.one_server(flags=("--when-full", "evict"))
        self.java("-Devicts=true", "LockChecks")

    def test_lock_excludes_python_across_a_killed_primary(self):
        cluster = self.three_servers()
        client = self.enterContext(import_sdk(WHALE).connect(cluster.address, timeout=100))
        client.put("turns", "")
        self.children.launch("java", *self.command("LockTurns"))
        ours = []

        def both_take_turns():
            """Java adds tokens in the same way, so two holders would lose some."""
            with client.lock("lock", ttl=100) as lock:
                before = client.get("turns")
                client.put("turns", before + b" %d" % lock.token)
                changes.append(bool(ours) and int(before.split()[-1]) != ours[-1])
                ours.append(lock.token)
            return sum(changes) >= sample_or_full(15, 100)

        changes = []
        self.children.wait_for("turns", both_take_turns)
        with client.lock("lock", ttl=100):
            turns = client.get("turns")
            cluster.kill(chain_of(cluster)[0])
            client.put("failover", "done")
            self.assertEqual(client.get("turns"), turns)
        changes.clear()
        self.children.wait_for("turns after the failover", both_take_turns)
        client.put("stop", "")
        self.finish("java")
        self.assertEqual(list(map(int, client.get("turns").split())),
                         sorted([*ours, *map(int, self.children.log("java").split())]))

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
        cluster = self.three_servers()
        gateway, counters = self.start_counters(cluster, "update")

        def counts():
            return [int(count) for count in gateway.hmget("counts", FIELDS)]

        def wait_for_progress():
            goals = [count + sample_or_full(30, 1000) for count in counts()]
            self.children.wait_for("each field to grow", lambda: all(
                count >= goal for count, goal in zip(counts(), goals)))

        wait_for_progress()
        cluster.kill(chain_of(cluster)[0])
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
        (home / "bin/ycsb").write_text('DATABASES = {\n    "other": "Other"\n}\n')
        run("jar", "cf", home / "lib/core.jar", "-C", self.classes, "site")
        for _ in range(2):
            run(ADD_BINDING, "--jar", JAR, home)
        self.assertEqual((home / "bin/bindings.properties").read_text().split(),
                         ["other:without.Newline", "whale:whale.ycsb.WhaleDB"])
        self.assertEqual(runpy.run_path(str(home / "bin/ycsb"))["DATABASES"],
                         {"other": "Other", "whale": "whale.ycsb.WhaleDB"})
        self.assertEqual((home / "bin/ycsb").read_text().count("WhaleDB"), 1)

        cluster = self.one_server(access)
        cluster.tool("put", "text/k1", "no hash")
        self.java(f"-Dwhale.cluster={cluster.address}", "-Dwhale.timeout=100s",
                  f"-Dwhale.token-file={access}/read-write.token",
                  *(f"-Dwhale.tls-{name}={access}/{name}.pem" for name in ("ca", "cert", "key")),
                  "BindingChecks", jars=home / "whale-binding/lib/*")


if __name__ == "__main__":
    unittest.main()
