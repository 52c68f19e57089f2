"""The rising load of cluster.sh and sweep.sh."""
from typing import Any, Callable, Iterator, Optional, Sequence

from curves import Run
from markup import shown
from testbed import note

# Of the peak throughput. The last ones are for a store that does better with a steady rate.
SHARES = 0.1, 0.3, 0.5, 0.7, 0.9, 1.1, 1.4, 1.8


def rise(run: Callable[[int, int], Any], depths: Sequence[int],
         rates: Optional[Sequence[int]]) -> Iterator[Any]:
    """Yields the JSON of `run(depth, rate)` for each load.

    First, each depth runs without a limit, which finds the peak throughput. Then the best depth
    runs at rising rates, until the store falls behind. Without `rates`, they follow the peak."""
    def measure(depth: int, rate: int) -> tuple[Run, Any]:
        data = run(depth, rate)
        found = Run("", data)
        medians = (f", {kind.lower()} p50 {shown(found.latency_us(kind, 'p50'))} µs"
                   for kind in found.kinds)
        note(f"  {depth} in flight, {f'rate {rate:,}' if rate else 'no limit'}: "
             f"{found.throughput:,.0f} operations/s{''.join(medians)}")
        return found, data

    assert depths
    peaks = {}
    for depth in sorted(set(depths)):
        found, data = measure(depth, 0)
        peaks[depth] = found.throughput
        yield data
    best = max(peaks, key=peaks.__getitem__)
    if rates is None:
        rates = [max(1, round(float(f"{share * peaks[best]:.2g}"))) for share in SHARES]
    for rate in sorted(set(rates)):
        found, data = measure(best, rate)
        yield data
        # Below the peak, a single stall can make a short run fall behind.
        if found.is_saturated() and rate > peaks[best]:
            return
