#!/usr/bin/python3
"""Clients of Redis and a real cluster: redis-cli, redis-benchmark, redis-py and
sockets that break the rules. Tokens and their roles, and a kill -9 of every
server and gateway under load: what clients were told must be linearizable.

  redis_test.py WHALE CHECK_HISTORIES [TEST...]
"""
import concurrent.futures
import enum
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import urllib.request
from pathlib import Path

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support import cluster as support  # noqa: E402

whale = os.path.abspath(sys.argv.pop(1))
check_histories = os.path.abspath(sys.argv.pop(1))
BASE_PORT = support.reserve_ports()


def wait_for(condition, what):
    support.wait_for(what, condition)


class Cluster:
    """`whale dev` and a gateway, each with its own ports."""

    def __init__(self, port, tls=False):
        self.folder = tempfile.TemporaryDirectory(prefix="whale-redis-test.")
        self.port = port
        self.redis_port = port + 5
        self.uses_tls = tls
        self.start_dev("data")
        self.gateway = self.start_gateway(
            self.redis_port,
            *(["--tls", "--tls-ca", self.tls("ca.pem"), "--tls-cert",
               self.tls("cert.pem"), "--tls-key", self.tls("key.pem")]
              if tls else []))

    def start_dev(self, directory):
        self.dev = support.DevCluster(
            whale, Path(self.folder.name), self.port,
            "--dir", f"{self.folder.name}/{directory}",
            "--shards", "2", "--pool-bytes", "256MiB",
            *(["--tls"] if self.uses_tls else []))

    def restart_dev(self, directory):
        """The gateway keeps running."""
        self.dev.stop()
        self.start_dev(directory)

    def start_gateway(self, port, *arguments):
        if "--cross-group" not in arguments:  # the cluster has several shards
            arguments += ("--cross-group", "allow")
        return self.dev.start_gateway(
            port, "--cluster", f"localhost:{self.port}", "--stall-timeout", "5s",
            "--timeout", "30s", "--allow-flush", *arguments)

    def tls(self, name):
        return f"{self.folder.name}/data/tls/{name}"

    def connect(self, timeout=30):
        return socket.create_connection(("127.0.0.1", self.redis_port), timeout)

    def client(self, **options):
        return redis.Redis(port=self.redis_port, **options)

    def server(self, number):
        return self.dev.server_pid(number)

    def is_whole(self):
        status = subprocess.run(
            [whale, "status", "--cluster", f"localhost:{self.port}"],
            capture_output=True, text=True, check=False)
        return status.returncode == 0 and "Problems" not in status.stdout

    def stop(self):
        self.gateway.terminate()
        codes = [self.gateway.wait(60), self.dev.stop()]
        self.folder.cleanup()
        return codes


def exchange(connection, data):
    """Sends everything, and returns everything that comes until the end."""
    reply = b""
    with connection:
        connection.sendall(data)
        connection.shutdown(socket.SHUT_WR)
        while part := connection.recv(65536):
            reply += part
    return reply


class RedisTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(BASE_PORT)
        cls.client = cls.cluster.client()

    @classmethod
    def tearDownClass(cls):
        cls.client.close()
        codes = cls.cluster.stop()
        assert codes == [0, 0], codes

    def cli(self, *words):
        return subprocess.run(
            ["redis-cli", "-p", str(self.cluster.redis_port), *words],
            capture_output=True, text=True, timeout=60, check=True).stdout

    def test_redis_cli(self):
        self.assertEqual(self.cli("set", "greeting", "hello"), "OK\n")
        self.assertEqual(self.cli("-3", "get", "greeting"), "hello\n")
        self.assertIn("summary", self.cli("command", "docs", "get"))

    def test_redis_benchmark(self):
        for pipeline in ("1", "16"):
            run = subprocess.run(
                ["redis-benchmark", "-p", str(self.cluster.redis_port), "-q",
                 "-t", "set,get,incr,mset", "-n", "2000", "-c", "50", "-P",
                 pipeline, "-r", "1000"],
                capture_output=True, text=True, timeout=120, check=True)
            self.assertEqual(run.stdout.count("requests per second"), 4)
            self.assertNotIn("rror", run.stdout + run.stderr)

    def test_any_bytes(self):
        every = bytes(range(256))
        self.client.set(every, every * 100)
        self.assertEqual(self.client.get(every), every * 100)
        largest = os.urandom(4 << 20)
        self.client.set("large", largest)
        self.assertEqual(self.client.get("large"), largest)
        with self.assertRaisesRegex(redis.ResponseError, "maximum allowed"):
            self.client.set("large", largest + b"x")
        self.assertEqual(self.client.strlen("large"), 4 << 20)
        with self.assertRaisesRegex(redis.ResponseError, "keys have 1 to 4096"):
            self.client.get("k" * 4097)

    def test_pipelines(self):
        for transaction in (True, False):
            pipe = self.client.pipeline(transaction=transaction)
            self.client.delete("n")
            for i in range(300):
                pipe.set(f"pipe-{i}", i).get(f"pipe-{i}").incr("n")
            replies = pipe.execute()
            self.assertEqual(replies[1::3], [b"%d" % i for i in range(300)])
            self.assertEqual(replies[2::3], list(range(1, 301)))

    def test_lock(self):
        lock = self.client.lock("lock", timeout=200)
        self.assertTrue(lock.acquire(blocking=False))
        other = self.cluster.client().lock("lock", timeout=200)
        self.assertFalse(other.acquire(blocking=False))
        lock.extend(300)
        self.assertGreater(self.client.ttl("lock"), 400)
        lock.reacquire()
        self.assertLessEqual(self.client.ttl("lock"), 200)
        lock.release()
        self.assertTrue(other.acquire(blocking=False))
        other.release()

    def test_clients_of_two_gateways_count_exactly(self):
        port, metrics_port = BASE_PORT + 7, BASE_PORT + 8
        second = self.cluster.start_gateway(
            port, "--threads", "2", "--cross-group", "refuse", "--metrics-port", str(metrics_port))
        self.addCleanup(second.wait)
        self.addCleanup(second.terminate)
        strict = redis.Redis(port=port)
        script = ("local n = (redis.call('get', KEYS[1]) or 0) + 1 "
                  "redis.call('set', KEYS[1], n) return n")

        def add_one(pipe):
            number = int(pipe.get("hot") or 0) + 1
            pipe.multi()
            pipe.set("hot", number)
            return number

        def count(i):
            client = strict if i % 2 else self.client
            numbers = [client.eval(script, 1, "hot") for _ in range(10)]
            numbers.append(client.transaction(add_one, "hot", value_from_callable=True))
            return numbers + [client.pipeline().incr("hot").expire("hot", 600).execute()[0]]

        with concurrent.futures.ThreadPoolExecutor(50) as pool:
            self.assertEqual(sorted(sum(pool.map(count, range(50)), [])), list(range(1, 601)))
        hasty = self.cluster.start_gateway(BASE_PORT + 4, "--script-timeout", "100ms")
        self.addCleanup(hasty.wait)
        self.addCleanup(hasty.terminate)
        with self.assertRaisesRegex(redis.ResponseError, "time limit of 100ms"):
            redis.Redis(port=BASE_PORT + 4).eval(
                "redis.call('del', KEYS[1]) while true do end", 1, "hot")
        with self.assertRaisesRegex(redis.ResponseError, "--cross-group allow"):
            strict.delete("hot", "cold")
        self.assertEqual(self.client.getdel("hot"), b"600")
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{metrics_port}/metrics") as reply:
            self.assertIn(b"\nwhale_gateway_cross_group_commands_total 1\n", reply.read())

    def test_databases_are_dumped_and_backed_up(self):
        def run(*words):
            subprocess.run([whale, *words, "--cluster", f"localhost:{self.cluster.port}"],
                           capture_output=True, timeout=120, check=True)

        self.client.flushall()
        third = self.cluster.client(db=3)
        third.set("name", "three", ex=600)
        self.client.set("name", "zero")
        path = self.cluster.folder.name + "/saved"
        for save, load in ((("dump", path + ".tsv"), ("load", path + ".tsv")),
                           (("dump", path + ".json"), ("load", path + ".json")),
                           (("backup", path), ("restore", path))):
            run(*save)
            self.client.flushall()
            self.assertEqual(third.dbsize(), 0)
            run(*load)
            self.assertEqual((third.keys(), third.get("name")), ([b"name"], b"three"))
            self.assertGreater(third.ttl("name"), 0)
            self.assertEqual((self.client.dbsize(), self.client.get("name")), (1, b"zero"))

    def test_lifetime(self):
        self.client.set("short", "value", px=600_000)
        self.assertGreater(self.client.pttl("short"), 0)
        self.client.set("short", "value", px=100)
        wait_for(lambda: self.client.get("short") is None, "the key's end")
        # A server that an earlier case has killed may still be rejoining.
        wait_for(lambda: self.client.wait(2, 60_000) == 2, "two backups")

    def test_absolute_expiry_is_exact(self):
        run = self.client.execute_command
        at = int(time.time() * 1000) + 100000
        for _ in range(20):
            run("SET", "moment", "v", "PXAT", at)
            run("RENAME", "moment", "moved")
            self.assertEqual(run("PEXPIRETIME", "moved"), at)
            self.assertFalse(run("PEXPIREAT", "moved", at, "GT"))
            self.assertFalse(run("PEXPIREAT", "moved", at, "LT"))
        self.client.delete("moved")

    def test_dbsize_counts_no_deleted_or_expired_key(self):
        before = len(self.client.keys())
        self.client.mset({f"counted-{i}": i for i in range(5000)})
        self.client.delete("counted-0")
        self.assertEqual(self.client.dbsize(), before + 4999)
        self.client.pexpire("counted-1", 1)
        wait_for(lambda: self.client.dbsize() == before + 4998, "the key's end")
        self.assertEqual(len(self.client.keys()), before + 4998)

    def test_monitoring_tools_read_info(self):
        self.client.set("watched", "value")
        port = BASE_PORT + 6
        exporter = subprocess.Popen(
            ["prometheus-redis-exporter", f"-web.listen-address=127.0.0.1:{port}",
             f"-redis.addr=redis://127.0.0.1:{self.cluster.redis_port}"],
            stderr=subprocess.DEVNULL)
        self.addCleanup(exporter.wait)
        self.addCleanup(exporter.kill)
        wait_for(lambda: support.accepts(port), "the exporter")
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{port}/metrics") as reply:
            metrics = dict(line.rsplit(" ", 1) for line in reply.read().decode().splitlines())
        self.assertEqual(metrics["redis_up"], "1")
        keys = self.client.dbsize()
        self.assertAlmostEqual(float(metrics['redis_db_keys{db="db0"}']), keys, delta=5)
        for name in ("redis_memory_used_bytes", 'redis_commands_total{cmd="set"}'):
            self.assertGreater(float(metrics[name]), 0)
        with subprocess.Popen(
                ["stdbuf", "-oL", "redis-cli", "-p", str(self.cluster.redis_port), "--stat"],
                stdout=subprocess.PIPE, text=True) as stat:
            line = [stat.stdout.readline() for _ in range(3)][-1]
            stat.kill()
        self.assertRegex(line, r"^[1-9]\d* +[\d.]+[BKM] +[1-9]\d* +0 +\d+ \(\+0\) +\d+ *$")

    def test_status_shows_the_gateway(self):
        exchange(self.cluster.connect(), b"LPUSH list x\r\n" * 50)

        def status(*flags):
            return subprocess.check_output(
                [whale, "status", "--cluster", f"localhost:{self.cluster.port}", *flags],
                text=True)

        wait_for(lambda: "LPUSH 50 ERR" in status(), "the gateway's report")
        (gateway,) = json.loads(status("--json"))["gateways"]
        self.assertEqual(gateway["address"], f"127.0.0.1:{self.cluster.redis_port}")
        self.assertGreater(gateway["clients"], 0)
        self.assertIn({"command": "lpush", "error": "ERR", "count": 50}, gateway["refusals"])

    def test_pipeline_of_large_gets_is_not_cut_off(self):
        self.client.set("large", b"x" * (4 << 20))
        with self.cluster.connect() as connection, connection.makefile("rb") as replies:
            connection.sendall(b"GET large\r\n" * 100)
            for _ in range(100):
                self.assertEqual(replies.readline(), b"$4194304\r\n")
                replies.read((4 << 20) + 2)

    def test_client_that_ends_its_input_gets_all_replies(self):
        self.client.delete("half")
        self.assertEqual(
            exchange(self.cluster.connect(), b"INCR half\r\n" * 50),
            b"".join(b":%d\r\n" % i for i in range(1, 51)))

    def test_malformed_requests(self):
        for data, reply in (
                (b"*1\r\nfoo\r\n", b"-ERR Protocol error: expected '$'"),
                (b"\0" * 70000, b"-ERR Protocol error: too big inline"),
                (b"*2000000\r\n" + b"$1\r\nx\r\n" * 2000000,
                 b"-ERR the command is longer than 32 MiB"),
                (b"POST / HTTP/1.1\r\nHost: x\r\n\r\nSET web 1\r\n", b"")):
            got = exchange(self.cluster.connect(), data)
            self.assertTrue(got.startswith(reply), got[:100])
            self.assertEqual(bool(got), bool(reply))
        self.assertIsNone(self.client.get("web"))

    def test_client_that_never_reads_is_cut_off(self):
        self.client.set("much", b"x" * 1000000)
        before = self.client.info()["client_output_buffer_limit_disconnections"]
        lazy = self.cluster.connect()
        lazy.sendall(b"GET much\r\n" * 200)

        def is_cut_off():
            self.assertTrue(self.client.set("other", "value"))
            return self.client.info()["client_output_buffer_limit_disconnections"] > before
        wait_for(is_cut_off, "the disconnection")
        lazy.close()

    def test_increments_are_exact_while_servers_are_killed(self):
        stop = threading.Event()
        counts = []

        def count():
            done = uncertain = 0
            client = self.cluster.client(socket_timeout=60)
            while not stop.is_set():
                try:
                    client.incr("exact")
                    done += 1
                except redis.ResponseError as error:
                    if str(error).startswith("UNCERTAIN"):
                        uncertain += 1
                    elif not str(error).startswith("TRYAGAIN"):
                        raise
            counts.append((done, uncertain))

        threads = [threading.Thread(target=count) for _ in range(8)]
        for thread in threads:
            thread.start()
        for number in (1, 2, 3):
            wait_for(lambda: int(self.client.get("exact") or 0) > 0, "writes")
            wait_for(self.cluster.is_whole, "all replicas")
            before = int(self.client.get("exact"))
            os.kill(self.cluster.server(number), signal.SIGKILL)
            wait_for(lambda: int(self.client.get("exact")) > before + 100,
                     "progress after the kill")
        stop.set()
        for thread in threads:
            thread.join()
        self.assertEqual(len(counts), len(threads))
        done = sum(c[0] for c in counts)
        uncertain = sum(c[1] for c in counts)
        value = int(self.client.get("exact"))
        self.assertGreaterEqual(value, done)
        self.assertLessEqual(value, done + uncertain)


class Type(enum.IntEnum):
    """checkers::OperationType"""
    GET = 0
    PUT = 1
    DELETE = 2


class Answer(enum.IntEnum):
    """checkers::Answer"""
    OK = 0
    NOT_FOUND = 1
    REFUSED = 3
    UNKNOWN = 5


class Visitor(threading.Thread):
    """Reads and writes a few keys at two gateways, and notes what it was told
    in the format of history_file.h."""

    def __init__(self, number, ports, path, stop):
        super().__init__()
        self.random = random.Random(number)
        self.name_of_values = f"v{number}"
        self.ports, self.path, self.stop = ports, path, stop
        self.client = None
        self.losses = self.done = 0

    def run(self):
        with open(self.path, "w", encoding="ascii") as self.history:
            while not self.stop.is_set():
                self.visit(self.done)
                self.done += 1
            self.history.write("D\n")

    def visit(self, number):
        kind = self.random.choices(list(Type), [4, 5, 1])[0]
        key = f"key{self.random.randrange(4)}"
        value = f"{self.name_of_values}-{number}" if kind == Type.PUT else "-"
        self.history.write(f"I {number} {kind:d} 0 0 0 {key} {value} 0 "
                           f"{time.monotonic_ns()}\n")
        answer, value = self.ask(kind, key, value)
        self.history.write(f"A {number} {answer:d} 0 {value} "
                           f"{time.monotonic_ns()}\n")

    def ask(self, kind, key, value):
        try:
            # Since version 6, redis-py repeats requests unless it is told not to.
            self.client = self.client or redis.Redis(
                port=self.random.choice(self.ports), socket_timeout=60,
                retry=Retry(NoBackoff(), 0))
            if kind == Type.PUT:
                self.client.set(key, value)
            elif kind == Type.DELETE:
                return (Answer.OK if self.client.delete(key)
                        else Answer.NOT_FOUND), "-"
            else:
                found = self.client.get(key)
                return ((Answer.NOT_FOUND, "-") if found is None
                        else (Answer.OK, found.decode()))
            return Answer.OK, "-"
        except redis.ConnectionError:
            self.losses += 1
            self.client = None
        except redis.ResponseError as error:
            if str(error).startswith("TRYAGAIN"):
                return Answer.REFUSED, "-"
            if not str(error).startswith("UNCERTAIN"):
                raise
        return Answer.UNKNOWN, "-"


class HistoriesTest(unittest.TestCase):

    def test_histories_are_linearizable_while_servers_and_gateways_are_killed(self):
        cluster = Cluster(BASE_PORT + 15)
        ports = [cluster.redis_port, cluster.redis_port + 1]
        gateways = [cluster.gateway, cluster.start_gateway(ports[1])]
        stop = threading.Event()
        visitors = [
            Visitor(i, ports, f"{cluster.folder.name}/history{i}", stop)
            for i in range(6)]
        for visitor in visitors:
            visitor.start()

        def let_them_work():
            wait_for(cluster.is_whole, "all replicas")
            enough = sum(visitor.done for visitor in visitors) + 1000
            wait_for(lambda: sum(visitor.done for visitor in visitors) > enough,
                     "operations")

        for number in (1, 2, 3):
            let_them_work()
            os.kill(cluster.server(number), signal.SIGKILL)
            gateway = number % 2
            gateways[gateway].kill()
            gateways[gateway].wait()
            gateways[gateway] = cluster.start_gateway(ports[gateway])
        let_them_work()
        stop.set()
        for visitor in visitors:
            visitor.join()
        self.assertGreater(sum(visitor.losses for visitor in visitors), 0)
        check = subprocess.run(
            [check_histories, *(visitor.path for visitor in visitors)],
            capture_output=True, text=True, check=False)
        print(check.stdout, end="", file=sys.stderr)
        self.assertEqual(check.returncode, 0)
        cluster.gateway = gateways[0]
        gateways[1].terminate()
        gateways[1].wait()
        self.assertEqual(cluster.stop(), [0, 0])


class TokensTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(BASE_PORT + 15, tls=True)

    @classmethod
    def tearDownClass(cls):
        codes = cls.cluster.stop()
        assert codes == [0, 0], codes

    def client(self, role=None, password=None):
        tls = self.cluster.tls
        if role:
            with open(tls(role + ".token")) as file:
                password = file.read().strip()
        return self.cluster.client(
            host="localhost", ssl=True, ssl_ca_certs=tls("ca.pem"),
            ssl_certfile=tls("cert.pem"), ssl_keyfile=tls("key.pem"),
            password=password)

    def test_rights_are_those_of_the_token(self):
        writer = self.client("read-write")
        self.assertTrue(writer.set("k", "v" * 1000000))
        reader = self.client("read-only")
        self.assertEqual(reader.eval("return redis.call('strlen', 'k')", 0), 1000000)
        with self.assertRaisesRegex(redis.ResponseError, "role read-write"):
            reader.eval("redis.pcall('del', KEYS[1])", 1, "k")
        self.assertEqual(len(reader.get("k")), 1000000)
        with self.assertRaisesRegex(redis.ResponseError, "role read-write"):
            reader.set("k", "v")
        writer.hset("h", "f", 1)
        for line in ("MSETEX 2 a 1 b 1 EX 9", "HGETDEL h FIELDS 1 f", "HSETEX h FIELDS 1 f 2",
                     "SET k v IFNE x", "DELEX k IFNE x"):
            with self.assertRaisesRegex(redis.ResponseError, "role read-write"):
                reader.execute_command(*line.split())
        with self.assertRaisesRegex(redis.RedisError, "WRONGPASS|invalid user"):
            self.client(password="0123456789abcdef0123456789abcdef").get("k")
        with self.assertRaisesRegex(redis.RedisError, "Authentication required"):
            self.client().get("k")

    def get_or_error(self, role, key):
        try:
            return self.client(role).get(key)
        except redis.RedisError as error:
            return str(error)

    def test_gateway_notices_a_removed_token_and_a_new_cluster(self):
        self.assertTrue(self.client("read-write").set("old", "v"))
        self.assertEqual(self.client("read-only").get("old"), b"v")
        # The new cluster has the same certificates and tokens.
        os.mkdir(f"{self.cluster.folder.name}/new", 0o700)
        shutil.copytree(self.cluster.tls(""), f"{self.cluster.folder.name}/new/tls")
        with open(self.cluster.tls("tokens")) as tokens:
            kept = [line for line in tokens if not line.startswith("read-only")]
        with open(self.cluster.tls("tokens"), "w") as tokens:
            tokens.writelines(kept)
        self.cluster.restart_dev("data")
        wait_for(lambda: "invalid user" in str(self.get_or_error("read-only", "old")),
                 "WRONGPASS")
        self.cluster.restart_dev("new")
        wait_for(lambda: self.get_or_error("read-write", "old") is None, "the new cluster")

    def test_plaintext_gets_no_answer(self):
        self.assertNotIn(b"PONG", exchange(self.cluster.connect(), b"PING\r\n"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
