"""The jobs in Python, for Whale's package and for redis-py. drivers.py describes the protocol.

Each job is written once. With the blocking libraries, its `await`s find their results ready.
"""
import argparse
import asyncio
import importlib
import json
import sys
import time
from typing import Any, Awaitable, Callable

TIMEOUT_SECONDS = 50
TTL_SECONDS = 3600
PAGE = 1000
RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end"
Keys = list[bytes]
Command = tuple[object, ...]


def pending(call: Awaitable[Any]) -> Awaitable[Any]:
    return call


async def ready(result: Any) -> Any:
    return result


class Jobs:
    """Each public method of a subclass is a job, which returns whether all replies were right."""

    def __init__(self, is_async: bool) -> None:
        self.is_async = is_async
        self.done: Callable[[Any], Awaitable[Any]] = pending if is_async else ready
        self.value = b""
        self.position: Any = None  # of the job `watch`, which begins anew with each request


class WhaleJobs(Jobs):
    async def _connect(self, address: str, _: int) -> None:
        whale = importlib.import_module("whale.aio" if self.is_async else "whale")
        self.client = await self.done(whale.connect(address, timeout=TIMEOUT_SECONDS))

    async def _all(self, items: Any) -> list[Any]:
        return [item async for item in items] if self.is_async else list(items)

    async def put(self, keys: Keys) -> bool:
        return bool(await self.done(self.client.put(keys[0], self.value)))

    async def get(self, keys: Keys) -> bool:
        return bool(await self.done(self.client.get(keys[0])) == self.value)

    async def head(self, keys: Keys) -> bool:
        return bool((await self.done(self.client.head(keys[0]))).value_bytes == len(self.value))

    async def delete(self, keys: Keys) -> bool:
        return bool(await self.done(self.client.delete(keys[0])))

    async def set_ttl(self, keys: Keys) -> bool:
        return bool(await self.done(self.client.set_ttl(keys[0], TTL_SECONDS)))

    async def increment(self, keys: Keys) -> bool:
        return bool(await self.done(self.client.increment(keys[0])) == 1)

    async def lock(self, keys: Keys) -> bool:
        lock = self.client.lock(keys[0])
        is_held = await self.done(lock.acquire())
        await self.done(lock.release())
        return bool(is_held)

    async def get_many(self, keys: Keys) -> bool:
        return bool(await self.done(self.client.get_many(keys)) == [self.value] * len(keys))

    async def put_many(self, keys: Keys) -> bool:
        versions = await self.done(self.client.put_many(dict.fromkeys(keys, self.value)))
        return len(versions) == len(keys)

    async def delete_many(self, keys: Keys) -> bool:
        return bool(await self.done(self.client.delete_many(keys)) == len(keys))

    async def transaction(self, keys: Keys) -> bool:
        transaction = self.client.transaction()
        for key, value in zip(keys, await self.done(transaction.get_many(keys))):
            transaction.put(key, value + b"!")
        return len((await self.done(transaction.commit())).versions) == len(keys)

    async def watch(self, keys: Keys) -> bool:
        self.position = self.position or await self.done(self.client.watch("k:"))
        transaction = self.client.transaction()
        for key in keys:
            transaction.put(key, self.value)
        await self.done(transaction.commit())
        changes = [await self.done(self.position.next(TIMEOUT_SECONDS)) for _ in keys]
        return [(one.key, one.value) for one in changes] == [(key, self.value) for key in keys]

    async def listing(self, keys: Keys) -> bool:
        return len(await self._all(self.client.keys("k:"))) == len(keys)

    async def scan(self, keys: Keys) -> bool:
        entries = await self._all(self.client.scan(keys[0], limit=len(keys)))
        return [(one.key, one.value) for one in entries] == [(key, self.value) for key in keys]


class RespJobs(Jobs):
    """They use one connection of redis-py directly, which saves the cost of its pool."""

    async def _connect(self, address: str, awaited_replicas: int) -> None:
        importlib.import_module("hiredis")  # without it, redis-py would parse in Python
        redis = importlib.import_module("redis.asyncio" if self.is_async else "redis")
        self.awaited_replicas = awaited_replicas
        if address.startswith("/"):
            self.connection = redis.UnixDomainSocketConnection(path=address)
        else:
            host, port = address.split(":")
            self.connection = redis.Connection(host=host, port=int(port))

    async def _send(self, *commands: Command) -> list[Any]:
        connection = self.connection
        await self.done(connection.send_packed_command(connection.pack_commands(commands)))
        return [await self.done(connection.read_response()) for _ in commands]

    async def _write(self, *commands: Command) -> Any:
        """Returns the last command's reply, or None if too few replicas have the write."""
        if not self.awaited_replicas:
            return (await self._send(*commands))[-1]
        *_, reply, replicas = await self._send(*commands, ("WAIT", self.awaited_replicas, 0))
        return reply if replicas >= self.awaited_replicas else None

    def _mset(self, keys: Keys) -> Command:
        return "MSET", *(word for key in keys for word in (key, self.value))

    async def put(self, keys: Keys) -> bool:
        return bool(await self._write(("SET", keys[0], self.value)) == b"OK")

    async def get(self, keys: Keys) -> bool:
        return await self._send(("GET", keys[0])) == [self.value]

    async def head(self, keys: Keys) -> bool:
        return await self._send(("STRLEN", keys[0]), ("PTTL", keys[0])) == [len(self.value), -1]

    async def set_ttl(self, keys: Keys) -> bool:
        return bool(await self._write(("EXPIRE", keys[0], TTL_SECONDS)) == 1)

    async def increment(self, keys: Keys) -> bool:
        return bool(await self._write(("INCR", keys[0])) == 1)

    async def lock(self, keys: Keys) -> bool:
        return bool(await self._write(("SET", keys[0], "owner", "NX", "PX", 30_000)) == b"OK"
                    and await self._write(("EVAL", RELEASE, 1, keys[0], "owner")) == 1)

    async def get_many(self, keys: Keys) -> bool:
        return await self._send(("MGET", *keys)) == [[self.value] * len(keys)]

    async def put_many(self, keys: Keys) -> bool:
        return bool(await self._write(self._mset(keys)) == b"OK")

    async def delete_many(self, keys: Keys) -> bool:
        return bool(await self._write(("DEL", *keys)) == len(keys))

    delete = delete_many

    async def transaction(self, keys: Keys) -> bool:
        _, values = await self._send(("WATCH", *keys), ("MGET", *keys))
        pairs = (word for key, value in zip(keys, values) for word in (key, value + b"!"))
        return bool(await self._write(("MULTI",), ("MSET", *pairs), ("EXEC",)) == [b"OK"])

    async def watch(self, keys: Keys) -> bool:
        await self._write(("MULTI",), self._mset(keys),
                          *(("XADD", "changes", "*", key, self.value) for key in keys), ("EXEC",))
        [[[_, entries]]] = await self._send(("XREAD", "STREAMS", "changes", self.position or 0))
        self.position = entries[-1][0]
        return [pair for _, pair in entries] == [[key, self.value] for key in keys]

    async def listing(self, keys: Keys) -> bool:
        cursor, names = None, []
        while cursor != b"0":
            [[cursor, page]] = await self._send(
                ("SCAN", cursor or 0, "MATCH", "k:*", "COUNT", PAGE))
            names += page
        # While Valkey grows its table, SCAN may return a key twice.
        return len(names) >= len(keys)

    async def scan(self, keys: Keys) -> bool:
        [names] = await self._send(
            ("ZRANGEBYLEX", "index", b"[" + keys[0], "+", "LIMIT", 0, len(keys)))
        return names == keys and await self.get_many(names)


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--asyncio", action="store_true")
    parser.add_argument("protocol", choices=("whale", "resp"))
    parser.add_argument("address")
    parser.add_argument("awaited_replicas", type=int)
    flags = parser.parse_args()
    jobs: WhaleJobs | RespJobs = (
        WhaleJobs(flags.asyncio) if flags.protocol == "whale" else RespJobs(flags.asyncio))
    await jobs._connect(flags.address, flags.awaited_replicas)
    for request in map(json.loads, sys.stdin):
        job, size = getattr(jobs, request["job"]), request["batch"]
        keys = [b"k:%08d" % number for number in range(request["keys"])]
        batches = [keys[at:at + size] for at in range(0, len(keys), size)] * request["passes"]
        jobs.value = request["value"].encode()
        began = time.perf_counter()
        for batch in batches:
            if not await job(batch):
                sys.exit(f"the job {request['job']} has got a wrong reply")
        seconds = time.perf_counter() - began
        jobs.position = None
        print(seconds, flush=True)


if __name__ == "__main__":
    asyncio.run(main())
