"""Valkey against itself, which shows the error of the method. Fails beyond a tenth."""
from typing import Iterator

from publishing.lab import Lab
from publishing.loads import Shape, compete, connect, rates
from publishing.rows import Ratio, Row
from publishing.stores import Conditions, valkey
from support.processes import Failure

PAGES = {"control": "docs/benchmarks.md"}


def rows(lab: Lab) -> Iterator[Row]:
    conditions, shape = Conditions(), Shape(clients=lab.size(64, 2))
    crowds = connect(lab, {n: valkey(lab, conditions) for n in (1, 2)}, shape)
    for operation in "put", "get":
        turns = compete(lab, crowds, operation)
        ratio = Ratio(rates(turns[1]), rates(turns[2]))
        if not (0.9 <= (median := ratio.summarize()["value"]) <= 1.1 or lab.quick):
            raise Failure(f"Valkey has {median:.2f} of its own {operation}s; is the machine idle?")
        yield Row({"Valkey to Valkey": f"{conditions.place}, {shape}, TLS"},
                  {f"{operation}s/s": ratio})
