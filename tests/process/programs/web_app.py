"""A WSGI application that uses a client while it loads, and one in each worker."""
import functools
import os
import threading
import time
from collections.abc import Callable
from pathlib import Path

import whale


def connect() -> whale.Client:
    return whale.connect(os.environ["ADDRESS"], timeout=60, tls_ca="ca.pem",
                         tls_cert="cert.pem", tls_key="key.pem",
                         token=Path("read-write.token").read_text().strip())


COUNT = os.urandom(8)
if "WHALE_TEST_NEW_GRPC" not in os.environ:
    with connect() as loading:
        loading.put(COUNT, "0")
client = functools.cache(connect)


def watch() -> bytes:
    key = os.urandom(8)
    changes = client().watch(key)
    seen = []
    follower = threading.Thread(target=lambda: seen.append(next(changes).value))
    follower.start()
    time.sleep(0.05)
    client().put(key, "seen")
    follower.join()
    return seen[0] or b""


def serve(request: dict[str, str], respond: Callable[..., None]) -> list[bytes]:
    body = watch() if request["PATH_INFO"] == "/watch" else b"%d" % client().increment(COUNT)
    respond("200 OK", [])
    return [body]
