"""Carries IPv4 packets between TUN devices, with delay and loss. Needs root, but no netem."""
import ctypes
import fcntl
import heapq
import itertools
import os
import select
import struct
import subprocess
import time
from contextlib import suppress
from typing import Callable, Optional

CLONE_NEWNET = 0x40000000
TUNSETIFF = 0x400454CA
IFF_TUN_WITHOUT_HEADER = 0x1001
LAST_BYTE_OF_DESTINATION = 19
MAX_PACKET_BYTES = 65536

_libc = ctypes.CDLL(None, use_errno=True)


def _check(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), "network namespaces need root")


def enter(namespace: int) -> None:
    _check(_libc.setns(namespace, CLONE_NEWNET))


def enter_new() -> int:
    _check(_libc.unshare(CLONE_NEWNET))
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


def open_device(name: str, address: str, mtu: int) -> int:
    """In the namespace of this thread."""
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN_WITHOUT_HEADER))
    for command in ("link set lo up", f"link set {name} mtu {mtu} txqueuelen 5000 up",
                    f"address add {address}/24 dev {name}"):
        subprocess.run(["ip", *command.split()], check=True)
    return device


class Switch:
    """The address of device N ends in N + 1. `delay_of` takes the numbers of a packet's sender
    and receiver, and returns seconds, or None to drop it."""

    def __init__(self, devices: list[int],
                 delay_of: Callable[[int, int], Optional[float]]) -> None:
        self._devices = devices
        self._delay_of = delay_of
        self._delayed: list[tuple[float, int, int, bytes]] = []
        self._numbers = itertools.count()

    def step(self, *others: int) -> bool:
        """Waits for up to a second. Returns True if one of the other descriptors is readable."""
        wait = max(self._delayed[0][0] - time.monotonic(), 0) if self._delayed else 1
        readable = select.select([*self._devices, *others], [], [], wait)[0]
        for sender, device in enumerate(self._devices):
            with suppress(BlockingIOError):
                while device in readable:
                    self._take(sender, os.read(device, MAX_PACKET_BYTES))
        while self._delayed and self._delayed[0][0] <= time.monotonic():
            _, _, receiver, packet = heapq.heappop(self._delayed)
            with suppress(BlockingIOError):  # as a full queue of a switch
                os.write(self._devices[receiver], packet)
        return any(other in readable for other in others)

    def _take(self, sender: int, packet: bytes) -> None:
        receiver = packet[LAST_BYTE_OF_DESTINATION] - 1
        if packet[0] >> 4 != 4 or not 0 <= receiver < len(self._devices):
            return
        if (delay := self._delay_of(sender, receiver)) is not None:
            heapq.heappush(self._delayed,
                           (time.monotonic() + delay, next(self._numbers), receiver, packet))
