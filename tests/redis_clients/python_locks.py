#!/usr/bin/python3
"""The Lock of redis-py, which django-redis also uses: a program holds two locks for longer than
their lease, beside a rival at another gateway. $SENTINELS has the gateways."""
import os
import time

import redis

LEASE_SECONDS = 5
NAMES = ("invoice:17", "invoice:18")
# As Redisson does it.
RENEW_ALL = "for _, name in ipairs(KEYS) do redis.call('expire', name, ARGV[1]) end"

holder, rival, _ = (redis.Redis.from_url(f"redis://{address}")
                    for address in os.environ["SENTINELS"].split(","))
locks = [holder.lock(name, timeout=LEASE_SECONDS) for name in NAMES]
assert all(lock.acquire(blocking=False) for lock in locks)
end = time.monotonic() + 1.5 * LEASE_SECONDS
while time.monotonic() < end:
    for lock in locks:
        assert not rival.lock(lock.name).acquire(blocking_timeout=0.3)
    if end - time.monotonic() > 1.25 * LEASE_SECONDS:
        assert all(lock.reacquire() for lock in locks)
    else:
        holder.eval(RENEW_ALL, len(NAMES), *NAMES, LEASE_SECONDS)
for lock in locks:
    lock.release()
    assert rival.lock(lock.name).acquire(blocking=False)
