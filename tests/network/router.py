"""Hosts in unnamed network namespaces, behind a router that delays and drops packets.

The only link of a host is a TUN device that the router's process reads, so no packet can
leave. This needs root, but no netem. The calling process becomes host 0 permanently.
"""
import multiprocessing
import os
import random
import time
from contextlib import contextmanager
from typing import Iterator, Optional

from support.packets import Switch, enter, enter_new, open_device

HOSTS = range(4)
MTU = 16000  # few packets, so that Python keeps up


def address_of(host: int) -> str:
    return f"10.214.0.{host + 1}"


class Router:
    """A packet has the larger delay and loss of its two hosts."""

    def __init__(self) -> None:
        context = multiprocessing.get_context("fork")
        self.round_trip_ms = context.RawArray("d", len(HOSTS))
        self.loss = context.RawArray("d", len(HOSTS))  # 1: an outage
        self._namespaces: list[int] = []
        self._devices = [self._add_host(host) for host in HOSTS]
        enter(self._namespaces[0])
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
        enter(self._namespaces[host])
        try:
            yield
        finally:
            enter(self._namespaces[0])

    def _add_host(self, host: int) -> int:
        self._namespaces.append(enter_new())
        return open_device("link0", address_of(host), MTU)

    def _delay_of(self, *ends: int) -> Optional[float]:
        if random.random() < max(self.loss[end] for end in ends):
            return None
        return float(max(self.round_trip_ms[end] for end in ends)) / 2000

    def _route(self, parent: int) -> None:
        switch = Switch(self._devices, self._delay_of)
        while os.getppid() == parent:
            switch.step()
