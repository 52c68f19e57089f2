"""Four hosts, each with a delay and a loss of its own. Needs root."""
import time

from support.network import SwitchedNetwork

HOSTS = range(4)
MTU = 16000


class Router(SwitchedNetwork):
    """A packet has the larger delay and loss of its two hosts."""

    def __init__(self) -> None:
        super().__init__(len(HOSTS) - 1, MTU)
        self._round_trip_ms = dict.fromkeys(HOSTS, 0.0)
        self._loss = dict.fromkeys(HOSTS, 0.0)

    def set(self, *hosts: int, round_trip_ms: float = 0, loss: float = 0) -> None:
        for host in hosts:
            self._round_trip_ms[host], self._loss[host] = round_trip_ms, loss
        for ends, link in self.switch.links.items():
            link.delay_ms = max(self._round_trip_ms[end] for end in ends) / 2
            link.loss = max(self._loss[end] for end in ends)

    def outage(self, host: int, seconds: float) -> None:
        self.set(host, loss=1)
        time.sleep(seconds)
        self.set(host)
