"""Many keys, clients, servers, watchers and backups. Fails if a case misses its requirement."""
import multiprocessing
from typing import Iterator

from publishing.lab import Lab, say
from publishing.rows import Median, Row
from scale_rows import backups, clients, restart, storm, watchers, workers

PAGES = {"sizes": "docs/benchmarks.md"}


def rows(lab: Lab) -> Iterator[Row]:
    for case in restart, clients, workers, storm, watchers, backups:
        title = str(case.__doc__).splitlines()[0].rstrip(".")
        say(f"  {title}")
        # In a new process, because a child's peak memory includes that of its parent.
        with lab.scope():
            arguments = lab.whale, lab.directory(on_disk=True), lab.ports(), lab.size(1, 0.01)
            with multiprocessing.get_context("spawn").Pool(1) as pool:
                figures = pool.apply(case.measure, arguments)
        for figure, value in figures.items():
            yield Row({"case": title, "figure": figure}, {"one run": Median([value])})
