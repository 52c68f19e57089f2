"""1,000 gateway clients that give up after 0.5 s and retry on one hot key.

No backlog may be left one --timeout after they stop. Each runs a script on the hot key and
a key of its own, so no two share a write. It retries at once, and on a new connection if
it got no reply. Three servers, TCP, domain disk.
"""
import re
import selectors
import socket
import time
from collections import Counter
from pathlib import Path

from support.cluster import SERVERS, Cluster

SCRIPT = b"redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])"
PATIENCE_SECONDS = 0.5
TIMEOUT_SECONDS = 5  # the gateway's default
OUTCOMES = ("served", "refused", "given up")
CALM_SECONDS, STORM_SECONDS = 3, 20


class Crowd:
    def __init__(self, port: int) -> None:
        self.port = port
        self.selector = selectors.DefaultSelector()
        self.waiting: dict[int, tuple[socket.socket, float]] = {}  # the oldest request first
        self.counts: Counter[str] = Counter()

    def connect(self, client: int) -> None:
        connection = socket.create_connection(("127.0.0.1", self.port))
        self.selector.register(connection, selectors.EVENT_READ, client)
        self.send(client, connection)

    def send(self, client: int, connection: socket.socket) -> None:
        self.waiting.pop(client, None)
        self.waiting[client] = connection, time.monotonic() + PATIENCE_SECONDS
        try:
            connection.sendall(b'eval "%s" 2 hot own%d\r\n' % (SCRIPT, client))
        except ConnectionError:  # receive() notices it, too
            pass

    def leave(self, client: int) -> None:
        connection, _ = self.waiting.pop(client)
        self.selector.unregister(connection)
        connection.close()

    def receive(self, client: int) -> None:
        connection, deadline = self.waiting[client]
        try:
            reply = connection.recv(1000)
        except ConnectionError:
            reply = b""
        if time.monotonic() <= deadline:
            self.counts["served" if reply.startswith(b":") else "refused"] += 1
        if reply:
            self.send(client, connection)
        else:
            self.leave(client)
            self.connect(client)

    def run(self, clients: int, seconds: float) -> dict[str, float]:
        """Returns the outcomes per second."""
        began = time.monotonic()
        for client in range(clients):
            self.connect(client)
        while (now := time.monotonic()) < began + seconds:
            for ready, _ in self.selector.select(next(iter(self.waiting.values()))[1] - now):
                self.receive(ready.data)
            # One at a time, so that no reply lies unread while others connect.
            if self.waiting[oldest := next(iter(self.waiting))][1] < now:
                self.counts["given up"] += 1
                self.leave(oldest)
                self.connect(oldest)
        for client in range(clients):
            self.leave(client)
        self.selector.close()
        return {name: self.counts[name] / (now - began) for name in OUTCOMES}


def seconds_to_drain(operator: socket.socket) -> float:
    """The gateway counts a client that has left until its command has ended."""
    began = time.monotonic()
    with operator.makefile("rb") as replies:
        while (seconds := time.monotonic() - began) < 2 * TIMEOUT_SECONDS:
            operator.sendall(b"info clients\r\n")
            if re.search(rb"connected_clients:1\r", replies.read(int(replies.readline()[1:]) + 2)):
                break
            time.sleep(0.01)
    return seconds


def measure(whale: str, directory: Path, port: int, fraction: float) -> dict[str, float]:
    with Cluster(whale, directory, port) as cluster:
        cluster.domain = "disk"
        cluster.use_tcp()
        cluster.use_own_kernels()
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        cluster.start_gateway(port + 1, "--timeout", f"{TIMEOUT_SECONDS}s")
        with socket.create_connection(("127.0.0.1", port + 1), 60) as operator:
            calm = Crowd(port + 1).run(20, CALM_SECONDS)
            storm = Crowd(port + 1).run(round(1000 * fraction), STORM_SECONDS)
            seconds = seconds_to_drain(operator)
    assert calm["served"] > 0, "not even 20 clients were served"
    assert seconds <= TIMEOUT_SECONDS, f"a backlog was left {seconds:.1f} s after the clients"
    return {"served per s": storm["served"], "served per s with 20 clients": calm["served"],
            "refused per s": storm["refused"], "given up per s": storm["given up"],
            "until the backlog is gone, s": seconds}
