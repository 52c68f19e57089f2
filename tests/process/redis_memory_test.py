#!/usr/bin/python3
"""A gateway that is short of memory makes writers wait, and disconnects only those that stop.

  redis_memory_test.py WHALE [TEST...]
"""
import socket
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.processes import DEADLINE_SECONDS  # noqa: E402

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
        in_command[0].sendall(command(b"SET", b"key", VALUE)[:20_000])
        queued = self.ask(in_multi, b"MULTI\r\n" + command(b"SET", b"key", VALUE) * 3, 4)
        self.assertEqual(queued, b"+OK\r\n" + b"+QUEUED\r\n" * 3)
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
