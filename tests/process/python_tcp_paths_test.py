#!/usr/bin/python3
"""Long messages and gets at backups, over TCP with TLS.

  python_tcp_paths_test.py WHALE [TEST...]
"""
import asyncio
import importlib
import resource
import socket
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import (COORDINATOR, ROOT, SERVERS, Cluster, import_sdk,  # noqa: E402
                             reserve_ports, run, sample_or_full, wait_for)
from support.heap_peaks import heap_peaks_mib  # noqa: E402
from support.pools import POOL_DIRECTORY  # noqa: E402

WHALE = str(Path(sys.argv.pop(1)).resolve())
PORT = reserve_ports()
whale = import_sdk(WHALE)
aio = importlib.import_module("whale.aio")

VALUE = bytes(range(256)) * 160  # 40 KiB
CLIENTS = sample_or_full(48, 1000)
FIRST_GETS = 64
# A client has 256 credits, and its own requests for vouchers and tickets may hold a few.
SILENT_GETS = 250
# The formula of docs/deploy.md, without the pool and without scans.
MAX_HEAP_MIB = 64 + 192


class TcpPathsTest(unittest.TestCase):
    def start(self, *policy, tls):
        work = Path(self.enterContext(tempfile.TemporaryDirectory(dir=POOL_DIRECTORY)))
        cluster = self.cluster = self.enterContext(Cluster(WHALE, work, PORT))
        cluster.domain = "shm"
        cluster.use_tcp()
        cluster.coordinator_flags += policy
        self.options = {"timeout": 120}
        if tls:
            access = work / "access"
            run(ROOT / "deploy/make_access.sh", access, "localhost", "127.0.0.1")
            cluster.use_tls(access)
            self.options.update(
                tls_ca=access / "ca.pem", tls_cert=access / "cert.pem", tls_key=access / "key.pem",
                token=(access / "admin.token").read_text().strip())
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        self.primary, *self.backups = (
            replica["server"] for replica in cluster.status()["shards"][0]["replicas"])

    def connect(self, **options):
        return self.enterContext(whale.connect(self.cluster.address, **self.options, **options))

    def gets_at(self, server):
        return self.cluster.samples(server, 'whale_requests_total{type="get"}')[0]

    def read_often(self, client):
        for _ in range(200):
            self.assertEqual(client.get("key"), VALUE)

    def reader_at(self, server):
        """A client draws its home, so this tries several."""
        before = self.gets_at(server)
        for _ in range(100):
            client = self.connect()
            self.read_often(client)
            if self.gets_at(server) > before:
                return client
        self.fail(f"no client reads at server {server}")

    def test_stopped_backup_fails_no_get_without_a_coordinator(self):
        # Confirmed reads would wait for the stopped backup.
        self.start("--reads", "leased", tls=True)
        self.connect().put("key", VALUE)
        backup = self.backups[0]
        reader = self.reader_at(backup)
        before = self.gets_at(backup)
        self.cluster.pause(COORDINATOR, backup)
        self.read_often(reader)
        self.cluster.resume(backup)
        wait_for("gets at the backup again",
                 lambda: self.read_often(reader) or self.gets_at(backup) > before + 200)

    def test_option_keeps_gets_at_the_primary(self):
        self.start(tls=False)
        self.connect().put("key", VALUE)
        for _ in range(6):
            self.read_often(self.connect(primary_reads=True))
        self.cluster.start_gateway(PORT + 1, "--primary-reads", "--threads", 4)
        expected = b"$%d\r\n%s\r\n" % (len(VALUE), VALUE)
        for _ in range(4):
            gateway = self.enterContext(socket.create_connection(("127.0.0.1", PORT + 1)))
            replies = self.enterContext(gateway.makefile("rb"))
            for _ in range(200):
                gateway.sendall(b"GET key\r\n")
                self.assertEqual(replies.read(len(expected)), expected)
        wait_for("the metrics", lambda: self.gets_at(self.primary) >= 10 * 200)
        self.assertEqual([self.gets_at(backup) for backup in self.backups], [0, 0])

    async def open_clients(self, count, **options):
        clients = []
        for _ in range(count):
            clients.append(await aio.connect(self.cluster.address, **self.options, **options))
            await clients[-1].put("session", "open")
        return clients

    async def ask_and_never_read(self, count):
        clients = await self.open_clients(count, primary_reads=True)
        # Until a client knows that its values are long, its gets share a bundle. It sends them
        # singly only after it has read the reply to that.
        for client in clients:
            await asyncio.gather(*(client.get("key") for _ in range(FIRST_GETS)))
        gets = [client.get("key") for client in clients for _ in range(SILENT_GETS)]
        await asyncio.sleep(0)  # sends them; the caller does not run this loop again
        return clients, gets

    async def put_and_get(self, client, depth):
        for _ in range(2):
            await asyncio.gather(*(client.put("key", VALUE) for _ in range(depth)))
            values = await asyncio.gather(*(client.get("key") for _ in range(depth)))
            self.assertEqual(set(values), {VALUE})

    async def crowd(self, count):
        clients = await self.open_clients(count)
        await asyncio.gather(*(self.put_and_get(client, 256 if i < 2 else 1)
                               for i, client in enumerate(clients)))
        for client in clients:
            await client.close()

    def test_crowd_stays_within_the_formula_and_keeps_its_connections(self):
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        self.start(tls=True)
        self.connect().put("key", VALUE)
        silent_loop = asyncio.new_event_loop()
        self.addCleanup(silent_loop.close)
        with heap_peaks_mib(self.cluster) as peaks:
            silent, gets = silent_loop.run_until_complete(self.ask_and_never_read(CLIENTS // 3))
            wait_for("the gets of the silent clients",
                     lambda: self.gets_at(self.primary) >= len(gets) + FIRST_GETS * len(silent))
            asyncio.run(self.crowd(CLIENTS - len(silent)))
        print(f"{CLIENTS} clients: the peak heap is {max(peaks.values()):.0f} MiB")
        self.assertLess(max(peaks.values()), MAX_HEAP_MIB)
        for server in SERVERS:
            for name in "whale_silent_clients_total", "whale_bad_messages_total":
                self.assertEqual(self.cluster.samples(server, name), [0], name)
        for get in gets:
            get.cancel()
        for client in silent:
            silent_loop.run_until_complete(client.close())


if __name__ == "__main__":
    unittest.main()
