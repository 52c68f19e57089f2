#!/usr/bin/python3
"""Reserves 64 free ports for a test and prints the first one.

  reserve_ports.py PID

The reservation lasts until process PID ends. It is an abstract socket, so it
leaves no file. tests/process/reserved_ports.h makes the same reservations.
"""
import os
import select
import socket
import sys

# The kernel gives higher ports to outgoing connections.
FIRST, END, COUNT = 20_000, 32_000, 64


def reserve(first):
    """Returns the socket that holds the block. Raises OSError if it is taken."""
    lock = socket.socket(socket.AF_UNIX)
    lock.bind(f"\0whale-test-ports-{first}")
    for port in range(first, first + COUNT):
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind(("127.0.0.1", port))
    return lock


owner = os.pidfd_open(int(sys.argv[1]))
for first in range(FIRST, END, COUNT):
    try:
        held = reserve(first)
    except OSError:
        continue
    print(first, flush=True)
    if os.fork() == 0:
        os.closerange(0, 3)  # the caller waits for the end of the output
        select.select([owner], [], [])
    sys.exit(0)
sys.exit(f"reserve_ports.py: no {COUNT} free ports from {FIRST} to {END}")
