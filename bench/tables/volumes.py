"""A volume against plain puts of the same bytes, and against one of ten times its size."""
from functools import partial
from typing import Iterator

from publishing.lab import Lab
from publishing.rows import Median, Ratio, Row
from publishing.stores import Conditions, Whale

PAGES = {"volumes": "docs/benchmarks.md"}
# Title, trial, the title and trial that it is compared with, and trials per turn.
PAIRS = (
    ("open of 160 MiB", "open large", "open of 16 MiB", "open small", 1),
    ("commit of 16 lines of 64 B", "commit lines small", "a put of 1 KiB", "put lines", 500),
    ("the same in 160 MiB", "commit lines large", "the same in 16 MiB", "commit lines small", 500),
    ("commit of 16 MiB", "commit all", "64 puts of 256 KiB", "put all", 1),
    ("the same with its fold", "fold all", "64 puts of 256 KiB", "put all", 1))


def rows(lab: Lab) -> Iterator[Row]:
    whale = Whale(lab, Conditions(tls=False), fabric="shm", pool_mib=768)
    processes = lab.processes()
    processes.launch("costs", lab.program("bench/whale_volume_costs"), whale.cluster.address,
                     piped=True)

    def mean_us(trial: str, times: int) -> float:
        return float(sum(processes.ask("costs", trial=trial, times=times))) / times
    for title, trial, base_title, base, times in PAIRS:
        us = lab.alternate(title, {name: partial(mean_us, name, lab.size(times, 1))
                                   for name in (trial, base)})
        yield Row({"shared memory": title, "compared with": base_title}, {
            "µs": Median(us[trial]), "the other, µs": Median(us[base]),
            "ratio": Ratio(us[trial], us[base])})
