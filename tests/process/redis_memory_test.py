#!/usr/bin/python3
"""A gateway that is short of memory makes writers wait, and disconnects only those that stop.
Clients that send or read slowly do not make the others wait.

  redis_memory_test.py WHALE [TEST...]
"""
import contextlib
import functools
import itertools
import select
import socket
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.processes import DEADLINE_SECONDS, wait_for  # noqa: E402

GATEWAY = PORT + 1
VALUE = bytes(500_000)


def command(*words):
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)


class MemoryTest(TestCase):
    def start(self, buffer_bytes, *flags):
        self.cluster = self.serving_cluster(shards=1)
        self.cluster.start_gateway(GATEWAY, "--buffer-bytes", buffer_bytes, "--timeout", "60s",
                                   *flags)

    def connect(self):
        connection = self.enterContext(
            socket.create_connection(("127.0.0.1", GATEWAY), DEADLINE_SECONDS))
        return connection, self.enterContext(connection.makefile("rb"))

    def ask(self, client, request, lines=1):
        client[0].sendall(request)
        return b"".join(client[1].readline() for _ in range(lines))

    def expect_at_once(self, clients, request, reply):
        with ThreadPoolExecutor(clients) as threads:
            replies = threads.map(lambda client: self.ask(client, request, reply.count(b"\n")),
                                  [self.connect() for _ in range(clients)])
            self.assertEqual(list(replies), [reply] * clients)

    def keep_doing(self, step):
        """Calls `step` every 20 ms, until the returned function is called."""
        is_over = threading.Event()

        def repeat():
            while not is_over.wait(0.02):
                step()

        def stop():
            is_over.set()
            thread.join()
        thread = threading.Thread(target=repeat)
        thread.start()
        self.addCleanup(stop)
        return stop

    def info(self, field):
        connection, replies = self.connect()
        connection.sendall(b"INFO stats\r\n")
        text = replies.read(int(replies.readline()[1:]))
        return int(text.partition(field + b":")[2].split()[0])

    def upload_slowly(self, count, request, first_bytes):
        """Sends the first bytes, and then so few that no upload ends within the deadline.
        Returns a function that completes all uploads, and returns their replies."""
        unsent = {self.connect(): memoryview(request) for _ in range(count)}

        def step():
            for client, rest in unsent.items():
                part = rest[:max(len(rest) - len(request) + first_bytes, 1)]
                with contextlib.suppress(OSError):
                    if select.select([], [client[0]], [], 0)[1]:
                        unsent[client] = rest[client[0].send(part):]

        def complete():
            stop()
            with ThreadPoolExecutor(count) as threads:
                return list(threads.map(self.ask, unsent, unsent.values()))
        stop = self.keep_doing(step)
        wait_for("the uploads", lambda: self.info(b"total_net_input_bytes") > count * 12_000)
        return complete

    def expect_prompt_service(self, sizes=(50_000, 1 << 20, 4 << 20)):
        def is_served(size):
            # On a loaded machine, this client may become slow itself. It then tries again.
            client = self.connect()
            client[0].settimeout(10)
            with client[0], client[1], contextlib.suppress(TimeoutError):
                self.assertEqual(self.ask(client, command(b"SET", b"own", bytes(size))), b"+OK\r\n")
                self.assertEqual(self.ask(client, b"GET own\r\n", 2),
                                 b"$%d\r\n%s\r\n" % (size, bytes(size)))
                return True
            return False
        for size in sizes:
            wait_for(f"a value of {size} bytes", functools.partial(is_served, size))

    def test_slow_uploads_delay_only_each_other(self):
        self.start("32MiB")
        value = bytes(3 << 20)
        for request in command(b"SET", b"key", value), command(b"MSET", b"a", VALUE, b"b", value):
            # Each has sent enough to be given the space for its whole value.
            complete = self.upload_slowly(8, request, 700_000)
            self.expect_prompt_service()
            self.assertEqual(complete(), [b"+OK\r\n"] * 8)

    def test_crowd_of_slow_uploads_is_recognized_together(self):
        # Their first bytes fill the memory for requests, so only one at a time reads on.
        # To recognize each of them by itself would take half a minute.
        self.start("32MiB")
        self.upload_slowly(120, command(b"SET", b"key", bytes(3 << 20)), 150_000)
        client = self.connect()
        client[0].settimeout(20)
        self.assertEqual(self.ask(client, command(b"SET", b"own", VALUE)), b"+OK\r\n")

    def test_slow_uploads_that_fill_the_memory_give_way(self):
        self.start("8MiB")
        self.upload_slowly(12, command(b"SET", b"key", bytes(2 << 20)), (2 << 20) - 20_000)
        # They either wait among the slow clients or are disconnected, by the order of their bytes.
        wait_for("their bytes", lambda: self.info(b"total_net_input_bytes") > 2 << 20)
        self.expect_prompt_service([50_000] * 3)

    def test_slow_readers_delay_only_each_other(self):
        # A command that waits for their memory does so for half of the timeout.
        self.start("128MiB", "--timeout", "1h", "--stall-timeout", "1h")
        self.assertEqual(self.ask(self.connect(), command(b"SET", b"key", bytes(4 << 20))),
                         b"+OK\r\n")
        readers, received = [self.enterContext(socket.socket()) for _ in range(24)], bytearray()
        for reader in readers:
            # With these, the gateway sees each reader take a few kB at a time.
            reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
            reader.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 256)
            reader.connect(("127.0.0.1", GATEWAY))
            reader.sendall(b"GET key\r\n" * 3)
        turns = itertools.cycle(readers)

        def read():  # in turn, so that the gateway always sees one that takes its replies
            reader = next(turns)
            with contextlib.suppress(OSError):
                for _ in range(30):
                    if not select.select([reader], [], [], 0.005)[0]:
                        break
                    received.extend(reader.recv(1000))
        self.keep_doing(read)
        wait_for("their backlogs", lambda: len(received) > 1_000_000)
        self.expect_prompt_service()

        def gets_long_reply():
            # It exceeds the limit and has the most unread replies, but the slow readers give way.
            client = self.connect()
            with client[0], client[1], contextlib.suppress(ConnectionError):
                return len(self.ask(client, b"MGET" + b" key" * 12 + b"\r\n", 25)) > 48 << 20
            return False
        wait_for("a long reply", gets_long_reply)

    def test_writers_of_more_than_the_buffer_take_turns(self):
        self.start("4MiB")
        idle = [self.connect() for _ in range(20)]
        for client in idle:
            self.assertEqual(self.ask(client, b"PING\r\n"), b"+PONG\r\n")
        small = command(b"SET", b"small", bytes(10_000))
        self.expect_at_once(24, command(b"SET", b"key", VALUE) * 2, b"+OK\r\n" * 2)
        self.expect_at_once(12, small * 100, b"+OK\r\n" * 100)
        # The size of these is not known when they begin.
        self.expect_at_once(12, command(b"MSET", b"a", VALUE, b"b", VALUE, b"c", VALUE), b"+OK\r\n")
        self.expect_at_once(12, b"MULTI\r\n" + small * 100 + b"EXEC\r\n",
                            b"+OK\r\n" + b"+QUEUED\r\n" * 100 + b"*100\r\n" + b"+OK\r\n" * 100)
        for client in idle:
            self.assertEqual(self.ask(client, b"PING\r\n"), b"+PONG\r\n")

    def test_command_that_is_longer_than_the_buffer_runs(self):
        self.start("256KiB")
        self.expect_at_once(3, command(b"SET", b"key", VALUE), b"+OK\r\n")

    def test_writers_that_have_stopped_give_way(self):
        self.start("2MiB")
        idle, in_command, in_multi = self.connect(), self.connect(), self.connect()
        # This one pauses for as long, but holds too little to be in the way.
        pausing = self.connect()
        queued = self.ask(pausing, b"MULTI\r\n" + command(b"SET", b"key", bytes(50_000)), 2)
        self.assertEqual(queued, b"+OK\r\n+QUEUED\r\n")
        # It is larger than the later writes, or it could take them along among the slow clients.
        in_command[0].sendall(command(b"SET", b"key", VALUE * 2)[:20_000])
        # This one holds more than slow clients may, so the other writers have to wait for it.
        queued = self.ask(in_multi, b"MULTI\r\n" + command(b"SET", b"key", VALUE) * 4, 5)
        self.assertEqual(queued, b"+OK\r\n" + b"+QUEUED\r\n" * 4)
        self.expect_at_once(4, command(b"SET", b"key", VALUE), b"+OK\r\n")
        self.assertIn("has stopped in the middle", self.cluster.log(f"gateway-{GATEWAY}"))
        self.assertEqual(self.ask(pausing, b"EXEC\r\n", 2), b"*1\r\n+OK\r\n")
        self.assertEqual(self.ask(idle, b"PING\r\n"), b"+PONG\r\n")

    def test_client_that_reads_no_replies_does_not_hold_up_writers(self):
        self.start("16MiB", "--stall-timeout", "1h")
        writer, frozen = self.connect(), self.connect()
        self.assertEqual(self.ask(writer, command(b"SET", b"key", VALUE)), b"+OK\r\n")
        long_set = command(b"SET", b"long", bytes(4 << 20))
        frozen[0].sendall(command(b"GET", b"key") * 100 + long_set)
        # The gateway may get to the first of these before it has read all of the frozen client.
        for _ in range(3):
            self.assertEqual(self.ask(writer, long_set), b"+OK\r\n")


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
