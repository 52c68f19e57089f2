#!/usr/bin/python3
"""The Python package on a real cluster: both clients, threads, forks, Ctrl-C,
and a server that is killed under load. LD_LIBRARY_PATH must name the folder of
libwhale.so.0, and PYTHONPATH that of the package.

  python_test.py WHALE [TEST...]
"""
import asyncio
import ctypes
import datetime
import gc
import itertools
import numbers
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import warnings
from pathlib import Path

import whale
import whale.aio

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import DevCluster, growing_timeouts, reserve_ports  # noqa: E402

program = os.path.abspath(sys.argv.pop(1))
PORT = reserve_ports()
ADDRESS = f"127.0.0.1:{PORT}"
EVERY_BYTE = bytes(range(256))


class Cluster(DevCluster):

    def __init__(self, port, *flags):
        self.folder = tempfile.TemporaryDirectory(prefix="whale-python-test.")
        super().__init__(program, Path(self.folder.name), port,
                         "--pool-bytes", "256MiB", *flags)

    def signal_servers(self, servers, number):
        for server in servers:
            if pid := self.server_pid(server):
                os.kill(pid, number)

    def stop(self):
        code = super().stop()
        self.folder.cleanup()
        assert code == 0, code


def setUpModule():
    global cluster
    cluster = Cluster(PORT)


def tearDownModule():
    cluster.stop()


def connect(**options):
    options.setdefault("timeout", 60)
    return whale.connect(ADDRESS, **options)


def run_python(code):
    """Another interpreter with a client. Returns its output and errors."""
    run = subprocess.run(
        [sys.executable, "-c",
         "import os, signal, whale\n"
         f"client = whale.connect({ADDRESS!r}, timeout=3600)\n" + code],
        capture_output=True, text=True, timeout=120, check=False)
    return run.stdout + run.stderr


def descriptors():
    gc.collect()
    return len(os.listdir("/proc/self/fd"))


class ClientTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.client = connect()

    @classmethod
    def tearDownClass(cls):
        cls.client.close()

    def test_values_are_bytes_and_text_is_utf8(self):
        client = self.client
        client.put(EVERY_BYTE, EVERY_BYTE * 100)
        self.assertEqual(client.get(EVERY_BYTE), EVERY_BYTE * 100)
        client.put("käse", "größe")
        self.assertEqual(client.get("käse".encode()), "größe".encode())
        client.put(bytearray(b"b"), memoryview(b"")[:])
        self.assertEqual(client.get("b"), b"")
        for number in (5, None, 1.5):
            with self.assertRaises(TypeError):
                client.put("number", number)

    def test_bytes_that_cannot_be_meant(self):
        def record(kind):
            return type("Record", (ctypes.Structure,), {"_fields_": [("POz", kind)]})()

        client = self.client
        with self.assertRaisesRegex(TypeError, "addresses"):
            client.put("meant", (ctypes.py_object * 2)("Ada", "Grace"))
        self.assertIsNone(client.get("meant"))
        # Like NumPy's scalars, it is both a number and a buffer.
        number = numbers.Number.register(type("uint8", (ctypes.c_uint8,), {}))(7)
        for value, says in ((record(ctypes.py_object), "addresses"), (number, "bytes in memory"),
                            ((ctypes.c_char_p * 1)(b"Ada"), "addresses")):
            with self.assertWarnsRegex(RuntimeWarning, says) as caught:
                client.put("meant", value)
            self.assertEqual((caught.filename, client.get("meant")), (__file__, bytes(value)))
        with self.assertWarnsRegex(RuntimeWarning, "pass a list"):
            self.assertEqual(client.get_many("§¶"), [None, None])
        with warnings.catch_warnings(action="error"):
            client.put("meant", record(ctypes.c_double))
        self.assertEqual(client.get("meant"), bytes(8))

    def test_absent_keys_are_answers(self):
        client = self.client
        client.delete("absent")
        self.assertIsNone(client.get("absent"))
        self.assertIsNone(client.get_entry("absent"))
        self.assertIs(client.delete("absent"), False)
        self.assertIs(client.set_ttl("absent", 5), False)
        client.put("absent", "")
        self.assertIs(client.delete("absent"), True)

    def test_head_tells_all_but_the_value(self):
        client = self.client
        for length in (0, 8, 9, 4 << 20):
            version = client.put("h", bytes(length))
            self.assertEqual(client.head("h"), (version, length, None, None, False))
        client.write(whale.Put("h", bytes(50_000), ttl=3600, typed=True))
        head = client.head("h", consistency="session", any_replica=True)
        self.assertEqual((head.value_bytes, head.typed), (50_000, True))
        self.assertTrue(0 < head.ttl <= 3601 and head.expires > 0)
        client.delete("h")
        self.assertIsNone(client.head("h"))
        with self.assertRaisesRegex(whale.InvalidArgument, "keys have 1 to"):
            client.head("")

    def test_conditions(self):
        client = self.client
        client.delete("c")
        first = client.compare_and_put("c", 0, "1")
        self.assertGreater(first, 0)
        self.assertIsNone(client.compare_and_put("c", 0, "2"))
        second = client.compare_and_put("c", first, "2", replicated=True)
        self.assertGreater(second, first)
        self.assertEqual(client.get_entry("c"), (b"2", second, None))
        self.assertIs(client.delete_if("c", first), False)
        self.assertIs(client.delete_if("c", second), True)
        with self.assertRaisesRegex(ValueError, "is no version"):
            client.compare_and_put("c", -1, "3")

    def test_ttl(self):
        client = self.client
        client.put("t", "v", ttl=datetime.timedelta(minutes=1))
        self.assertTrue(0 < client.get_entry("t").ttl <= 61)
        client.put("t", "w", keep_ttl=True)
        self.assertTrue(0 < client.get_entry("t").ttl <= 61)
        self.assertIs(client.set_ttl("t", None), True)
        self.assertIsNone(client.get_entry("t").ttl)
        client.put("t", "v", ttl=0.001)
        while client.get("t") is not None:
            pass
        for ttl in (0, -5, 1e30):
            with self.assertRaisesRegex(whale.InvalidArgument, "at most 10 years"):
                client.put("t", "v", ttl=ttl)

    def test_many_keys(self):
        keys = {b"many/%d" % i for i in range(1000)}
        for key in keys:
            self.client.put(key, key[5:])
        self.assertEqual(set(self.client.keys("many/")), keys)
        self.assertTrue(keys < set(self.client.keys()))
        self.assertEqual(self.client.get_many(["many/7", "none", "many/999"]),
                         [b"7", None, b"999"])
        self.assertEqual(self.client.get_many([]), [])
        self.client.wait_replicated()

    def test_increment_and_append(self):
        client = self.client
        self.assertEqual(client.increment("n", -1, ttl=60), -1)
        self.assertEqual(client.increment("n"), 0)
        self.assertEqual(client.append("n", b"\0th"), 4)
        self.assertEqual(client.get("n"), b"0\0th")
        self.assertTrue(0 < client.get_entry("n").ttl <= 61)
        self.assertRaises(whale.FailedPrecondition, client.increment, "n")
        with self.assertRaisesRegex(whale.FailedPrecondition, "not an integer"):
            client.write(whale.Increment("n", if_present=True))
        self.assertEqual(client.increment("large", 2**63 - 1), 2**63 - 1)
        self.assertRaises(whale.OutOfRange, client.increment, "large")
        self.assertRaises(whale.InvalidArgument, client.increment, "large", 2**64 - 1)
        self.assertRaises(TypeError, client.increment, "large", -1.5)
        self.assertRaises(whale.OutOfRange, client.append, "n", bytes(4 << 20))

    def test_each_mutation_obeys_each_of_its_conditions(self):
        client = self.client
        for kind, *arguments in ((whale.Put, "8"), (whale.Delete,), (whale.Increment,),
                                 (whale.Append, "0"), (whale.SetTtl, 60)):
            with self.subTest(kind):
                members = kind.__dataclass_fields__
                client.delete("m")
                if "if_present" in members:
                    self.assertIsNone(client.write(kind("m", *arguments, if_present=True)))
                self.assertIsNone(client.write(kind("m", *arguments, if_value="")))
                version = client.put("m", "7")
                self.assertIsNone(client.write(kind("m", *arguments, if_value="")))
                met = {"if_value": "7"}
                if "if_version" in members:
                    self.assertIsNone(client.write(kind("m", *arguments, if_version=0)))
                    met["if_version"] = version
                if "return_old" in members:
                    met["return_old"] = True
                self.assertEqual(client.get_entry("m"), (b"7", version, None))
                result = client.write(kind("m", *arguments, **met), replicated=True)
                self.assertGreater(result.version, version)
                self.assertEqual(result.old_value, b"7" if "return_old" in met else None)
                self.assertEqual(result.number,
                                 {whale.Increment: 8, whale.Append: 2}.get(kind, 0))
        self.assertRaisesRegex(TypeError, "whale.Put", client.write, "m")

    def test_old_values(self):
        write = self.client.write
        self.assertIsNone(write(whale.Put("o", "", if_absent=True, return_old=True)).old_value)
        self.assertIsNone(write(whale.Put("o", "", if_absent=True)))
        self.assertEqual(write(whale.Put("o", bytes(1025), return_old=True)).old_value, b"")
        self.assertRaises(whale.OutOfRange, write, whale.Delete("o", return_old=True))
        self.assertEqual(self.client.get("o"), bytes(1025))

    def test_moments_of_expiry(self):
        client, moment = self.client, time.time() + 3600
        client.write(whale.Put("e", "v", expires=moment))
        client.write(whale.Put("e", "w", keep_ttl=True))
        self.assertAlmostEqual(client.read("e", replica=2).expires, moment, delta=60)
        client.write(whale.SetTtl("e"))
        self.assertEqual(client.read("e")[2:4], (None, None))
        with self.assertRaisesRegex(whale.InvalidArgument, "not both"):
            client.write(whale.SetTtl("e", ttl=5, expires=moment))
        client.write(whale.SetTtl("e", expires=datetime.datetime.fromtimestamp(0)))
        while client.read("e") is not None:
            pass
        for timeout in growing_timeouts():
            options = {"cluster": ADDRESS, "timeout": f"{timeout}s"}
            with self.assertRaises(whale.Error) as failure:
                whale.connect_with(options).read("e", replica=9)
            if "server 9" in str(failure.exception):
                break
        self.assertIn("server 9 is not in", str(failure.exception))

    def test_pages_keep_zero_bytes(self):
        client = self.client
        pairs = {b"z/plain": b"", b"z/a\0b": b"c\0d", b"z/\0": b"\0"}
        versions = {key: client.put(key, value) for key, value in pairs.items()}
        self.assertEqual({key for key in client.keys() if key.startswith(b"z/")}, set(pairs))
        self.assertEqual([entry[:4] for entry in client.scan(prefix="z/")],
                         [(key, value, versions[key], len(value))
                          for key, value in sorted(pairs.items())])
        self.assertEqual([entry.value for entry in client.scan(prefix="z/", keys_only=True)],
                         [b""] * 3)

    def test_pages_and_counts(self):
        client = self.client
        listed = [(b"p/%d" % i, client.put(f"p/{i}", "x" * i, ttl=60 if i else None), i)
                  for i in range(5)]
        pages = [client.list_keys("p/", max_keys=1)]
        while pages[-1].cursor:
            pages.append(client.list_keys("p/", pages[-1].cursor, max_keys=1))
        self.assertEqual(sorted(page.keys for page in pages if page.keys),
                         [[key] for key in listed])
        count = client.count_keys("p/")
        self.assertEqual(count[:2], (5, 4))
        self.assertTrue(0 < count.live_bytes < count.capacity_bytes)
        self.assertGreaterEqual(client.count_keys(estimate=True).keys, 5)
        whale.Volume.create("counted", 1, ADDRESS, timeout=60)
        self.assertEqual(client.count_keys(b"\xffwhale").keys, 0)
        self.assertGreater(client.count_keys(b"\xffwhale", with_reserved=True).keys, 0)
        self.assertEqual(client.cluster()[1:4], (False, False, 0))

    def test_changes(self):
        client = self.client
        client.put("w/before", "v")
        watch = client.watch("w/")
        begin = client.read_changes(0).next
        client.put("other", "v")
        puts = {(b"w/%d" % i, client.put(f"w/{i}", EVERY_BYTE * i), EVERY_BYTE * i, None)
                for i in range(30)}
        self.assertEqual({change[:4] for change in itertools.islice(watch, 30)}, puts)
        client.put("w/0", "v", ttl=3600)
        client.delete("w/0")
        self.assertAlmostEqual(next(watch).expires, time.time() + 3600, delta=60)
        self.assertEqual(next(watch)[:3:2], (b"w/0", None))
        again = client.read_changes(0, begin)
        self.assertTrue(again.changes and begin < again.next <= again.end)
        for shard in (3, -1, 1 << 32):
            self.assertRaises(whale.InvalidArgument, client.read_changes, shard)

    def test_errors_have_python_classes(self):
        with self.assertRaisesRegex(ValueError, "keys have 1 to 4096"):
            self.client.get("k" * 4097)
        with self.assertRaisesRegex(whale.Error, "keys have 1 to 4096"):
            self.client.get_many(["fine", ""])
        with self.assertRaisesRegex(ConnectionError, "127.0.0.1:1"):
            whale.connect("127.0.0.1:1", timeout=0.1)
        with self.assertRaisesRegex(ValueError, "'linearizable'"):
            self.client.get("k", consistency="strong")

    def test_closed_clients_say_so(self):
        with connect() as client:
            client.put("k", "v")
        client.close()
        with self.assertRaisesRegex(whale.Error, "the client is closed"):
            client.get("k")

    def test_threads_may_share_a_client(self):
        failures = []

        def work(name):
            for i in range(500):
                self.client.put(f"thread/{name}", str(i))
                if self.client.get(f"thread/{name}") != b"%d" % i:
                    failures.append((name, i))

        threads = [threading.Thread(target=work, args=(n,)) for n in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(failures, [])

    def test_signal_handlers_may_use_the_client_at_any_line(self):
        """The handler runs before each line of the package that a call executes."""
        client, seen = self.client, []

        def on_signal(*_):
            client.write(whale.Put("handler", str(len(seen))))
            seen.append(client.get_many(["handler", "none"]))

        def trace(frame, *_):
            if frame.f_globals["__name__"].startswith("whale"):
                os.kill(os.getpid(), signal.SIGUSR1)
                return trace
            return None

        self.addCleanup(signal.signal, signal.SIGUSR1,
                        signal.signal(signal.SIGUSR1, on_signal))
        sys.settrace(trace)
        try:
            client.put("interrupted", "value")
            values = [client.get("interrupted"), *client.get_many(["interrupted"])]
        finally:
            sys.settrace(None)
        self.assertEqual(values, [b"value"] * 2)
        self.assertGreater(len(seen), 30)
        self.assertEqual(seen, [[b"%d" % i, None] for i in range(len(seen))])

    def test_signal_handlers_may_close_the_client(self):
        output = run_python(
            "take = client._session.take\n"
            "def interrupted(wait_us):\n"
            "    os.kill(os.getpid(), signal.SIGTERM)\n"
            "    return take(wait_us)\n"
            "client._session.take = interrupted\n"
            "signal.signal(signal.SIGTERM, lambda *_: client.close())\n"
            "print('written', client.put('k', 'v') > 0)\n"
            "print('handle', client._session._handle)\n"
            "client.get('k')\n")
        self.assertIn("written True\nhandle None\n", output)
        self.assertIn("the client is closed", output)

    def test_dropped_clients_are_released_also_after_their_loop(self):

        async def put():
            client = await whale.aio.connect(ADDRESS, timeout=60)
            await client.put("k", "v")
            return client

        before = descriptors()
        for _ in range(10):
            asyncio.run(put())
            connect().put("k", "v")
        self.assertLess(descriptors(), before + 10)

    def test_clients_and_forks(self):
        output = run_python(
            "def fork(run):\n"
            "    if os.fork() == 0:\n"
            "        try: print(run(), flush=True)\n"
            "        except whale.Unavailable as error: print(error, flush=True)\n"
            "        os._exit(0)\n"
            "    os.wait()\n"
            f"connect = lambda: whale.connect({ADDRESS!r}, timeout=60)\n"
            "client.put('fork', '1')\n"
            "fork(lambda: client.get('fork'))\n"
            "fork(connect)\n"
            "print('parent', client.get('fork'), flush=True)\n"
            "client.close()\n"
            "fork(lambda: ('child', connect().get('fork')))\n")
        self.assertEqual(output.count("close all clients before a fork"), 2,
                         output)
        self.assertIn("parent b'1'", output)
        self.assertIn("fork before the first client" if "WHALE_TEST_NEW_GRPC" in os.environ
                      else "('child', b'1')", output)


class VolumeTest(unittest.TestCase):

    def open(self, name, **options):
        volume = whale.Volume.open(name, ADDRESS, timeout=60, **options)
        self.addCleanup(volume.close)
        return volume

    def test_next_writer_finds_commits_and_fences_the_first(self):
        first = self.open("orders", size=10_000)
        first.write(4000, EVERY_BYTE)
        first.zero(4001, 2)
        first.wait(first.commit())
        first.write(4000, "never")
        second = self.open("orders")
        self.assertEqual(second.read(4000, 256), bytes(3) + EVERY_BYTE[3:])
        with self.assertRaisesRegex(whale.Aborted, "another writer"):
            first.wait(first.commit())
        self.assertIn(second.info, whale.Volume.list(ADDRESS, timeout=60))
        whale.Volume.delete("orders", ADDRESS, timeout=60)
        self.assertRaises(whale.NotFound, self.open, "orders")

    def test_bad_arguments(self):
        whale.Volume.create("small", 10, ADDRESS, timeout=60)
        with self.assertRaises(whale.AlreadyExists):
            whale.Volume.create("small", 10, ADDRESS, timeout=60)
        self.assertRaises(whale.InvalidArgument, self.open, "small\0er")
        volume = self.open("small")
        self.assertRaises(whale.OutOfRange, volume.write, 9, "ab")
        self.assertRaises(whale.OutOfRange, volume.read, 0, 1 << 60)
        self.assertRaises(whale.InvalidArgument, volume.write, 1 << 64, "a")
        self.assertRaises(whale.InvalidArgument, volume.read, -1, 1)
        self.assertEqual(volume.read(10, 0), b"")
        volume.close()
        self.assertRaisesRegex(whale.Error, "closed", volume.commit)


class TokensTest(unittest.TestCase):

    def setUp(self):
        self.data = tempfile.TemporaryDirectory(prefix="whale-python-test.")
        self.addCleanup(self.data.cleanup)
        self.addCleanup(Cluster(PORT + 20, "--tls", "--dir", self.data.name).stop)

    def connect(self, token):
        tls = self.data.name + "/tls/"
        return whale.connect(
            f"localhost:{PORT + 20}", timeout=60, token=token,
            tls_ca=tls + "ca.pem", tls_cert=tls + "cert.pem",
            tls_key=tls + "key.pem")

    def test_rights_are_those_of_the_token(self):
        tokens = {}
        for role in ("read-only", "read-write"):
            with open(f"{self.data.name}/tls/{role}.token") as file:
                tokens[role] = file.read().strip()
        with self.connect(tokens["read-write"]) as client:
            client.put("k", "v")
        with self.connect(tokens["read-only"]) as client:
            self.assertEqual(client.get("k"), b"v")
            with self.assertRaisesRegex(PermissionError, "read-write"):
                client.put("k", "w")
        with self.assertRaises(whale.Unauthenticated):
            self.connect("0123456789abcdef0123456789abcdef")


class AioTest(unittest.IsolatedAsyncioTestCase):

    async def asyncSetUp(self):
        self.client = await whale.aio.connect(ADDRESS, timeout=60)

    async def asyncTearDown(self):
        await self.client.close()

    async def test_every_operation(self):
        client = self.client
        version = await client.put("a", EVERY_BYTE, ttl=60)
        entry = await client.get_entry("a")
        self.assertEqual(entry[:2], (EVERY_BYTE, version))
        head, absent = await asyncio.gather(client.head("a"), client.head("never written"))
        self.assertEqual((head[:2], absent), ((version, len(EVERY_BYTE)), None))
        self.assertIsNone(await client.compare_and_put("a", 0, "x"))
        self.assertTrue(await client.compare_and_put("a", version, "x"))
        self.assertTrue(await client.set_ttl("a", None))
        self.assertFalse(await client.delete_if("a", version))
        await client.wait_replicated()
        self.assertTrue(await client.delete("a"))
        self.assertIsNone(await client.get("a"))
        with self.assertRaisesRegex(whale.InvalidArgument, "keys have 1 to"):
            await client.get("")

    async def test_updates_lists_and_counts(self):
        client = self.client
        sums = await asyncio.gather(*(client.increment("u/n", 2) for _ in range(100)))
        self.assertEqual(sorted(sums), list(range(2, 202, 2)))
        self.assertEqual(await client.append("u/n", "!"), 4)
        with self.assertRaises(whale.FailedPrecondition):
            await client.increment("u/n")
        locks = await asyncio.gather(
            *(client.write(whale.Put("u/lock", str(i), if_absent=True)) for i in range(10)))
        (winner,) = (i for i, lock in enumerate(locks) if lock)
        self.assertEqual(await client.get_many(["u/lock", "none"]), [b"%d" % winner, None])
        self.assertEqual(await client.get_many([]), [])
        self.assertEqual((await client.read("u/n")).value, b"200!")
        self.assertEqual((await client.count_keys("u/")).keys, 2)
        self.assertTrue((await client.list_keys("u/", max_keys=1)).cursor)
        self.assertGreaterEqual(client.cluster().version, 12)

    async def test_a_cancelled_wait_loses_no_change(self):
        async with whale.aio.connect_with({"cluster": ADDRESS, "timeout": "60s"}) as client:
            watch = await client.watch("aw/")
            for i in range(20):
                waiting = asyncio.ensure_future(anext(watch))
                version = await client.put("aw/key", str(i))
                if waiting.cancel():
                    await asyncio.wait([waiting])
                    waiting = anext(watch)
                self.assertEqual((await waiting)[:4], (b"aw/key", version, b"%d" % i, None))
        with self.assertRaisesRegex(whale.Error, "the client is closed"):
            await anext(watch)
        self.assertRaisesRegex(whale.Error, "the client is closed", client.cluster)

    async def test_watch_of_keys_continues_the_position_of_any_watch(self):
        position = (await self.client.watch("ko/")).position
        first = await self.client.put("ko/1", bytes(100_000), ttl=3600)
        await self.client.delete("ko/1")
        watch = await self.client.watch("ko/", position=position, keys_only=True)
        put = await anext(watch)
        self.assertEqual(put[:3], (b"ko/1", first, b""))
        self.assertIsNotNone(put[3])
        rest = await self.client.watch("ko/", position=watch.position)
        for deleted in await anext(watch), await anext(rest):
            self.assertEqual((deleted.key, deleted.value), (b"ko/1", None))

    async def test_many_puts_at_a_time(self):
        keys = {b"aio/%d" % i for i in range(3000)}
        versions = await asyncio.gather(*(self.client.put(k, k) for k in keys))
        self.assertEqual(len([v for v in versions if v > 0]), len(keys))
        self.assertEqual({k async for k in self.client.keys("aio/")}, keys)
        self.assertEqual(
            set(await asyncio.gather(*(self.client.get(k) for k in keys))), keys)

    async def test_an_idle_client_does_not_keep_the_loop_busy(self):
        await self.client.put("k", "v")
        while self.client._driver._turn_is_due:
            await asyncio.sleep(0)

    async def test_cancelled_operations_disturb_nobody(self):
        cancelled = self.client.put("k", "v")
        cancelled.cancel()
        self.assertGreater(await self.client.put("k", "w"), 0)
        self.assertTrue(cancelled.cancelled())

    async def test_closing_ends_operations(self):
        async with whale.aio.connect(ADDRESS, timeout=60) as client:
            unfinished = client.put("k", "v")
        with self.assertRaisesRegex(whale.Error, "closed before the answer"):
            await unfinished
        with self.assertRaisesRegex(whale.Error, "the client is closed"):
            await client.get("k")

    async def test_dropped_clients_finish_and_are_released_while_the_loop_runs(self):
        before = descriptors()
        for _ in range(10):
            put = (await whale.aio.connect(ADDRESS, timeout=60)).put("k", "v")
            self.assertGreater(await put, 0)
        self.assertLess(descriptors(), before + 10)

    async def test_a_call_that_interrupts_another_is_refused(self):
        session = self.client._driver._session
        start = session.start

        def interrupted(*arguments):
            with self.assertRaisesRegex(RuntimeError, "add_signal_handler"):
                self.client.delete("other")
            start(*arguments)

        session.start = interrupted
        self.assertGreater(await self.client.put("k", "v"), 0)

    async def test_other_loops_are_refused(self):

        async def put():
            await self.client.put("k", "v")

        with self.assertRaisesRegex(RuntimeError, "event loop of another"):
            await asyncio.get_running_loop().run_in_executor(
                None, lambda: asyncio.run(put()))


class FailoverTest(unittest.TestCase):

    def test_operations_continue_when_a_server_is_killed(self):
        with connect() as client:
            watch = client.watch("failover")
            for number in range(2000):
                client.put("failover", str(number))
                if number == 500:
                    cluster.signal_servers([1], signal.SIGKILL)
            self.assertEqual(client.get("failover"), b"1999")
            self.assertEqual([int(next(watch).value) for _ in range(2000)], list(range(2000)))

    def test_ctrl_c_ends_a_call_that_waits(self):
        cluster.signal_servers([1, 2, 3], signal.SIGSTOP)
        try:
            output = run_python(
                "signal.signal(signal.SIGALRM, signal.default_int_handler)\n"
                "signal.setitimer(signal.ITIMER_REAL, 0.3)\n"
                "client.get('k')\n")
        finally:
            cluster.signal_servers([1, 2, 3], signal.SIGCONT)
        self.assertIn("KeyboardInterrupt", output)


if __name__ == "__main__":
    unittest.main(verbosity=2)
