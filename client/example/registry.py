#!/usr/bin/python3
"""A service registry. Each service keeps writing its address with a TTL.

  registry.py [HOST:PORT]
"""
import sys
from typing import Dict, Iterator, List

import whale

PREFIX = "example/services/"


def announce(client: whale.Client, name: str, address: str, ttl: float) -> None:
    """Each service repeats this well within its TTL."""
    client.put(PREFIX + name, address, ttl=ttl)


def live_services(client: whale.Client) -> Iterator[List[bytes]]:
    """Yields the list of addresses after each change.

    Renewing a TTL also counts as a change, so the same list may be yielded again.
    """
    watch = None
    services: Dict[bytes, bytes] = {}
    synced = False
    while True:
        try:
            if watch is None:
                watch = client.watch(PREFIX, with_expiry=True)
                services, synced = {}, False
            change = next(watch)
        except (whale.Unavailable, whale.DeadlineExceeded):
            continue
        except whale.OutOfRange:
            watch = None
            continue
        if change.synced:
            synced = True
        elif change.value is None:  # deleted, or change.expired
            services.pop(change.key, None)
        else:
            services[change.key] = change.value
        if synced:
            yield sorted(services.values())


def main(cluster: str) -> None:
    with whale.connect(cluster) as client:
        announce(client, "a", "web1:80", ttl=600)
        registry = live_services(client)
        print(next(registry))
        announce(client, "b", "web2:80", ttl=0.1)  # and then it crashes
        print(next(registry))
        print(next(registry))


if __name__ == "__main__":
    main(sys.argv[1] if len(sys.argv) > 1 else "127.0.0.1:7400")
