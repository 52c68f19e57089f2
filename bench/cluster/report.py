"""The report of an evaluation: a section for each step that has results."""
from operator import itemgetter
from typing import Any, Iterator

from markup import document, figure, folded, table, tag


def summary(results: Any) -> Iterator[str]:
    yield tag("p", f"{results['date']}. Servers: {', '.join(results['servers'])}. "
              f"Clients: {', '.join(results['clients'])}. No TLS.")
    for step, outcome in results["outcomes"].items():
        yield tag("p", f"{step}: {outcome}", "good" if outcome == "passed" else "bad")
    for host in results["hosts"]:
        for finding in host["doctor"]:
            if finding["verdict"] == "PROBLEM":
                yield tag("p", f"{host['name']}, {finding['what']}: {finding['text']}", "bad")
    machines = {host["boot_id"] for host in results["hosts"]}
    if len(machines) < len(results["servers"]) + len(results["clients"]):
        yield tag("p", "Some of these servers and clients share a machine, so they compete for "
                  "its CPUs, and their traffic crosses no cable.")


def hosts(found: Any) -> Iterator[str]:
    yield tag("h2", "Hardware")
    facts: dict[str, dict[str, list[str]]] = {}
    for host in found:
        for name, lines in host["facts"].items():
            facts.setdefault(name, {}).setdefault("\n".join(lines), []).append(host["name"])
    yield table(["part", "hosts", "found"], [
        [name, "all" if len(names) == len(found) else ", ".join(names), value]
        for name, values in facts.items() for value, names in values.items()])
    for host in found:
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
        cases = comparison["cases"]
        yield tag("h3", comparison["title"])
        yield from (tag("p", line) for line in comparison["skipped"])
        if not cases:
            continue
        first = cases[0]
        yield tag("p", f"{first['operations']:,} operations per point; workers per host: "
                  f"{first['workers']}; {' | '.join(dict.fromkeys(first['hardware']))}.")
        yield figure(((one["method"], one["operations_per_second"], one["put_p50_us"])
                      for one in cases if one["put_p50_us"]),
                     "Latency under rising load", "operations/s", "median put, µs", y_scale="log")
        yield folded("All figures", table(
            ["method", "in flight", "operations/s", "put p50, µs", "put p99, µs", "get p50, µs"],
            [[one[key] for key in ("method", "clients", "operations_per_second", "put_p50_us",
                                   "put_p99_us", "get_p50_us")] for one in cases]))


def page(results: Any) -> str:
    parts = list(summary(results))
    for section in (hosts, status, persist, verify, ycsb, replication):
        if results.get(section.__name__):
            parts += section(results[section.__name__])
    return document(f"Whale on {len(results['hosts'])} hosts, over {results['fabric']}", parts)
