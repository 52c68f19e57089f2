"""The report of an evaluation: its verdict, then a section for each step that has results."""
from operator import itemgetter
from typing import Any, Iterator, Optional

import distance
from markup import bullets, document, figure, folded, table, tag
from methods import all_cases, load_plot, overview
from verdict import (FAILS, HOLDS, LOSS, TIE, UNDECIDED, WIN, Claim, Judgment, by_load,
                     has_large_values, judge)

STYLES = {HOLDS: "good", FAILS: "bad", UNDECIDED: "open", WIN: "good", LOSS: "bad", TIE: "open"}


def claim_line(judgment: Judgment) -> str:
    verb = "is undecided" if judgment.verdict == UNDECIDED else judgment.verdict
    text = f"Whale's claim {verb} on these hosts. {judgment.reason}"
    if judgment.against_pipeline:
        text += " That chain forwards whole values. Whale divided by one that forwards pieces:"
    return text


def headline(judgment: Judgment) -> str:
    return "\n  ".join([claim_line(judgment), *(
        f"{one.setting}, {one.measure}: {one.ratio.median:.2f}, {one.outcome}"
        for one in judgment.against_pipeline)])


def claim_row(claim: Claim) -> list[Optional[str]]:
    ratio, simulated = claim.ratio, claim.simulated
    against = "chain" if claim.against_chain else "best other"
    if ratio and not claim.against_chain:
        against += f": {ratio.other}"
    return [claim.measure, against, f"{ratio.median:.2f}" if ratio else "not measured",
            ratio and (f"{ratio.low:.2f} to {ratio.high:.2f}" if ratio.runs > 1 else "one run"),
            claim.goal, claim.verdict,
            simulated and f"{simulated.median:.2f}" + (
                "" if claim.against_chain else f" ({simulated.other})")]


def problems(results: Any) -> Iterator[str]:
    for step, outcome in results["outcomes"].items():
        if outcome != "passed":
            yield tag("p", f"{step}: {outcome}", "bad")
    if "distant_skipped" in results:
        yield tag("p", results["distant_skipped"], "open")
    for host in results["hosts"]:
        for finding in host["doctor"]:
            if finding["verdict"] == "PROBLEM":
                yield tag("p", f"{host['name']}, {finding['what']}: {finding['text']}", "bad")


def answer(results: Any) -> Iterator[str]:
    judgment = judge(results)
    yield tag("p", claim_line(judgment), STYLES[judgment.verdict])
    if judgment.against_pipeline:
        yield table(["setting", "Whale's", "median", "range", "outcome"], [
            [setting, measure, f"{ratio.median:.2f}", f"{ratio.low:.2f} to {ratio.high:.2f}", end]
            for setting, measure, ratio, end in judgment.against_pipeline], STYLES)
    yield from problems(results)
    yield from distance.overview(results)
    for comparison in filter(has_large_values, results.get("replication", [])):
        yield from overview(comparison, ", no delay" * ("delay_ms" in results))
    yield tag("h2", "The verdict in detail")
    yield tag("p", "The claim: with large values, Whale has the throughput of chain replication "
              "at a lower latency. The abstract of Lu et al. claims more: a much higher "
              "throughput and a lower latency than the leading protocols.")
    yield tag("p", "All methods are Whale's own implementations. Unlike the published Rowan, ours "
              "has no multi-packet receive queue, and polls its completion queue.")
    if judgment.conditions:
        yield tag("h3", "Conditions of this verdict")
        yield bullets(judgment.conditions)
    is_simulated = any(one.get("simulated") for one in results.get("replication", []))
    for title, claims in reversed(judgment.claims.items()):
        yield tag("h3", title)
        head = ["Whale's", "divided by", "median", "range", "goal", "verdict",
                *(["simulated"] if is_simulated else [])]
        yield table(head, [claim_row(claim) for claim in claims], STYLES)
    if judgment.utilization is not None:
        yield tag("p", "At Whale's peak, large values use "
                  f"{judgment.utilization:.0%} of the primary's link.")
    if judgment.claims:
        yield tag("p", "A range pairs Whale's worst run with the other method's best, and the "
                  "reverse. It is undecided if the goal lies within it.")
    if is_simulated:
        yield tag("p", "The simulation has as many hosts, with assumed costs of 100 Gbit/s RDMA "
                  "and persistent memory.")


def summary(results: Any) -> Iterator[str]:
    yield tag("h2", "This evaluation")
    done = [step for step, outcome in results["outcomes"].items() if outcome == "passed"]
    yield tag("p", f"{results['date']}. Servers: {', '.join(results['servers'])}. "
              f"Clients: {', '.join(results['clients'])}. "
              f"{'With' if results.get('tls') else 'No'} TLS. "
              f"Completed steps: {', '.join(done) or 'none'}.")


def hosts(found: Any) -> Iterator[str]:
    yield tag("h2", "Hardware")
    facts: dict[str, dict[str, list[str]]] = {}
    for host in found:
        for name, lines in host["facts"].items():
            facts.setdefault(name, {}).setdefault("\n".join(lines), []).append(host["name"])
    yield table(["part", "hosts", "found"], [
        [name, "all" if len(names) == len(found) else ", ".join(names), value]
        for name, values in facts.items() for value, names in values.items()])
    for host in filter(itemgetter("doctor"), found):
        yield folded(f"whale doctor on {host['name']}", table(
            ["check", "verdict", "found", "fix"],
            [[one[key] for key in ("what", "verdict", "text", "cure")] for one in host["doctor"]]))


def status(found: Any) -> Iterator[str]:
    yield tag("h3", "The temporary cluster")
    yield table(["server", "address", "fabric", "domain", "survives"], [
        [str(one["server"]), one["fabric_address"], one.get("fabric_detail") or one["fabric"],
         one.get("domain"), one.get("survives")] for one in found["servers"]])


def persist(pairs: Any) -> Iterator[str]:
    yield tag("h2", "Durable remote writes")
    yield tag("p", "The memory is ordinary memory, whose cache lines are written back as for "
              f"persistent memory. Path: {pairs[0]['path']}.")
    yield figure(((one["method"], one["bytes"], one["p50_us"]) for one in pairs[0]["results"]),
                 f"Latency by method, {pairs[0]['pair']}", "size of a write", "median, µs",
                 x_scale="bytes", y_scale="log", whale=".*remote flush")
    for pair in pairs:
        yield folded(pair["pair"], table(["method", "bytes", "p50, µs", "p99, µs", "writes/s"], [
            [one[key] for key in ("method", "bytes", "p50_us", "p99_us", "per_second")]
            for one in pair["results"]]))


def verify(found: Any) -> Iterator[str]:
    (run,) = found
    yield tag("h2", "Linearizability and lost writes")
    keys = ["verdict", "seconds", "writes", "reads", "errors", "final_reads",
            "keys_with_lost_writes", "keys_not_linearizable"]
    yield table([key.replace("_", " ") for key in keys], [[run[key] for key in keys]])
    for problem in [*run["problems"], *run["undecided_because"], *run["not_whole"].splitlines()]:
        yield tag("p", problem, "bad")
    full_seconds = run["series"][:-1] or run["series"]
    yield figure(((kind, second, counts[kind]) for second, counts in enumerate(full_seconds, 1)
                  for kind in ("writes", "reads", "errors")),
                 "The checked load, at a limited rate", "second", "operations/s",
                 whale="writes|reads")
    if not run["pauses"]:
        yield tag("p", "No write waited for 0.1 s or longer.")
        return
    longest = max(pause["seconds"] for pause in run["pauses"])
    yield folded(f"Pauses of writes: {len(run['pauses'])}, the longest {longest:.2f} s", table(
        ["at second", "seconds"], [[one["at_second"], one["seconds"]] for one in run["pauses"]]))


def ycsb(runs: Any) -> Iterator[str]:
    yield tag("h2", "YCSB")
    first, deepest = runs[0], runs[-1]["pipeline"]
    yield tag("p", f"{first['records']:,} records of {first['value_bytes']:,} bytes; "
              f"{first['processes']} client processes, whose histograms are merged; "
              f"{first['policy'].replace(',', ', ')}.")
    runs = sorted(({**run, **run["phases"][-1]} for run in runs), key=itemgetter("workload"))
    yield figure((("Whale", run["workload"].upper(), run["operations_per_second"])
                  for run in runs if run["pipeline"] == deepest),
                 f"Throughput, {deepest} in flight per process", "workload", "operations/s",
                 x_scale="bars")
    yield figure(((f"{kind.lower()}, {point}", run["operations_per_second"], one[f"{point}_us"])
                  for run in runs if run["workload"] == "a" for point in ("p50", "p99")
                  for kind, one in reversed(run.get("kinds", {}).items())),
                 "Workload A under rising load", "operations/s", "latency, µs",
                 y_scale="log", whale="")
    yield folded("All figures", table(
        ["workload", "in flight", "total/s", "operation", "p50, µs", "p99, µs", "p99.9, µs"],
        [[run["workload"].upper(), run["pipeline"], run["operations_per_second"], kind.lower(),
          one["p50_us"], one["p99_us"], one["p99_9_us"]]
         for run in runs for kind, one in run.get("kinds", {}).items()]))


def replication(comparisons: Any) -> Iterator[str]:
    yield tag("h2", "Methods of replication")
    yield tag("p", "All methods use the same fabric, memory and flush method. Only Whale keeps "
              "sessions and has failover, which favors the others.")
    for comparison in comparisons:
        cases = all_cases(comparison)
        yield tag("h3", comparison["title"])
        yield from (tag("p", line) for line in comparison["skipped"])
        if not cases:
            continue
        first = cases[0]
        loads = [(method, runs) for method in dict.fromkeys(one["method"] for one in cases)
                 for runs in by_load(cases, method).values()]
        yield tag("p", f"Runs per point: {len(loads[0][1])}; workers per host: "
                  f"{max(one['workers'] for one in cases)}; "
                  f"{' | '.join(dict.fromkeys(first['hardware']))}.")
        yield load_plot(cases, {method: method for method, _ in loads})
        yield folded("All runs", table(
            ["method", "in flight", "operations", "operations/s", "put p50, µs", "put p99, µs",
             "get p50, µs"],
            [[one[key] for key in ("method", "clients", "operations", "operations_per_second",
                                   "put_p50_us", "put_p99_us", "get_p50_us")]
             for _, runs in loads for one in runs]))


def page(results: Any) -> str:
    parts = [*answer(results), *summary(results)]
    for section in (hosts, status, persist, verify, ycsb, replication):
        if results.get(section.__name__):
            parts += section(results[section.__name__])
    site = (f"one machine with links of {results['link_gbit'] * 1000:g} Mbit/s"
            if results.get("is_one_machine") else f"{len(results['hosts'])} hosts")
    return document(f"Whale on {site}, over {results['fabric']}", parts)
