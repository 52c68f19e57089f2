"""Hosts in unnamed network namespaces, behind a router that delays and drops packets.

The only link of a host is a TUN device that the router's process reads, so no packet can
leave. This needs root, but no netem. The calling process becomes host 0 permanently.
"""
import ctypes
import fcntl
import heapq
import itertools
import multiprocessing
import os
import random
import select
import struct
import subprocess
import time
from contextlib import contextmanager
from typing import Iterator

HOSTS = range(4)
CLONE_NEWNET = 0x40000000
TUNSETIFF = 0x400454CA
IFF_TUN_WITHOUT_HEADER = 0x1001
LAST_BYTE_OF_DESTINATION = 19
MTU = 16000  # few packets, so that Python keeps up

_libc = ctypes.CDLL(None, use_errno=True)


def address_of(host: int) -> str:
    return f"10.214.0.{host + 1}"


def _check(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), "network namespaces need root")


class Router:
    """A packet has the larger delay and loss of its two hosts."""

    def __init__(self) -> None:
        context = multiprocessing.get_context("fork")
        self.round_trip_ms = context.RawArray("d", len(HOSTS))
        self.loss = context.RawArray("d", len(HOSTS))  # 1: an outage
        self._namespaces: list[int] = []
        self._devices = [self._add_host(host) for host in HOSTS]
        _check(_libc.setns(self._namespaces[0], CLONE_NEWNET))
        context.Process(target=self._route, args=(os.getpid(),), daemon=True).start()

    def heal(self) -> None:
        for host in HOSTS:
            self.round_trip_ms[host] = self.loss[host] = 0

    def outage(self, host: int, seconds: float) -> None:
        before, self.loss[host] = self.loss[host], 1
        time.sleep(seconds)
        self.loss[host] = before

    @contextmanager
    def on(self, host: int) -> Iterator[None]:
        """Sockets and processes that this thread makes meanwhile belong to the host."""
        _check(_libc.setns(self._namespaces[host], CLONE_NEWNET))
        try:
            yield
        finally:
            _check(_libc.setns(self._namespaces[0], CLONE_NEWNET))

    def _add_host(self, host: int) -> int:
        _check(_libc.unshare(CLONE_NEWNET))
        self._namespaces.append(os.open("/proc/thread-self/ns/net", os.O_RDONLY))
        device = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"link0", IFF_TUN_WITHOUT_HEADER))
        for command in ("link set lo up", f"link set link0 mtu {MTU} txqueuelen 5000 up",
                        f"address add {address_of(host)}/24 dev link0"):
            subprocess.run(["ip", *command.split()], check=True)
        return device

    def _route(self, parent: int) -> None:
        delayed: list[tuple[float, int, int, bytes]] = []
        numbers = itertools.count()
        while os.getppid() == parent:
            while delayed and delayed[0][0] <= time.monotonic():
                _, _, target, packet = heapq.heappop(delayed)
                os.write(self._devices[target], packet)
            wait = max(delayed[0][0] - time.monotonic(), 0) if delayed else 1
            for device in select.select(self._devices, [], [], wait)[0]:
                packet = os.read(device, MTU)
                target = packet[LAST_BYTE_OF_DESTINATION] - 1
                ends = (self._devices.index(device), target)
                if (packet[0] >> 4 == 4 and target in HOSTS
                        and random.random() >= max(self.loss[end] for end in ends)):
                    due = time.monotonic() + max(self.round_trip_ms[end] for end in ends) / 2000
                    heapq.heappush(delayed, (due, next(numbers), target, packet))
