"""Appends each change of "in/" to a file, in one line with its position, and continues there.

  consumer.py WHALE CLUSTER FILE blocking|asyncio

It kills itself after a random number of changes.
"""
import asyncio
import importlib
import itertools
import os
import random
import signal
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from support.cluster import import_sdk  # noqa: E402

whale = import_sdk(sys.argv[1])
CLUSTER, FILE = sys.argv[2], Path(sys.argv[3])
POSITION = FILE.read_text().split()[-1]
OUTPUT = os.open(FILE, os.O_WRONLY | os.O_APPEND)
HANDLED, LIFE = itertools.count(1), random.randint(1, 60)


def handle(change: Any, position: str) -> None:
    os.write(OUTPUT, b"%s %s %s\n" % (change.key, change.value, position.encode()))
    if next(HANDLED) == LIFE:
        os.kill(os.getpid(), signal.SIGKILL)


async def consume() -> None:
    client = await importlib.import_module("whale.aio").connect(CLUSTER, timeout=100)
    changes = await client.watch("in/", position=POSITION)
    async for change in changes:
        handle(change, changes.position)


if sys.argv[4] == "asyncio":
    asyncio.run(consume())
else:
    watch = whale.connect(CLUSTER, timeout=100).watch("in/", position=POSITION)
    for each in watch:
        handle(each, watch.position)
