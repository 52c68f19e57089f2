"""The one way to delay and drop packets: a switch between TUN devices. Needs root, but no netem."""
import ctypes
import fcntl
import itertools
import os
import struct
import subprocess
from typing import Self

from support.native import SharedMemory, compiled

CLONE_NEWNET = 0x40000000
TUNSETIFF = 0x400454CA
IFF_TUN_WITHOUT_HEADER = 0x1001

_libc = ctypes.CDLL(None, use_errno=True)


def _check(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), "network namespaces need root")


def enter(namespace: int) -> None:
    _check(_libc.setns(namespace, CLONE_NEWNET))


def open_device(name: str, address: str, mtu: int) -> int:
    """In the namespace of this thread."""
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN_WITHOUT_HEADER))
    for command in ("link set lo up", f"link set {name} mtu {mtu} txqueuelen 5000 up",
                    f"address add {address}/24 dev {name}"):
        subprocess.run(["ip", *command.split()], check=True)
    return device


class Link(ctypes.Structure):
    """One direction between two devices, as in switch.c. A change applies to the next packet."""
    _fields_ = [("delay_ms", ctypes.c_double),
                ("jitter_ms", ctypes.c_double),  # up to so much more, which reorders packets
                ("loss", ctypes.c_double),  # 1: all packets
                ("carried_bytes", ctypes.c_int64),
                ("carried_packets", ctypes.c_int64)]


class Switch:
    """Owns the devices, and carries their IPv4 packets until the `with` block ends. The address
    of device N ends in N + 1. `links` is by sender and receiver."""

    def __init__(self, devices: list[int]) -> None:
        pairs = list(itertools.product(range(len(devices)), repeat=2))
        self._memory = SharedMemory(len(pairs) * ctypes.sizeof(Link))
        self.links: dict[tuple[int, ...], Link] = dict(
            zip(pairs, (Link * len(pairs)).from_buffer(self._memory.bytes)))
        self._process = subprocess.Popen(
            [compiled("switch"), self._memory.path, *map(str, devices)], pass_fds=devices)
        for device in devices:
            os.close(device)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.wait()
