"""The Markdown tables of the README and of docs/performance.md."""
import re
from typing import Callable, NamedTuple

from measure import SATURATED
from processes import Failure
from results import Figures, Results
from setups import DISK, MEMORY, PIPELINE, PIPELINE_DEPTH, SETUPS


class Column(NamedTuple):
    title: str
    operation: str
    rate: int
    text: Callable[[Figures], str]


def number(value: float) -> str:
    """At least two significant digits."""
    return f"{value:,.0f}" if value >= 9.95 or value == 0 else f"{value:#.2g}"


def latencies(figures: Figures) -> str:
    return " / ".join(number(us / 1000) for us in (figures.p50_us, figures.p99_us, figures.p999_us))


def throughput(figures: Figures) -> str:
    return f"{number(figures.per_second / 1000)} k"


def cpu(figures: Figures) -> str:
    return f"{number(figures.server_cpu_us)} + {number(figures.client_cpu_us)}"


def cell(results: Results, name: str, column: Column) -> str:
    figures = results.figures(name, column.operation, column.rate)
    if figures is None:
        return ""
    text = "overloaded" if figures.overloaded else column.text(figures)
    return text + (f" ({figures.errors:,} errors)" if figures.errors else "")


def table(results: Results, corner: str, columns: list[Column],
          has_row: Callable[[str], bool] = lambda _: True) -> str:
    clients = results.conditions.clients
    groups = {DISK: f"On disk, {clients} clients", MEMORY: f"In memory, {clients} clients",
              PIPELINE: f"In memory, one client, up to {PIPELINE_DEPTH} in flight"}
    rows = [[corner, *(column.title for column in columns)], ["---"] * (len(columns) + 1)]
    for group, heading in groups.items():
        if names := list(filter(has_row, results.names(group))):
            rows.append([f"**{heading}**", *[""] * len(columns)])
        rows += [[results.title(name), *(cell(results, name, column) for column in columns)]
                 for name in names]
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def caption(results: Results) -> str:
    conditions = results.conditions
    releases = {store["version"] for store in results.stores.values()
                if store["version"].startswith("Whale")}
    flags = [f"`--{name.replace('_', '-')}='{value}'`" for name, value in vars(conditions).items()
             if name.endswith("_flags") and value]
    return (f"Three replicas and all clients share one machine with {results.machine}.\n"
            + ", ".join([*sorted(releases), "TCP with TLS", *flags])
            + f", values of {conditions.value_bytes:,} bytes.\n")


def saturation() -> list[Column]:
    return [Column(f"max {operation}s/s", operation, SATURATED, throughput)
            for operation in ("put", "get")]


def readme(results: Results) -> str:
    rate = results.conditions.put_rates[0]
    return caption(results) + "\n" + table(results, "", [
        Column(f"put at {rate:,}/s: p50, ms", "put", rate, lambda f: number(f.p50_us / 1000)),
        Column("p99, ms", "put", rate, lambda f: number(f.p99_us / 1000)),
        Column("server CPU, µs", "put", rate, lambda f: number(f.server_cpu_us)),
        *saturation()], lambda name: SETUPS[name].in_readme)


def performance(results: Results) -> str:
    conditions = results.conditions

    def by_rate(operation: str, text: Callable[[Figures], str]) -> list[Column]:
        rates = conditions.put_rates if operation == "put" else conditions.get_rates
        return [*(Column(f"{operation}s, {rate:,}/s", operation, rate, text) for rate in rates),
                Column(f"{operation}s, saturated", operation, SATURATED, text)]

    short = [f"`{name}`" for name, store in results.stores.items()
             if store["rounds"] < conditions.rounds and not SETUPS[name].cleaned]
    max_puts, max_gets = saturation()
    parts = [
        caption(results)
        + f"Pools have {conditions.pool_mib} MiB. Cleaned ones are {conditions.fill_percent} % "
        f"full, and all other stores have {conditions.fresh_keys:,} keys.\n"
        f"Rounds: {conditions.rounds}" + (f" (fewer for {', '.join(short)})" if short else "")
        + f", with {conditions.seconds:g} s per rate and twice that for the lowest. "
        f"Failed requests: {sum(map(results.errors, results.stores)):,}.\n",
        table(results, "p50 / p99 / p99.9, ms", [*by_rate("put", latencies), max_puts]),
        table(results, "p50 / p99 / p99.9, ms", [*by_rate("get", latencies), max_gets]),
        table(results, "CPU µs per request, servers + clients",
              by_rate("put", cpu) + by_rate("get", cpu))]
    if any(SETUPS[name].cleaned for name in results.stores):
        parts.append(table(results, "bytes that the cleaner copied per byte put",
                           by_rate("put", lambda f: number(f.copied_per_byte)),
                           lambda name: SETUPS[name].cleaned))
    return "\n".join(parts)


PLOT = "plots/deployed.svg"  # in docs/
IMAGE = "\n![Latency of puts against their rate, for Whale, Valkey, etcd and the floor]({})\n"
PAGES: dict[str, Callable[[Results], str]] = {
    "README.md": lambda results: readme(results) + IMAGE.format(f"docs/{PLOT}"),
    "docs/performance.md": lambda results: performance(results) + IMAGE.format(PLOT),
}


def with_tables(page: str, text: str) -> str:
    """Replaces what the page has between its markers."""
    page, count = re.subn(r"(?<=<!-- deployed -->\n).*?(?=<!-- /deployed -->)", lambda _: text,
                          page, flags=re.S)
    if count != 1:
        raise Failure(f"{' and '.join(PAGES)} each need one pair of `<!-- deployed -->` markers")
    return page
