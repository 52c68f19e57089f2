"""Simulated runs of whale_replication, which repeat exactly and so are made only once."""
import json
from dataclasses import dataclass, field
from typing import Callable

from experiments import as_words
from publishing.lab import Lab, say
from support.processes import run

MIB = 1 << 20
OTHER_METHODS = ("rpc", "write", "batch", "rowan", "chain", "craq", "hermes")
WHALE_DEFAULTS: dict[str, object] = {"spread_shards": True, "default_reads": True}
MAX_CHANGE = 0.02  # of any figure, in a run of twice the length
MAX_DOUBLINGS = 5


@dataclass(frozen=True)
class Case:
    operations: int
    flags: dict[str, object]  # by their names with underscores; a bool for a switch
    costs: dict[str, int] = field(default_factory=dict)  # in place of the assumed ones

    def but(self, **flags: object) -> "Case":
        return Case(self.operations, {**self.flags, **flags}, self.costs)

    def lengths(self) -> list[int]:
        """The numbers of operations to try until one is long enough."""
        return [self.operations << shift for shift in range(MAX_DOUBLINGS)]

    def words(self) -> list[str]:
        return as_words({**WHALE_DEFAULTS, **self.flags})


@dataclass
class Simulator:
    lab: Lab
    _results: dict[object, dict[str, float]] = field(default_factory=dict)

    def result(self, case: Case) -> dict[str, float]:
        """The program's JSON, and its rate in `millions` of operations and in `gigabytes`."""
        key = (case.operations, *case.costs.items(), *case.words())
        if key not in self._results:
            with self.lab.scope():
                self._results[key] = self._run(case)
        return self._results[key]

    def is_long_enough(self, figures: Callable[[int], list[float]], operations: int) -> bool:
        return self.lab.quick or all(
            abs(longer / shorter - 1) < MAX_CHANGE
            for shorter, longer in zip(figures(operations), figures(2 * operations)))

    def _run(self, case: Case) -> dict[str, float]:
        work, words = self.lab.directory(), case.words()
        say(f"  {case.operations} of " + " ".join(words))
        if case.costs:
            (work / "costs").write_text(json.dumps(case.costs))
            words.append(f"--costs={work / 'costs'}")
        # Huge pages spare most page faults.
        run("env", "GLIBC_TUNABLES=glibc.malloc.hugetlb=1",
            self.lab.program("bench/replication/whale_replication"), *words, "--json", work / "out",
            "--operations", case.operations // self.lab.size(1, 20) + 1, seconds=1800)
        (result,) = json.loads((work / "out").read_text())
        rate = result["operations_per_second"]
        return {**result, "millions": rate / 1e6, "gigabytes": rate * result["value_bytes"] / 1e9}
