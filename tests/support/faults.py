"""A cluster whose hosts get lost and whose disks hang, without root.

A lost host is a stopped process whose sockets drop every packet.
Only the cluster's own processes are touched.
"""
import ctypes
import errno
import os
import socket
import struct
from pathlib import Path
from typing import Iterator

from support.cluster import SERVERS, Cluster, pause
from support.disks import Disk

SO_ATTACH_FILTER = 26
SO_DETACH_FILTER = 27
SYS_PIDFD_GETFD = 438
BPF_RETURN = 6
DROP_ALL = ctypes.create_string_buffer(struct.pack("HBBI", BPF_RETURN, 0, 0, 0))


def tcp_sockets_of(child: int) -> Iterator[socket.socket]:
    """Yields duplicates. Raises OSError where the kernel does not hand them out."""
    libc = ctypes.CDLL(None, use_errno=True)
    handle = os.pidfd_open(child)
    try:
        for entry in Path(f"/proc/{child}/fd").iterdir():
            if not entry.is_socket():
                continue
            duplicate = libc.syscall(SYS_PIDFD_GETFD, handle, int(entry.name), 0)
            if duplicate < 0 and ctypes.get_errno() == errno.EBADF:
                continue
            if duplicate < 0:
                raise OSError(ctypes.get_errno(), "pidfd_getfd is refused")
            with socket.socket(fileno=duplicate) as found:
                if found.proto == socket.IPPROTO_TCP:
                    yield found
    finally:
        os.close(handle)


def lose_host(child: int) -> None:
    pause(child)
    program = struct.pack("HP", 1, ctypes.addressof(DROP_ALL))
    for found in tcp_sockets_of(child):
        found.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, program)


def reconnect_host(child: int) -> None:
    """The process stays stopped."""
    for found in tcp_sockets_of(child):
        try:
            found.setsockopt(socket.SOL_SOCKET, SO_DETACH_FILTER, 0)
        except FileNotFoundError:  # it has no filter
            pass


class FaultyCluster(Cluster):
    # As shipped, because bench/tables/failover.py measures this cluster.
    lease = None
    domain = None

    def use_tcp(self) -> None:
        super().use_tcp()
        self.use_own_kernels()

    def use_disks(self) -> None:
        """Call it before the servers start."""
        self.server_flags += ["--domain", "disk"]
        self.disks = {server: Disk(syncs_device=True) for server in SERVERS}

    def hang_disk(self, server: int) -> None:
        self.disks[server].stall()

    def repair_disk(self, server: int) -> None:
        self.disks[server].resume()

    def members(self) -> list[int]:
        """Of shard 0, the primary first."""
        return [replica["server"] for replica in self.status()["shards"][0]["replicas"]]
