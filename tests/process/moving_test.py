#!/usr/bin/python3 -B
"""Moves keys from Redis and Redis Cluster to Whale, and back out by the manual's commands.
WHALE_TEST_VALKEY names a server to use in place of Debian's Redis.

  moving_test.py WHALE [TEST...]
"""
import base64
import json
import os
import re
import sys
import unittest
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import (DEADLINE_SECONDS, ROOT, SERVERS, run, sample_or_full,  # noqa: E402
                             wait_for)
from support.peers import Etcd, Valkey  # noqa: E402

MIB = 1 << 20
ALL_BYTES = bytes(range(256))
GATEWAY, FIRST, BUS = PORT + 1, PORT + 20, PORT + 30
URL = f"redis://127.0.0.1:{FIRST}"
HOSTED = [word for name in ("SYNC", "PSYNC", "MEMORY") for word in ("--rename-command", name, "")]
SLOTS = (0, 5000), (5001, 11000), (11001, 16383)


def fill(server, count):
    """A node of a cluster takes only its own keys."""
    for first in range(0, count, 5000):
        batch = server.pipeline(transaction=False)
        for i in range(first, min(count, first + 5000)):
            key = b"\r\n\0\xff%d" % i
            batch.execute_command(*(("SET", key, key), ("HSET", key, "", key, key, ""),
                                    ("SADD", key, "", i))[i % 3])
            if i % 4 == 0:
                batch.expire(key, 86400 + i)
        batch.execute(raise_on_error=False)


def digest(server):
    return server.execute_command("DEBUG", "DIGEST")


def expiry_ms(server, key):
    return server.execute_command("PEXPIRETIME", key)


class MovingTest(TestCase):
    in_memory = True

    def start_whale(self, *flags, pool_mib=72):
        self.cluster = self.new_cluster()
        self.cluster.coordinator_flags += flags
        self.cluster.server_flags = ["--shards", 1, "--pool-bytes", f"{pool_mib}MiB"]
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)

    def start_redis(self, n, *flags):
        """Returns a client on its Unix socket."""
        server = self.enterContext(Valkey(
            self.directory, FIRST + n, "--enable-debug-command", "yes", *flags,
            program=os.environ.get("WHALE_TEST_VALKEY", "")))
        return self.enterContext(redis.Redis(unix_socket_path=str(server.socket())))

    def start_nodes(self, flags_of=lambda _: ()):
        nodes = [self.start_redis(n, "--cluster-enabled", "yes", "--cluster-port", BUS + n,
                                  *HOSTED, *flags_of(n)) for n in range(len(SLOTS))]
        for n, node in enumerate(nodes):
            node.execute_command("CLUSTER", "ADDSLOTSRANGE", *SLOTS[n])
            node.execute_command("CLUSTER", "SET-CONFIG-EPOCH", n + 1)
            for other in range(n):
                node.execute_command("CLUSTER", "MEET", "127.0.0.1", FIRST + other, BUS + other)
        wait_for("the cluster", lambda: all(
            b"cluster_state:ok" in node.execute_command("CLUSTER", "INFO") for node in nodes))
        return nodes

    def says(self, *words, code=0):
        return self.cluster.tool(*words, code=code).stderr.decode()

    def follow_manual(self, beginning, port, code=0):
        """Runs that example, with `port` for the other store."""
        (script,) = re.findall(rf"^    {re.escape(beginning)}.*\n(?:      .*\n)*",
                               (ROOT / "docs/data.md").read_text(), re.M)
        ports = {"6380": port, "2379": port, "6379": GATEWAY}
        script = re.sub("|".join(ports), lambda usual: str(ports[usual[0]]), script)
        return run("env", "-C", self.directory, f"PATH={Path(WHALE).parent}:{os.environ['PATH']}",
                   f"WHALE_CLUSTER={self.cluster.address}", "WHALE_TIMEOUT=60s", "no_proxy=*",
                   "bash", "-c", script, code=code)

    def export(self, n, *flags, stdin=b"", selected=0):
        """To Redis number `n`. Returns the dump's notes."""
        dump = self.cluster.tool("dump", "--format", "resp", "-", *flags, stdin=stdin)
        run("redis-cli", "-p", FIRST + n, "-n", selected, "--pipe", stdin=dump.stdout)
        return dump.stderr.decode()

    def test_there_and_back(self):
        self.start_whale(pool_mib=sample_or_full(72, 400))
        source, target = self.start_redis(0), self.start_redis(1)
        fill(source, 30)
        source.swapdb(0, 15)
        count = sample_or_full(1500, 1_000_000)
        fill(source, count)
        source.set(ALL_BYTES, ALL_BYTES * 100, ex=86400)
        source.set("empty", "")
        source.sadd("more than one command takes", *range(70_000))
        source.pfadd("visitors", "Ada")
        self.assertIn('HyperLogLogs, such as "visitors"', self.says("load", URL))
        self.assertNotIn("HyperLogLog", self.says("load", URL + "/15"))
        self.cluster.tool("volume", "import", "disk", "-", "--size", 256, stdin=ALL_BYTES)
        self.cluster.start_gateway(GATEWAY, "--timeout", "60s")
        missing = self.follow_manual("redis-cli -p 6380 info", FIRST).stdout.split()
        self.assertEqual((b"pfadd" in missing, b"sadd" in missing), (True, False))

        target.hset(b"\r\n\0\xff1", "deleted since", "v")
        done = self.follow_manual("whale dump --format resp", FIRST + 1)
        self.assertIn(b"several databases", done.stderr)
        self.assertEqual((target.dbsize(), digest(target)), (count + 4, digest(source)))
        self.assertAlmostEqual(expiry_ms(target, ALL_BYTES), expiry_ms(source, ALL_BYTES),
                               delta=60_000)

        self.cluster.stop_all()
        target.flushall()
        said = self.export(1, "--pool", ",".join(self.cluster.pools()))
        self.assertRegex(said, f"(?s)omits volume disk;.*dumped {count + 34} records")
        self.assertEqual(digest(target), digest(source))
        self.assertAlmostEqual(expiry_ms(target, ALL_BYTES), expiry_ms(source, ALL_BYTES),
                               delta=60_000)

    def test_one_database(self):
        self.start_whale()
        source, single = self.start_redis(0), self.start_redis(1, "--databases", 1)
        for database in 0, 3, 4:
            source.set("key", database)
            self.says("load", URL, "--target-database", database)
        self.export(0, "--database", 0, selected=9)
        self.assertEqual(source.get("key"), b"0")
        self.export(0, "--database", 3)
        self.assertEqual(set(source.info("keyspace")), {"db0", "db3"})
        self.assertIn("would mix", self.says("dump", "-", "--format", "resp",
                                             "--target-database", 0, code=2))
        full = run("env", "WHALE_DATABASE=0", *self.cluster.command_line("dump", "-"))
        self.assertIn(b"dumped 3 records", full.stderr)
        for flags in (), ("--keys", "-"), ("--pool", ",".join(self.cluster.pools())):
            if "--pool" in flags:
                self.cluster.stop_all()
            said = self.export(1, "--database", 3, "--target-database", 0, *flags, stdin=b"key\n")
            self.assertIn("dumped 1 records", said)
            self.assertNotIn("several", said)
            self.assertEqual(single.getdel("key"), b"3")

    def test_back_to_etcd(self):
        self.start_whale()
        etcd = self.enterContext(Etcd(self.directory, FIRST))
        values = {ALL_BYTES[1:]: ALL_BYTES * 1000, "käse".encode(): b'"a\\b"\n', b"empty": b""}
        for key, value in values.items():
            self.cluster.tool("put", os.fsdecode(key), "-" if value else "", stdin=value)
        self.follow_manual("whale list |", FIRST)
        found = json.loads(run("etcdctl", "--endpoints", etcd.urls[0], "--dial-timeout", "60s",
                               "--command-timeout", "60s", "get", "", "--prefix", "-wjson").stdout)
        self.assertTrue(values == {
            base64.b64decode(pair["key"]): base64.b64decode(pair.get("value", ""))
            for pair in found["kvs"]})
        self.cluster.tool("load", "-", stdin=b"typed\t\\!unknown\n")
        self.assertIn(b"not a string", self.follow_manual("whale list |", FIRST, code=None).stderr)
        self.assertIn("neither a hash nor a set", self.says("dump", "-", "--format=resp", code=2))

    def test_hosted_cluster_with_tls(self):
        """Its nodes announce IP addresses, and its certificate has only a name."""
        def pem(name):
            return str(self.directory / f"{name}.pem")

        self.start_whale("--key-tags")
        run(*"openssl ecparam -genkey -name prime256v1 -out".split(), pem("key"))
        for name, host in ("own", "localhost"), ("other", "other"), ("unsigned", "localhost"):
            run("openssl", "req", "-x509", "-key", pem("key"), "-subj", f"/CN={name}",
                "-addext", f"subjectAltName=DNS:{host}", "-out", pem(name))
        Path(pem("ca")).write_bytes(run("cat", pem("own"), pem("other")).stdout)
        nodes = self.start_nodes(lambda n: (
            "--port", 0, "--tls-port", FIRST + n, "--tls-cluster", "yes",
            "--tls-auth-clients", "no", "--tls-cert-file", pem("own"), "--tls-key-file", pem("key"),
            "--tls-ca-cert-file", pem("ca")))
        rights = ("~* +@read +@connection +multi +exec +cluster|nodes +cluster|slots "
                  "+cluster|countkeysinslot").split()
        for node in nodes:
            node.execute_command("ACL", "SETUSER", "reader", "on", ">pw", *rights)
            fill(node, 900)
        load = "load", f"rediss://reader:pw@localhost:{FIRST}", "--source-ca", pem("ca"), "--quiet"
        self.assertEqual(sorted(self.says(*load).splitlines()), [
            f"load: Redis Cluster has the primary 127.0.0.1:{FIRST + n}, "
            "which will get the same credentials" for n in range(3)])
        wanted, target = self.start_redis(3), self.start_redis(4)
        fill(wanted, 900)
        self.export(4)
        self.assertEqual((target.dbsize(), digest(target)), (900, digest(wanted)))
        nodes[0].execute_command("ACL", "SETUSER", "reader", "-cluster|countkeysinslot")
        self.assertIn("refused to count the keys", self.says(*load))
        for name in "other", "unsigned":
            nodes[1].config_set("tls-cert-file", pem(name))
            self.assertRegex(self.says(*load, code=2),
                             rf"{FIRST + 1}: its certificate is not accepted.*\(0 records")

    def test_cluster_that_changes(self):
        self.start_whale("--key-tags=false")
        by_port = self.start_nodes()
        ids = {node: node.execute_command("CLUSTER", "MYID") for node in by_port}
        first, _, last = sorted(by_port, key=ids.get)  # as they are scanned
        slot = SLOTS[by_port.index(last)][0]
        fill(first, 90)
        said = self.says("load", URL)
        self.assertIn("no key tags", said)
        self.assertNotIn("no keys", said)

        last.execute_command("CLUSTER", "SETSLOT", slot, "MIGRATING", ids[first])
        self.assertRegex(self.says("load", URL, code=2), rf"slot {slot} .* is moving.*\(0 records")
        last.execute_command("CLUSTER", "SETSLOT", slot, "STABLE")

        # The load waits for Whale within its first scan, and no command gets a MOVED.
        first.config_resetstat()
        self.cluster.pause(*SERVERS)
        load = self.cluster.spawn("load", "load", URL, "--in-flight=1", "--timeout=60s")
        wait_for("the scan", lambda: "cmdstat_scan" in first.info("commandstats"))
        first.execute_command("CLUSTER", "BUMPEPOCH")
        for node in first, last:
            node.execute_command("CLUSTER", "SETSLOT", slot, "NODE", ids[first])
        self.cluster.resume(*SERVERS)
        self.assertEqual(load.wait(DEADLINE_SECONDS), 2)
        self.assertIn(f"slot {slot} of this Redis Cluster has moved", self.cluster.log("load"))

        by_port[0].config_set("cluster-announce-port", FIRST + 1)
        wait_for("the address", lambda: "another node replies" in self.says("load", URL, code=None))

    def test_keys_that_an_aborted_migration_has_left(self):
        self.start_whale("--key-tags")
        nodes = self.start_nodes()
        # CLUSTER NODES lists this one as "master,nofailover".
        added = self.start_redis(3, "--cluster-enabled", "yes", "--cluster-port", BUS + 3,
                                 "--cluster-replica-no-failover", "yes")
        added.execute_command("CLUSTER", "MEET", "127.0.0.1", FIRST, BUS)
        wait_for("the node without slots", lambda: all(
            node.execute_command("CLUSTER", "NODES").count(b"master - ") == 3 and
            b"master,nofailover - " in node.execute_command("CLUSTER", "NODES") and
            b"cluster_state:ok" in node.execute_command("CLUSTER", "INFO")
            for node in (*nodes, added)))
        for node in nodes:
            fill(node, 90)
        owner = nodes[2]
        owner.set("{k1}copy", "new")
        slot = owner.execute_command("CLUSTER", "KEYSLOT", "k1")
        for node, key in (nodes[0], "{k1}copy"), (added, "{k1}only"):
            for command in (("CLUSTER", "SETSLOT", slot, "IMPORTING",
                             owner.execute_command("CLUSTER", "MYID")),
                            ("ASKING",), ("SET", key, "old"),
                            ("CLUSTER", "SETSLOT", slot, "STABLE")):
                node.execute_command(*command)
        done = self.cluster.tool("load", URL, "--json", code=2)
        summary = json.loads(done.stdout)
        self.assertEqual((summary["records"], summary["skipped_by_reason"]), (91, {"wrong_node": {
            "count": 2, "first": [{"key": "{k1}copy"}, {"key": "{k1}only"}]}}))
        self.assertIn(b"only copy", done.stderr)
        self.assertEqual(self.cluster.tool("get", "{k1}copy").stdout.strip(), b"new")
        self.assertIn("only copy", self.says("load", URL, "--skip-unsupported"))

        nodes[0].config_set("cluster-preferred-endpoint-type", "hostname")
        self.assertIn("cluster-announce-hostname", self.says("load", URL, code=2))

    def test_keys_that_only_dbsize_shows(self):
        """As in Redis 8. Here, another command gives DBSIZE its larger number."""
        self.start_whale("--key-tags")
        renames = "--rename-command", "DBSIZE", "", "--rename-command", "LASTSAVE", "DBSIZE"
        nodes = self.start_nodes(lambda n: renames if n == 1 else ())
        for node in nodes:
            fill(node, 90)
        done = self.cluster.tool("load", URL, "--json", code=2)
        summary = json.loads(done.stdout)
        self.assertEqual((summary["records"], summary["skipped_by_reason"]), (90, {"wrong_node": {
            "count": nodes[1].dbsize() - len(nodes[1].keys()), "first": []}}))
        self.assertIn(b"does not tell their names", done.stderr)

    def test_huge_collections_among_small_ones(self):
        def load():
            process = self.children.launch("load", *self.cluster.command_line(
                "load", URL, "--json", "--skip-unsupported"), piped=True)
            summary = json.load(process.stdout)
            return summary["records"], summary["skipped"], os.wait4(process.pid, 0)[2].ru_maxrss

        self.start_whale()
        source, target = self.start_redis(0, *HOSTED), self.start_redis(1)
        fill(source, 900)
        source.hset("nearly too large", "field", b"v" * (4 * MIB - 100))
        source.config_resetstat()
        *_, before_kib = load()
        self.assertLess(source.info()["total_reads_processed"], 300)
        wanted = digest(source)
        source.hset("paged", mapping=dict.fromkeys(range(600), ""))
        # A child's peak includes this process's, so the bytes must not pass through here.
        source.setrange("bytes", 64 * MIB, "v")
        source.eval("local v = redis.call('GETDEL', 'bytes') redis.call('SADD', 'set', v) "
                    "redis.call('HSET', 'hash', 'f', v) redis.call('HSET', 'paged', 'f', v)", 0)
        for right in "+multi", "-multi":
            source.execute_command("ACL", "SETUSER", "default", right)
            records, skipped, peak_kib = load()
            self.assertEqual((records, skipped), (901, 3))
            self.assertLess(peak_kib, 1.25 * before_kib + (40 << 10))
        self.export(1)
        self.assertEqual(digest(target), wanted)


if __name__ == "__main__":
    unittest.main()
