#!/usr/bin/python3 -B
"""Runs the experiments that Whale's original authors list, with each method of replication.

    experiments.py WHALE_REPLICATION [FLAG...]

WHALE_REPLICATION is that program. The FLAGs go to it, and choose the hosts and the length of a
run. Without any, the runs are simulated. docs/replication.md describes the loads.
"""
import shlex
import subprocess
import sys

Flags = dict[str, object]  # by their names with underscores; a bool for a switch

# One primary with six threads, each of which has one request in flight.
SET_UP: Flags = dict(workers=6, clients=6, one_primary=True, replicas=5, keys=32,
                     spread_shards=True, default_reads=True)
SIZES = {"64 B": 64, "256 B": 256, "1 KiB": 1 << 10, "4 KiB": 4 << 10, "16 KiB": 16 << 10,
         "64 KiB": 64 << 10}
# The comparison has no scans, which YCSB E needs, and no other shares of writes than these.
LOADS: dict[str, dict[str, Flags]] = {
    "YCSB, 1 KiB": {name.upper(): dict(workload=name, value_bytes=1 << 10) for name in "abcdf"},
    "size of puts": {name: dict(workload="w", value_bytes=size) for name, size in SIZES.items()},
    "share of writes, 64 B": {f"{percent} %": dict(workload=name, value_bytes=64)
                              for percent, name in ((0, "c"), (5, "b"), (50, "a"), (100, "w"))},
    "mirrors, puts of 4 KiB": {str(count): dict(workload="w", value_bytes=4 << 10, mirrors=count)
                               for count in (0, 1, 2, 4)},
    "busy backups, puts of 1 KiB": {
        f"stalls of {micros} µs": dict(workload="w", value_bytes=1 << 10, backup_pause_us=micros)
        for micros in (10, 50)}}


def simulated_operations(load: Flags) -> int:
    """The simulator holds all logs of a run in memory."""
    return 3000 if int(str(load["value_bytes"])) <= 4096 else 600


def as_words(flags: Flags) -> list[str]:
    return [f"--{name.replace('_', '-')}" + ("" if value is True else f"={value}")
            for name, value in sorted(flags.items()) if value is not False]


def main(arguments: list[str]) -> int:
    if not arguments or arguments[0].startswith("-"):
        print(__doc__, file=sys.stderr)
        return 2
    for group, loads in LOADS.items():
        for name, load in loads.items():
            length: Flags = {} if arguments[1:] else {"operations": simulated_operations(load)}
            command = [*arguments, *as_words(SET_UP | load | length)]
            print(f"\n== {group}: {name} ==\n$ {shlex.join(command)}", flush=True)
            if code := subprocess.run(command).returncode:
                return code
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except OSError as failure:
        sys.exit(f"experiments.py: {failure}")
