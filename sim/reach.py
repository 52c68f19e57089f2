#!/usr/bin/python3 -B
"""Fails if the gate's seeds have missed a fault of the simulator, or a rare branch.

  sim/reach.py UNREACHED FILE...

Each FILE is from `whale_sim --reach`. UNREACHED lists the branches that need no seed.
"""
import collections
import sys
from pathlib import Path


def main(unreached: Path, files: list[Path]) -> int:
    seeds: collections.Counter[str] = collections.Counter()
    for file in files:
        for line in file.read_text().splitlines():
            count, name = line.split(" ", 1)
            seeds[name] += int(count)
    excused = {line for line in unreached.read_text().splitlines() if line and line[0] != "#"}
    for name, total in sorted(seeds.items(), key=lambda entry: -entry[1]):
        print(f"{total:4} {name}" + " (needs no seed)" * (name in excused))
    problems = [f'no seed has reached "{name}". Add seeds with its features to '
                f"sim/CMakeLists.txt, or list it in {unreached.name} with the test that does"
                for name, total in seeds.items() if total == 0 and name not in excused]
    problems += [f'{unreached.name} lists "{name}", which no longer exists. Remove it'
                 for name in sorted(excused - seeds.keys())]
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    sys.exit(main(Path(sys.argv[1]), [Path(name) for name in sys.argv[2:]]))
