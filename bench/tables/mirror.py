"""Ways to mirror a transaction on persistent memory, over shared memory and TCP."""
import json
from functools import partial
from typing import Iterator

from publishing.lab import Lab
from publishing.rows import Median, Row
from support.processes import run

PAGES = {"mirror": "docs/benchmarks.md"}
METHODS = {"none": "no copy", "sm-rc": "SM-RC", "sm-ob": "SM-OB", "sm-dd": "SM-DD",
           "volume": "volume"}
EPOCHS = (1, 16, 64)


def rows(lab: Lab) -> Iterator[Row]:
    def turn(fabric: str) -> dict[tuple[str, int], float]:
        output = run(lab.whale, "bench", "mirror", "--fabric", fabric, "--stores", 4, "--json",
                     "--epochs", ",".join(map(str, EPOCHS)), "--transactions", lab.size(200, 5))
        return {(point["method"], point["epochs"]): point["p50_us"]
                for point in json.loads(output.stdout)["results"]}
    turns = lab.alternate("fabrics", {fabric: partial(turn, fabric) for fabric in ("shm", "tcp")},
                          turns=5, warm_up=False)
    for fabric, own in turns.items():
        for epochs in EPOCHS:
            yield Row({"fabric": fabric, "epochs": str(epochs)}, {
                title: Median([one[method, epochs] for one in own])
                for method, title in METHODS.items()})
