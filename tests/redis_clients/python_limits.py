#!/usr/bin/python3
"""The fixed windows of the rate limiter `limits`: python_limits.py ADDRESS LENIENT_ADDRESS.

The second gateway has --cross-group allow."""
import sys
from concurrent.futures import ThreadPoolExecutor

import limits
import redis
from limits import strategies


def check(limiter: strategies.RateLimiter, name: str) -> None:
    """Of 50 hits at the same time, 10 pass."""
    limit = limits.parse("10/hour")
    with ThreadPoolExecutor(50) as pool:
        assert sum(pool.map(lambda _: limiter.hit(limit, name), range(50))) == 10
    assert limiter.get_window_stats(limit, name)[1] == 0
    limiter.clear(limit, name)
    assert limiter.hit(limit, name)


storage = limits.storage.storage_from_string(f"redis://{sys.argv[1]}")
check(strategies.FixedWindowRateLimiter(storage), "fixed")
check(strategies.FixedWindowElasticExpiryRateLimiter(storage), "elastic")
# Its script calls KEYS, so it cannot be atomic.
try:
    storage.reset()
    raise AssertionError("a script has listed keys")
except redis.ResponseError as error:
    assert str(error).startswith("CROSSSLOT"), error
lenient = limits.storage.storage_from_string(f"redis://{sys.argv[2]}")
assert lenient.reset() == 2
assert lenient.reset() == 0
