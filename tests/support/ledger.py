"""Writers with many writes in flight, and what their keys may hold after a crash."""
import asyncio
import contextlib
import importlib
import itertools
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable, Iterable, Iterator, Optional, Sequence

from support.processes import DEADLINE_SECONDS

PREFIX, KEYS = "ledger.", 384
DELETES = 0.1
LONE_WRITES = 4
NOISE = random.Random(0).randbytes(1 << 20)


def _name(value: Optional[bytes]) -> str:
    return "nothing" if value is None else f"{value[:8]!r} of {len(value)} bytes"


class Ledger:
    """A key has at most one write in flight. So it holds the value of that write, or of the last
    acknowledged one. Call `import_sdk` first."""

    def __init__(self, address: str, seed: int) -> None:
        self._address = address
        self._draws = random.Random(seed)
        self._numbers = itertools.count()
        self._allowed: dict[str, list[Optional[bytes]]] = {
            f"{PREFIX}{n}": [None] for n in range(KEYS)}
        self.acknowledged = 0

    @contextlib.contextmanager
    def writing(self, writers: int, sizes: Sequence[int]) -> Iterator[Callable[[], bool]]:
        """Yields a function that returns True, or raises the error of a write. The cluster must
        be down when the block ends, so that no abandoned write arrives later."""
        over = threading.Event()
        with ThreadPoolExecutor() as pool:
            load = pool.submit(asyncio.run, self._write_until(over, writers, sizes))
            try:
                yield lambda: not load.done() or bool(load.result())
            finally:
                over.set()
                load.result()

    def check(self, replicas: Iterable[int]) -> list[str]:
        """Reads each key at each replica, and returns what is wrong."""
        return asyncio.run(self._check(replicas))

    async def _connect(self) -> Any:
        return await importlib.import_module("whale.aio").connect(
            self._address, timeout=DEADLINE_SECONDS)

    async def _check(self, replicas: Iterable[int]) -> list[str]:
        wrong = []
        async with await self._connect() as client:
            for replica in replicas:
                results = await asyncio.gather(
                    *(client.read(key, replica=replica) for key in self._allowed))
                for (key, allowed), result in zip(self._allowed.items(), results):
                    if (value := result and result.value) not in allowed:
                        wrong.append(f"{key} has {_name(value)} at server {replica}, instead of "
                                     + " or ".join(map(_name, allowed)))
                    allowed[:] = [value]  # a read decides an open write for good
        return wrong

    async def _write_until(self, over: threading.Event, writers: int, sizes: Sequence[int]) -> None:
        assert writers <= KEYS
        keys = self._draws.sample(list(self._allowed), KEYS)
        async with await self._connect() as client, asyncio.TaskGroup() as group:
            # One begins alone, because a primary recognizes a queue by the time of lone writes.
            crowded_from = self.acknowledged + LONE_WRITES
            tasks: list[asyncio.Task[None]] = []
            while not over.is_set():
                count = writers if self.acknowledged >= crowded_from else 1
                tasks += [group.create_task(self._write(client, keys[n::writers], sizes))
                          for n in range(len(tasks), count)]
                await asyncio.sleep(0.01)
            for task in tasks:
                task.cancel()

    async def _write(self, client: Any, keys: list[str], sizes: Sequence[int]) -> None:
        while True:
            # Most keys are cold, so that the cleaner has records to copy.
            key = keys[int(len(keys) * self._draws.random() ** 8)]
            value = None if self._draws.random() < DELETES else self._new_value(sizes)
            self._allowed[key].append(value)
            await (client.delete(key) if value is None else client.put(key, value))
            self._allowed[key] = [value]
            self.acknowledged += 1

    def _new_value(self, sizes: Sequence[int]) -> bytes:
        size = self._draws.choice(sizes)
        begin = self._draws.randrange(len(NOISE) - size)
        return b"%08d" % next(self._numbers) + NOISE[begin:begin + size]
