#!/usr/bin/env python3
"""A network that loses and delays packets, between network namespaces.

  bad_network.py NAMESPACE...

Namespace N, counted from 1, gets a device eth0 with the address 10.89.0.N. Needs
root and /dev/net/tun, and nothing from the kernel's packet scheduler, which some
hosts lack. Reads commands from standard input, and ends with it:

  loss PERCENT       of all packets, each by itself
  delay MS JITTER    for each packet; those that overtake others are reordered
  cut FROM TO        loses all packets in this direction, not in the other one
  heal               ends all cuts
"""
import os
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.packets import Switch, enter, open_device  # noqa: E402


class Network:
    def __init__(self, namespaces: list[str]) -> None:
        self.devices = []
        for number, namespace in enumerate(namespaces, 1):
            enter(os.open(f"/run/netns/{namespace}", os.O_RDONLY))
            self.devices.append(open_device("eth0", f"10.89.0.{number}", 1500))
        self.loss = 0.0
        self.delay_ms = 0.0
        self.jitter_ms = 0.0
        self.cuts: set[tuple[int, int]] = set()

    def obey(self, line: str) -> None:
        match line.split():
            case ["loss", percent]:
                self.loss = float(percent) / 100
            case ["delay", delay_ms, jitter_ms]:
                self.delay_ms = float(delay_ms)
                self.jitter_ms = float(jitter_ms)
            case ["cut", sender, receiver]:
                self.cuts.add((int(sender), int(receiver)))
            case ["heal"]:
                self.cuts.clear()
            case _:
                sys.exit(f"bad_network.py: no such command: {line!r}")

    def run(self) -> None:
        """Until standard input ends."""
        with Switch(self.devices) as switch:
            for line in sys.stdin:
                self.obey(line)
                for (sender, receiver), link in switch.links.items():
                    link.loss = 1 if (sender + 1, receiver + 1) in self.cuts else self.loss
                    link.delay_ms, link.jitter_ms = self.delay_ms, self.jitter_ms


Network(sys.argv[1:]).run()
