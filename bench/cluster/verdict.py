"""Judges from the results of the step `replication` whether Whale beats the other methods.

A ratio divides Whale's figure by another method's. Its range pairs Whale's worst run with the
other's best, and the reverse. A claim is decided only if the whole range is on one side."""
import re
from statistics import median
from typing import Any, Callable, Iterator, NamedTuple, Optional

HOLDS, FAILS, UNDECIDED = "holds", "fails", "undecided"
WIN, TIE, LOSS = "win", "tie", "loss"
TIE_MARGIN = 0.03
MIN_RUNS = 3
MIN_RUN_SECONDS = 1
CLEAR_SERVERS = 5  # with fewer, a chain is hardly longer than Whale's path to a commit
SATURATED = 0.8
LARGE_VALUE_BYTES = 4096
PEAK_RATE, LONE_LATENCY = "peak rate", "lone put latency"

Cases = list[dict[str, Any]]
# Returns one figure per run of a method; none if that was not measured.
Measure = Callable[[Cases, str], list[float]]


class Ratio(NamedTuple):
    other: str
    median: float
    low: float
    high: float
    runs: int


class Claim(NamedTuple):
    measure: str
    against_chain: bool  # else against the best of the rest
    goal: str
    ratio: Optional[Ratio]
    simulated: Optional[Ratio]
    verdict: str


class Contest(NamedTuple):
    """Of Whale with the chain that forwards pieces."""
    setting: str
    measure: str
    ratio: Ratio
    outcome: str


class Judgment(NamedTuple):
    verdict: str  # of Whale's claim: large values, against chain replication
    reason: str
    conditions: list[str]
    claims: dict[str, list[Claim]]  # by the comparison's title
    utilization: Optional[float]  # of the primary's link, by Whale's large values
    against_pipeline: list[Contest]


def by_load(cases: Cases, method: str) -> dict[int, Cases]:
    """Returns a method's runs by the number of operations in flight."""
    loads: dict[int, Cases] = {}
    for case in cases:
        if case["method"] == method:
            loads.setdefault(case["clients"], []).append(case)
    return dict(sorted(loads.items()))


def peak_rates(cases: Cases, method: str) -> list[float]:
    return max(([run["operations_per_second"] for run in runs]
                for runs in by_load(cases, method).values()), key=median, default=[])


def lone_latencies(cases: Cases, method: str) -> list[float]:
    # In results of release 0.17.0, the lowest load is one client for each of two workers.
    return [case["put_p50_us"] for case in next(iter(by_load(cases, method).values()), [])
            if case["clients"] == case["workers"] and case["put_p50_us"]]


def ratio_of(cases: Cases, measure: Measure, against_chain: bool) -> Optional[Ratio]:
    figures = {method: runs for method in dict.fromkeys(case["method"] for case in cases)
               if (runs := measure(cases, method))}
    ours = figures.pop("whale", None)
    others = [method for method in figures if (method == "chain") == against_chain]
    if not ours or not others:
        return None
    best = max if measure is peak_rates else min
    other = best(others, key=lambda method: median(figures[method]))
    theirs = figures[other]
    return Ratio(other, median(ours) / median(theirs), min(ours) / max(theirs),
                 max(ours) / min(theirs), min(len(ours), len(theirs)))


def decide(ratio: Optional[Ratio], is_met: Callable[[float], bool]) -> str:
    if ratio is None or ratio.runs < MIN_RUNS or is_met(ratio.low) != is_met(ratio.high):
        return UNDECIDED
    return HOLDS if is_met(ratio.low) else FAILS


def has_large_values(comparison: Any) -> bool:
    return any(case["value_bytes"] >= LARGE_VALUE_BYTES for case in comparison["cases"])


def claims_of(comparison: Any) -> list[Claim]:
    def claim(name: str, against_chain: bool, goal: str, is_met: Callable[[float], bool]) -> Claim:
        measure = peak_rates if name == PEAK_RATE else lone_latencies
        ratio = ratio_of(comparison["cases"], measure, against_chain)
        return Claim(name, against_chain, goal, ratio,
                     ratio_of(comparison.get("simulated", []), measure, against_chain),
                     UNDECIDED if comparison.get("is_trial") else decide(ratio, is_met))

    claims = []
    for against_chain in (True, False):
        claims.append(claim(PEAK_RATE, against_chain, "at least 0.9", lambda x: x >= 0.9))
        # Only a large value lets Whale commit before it has traveled along the chain.
        if against_chain and has_large_values(comparison):
            claims.append(claim(LONE_LATENCY, against_chain, "below 1", lambda x: x < 1))
        else:
            claims.append(claim(LONE_LATENCY, against_chain, "at most 1.1", lambda x: x <= 1.1))
    return claims


def outcome_of(ratio: Ratio, lower_wins: bool) -> str:
    if ratio.runs < MIN_RUNS:
        return UNDECIDED
    if abs(ratio.median - 1) <= TIE_MARGIN:
        return TIE
    if ratio.low <= 1 <= ratio.high:
        return UNDECIDED
    return WIN if (ratio.median < 1) == lower_wins else LOSS


def contests_of(results: Any, large: Any) -> Iterator[Contest]:
    near = f"{len(results['servers'])} replicas" + ", no delay" * ("delay_ms" in results)
    for setting, comparison, name in (
            *((one["title"], one, LONE_LATENCY) for one in results.get("distant", [])),
            (near, large, LONE_LATENCY), (near, large, PEAK_RATE)):
        cases = [case for case in comparison["cases"] if case["method"] in ("whale", "pipeline")]
        measure = peak_rates if name == PEAK_RATE else lone_latencies
        if ratio := ratio_of(cases, measure, against_chain=False):
            yield Contest(setting, name, ratio, UNDECIDED if comparison.get("is_trial")
                          else outcome_of(ratio, lower_wins=name == LONE_LATENCY))


def link_gbit(results: Any, cases: Cases) -> Optional[float]:
    """Returns the rate of the link of the first server, which is the primary."""
    if results.get("link_gbit"):
        return float(results["link_gbit"])
    facts: Any = next((host["facts"] for host in results["hosts"]
                       if host["name"] == results["servers"][0]), {})
    if results["fabric"] != "verbs":
        found = re.search(r": (\d+) Mbit/s", "".join(facts.get("link to its peers", [])))
        return int(found[1]) / 1000 if found else None
    port = re.match(r"(\S+) port (\d+)", cases[0]["hardware"][0])
    found = port and re.search(rf"^{re.escape(port[1])}/{port[2]}: \w+, ([\d.]+) Gb/sec",
                               "\n".join(facts.get("RDMA ports", [])), re.MULTILINE)
    return float(found[1]) if found else None


def utilization_of(results: Any, cases: Cases, method: str) -> Optional[float]:
    rates = peak_rates(cases, method)
    gbit = link_gbit(results, cases) if rates else None
    return float(median(rates) * cases[0]["value_bytes"] * 8e-9 / gbit) if gbit else None


def link_conditions(results: Any, cases: Cases) -> list[str]:
    shares = [share for method in ("whale", "chain")
              if (share := utilization_of(results, cases, method)) is not None]
    if not shares:
        return ["The rate of the primary's link is unknown, so it may not have been saturated. "
                "Name it with --link-gbit."]
    if max(shares) < SATURATED:
        return [f"The primary's link was not saturated: Whale and the chain used at most "
                f"{max(shares):.0%} of it. So CPUs, memory or too low --depths limit the rates."]
    return []


def conditions_of(results: Any, cases: Cases) -> list[str]:
    """What limits the meaning of a verdict on these cases of large values."""
    conditions = []
    if len(results["servers"]) < CLEAR_SERVERS:
        conditions.append(f"Too few hosts: with {len(results['servers'])} servers the chain is "
                          f"short. Whale's gain in latency is clear only from {CLEAR_SERVERS} on.")
    machines = {host["boot_id"] for host in results["hosts"]}
    if results.get("is_one_machine"):
        # Results of release 0.18.0 have no "delay_ms".
        limit = "the same" if "delay_ms" in results else "no"
        conditions.append("All hosts are network namespaces of one machine, and share its CPUs. "
                          f"Each server can send {results['link_gbit'] * 1000:g} Mbit/s. The "
                          f"clients' link has {limit} limit, and the logs are in RAM.")
    elif 0 < len(machines) < len(results["servers"]) + len(results["clients"]):
        conditions.append("Some servers and clients share a machine, so they compete for its "
                          "CPUs, and their traffic crosses no cable.")
    if results["fabric"] != "verbs":
        conditions.append("The claim is about RDMA. Over TCP, a backup's CPU takes part in every "
                          "write.")
    shortest = min(case.get("elapsed_us", float("inf")) for case in cases) / 1e6
    if shortest < MIN_RUN_SECONDS:
        conditions.append(f"The shortest run took only {shortest:.2g} s. Raise --run-seconds.")
    return conditions + link_conditions(results, cases)


def judge_claim(is_trial: bool, rate: Claim, latency: Claim) -> tuple[str, str]:
    if not rate.ratio:
        return UNDECIDED, "Whale and chain replication were not both measured."
    if not latency.ratio:
        return UNDECIDED, "No run had a single put in flight. Add 1 to --depths."
    figures = (f"With large values, Whale has {rate.ratio.median:.2f} times the peak rate of chain "
               f"replication, and a lone put takes {latency.ratio.median:.2f} times as long.")
    verdicts = {rate.verdict, latency.verdict}
    if FAILS in verdicts or verdicts == {HOLDS}:
        return FAILS if FAILS in verdicts else HOLDS, figures
    if is_trial:
        return UNDECIDED, f"{figures} But the runs were too short for a verdict (--run-seconds)."
    if min(rate.ratio.runs, latency.ratio.runs) < MIN_RUNS:
        return UNDECIDED, f"{figures} But a verdict needs {MIN_RUNS} runs of each case (--runs)."
    return UNDECIDED, f"{figures} But the runs differ too much. Use idle hosts and longer runs."


def judge(results: Any) -> Judgment:
    comparisons = [one for one in results.get("replication", []) if one["cases"]]
    claims = {one["title"]: claims_of(one) for one in comparisons}
    large = next(filter(has_large_values, comparisons), None)
    if large is None:
        return Judgment(UNDECIDED, "The step replication has not measured large values.", [],
                        claims, None, [])
    verdict, reason = judge_claim(
        large.get("is_trial", False), *(one for one in claims[large["title"]] if one.against_chain))
    return Judgment(verdict, reason, conditions_of(results, large["cases"]), claims,
                    utilization_of(results, large["cases"], "whale"),
                    list(contests_of(results, large)))


def as_json(value: Any) -> Any:
    """Turns a Judgment into dictionaries and lists."""
    if hasattr(value, "_asdict"):
        value = value._asdict()
    if isinstance(value, dict):
        return {key: as_json(item) for key, item in value.items()}
    return [as_json(item) for item in value] if isinstance(value, list) else value
