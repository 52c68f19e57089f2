"""A VM's work and pauses with copied and with zero-copy checkpoints."""
import time
from functools import partial
from typing import Iterator

from harness import Cluster, LinuxGuest, make_guest
from publishing.lab import Lab
from publishing.rows import Median, Ratio, Row

PAGES = {"vm_checkpoints": "docs/benchmarks.md"}


def turn(guest: LinuxGuest, mode: str, slowdown: int, seconds: float) -> tuple[float, float]:
    """Returns the pages per second that the VM's program rewrites, and the mean pause in ms."""
    run = guest.run("--checkpoint", mode, "--copy-slowdown", str(slowdown), "--interval", "25ms")
    counter = guest.connect()
    counter.ask("work")
    # Both replies come just after a checkpoint, so whole cycles lie between them.
    first = int(counter.ask("work"))
    began, warm_up = time.monotonic(), len(run.events())
    time.sleep(seconds)
    last = int(counter.ask("work"))
    elapsed, events = time.monotonic() - began, run.events()[warm_up:]
    run.kill()
    return (last - first) / elapsed, sum(event["pause_mean_ms"] for event in events) / len(events)


def rows(lab: Lab) -> Iterator[Row]:
    directory = lab.directory()
    make_guest(directory)
    for sites in lab.size([1, 3], [1]):
        # Each server of `whale dev` is a zone of its own.
        with Cluster(lab.whale, directory, "--replicas", str(sites), "--mirrors", str(sites - 1),
                     "--fabric", "shm") as cluster:
            guest = LinuxGuest(cluster)
            guest.boot().stop()
            for slowdown in lab.size([1, 20], [20]):
                (work, pauses), (zero_work, zero_pauses) = (zip(*turns) for turns in lab.alternate(
                    f"{sites} sites, k = {slowdown}",
                    {mode: partial(turn, guest, mode, slowdown, seconds=1)
                     for mode in ("copy", "zero-copy")}, turns=5, warm_up=False).values())
                yield Row({"sites": str(sites), "k": str(slowdown)}, {
                    "pause with a copy, ms": Median(pauses),
                    "with zero-copy, ms": Median(zero_pauses),
                    "work, zero-copy to copy": Ratio(zero_work, work)})
