"""Three imitated zones of a cloud. Needs root.

Zone N has the server's host N, and a host for applications. Host 0 is in zone 1.
"""
from support.network import SUBNET, SwitchedNetwork, address_of
from support.processes import run

ZONES = (1, 2, 3)
# As in clouds with jumbo frames. The switch is a process, and with 1,500 bytes it would handle six
# times as many packets of large values on the cores that the measured stores need.
MTU = 9000


def application_host(zone: int) -> int:
    return zone + len(ZONES)


def zone_of(host: int) -> int:
    return ZONES[max(host - 1, 0) % len(ZONES)]


class Zones(SwitchedNetwork):
    def __init__(self, round_trip_ms: float) -> None:
        super().__init__(2 * len(ZONES), MTU)
        self.round_trip_ms = round_trip_ms

    def crossed_bytes(self) -> int:
        """Of all IP packets between zones so far."""
        return sum(link.carried_bytes for link in self._far_links)

    def crossed_packets(self) -> int:
        return sum(link.carried_packets for link in self._far_links)

    def _connect(self) -> None:
        super()._connect()
        self._far_links = [link for (sender, receiver), link in self.switch.links.items()
                           if zone_of(sender) != zone_of(receiver)]
        for link in self._far_links:
            link.delay_ms = self.round_trip_ms / 2
        for zone in ZONES:
            self._bypass_switch(zone, application_host(zone))

    def _bypass_switch(self, *pair: int) -> None:
        """Even without a delay, the switch would add two wake-ups to a round trip."""
        run("ip", "-n", self.namespace(pair[0]), "link", "add", "near", "type", "veth",
            "peer", "name", "near", "netns", self.namespace(pair[1]))
        for host, other in pair, pair[::-1]:
            inside = ("ip", "-n", self.namespace(host))
            run(*inside, "link", "set", "near", "mtu", MTU, "up")
            # Some kernels default to BBR, whose pacing would add delays of its own.
            for device, target in ("near", address_of(other)), ("link0", f"{SUBNET}.0/24"):
                run(*inside, "route", "replace", target, "dev", device, "src", address_of(host),
                    "congctl", "cubic")
