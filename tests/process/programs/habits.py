"""What ordinary programs do with a client. Each function needs a process of its own."""
import asyncio
import contextlib
import ctypes
import os
import resource
import signal
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import whale
import whale.aio

ADDRESS = os.environ.get("ADDRESS", "")


def connect() -> whale.Client:
    return whale.connect(ADDRESS, timeout=60)


def heap_bytes() -> int:
    """What malloc has handed out."""
    class Info(ctypes.Structure):
        _fields_ = [("words", ctypes.c_size_t * 10)]
    mallinfo = ctypes.CDLL(None).mallinfo2
    mallinfo.restype = Info
    words = mallinfo().words
    return int(words[4] + words[7])


def in_child(function: Callable[[], object]) -> None:
    if (pid := os.fork()) == 0:
        signal.alarm(100)
        function()
        os._exit(0)
    assert os.waitpid(pid, 0)[1] == 0


def forks() -> None:
    def polled_by_parent() -> int:
        count = 0
        for entry in os.scandir(f"/proc/{os.getppid()}/fdinfo"):
            with contextlib.suppress(OSError), open(entry) as info:
                count += info.read().count("tfd:")
        return count

    def put() -> None:
        before = polled_by_parent()
        with connect() as client:
            client.put("child", "")
            assert polled_by_parent() <= before, "the child shares an epoll set"

    def is_refused() -> None:
        try:
            connect()
        except whale.Unavailable as error:
            assert "fork before the first client" in str(error), error
        else:
            raise AssertionError("the child has started gRPC again")

    for _ in range(8):
        connect().close()
        in_child(is_refused if "WHALE_TEST_NEW_GRPC" in os.environ else put)


def few_descriptors() -> None:
    def connect_twice() -> None:
        resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
        files = []
        with contextlib.suppress(OSError):
            while True:
                files.append(os.dup(0))
        for _ in range(free):
            os.close(files.pop())
        with contextlib.suppress(whale.Error), whale.connect(ADDRESS, timeout=0.2) as client:
            client.put("key", bytes(10000))
        for file in files:
            os.close(file)
        connect().put("key", "")

    for free in range(11):
        in_child(connect_twice)


def interrupts() -> None:
    """Ctrl-C arrives when a put has started, and is not sent yet."""
    def interrupt(wait_us: int) -> None:
        delattr(client._session, "take")
        raise KeyboardInterrupt

    with connect() as client:
        client.put("job", "done")
        setattr(client._session, "take", interrupt)
        with contextlib.suppress(KeyboardInterrupt):
            client.put("job", "running")
        client.put("other", "")
        assert client.get("job") == b"done"

        setattr(client._session, "take", interrupt)
        with contextlib.suppress(KeyboardInterrupt):
            client.get_many(["job"] * 600)  # three operations
        codes: list[int] = []
        while len(codes) < 3:
            count, results = client._session.take(100_000)
            codes += [results[i].contents.status for i in range(count)]
        assert set(codes) == {1}, codes  # WHALE_CANCELLED


def cancels() -> None:
    async def main() -> None:
        async with whale.aio.connect(ADDRESS, timeout=60) as client:
            await client.put("task", "done")
            client.put("task", "canceled").cancel()
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(client.put("task", "late"), 0)
            await client.put("other", "")
            assert await client.get("task") == b"done"
    asyncio.run(main())


def idle_threads() -> None:
    def work(call: Callable[[], object]) -> None:
        together.wait()
        call()

    together = threading.Barrier(8)
    with connect() as client, ThreadPoolExecutor(8) as pool:
        before = heap_bytes()
        for call in (lambda: client.put("photo", bytes(1 << 20)), lambda: client.get("photo"),
                     lambda: client.get_many(["photo"]), lambda: list(client.scan(prefix="ph"))):
            list(pool.map(work, [call] * 8))
            assert heap_bytes() - before < 4 << 20, heap_bytes() - before


def many_watches() -> None:
    """They share reads, begin at different times, and one does not read for long."""
    async def values(watch: whale.aio.AsyncWatch, count: int) -> list[int]:
        return [int((await anext(watch)).value or b"") for _ in range(count)]

    async def main() -> None:
        async with whale.aio.connect(ADDRESS, timeout=60) as client:
            lazy, readers = await client.watch("n"), []
            for i in range(40):
                readers.append(asyncio.create_task(values(await client.watch("n"), 40 - i)))
                await client.put("unwatched", bytes(i * 500))
                await client.put("n", str(i))
            assert await asyncio.gather(*readers) == [list(range(i, 40)) for i in range(40)]
            assert await values(lazy, 40) == list(range(40))
    asyncio.run(main())
