#!/usr/bin/python3
"""The gateway as a service: Sentinel mode with redis-py, health checks, the graceful stop,
shared scripts, and the commands and examples of docs/redis.md.

  redis_service_test.py WHALE [TEST...]
"""
import contextlib
import fcntl
import functools
import itertools
import json
import re
import select
import shlex
import socket
import ssl
import sys
import termios
import threading
import unittest
import urllib.error
from pathlib import Path

import redis
from redis.sentinel import Sentinel

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, ROOT, SERVERS  # noqa: E402
from support.peers import tls_flags  # noqa: E402
from support.processes import DEADLINE_SECONDS, http_get, run, wait_for  # noqa: E402

FIRST, SECOND, THIRD, HTTP, SECOND_HTTP = range(PORT + 1, PORT + 6)
PATIENT = ("--timeout", "60s")
SCRIPT = "return redis.call('incr', KEYS[1])"


def section(heading):
    page = (ROOT / "docs/redis.md").read_text()
    return re.search(rf"^#+ {heading}\n(.*?)^#", page + "#", re.M | re.S)[1]


def example(heading):
    """The section with this test's ports."""
    ports = {"6379": FIRST, "6380": SECOND, "7408": HTTP, "26379": PORT + 6, "26380": PORT + 7}
    return re.sub("|".join(ports), lambda port: str(ports[port[0]]), section(heading))


def http_status(path, port=HTTP):
    try:
        http_get(port, path)
        return 200
    except urllib.error.HTTPError as error:
        return error.code
    except OSError:
        return None


def increments(client, key="visits"):
    with contextlib.suppress(redis.ConnectionError):
        return client.incr(key)


def has_sent_all(connection):
    return fcntl.ioctl(connection, termios.TIOCOUTQ, bytes(4)) == bytes(4)


class GatewayTest(TestCase):
    def client(self, port, **options):
        client = redis.Redis(port=port, socket_timeout=DEADLINE_SECONDS, **options)
        self.addCleanup(client.connection_pool.disconnect)
        return client

    def connect(self, port, host="127.0.0.1"):
        connection = self.enterContext(socket.create_connection((host, port), DEADLINE_SECONDS))
        return connection, self.enterContext(connection.makefile("rb"))

    def subscribe(self, port):
        events = self.client(port, host="127.0.0.1").pubsub()
        events.subscribe("+switch-master")
        self.assertEqual(events.get_message(timeout=DEADLINE_SECONDS)["type"], "subscribe")
        return events

    def follow(self, cluster, heading, directory=""):
        """Runs the section's commands. Returns its gateways, and what the others print."""
        gateways, script = [], f"cd {directory or self.directory}; export no_proxy=localhost\n"
        for line in re.findall(r"^    (.*)", example(heading), re.M):
            if not line.endswith(" &"):
                script += line + "\n"
                continue
            words = [Path(directory, word) if word.endswith(".pem") else word
                     for word in shlex.split(line)[:-1]]
            self.assertEqual(words[:3], ["whale", "redis", "--port"])
            gateways.append(cluster.start_gateway(int(words[3]), *words[4:], *PATIENT))
        for gateway in gateways:
            name = next(name for name, child in cluster.children.named.items() if child is gateway)
            wait_for("a gateway", lambda: "serving" in cluster.log(name))
        if "/readyz" in script:
            wait_for("the first probe", lambda: http_status("/readyz") == 200)
        return gateways, run("bash", "-ec", script).stdout

    def test_page_has_the_commands_of_the_table(self):
        self.serving_cluster().start_gateway(FIRST, *PATIENT)
        client = self.client(FIRST, decode_responses=True)
        client.response_callbacks.clear()
        table = {name.upper() for name in client.execute_command("COMMAND", "LIST")}

        def named(heading):
            return set(re.findall(r"\b[A-Z][A-Z_]+\b", section(heading)))
        options = {"IFEQ", "IFNE", "NX", "PX", "LOAD", "FLUSH", "USAGE"}
        self.assertEqual(named("What is the same") - options, table)
        self.assertEqual(named("What is missing") & table, {"CLIENT", "CONFIG", "HSETEX", "SET"})

        self.assertEqual(self.client(FIRST, db=3).client_info()["db"], 3)
        addresses = Path("/proc/net/if_inet6")
        if addresses.exists() and "0" * 31 + "1" in addresses.read_text():
            connection, replies = self.connect(FIRST, "::1")
            connection.sendall(b"PING\r\n")
            self.assertEqual(replies.readline(), b"+PONG\r\n")

    def test_split_hash_example_keeps_its_parts_small(self):
        self.serving_cluster().start_gateway(FIRST, *PATIENT)
        code = re.search(r"```python\n(.*?)```", example("Split a large hash"), re.S)[1]
        program = {}
        wait_for("the gateway", lambda: increments(self.client(FIRST)))
        exec(code, program)
        self.assertEqual(program["views"], {b"/home": b"1"})

        parts = {part: {} for part in program["parts"]}
        for number in range(30_000):
            field = f"/page/{number:033}"
            parts[program["part_of"](field)][field] = 1
        self.assertLess(max(map(len, parts.values())) * 42, 4000)
        pipeline = program["client"].pipeline(transaction=False)
        for part, fields in parts.items():
            pipeline.hset(part, mapping=fields)
        pipeline.execute()
        exec(code, program)
        self.assertEqual((len(program["views"]), program["views"][b"/home"]), (30_001, b"2"))
        self.assertEqual(program["client"].delete(*parts), len(parts))

    def test_sentinel_example_continues(self):
        gateways, _ = self.follow(self.serving_cluster(), "Sentinel")
        wait_for("a first probe", lambda: self.client(FIRST).sentinel_masters())
        program = {}
        exec(re.search(r"```python\n(.*?)```", example("Sentinel"), re.S)[1], program)
        used = gateways[program["master"].info("server")["tcp_port"] - FIRST]
        used.kill()
        used.wait()
        self.assertEqual(wait_for("a failover", lambda: increments(program["master"])), 2)

    def test_subscriber_hears_of_a_lost_gateway_without_peers(self):
        cluster = self.serving_cluster()
        first = cluster.start_gateway(FIRST, *PATIENT)
        cluster.start_gateway(SECOND, *PATIENT)
        events = self.subscribe(SECOND)
        wait_for("the first gateway's report", lambda: f":{FIRST}" in str(cluster.status()))

        # Until an event has come, the second gateway may not have looked at the others.
        def hears_of_a_stop():
            third = cluster.start_gateway(THIRD, *PATIENT)
            events.get_message(timeout=1.5)
            third.terminate()
            self.assertEqual(third.wait(DEADLINE_SECONDS), 0)
            return events.get_message(timeout=3)
        wait_for("an event", hears_of_a_stop)
        first.kill()
        first.wait()
        expected = f"mymaster 127.0.0.1 {FIRST} 127.0.0.1 {SECOND}".encode()
        wait_for("+switch-master",
                 lambda: (events.get_message(timeout=1) or {}).get("data") == expected)

    def test_tls_with_a_token_alone(self):
        access = self.directory / "access"
        run(ROOT / "deploy/make_access.sh", access, "localhost")
        cluster = self.new_cluster()
        cluster.use_tls(access)
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        (first,), printed = self.follow(cluster, "Who may connect", access)
        self.assertEqual(printed, b"1\n")
        flags = (*PATIENT, *tls_flags(access), "--tls")
        cluster.start_gateway(SECOND, *flags, "--no-client-cert", "--share-scripts",
                              "--metrics-port", HTTP)
        cluster.start_gateway(THIRD, *flags)

        tls = {"ssl": True, "ssl_ca_certs": access / "ca.pem", "ssl_check_hostname": True}
        writer, reader = ((access / f"{role}.token").read_text().strip()
                          for role in ("read-write", "read-only"))
        with self.assertRaisesRegex(redis.RedisError, "Authentication required"):
            self.client(FIRST, **tls).get("visits")
        with self.assertRaises(redis.ConnectionError):
            self.client(THIRD, password=writer, **tls).get("visits")
        wait_for("a gateway without a token", lambda: http_status("/readyz") == 200)

        sentinel = Sentinel([("localhost", FIRST), ("localhost", SECOND)], sentinel_kwargs=tls)
        self.assertEqual(sentinel.discover_master("mymaster"), ("localhost", FIRST))
        master = sentinel.master_for("mymaster", password=writer, **tls)
        self.assertEqual(master.incr("visits"), 2)
        first.kill()
        first.wait()
        self.assertEqual(wait_for("a failover", lambda: increments(master)), 3)

        client = self.client(SECOND, password=reader, **tls)
        self.assertEqual(client.evalsha(client.script_load("return 7"), 0), 7)
        wait_for("a warning", lambda: "cannot store a script" in cluster.log(f"gateway-{SECOND}"))

    def test_peers_hear_how_many_primaries_are_missed(self):
        cluster = self.serving_cluster(shards=2)
        cluster.start_gateway(FIRST, "--sentinel-peers", f"127.0.0.1:{SECOND}", *PATIENT)
        client = self.client(FIRST)

        def missed():
            with contextlib.suppress(redis.ConnectionError):
                return client.execute_command("SENTINEL", "PEER").split()[5:7]
        wait_for("all primaries", lambda: missed() == [b"0", b"0"])
        cluster.kill(*SERVERS)
        wait_for("none", lambda: missed() == [b"2", b"2"])

    def test_bad_flags_are_refused(self):
        for flags, fix in ((["--no-client-cert"], "--tls"), (["--sentinel-name", "a b"], "spaces"),
                           (["--sentinel-advertise", "a:b"], "port"),
                           (["--sentinel-port", FIRST], "must differ"),
                           (["--sentinel-peers", "a"], "port")):
            result = run(WHALE, "redis", "--port", FIRST, "--cluster", f"127.0.0.1:{PORT}", *flags,
                         code=2)
            self.assertIn(fix, result.stderr.decode().lower())

    def test_ready_while_a_shard_serves(self):
        cluster = self.new_cluster()
        cluster.use_tcp()
        cluster.spawn("idle", "redis", "--port", SECOND, "--metrics-port", SECOND_HTTP)
        wait_for("/healthz", lambda: http_status("/healthz", SECOND_HTTP) == 200)
        self.assertEqual(http_status("/readyz", SECOND_HTTP), 503)
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        self.assertEqual(self.follow(cluster, "Health checks")[1], b"ok\n")
        wait_for("/readyz", lambda: http_status("/readyz", SECOND_HTTP) == 200)
        self.assertIn("mymaster", self.client(FIRST).sentinel_masters())
        of_sentinel, plain = self.connect(FIRST), self.connect(SECOND)

        # The last server still replies, but only refuses.
        cluster.kill(2, 3)
        wait_for("the shard to wait", lambda: cluster.status().get("all_active") is False)
        for port in HTTP, SECOND_HTTP:
            wait_for("503", lambda: http_status("/readyz", port) == 503)
            self.assertEqual(http_status("/healthz", port), 200)
        wait_for("the log", lambda: "not ready" in cluster.log("idle"))
        self.assertEqual(of_sentinel[1].read(), b"")
        self.assertEqual(self.client(FIRST).sentinel_masters(), {})
        plain[0].sendall(b"PING\r\n")
        self.assertEqual(plain[1].readline(), b"+PONG\r\n")

        events = self.subscribe(FIRST)
        cluster.start(2, 3)
        for port in HTTP, SECOND_HTTP:
            wait_for("200", lambda: http_status("/readyz", port) == 200)
        self.assertEqual(events.get_message(timeout=DEADLINE_SECONDS)["type"], "message")

    def test_one_shard_of_several_is_enough_without_a_coordinator(self):
        cluster = self.new_cluster(shards=3)
        # With more replicas, the shard would wait for the coordinator if that died during a
        # move of its primary, or if one replica saw the other paused for a lease.
        cluster.coordinator_flags += ["--replicas", "1"]
        cluster.use_tcp()
        cluster.start(COORDINATOR, 1)
        cluster.wait_until_served_by(1)
        cluster.tool("admin", "add-server", 2)
        cluster.start(2)
        cluster.tool("admin", "add-server", 2, "--wait")
        cluster.start_gateway(FIRST, "--metrics-port", HTTP, *PATIENT)
        self.client(FIRST).dbsize()
        self.assertCountEqual([replica["server"] for shard in cluster.status()["shards"]
                               for replica in shard["replicas"]], [1, 1, 2])
        cluster.kill(COORDINATOR)
        cluster.kill(1)
        # Only a return to 200 shows that probes succeed.
        cluster.pause(2)
        wait_for("503", lambda: http_status("/readyz") == 503)
        cluster.resume(2)
        wait_for("200", lambda: http_status("/readyz") == 200)

    def test_renewal_runs_and_a_refused_script_is_shown(self):
        cluster = self.serving_cluster(shards=2)
        cluster.start_gateway(FIRST, "--metrics-port", HTTP, *PATIENT)
        client = self.client(FIRST)
        client.set("a", 1)
        client.set("b", 1)
        each = "for _, key in ipairs(KEYS) do redis.call(ARGV[1], key, 9000) end"
        client.eval(each, 2, "a", "b", "expire")
        self.assertGreater(min(client.ttl("a"), client.ttl("b")), 8000)
        self.assertRaises(redis.ResponseError, client.eval, each, 2, "a", "b", "incrby")
        self.assertIn("whale_gateway_refused_scripts_total 1", str(http_get(HTTP, "/metrics")))
        wait_for("the status", lambda: b"Scripts refused for keys of several groups: 1."
                 in cluster.tool("status", code=None).stdout)

    def test_script_deletes_more_keys_than_unpack_takes(self):
        self.serving_cluster(shards=2).start_gateway(
            FIRST, "--script-timeout", "60s", "--cross-group", "allow", *PATIENT)
        client = self.client(FIRST)
        client.mset({"other": 1} | {f"page:{n}": n for n in range(9000)})
        cursor, first = client.eval("return redis.call('scan', 0, 'count', 500)", 0)
        self.assertEqual(len(first), 500)
        self.assertEqual(client.scan(cursor), client.scan(0))
        self.assertEqual(client.eval("""local at, gone = '0', 0
            repeat
              local page = redis.call('scan', at, 'match', 'page:*', 'count', 1000)
              gone, at = gone + redis.call('unlink', unpack(page[2])), page[1]
            until at == '0'
            return gone""", 0), 9000)
        self.assertEqual(client.keys(), [b"other"])

    def test_scan_tells_types_apart(self):
        self.serving_cluster(shards=2).start_gateway(FIRST, *PATIENT)
        client = self.client(FIRST)
        for name, value in ("short", "h"), ("long", "s" * 20_000):
            client.set(f"string:{name}", value)
            client.hset(f"hash:{name}", "field", value)
            client.sadd(f"set:{name}", value)
        for kind in "string", "hash", "set":
            self.assertEqual(sorted(client.scan_iter(_type=kind)),
                             [f"{kind}:{name}".encode() for name in ("long", "short")])

    def test_deleted_keys_are_no_used_memory(self):
        self.serving_cluster().start_gateway(FIRST, *PATIENT)
        client = self.client(FIRST)
        client.mset(dict.fromkeys(range(100), 1))
        used = client.info()["used_memory"]
        client.delete(*range(100))
        wait_for("the memory", lambda: client.info()["used_memory"] < used / 10)

    def test_eviction_is_reported(self):
        cluster = self.serving_cluster()
        cluster.start_gateway(FIRST, *PATIENT)
        client = self.client(FIRST)
        self.assertEqual(client.config_get("maxmemory*"), {
            "maxmemory": str(client.info()["maxmemory"]), "maxmemory-policy": "noeviction"})
        self.assertEqual(client.info()["evicted_keys"], 0)
        cluster.tool("admin", "set-policy", "--when-full", "evict")
        wait_for("the policy", lambda: client.info()["maxmemory_policy"] == "allkeys-lrm")
        for number in range(160):
            client.set(number, bytes(500_000))
        wait_for("the count", lambda: 0 < client.info()["evicted_keys"] == 160 - client.dbsize())

    def test_stop_replies_to_each_write_that_it_runs(self):
        cluster = self.serving_cluster()
        gateway = cluster.start_gateway(FIRST, "--threads", 2, *PATIENT)
        cluster.start_gateway(SECOND, *PATIENT)
        replies = {f"n{i}": [] for i in range(8)}

        def count(key, connection, lines):
            # More than a connection may have running at once.
            while len(replies[key]) % 200 == 0:
                with contextlib.suppress(ConnectionError):
                    connection.sendall(f"INCR {key}\r\n".encode() * 200)
                for _ in range(200):
                    if not (line := lines.readline()):
                        return connection.shutdown(socket.SHUT_WR)
                    replies[key].append(line)
        threads = [threading.Thread(target=count, args=(key, *self.connect(FIRST)))
                   for key in replies]
        for thread in threads:
            thread.start()
        wait_for("writes", lambda: all(replies.values()))
        gateway.terminate()
        for thread in threads:
            thread.join()
        self.assertEqual(gateway.wait(DEADLINE_SECONDS), 0)
        for key, lines in replies.items():
            stored = int(self.client(SECOND).get(key))
            counted = sum(line.startswith(b":") for line in lines)
            self.assertTrue(counted <= stored <= len(lines), (counted, stored, len(lines)))

    def test_stop_gives_up_on_a_stalled_write(self):
        cluster = self.serving_cluster()
        gateway = cluster.start_gateway(FIRST, "--metrics-port", HTTP, *PATIENT)
        connection, replies = self.connect(FIRST)
        connection.sendall(b"INCR n\r\n")
        self.assertEqual(replies.readline(), b":1\r\n")
        cluster.pause(*SERVERS)
        connection.sendall(b"INCR n\r\n")
        gateway.terminate()
        wait_for("the stop", lambda: http_status("/readyz") != 200)
        self.assertRegex(replies.read(), rb"^-UNCERTAIN the gateway stops[^\n]*\n$")
        self.assertEqual(gateway.wait(DEADLINE_SECONDS), 0)

    def test_stop_closes_nothing_while_a_reply_is_missing(self):
        cluster = self.serving_cluster()
        gateway = cluster.start_gateway(FIRST, "--threads", 2, *PATIENT)
        busy, idle, peer = lines = [self.connect(FIRST) for _ in range(3)]
        for (connection, replies), command in zip(lines, (b"INCR n", b"INCR n", b"SENTINEL PEER")):
            connection.sendall(command + b"\r\n")
            replies.readline()
        cluster.pause(*SERVERS)
        busy[0].sendall(b"INCR n\r\n")
        gateway.terminate()
        readable, _, _ = select.select([idle[0], peer[0], busy[0]], [], [], DEADLINE_SECONDS)
        self.assertIn(busy[0], readable)
        self.assertEqual(idle[1].read() + peer[1].read(), b"")

    def test_pipeline_behind_a_stall_gets_its_errors_and_never_runs(self):
        cluster = self.serving_cluster()
        cluster.start_gateway(FIRST, "--timeout", "3s")
        cluster.start_gateway(SECOND, *PATIENT)
        connection, replies = self.connect(FIRST)
        cluster.pause(*SERVERS)
        # With a timeout for each, these would take ten minutes.
        connection.sendall(b"GET n\r\nINCR n\r\n" * 100)
        self.assertRegex(replies.readline(), rb"^-TRYAGAIN_ALONE .* 2700 ms")
        for _ in range(199):
            self.assertRegex(replies.readline(), rb"^-TRYAGAIN.* waited for earlier commands")
        cluster.resume(*SERVERS)
        self.assertIsNone(self.client(SECOND).get("n"))

    def test_commands_that_are_read_ahead_keep_their_order(self):
        cluster = self.serving_cluster()
        cluster.start_gateway(FIRST, *PATIENT)
        client = self.client(FIRST)
        connection, replies = self.connect(FIRST)
        cluster.pause(*SERVERS)
        long = b"ECHO " + b"x" * 1000 + b"\r\n"
        connection.sendall(b"GET n\r\n" + (b"INCR n\r\n" + long) * 600)
        connection.shutdown(socket.SHUT_WR)
        wait_for("the input", lambda: client.info("stats")["total_net_input_bytes"] > 600_000)
        cluster.resume(*SERVERS)
        self.assertEqual([int(line[1:]) for line in replies if line.startswith(b":")],
                         list(range(1, 601)))

    def test_commands_that_have_arrived_run_after_their_client_has_closed(self):
        access = self.directory / "access"
        run(ROOT / "deploy/make_access.sh", access, "localhost")
        cluster = self.new_cluster(shards=3)
        cluster.use_tls(access)
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        flags = (*PATIENT, *tls_flags(access))
        cluster.start_gateway(FIRST, *flags)
        cluster.start_gateway(SECOND, *flags, "--tls", "--no-client-cert")
        token = (access / "read-write.token").read_text().strip()
        client = self.client(FIRST, password=token)
        client.set("large", bytes(100_000))
        tls = ssl.create_default_context(cafile=access / "ca.pem")
        # The replies of the gets exceed what a client may leave unread.
        writes = b"GET large\r\n" * 40 + b"".join(b"INCR k%d\r\n" % i for i in range(1500))
        pipeline = writes + b"MULTI\r\nINCR ends\r\nEXEC\r\nMULTI\r\nINCR never\r\n"
        ends = b"", b"QUIT\r\nEXEC\r\n", b"*1\r\n$4\r\nEX"
        for count, (port, end) in enumerate(itertools.product((FIRST, SECOND), ends), 1):
            connection = socket.create_connection(("127.0.0.1", port), DEADLINE_SECONDS)
            if port == SECOND:
                connection = tls.wrap_socket(connection, server_hostname="localhost")
            with connection:
                connection.sendall(f"AUTH {token}\r\n".encode())
                self.assertEqual(connection.recv(5), b"+OK\r\n")
                connection.sendall(pipeline + end)
                wait_for("the arrival", functools.partial(has_sent_all, connection))
            wait_for("the last transaction", lambda n=count: client.get("ends") == b"%d" % n)
            wait_for("the connection's end",
                     lambda: client.info("clients")["connected_clients"] == 1)
            gets = client.pipeline(transaction=False)
            for i in range(1500):
                gets.get(f"k{i}")
            self.assertEqual(set(gets.execute()), {b"%d" % count})
        self.assertIsNone(client.get("never"))

    def test_long_pipeline_ends_beside_an_endless_one(self):
        cluster = self.serving_cluster()
        cluster.start_gateway(FIRST, "--buffer-bytes", "160MiB", "--stall-timeout", "1h", *PATIENT)
        cluster.start_gateway(SECOND, "--buffer-bytes", "16MiB", "--stall-timeout", "1s")
        reply = b"$100000\r\n" + b"v" * 100_000 + b"\r\n"
        echo = b"*2\r\n$4\r\nECHO\r\n" + reply

        def send_for_ever(connection):
            with contextlib.suppress(OSError):
                while True:
                    connection.sendall(echo)
        for port in FIRST, SECOND:
            threading.Thread(target=send_for_ever, args=self.connect(port)[:1], daemon=True).start()
        client = self.client(FIRST)
        wait_for("half of the buffer",
                 lambda: client.info("stats")["total_net_input_bytes"] > 75 << 20)
        connection, replies = self.connect(FIRST)
        connection.sendall(echo * 230)
        self.assertTrue(replies.read(230 * len(reply)) == reply * 230)
        wait_for("the reason", lambda: "--stall-timeout" in cluster.log(f"gateway-{SECOND}"))

    def test_writes_that_fetch_more_than_the_buffer_take_turns(self):
        cluster = self.serving_cluster()
        cluster.start_gateway(FIRST, "--buffer-bytes", "1MiB", *PATIENT)
        client = self.client(FIRST)
        for number in range(12):
            client.hset(f"h{number}", "long", "v" * 150_000)
        connections = [self.connect(FIRST) for _ in range(12)]
        for number, (connection, _) in enumerate(connections):
            connection.sendall(b"HINCRBYFLOAT h%d n 1\r\n" % number)
        for _, replies in connections:
            self.assertEqual(replies.read(7), b"$1\r\n1\r\n")

    def test_shared_scripts_are_no_data(self):
        cluster = self.serving_cluster(shards=2)
        backups = self.directory / "backups"
        cluster.tool("backup", backups)
        self.assertEqual(self.follow(cluster, "Shared scripts")[1], b"1\n")
        client = self.client(FIRST)
        sha = client.script_load(SCRIPT)
        for directory in backups, self.directory / "full":
            cluster.tool("backup", directory)
            client.delete("visits")
            restored = json.loads(cluster.tool("restore", directory, "--json").stdout)
            self.assertEqual(restored["keys"], 1)
        self.assertEqual(client.dbsize(), 1)
        self.assertEqual(json.loads(cluster.tool("usage", "--json").stdout)["total"]["keys"], 1)
        self.assertEqual(cluster.tool("dump", "-").stdout, b"visits\t1\n")

        cluster.start_gateway(THIRD, "--share-scripts", *PATIENT)
        self.assertEqual(self.client(THIRD).script_exists(sha), [True])
        cluster.stop_all()
        self.assertEqual(run(WHALE, "dump", "-", "--pool", ",".join(cluster.pools())).stdout,
                         b"visits\t1\n")


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
