"""The file of results: raw runs by store, and the figures that they add up to."""
import dataclasses
import json
import os
import re
from pathlib import Path
from typing import Any, Optional

from measure import Run
from processes import Failure
from setups import SETUPS, Conditions


@dataclasses.dataclass(frozen=True)
class Figures:
    """Of all requests of some runs together. Times are in microseconds."""
    operations: int
    errors: int
    overloaded: bool
    per_second: float
    p50_us: float
    p99_us: float
    p999_us: float
    server_cpu_us: float
    client_cpu_us: float
    copied_per_byte: float


def figures_of(runs: list[Run]) -> Figures:
    def total(key: str) -> Any:
        return sum(run.get(key, 0) for run in runs)

    def percentile_us(per_mille: int) -> float:
        missing = total("operations") * per_mille / 1000
        for bound_ns, count in sorted(pair for run in runs for pair in run["histogram_ns"]):
            if (missing := missing - count) <= 0:
                return float(bound_ns / 1000)
        return 0

    divisor = max(total("operations"), 1)
    return Figures(total("operations"), total("errors"), total("overloaded") > 0,
                   total("operations") / total("seconds"),
                   percentile_us(500), percentile_us(990), percentile_us(999),
                   1e6 * total("server_cpu_seconds") / divisor,
                   1e6 * total("client_cpu_seconds") / divisor,
                   total("copied_bytes") / max(total("put_bytes"), 1))


def this_machine() -> str:
    model = re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())[0]
    return f"{len(os.sched_getaffinity(0))} cores ({model})"


@dataclasses.dataclass
class Results:
    conditions: Conditions
    machine: str = dataclasses.field(default_factory=this_machine)
    stores: dict[str, dict[str, Any]] = dataclasses.field(default_factory=dict)

    @staticmethod
    def load(path: Path) -> "Results":
        try:
            saved = json.loads(path.read_text())
            return Results(Conditions(**saved["conditions"]), saved["machine"], saved["stores"])
        except (OSError, ValueError, KeyError, TypeError) as error:
            raise Failure(f"{path} has no results of this benchmark ({error}); "
                          "name their file with --json") from error

    def save(self, path: Path) -> None:
        temporary = path.with_name(path.name + ".new")
        temporary.write_text(json.dumps(vars(self), default=vars))
        temporary.replace(path)

    def add_round(self, name: str, version: str, runs: list[Run]) -> None:
        store = self.stores.setdefault(name, {"version": version, "rounds": 0, "runs": []})
        store["rounds"] += 1
        store["runs"] += runs
        store["figures"] = [  # for other readers of the file
            {"operation": operation, "rate": rate, **vars(self.figures(name, operation, rate))}
            for operation, rate in sorted({(run["operation"], run["rate"]) for run in runs})]

    def figures(self, name: str, operation: str, rate: int) -> Optional[Figures]:
        runs = [run for run in self.stores[name]["runs"]
                if (run["operation"], run["rate"]) == (operation, rate)]
        return figures_of(runs) if runs else None

    def errors(self, name: str) -> int:
        return sum(run["errors"] for run in self.stores[name]["runs"])

    def names(self, group: str) -> list[str]:
        return [name for name in SETUPS if name in self.stores and SETUPS[name].group == group]

    def title(self, name: str) -> str:
        return SETUPS[name].title.format(version=self.stores[name]["version"])
