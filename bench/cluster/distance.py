"""The part of here.sh's report in which the hosts are far apart: lone puts against replicas."""
from statistics import median
from typing import Any, Iterator

from markup import figure, table, tag
from methods import DECIDING, all_cases
from verdict import lone_latencies

REAL_MBIT = 1000  # the link to which the report scales its network


def summary(comparisons: Any) -> list[dict[str, Any]]:
    """What `overview` shows, with the figures of each run, for programs."""
    return [{"method": method, "curve": curve, "replicas": comparison["cases"][0]["replicas"],
             "put_p50_us": runs}
            for method, curve in DECIDING.items() for comparison in comparisons
            if (runs := lone_latencies(all_cases(comparison), method))]


def overview(results: Any) -> Iterator[str]:
    if not (points := summary(results.get("distant", []))):
        return
    mbit, delay_ms = results["link_gbit"] * 1000, results["delay_ms"]
    ms = {(one["curve"], one["replicas"]): median(one["put_p50_us"]) / 1000 for one in points}
    counts = sorted({replicas for _, replicas in ms})
    yield tag("h3", f"Hosts {delay_ms:g} ms apart")
    yield figure(((*point, latency) for point, latency in ms.items()),
                 f"A lone put of 64 KiB: links of {mbit:g} Mbit/s, {delay_ms:g} ms one way",
                 "replicas", "median put, ms", "steps")
    yield table(["lone put, ms", *(f"{count} replicas" for count in counts)],
                [[curve, *(ms.get((curve, count)) for count in counts)]
                 for curve in DECIDING.values()])
    if (scale := REAL_MBIT / mbit) > 1:
        yield tag("p", f"This is a network of {REAL_MBIT / 1000:g} Gbit/s with a round trip of "
                  f"{2 * delay_ms / scale:.3g} ms, with rate and delay both slowed {scale:.3g} "
                  "times. The CPUs are not slowed.")
    case = results["distant"][0]["cases"][0]
    yield tag("p", "Whale takes four hops and two transfers, and replies with two copies. A chain "
              "of N that forwards pieces takes N + 1 hops and one transfer, and replies with all. "
              "So expect Whale to win only where N - 3 hops take longer than a transfer, which "
              f"here takes {case['value_bytes'] * 8e-3 / mbit:.3g} ms. The client has the same "
              f"link and delay as the servers. The logs are in RAM ({case['hardware'][0]}).")
