#!/usr/bin/python3
"""First steps with the Python package: put, get, increment, many puts at once.

  main.py [HOST:PORT]
"""
import asyncio
import sys
from concurrent.futures import ThreadPoolExecutor

import whale
import whale.aio

cluster = sys.argv[1] if len(sys.argv) > 1 else "127.0.0.1:7400"


async def put_many(count):
    async with whale.aio.connect(cluster) as client:
        await asyncio.gather(
            *(client.put(f"example/many/{i}", "value") for i in range(count)))


with whale.connect(cluster) as client:
    client.put("example/greeting", "hello, whale", ttl=3600)
    print("get:", client.get("example/greeting").decode())
    with ThreadPoolExecutor(8) as threads:  # they share the client
        print("counter:", max(threads.map(client.increment, ["example/counter"] * 8)))
    asyncio.run(put_many(1000))
    print("1000 puts are done:", sum(1 for _ in client.keys("example/many/")))
