#!/usr/bin/python3 -B
"""With 1.5 s for each call to etcd, no shard changes without a fault, and a failover
completes. A full etcd shows in the verdict before Whale needs to write to it.

  slow_store_test.py WHALE
"""
import asyncio
import base64
import contextlib
import http.client
import json
import shutil
import sys
import threading
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, TestCase  # noqa: E402
from support.cluster import SERVERS, sample_or_full, wait_for  # noqa: E402
from support.peers import Etcd  # noqa: E402

PROXY, ETCD = PORT + 1, PORT + 2


class Proxy:
    """Delays all that etcd sends, and keeps the order."""
    delay_seconds = 0

    @classmethod
    async def copy(cls, reader, writer, is_reply):
        async def send(data, due, earlier):
            await earlier
            await asyncio.sleep(due - time.monotonic())
            writer.write(data)
        last = asyncio.create_task(asyncio.sleep(0))
        with contextlib.closing(writer), contextlib.suppress(OSError):
            while data := await reader.read(1 << 16):
                due = time.monotonic() + is_reply * cls.delay_seconds
                last = asyncio.create_task(send(data, due, last))

    @classmethod
    async def serve(cls):
        connections = []

        async def connect(reader, writer):
            connections.append(asyncio.current_task())
            replies, requests = await asyncio.open_connection("127.0.0.1", ETCD)
            await asyncio.gather(cls.copy(reader, requests, False), cls.copy(replies, writer, True))
        await (await asyncio.start_server(connect, "127.0.0.1", PROXY)).serve_forever()


def call_etcd(method, **request):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", ETCD, 60)) as etcd:
        etcd.request("POST", f"/v3/{method}", json.dumps(request))
        return etcd.getresponse().read()


class SlowStoreTest(TestCase):
    def setUp(self):
        Proxy.delay_seconds = 0
        self.enterContext(Etcd(self.directory, ETCD, "--quota-backend-bytes", 2 << 20,
                               "--unsafe-no-fsync"))
        self.cluster = self.new_cluster()
        self.start_coordinator()
        self.cluster.start(*SERVERS)
        self.cluster.wait_until_served_by(*SERVERS)
        self.cluster.tool("put", "key", "old")

    def start_coordinator(self):
        self.coordinator = self.cluster.spawn(
            "coordinator", "coordinator", "--port", PORT, "--lease", self.cluster.lease,
            "--store", f"etcd:http://127.0.0.1:{PROXY}", *self.cluster.coordinator_flags)

    def epoch(self):
        self.cluster.wait_until_served_by(*SERVERS)
        return self.cluster.status()["shards"][0]["epoch"]

    def term_outlasts_writes(self):
        ends = self.cluster.log("coordinator").count("term has ended")
        for mebibytes in range(1, 6):  # together longer than a term
            self.cluster.tool("admin", "set-policy", "--copy-bytes-per-second", f"{mebibytes}MiB")
        return self.cluster.log("coordinator").count("term has ended") == ends

    def test_slow_etcd_changes_no_shard_and_a_failover_completes(self):
        epoch = self.epoch()
        Proxy.delay_seconds = 1.5
        # A busy machine adds to the delay.
        wait_for("a term that lasts", self.term_outlasts_writes)
        self.assertEqual(self.epoch(), epoch)
        self.cluster.kill(1)
        if sample_or_full(False, True):
            self.coordinator.kill()
            self.coordinator.wait()
            self.start_coordinator()
        self.cluster.wait_until_served_by(2, 3)
        self.assertEqual(self.cluster.tool("get", "key").stdout.strip(), b"old")
        self.cluster.tool("put", "key", "new")

    def test_full_etcd_is_not_healthy(self):
        value = base64.b64encode(bytes(500_000)).decode()
        wait_for("a full etcd",
                 lambda: b"space exceeded" in call_etcd("kv/put", key="eA==", value=value))
        wait_for("the verdict",
                 lambda: self.cluster.status()["verdict"]["cause"] == "store_unusable")
        self.assertIn(b"etcd is out of space",
                      self.cluster.tool("status", "--check-host-loss", code=1).stdout)


if __name__ == "__main__":
    if shutil.which("etcd") is None:
        print("skipped: etcd is not installed")
        sys.exit(77)
    threading.Thread(target=asyncio.run, args=(Proxy.serve(),), daemon=True).start()
    unittest.main()
