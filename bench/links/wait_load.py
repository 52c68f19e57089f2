"""Prints the SETs per second that all replicas of a Valkey or Redis server acknowledge.

  wait_load.py HOST REPLICAS VALUE_BYTES IN_FLIGHT SECONDS

Four connections each send their part of the SETs, and one WAIT after them. Keys have
23 bytes, like those that YCSB gives Whale.
"""
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor

CONNECTIONS = 4
WARMUP_SECONDS = 1


def encode(*words: bytes) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)


def connect(host: str) -> socket.socket:
    deadline = time.monotonic() + 30
    while True:
        try:
            return socket.create_connection((host, 6379), timeout=60)
        except ConnectionRefusedError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.1)


def measure(host: str, replicas: int, size: int, sets: int, seconds: float) -> float:
    request = b"".join(encode(b"SET", b"user%019d" % i, b"v" * size) for i in range(sets))
    request += encode(b"WAIT", b"%d" % replicas, b"0")
    expected = b"+OK\r\n" * sets + b":%d\r\n" % replicas
    with connect(host) as connection, connection.makefile("rb") as replies:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

        def rate_for(duration: float) -> float:
            begin, rounds = time.monotonic(), 0
            while rounds == 0 or time.monotonic() < begin + duration:
                connection.sendall(request)
                if (reply := replies.read(len(expected))) != expected:
                    raise RuntimeError(f"unexpected reply: {reply[-80:]!r}")
                rounds += 1
            return rounds * sets / (time.monotonic() - begin)

        rate_for(0)  # until the replicas are there
        rate_for(WARMUP_SECONDS)
        return rate_for(seconds)


def main() -> None:
    host, replicas, size, in_flight, seconds = sys.argv[1:]
    with ThreadPoolExecutor(CONNECTIONS) as threads:
        rates = [threads.submit(measure, host, int(replicas), int(size),
                                int(in_flight) // CONNECTIONS, float(seconds))
                 for _ in range(CONNECTIONS)]
        print(sum(rate.result() for rate in rates))


if __name__ == "__main__":
    main()
