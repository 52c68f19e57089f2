"""Reads many keys per call, with Whale's package or redis-py. Each line of its input is a
request in JSON, to which it replies with the keys that it has read per second."""
import importlib
import json
import random
import sys
import time
from typing import Any, Callable


def connect(is_whale: bool, port: int) -> Callable[[list[str]], object]:
    if not is_whale:
        importlib.import_module("hiredis")  # without it, redis-py would parse in Python
    module: Any = importlib.import_module("whale" if is_whale else "redis")
    read: Callable[[list[str]], object] = (
        module.connect(f"127.0.0.1:{port}").get_many if is_whale else module.Redis(port=port).mget)
    return read


def main() -> None:
    setup = json.loads(sys.argv[1])
    read = connect(setup["is_whale"], setup["port"])
    keys = [f"key:{number:012}" for number in range(setup["keys"])]
    expected = [setup["value"].encode()] * setup["batch"]
    for line in sys.stdin:
        batches = [random.sample(keys, len(expected)) for _ in range(json.loads(line)["calls"])]
        began = time.perf_counter()
        if any(read(batch) != expected for batch in batches):
            sys.exit("a value is wrong")
        print(len(batches) * len(expected) / (time.perf_counter() - began), flush=True)


if __name__ == "__main__":
    main()
