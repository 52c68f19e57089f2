"""The checked load of trials.py, in a pod: load.py COORDINATORS GATEWAY

It writes new keys and a rising counter, by the SDK and through the gateway. A GET at port
8000 reads all acknowledged keys back, and returns what has happened since the last one.
"""
import collections
import http.server
import json
import sys
import threading
import time
import urllib.request
from pathlib import Path

import redis
import whale

CLUSTER, GATEWAY = sys.argv[1:]
TOKEN = Path("/etc/whale/token")
CA, CERTIFICATE, KEY = (f"/etc/whale/{name}" for name in ("ca.crt", "tls.crt", "tls.key"))


def connect():
    return whale.connect(CLUSTER, token=TOKEN.read_text(), tls_ca=CA, tls_cert=CERTIFICATE,
                         tls_key=KEY)


def value_of(number):
    return (b"%d" % number).ljust(20_000 if number % 50 == 0 else 100)


class Writer(threading.Thread):
    def __init__(self, name, put, get):
        super().__init__(name=f"{name}-{time.time_ns()}", daemon=True)
        self.put, self.get = put, get
        self.written, self.pause, self.resumed = 0, 0.0, 0.0
        self.errors, self.wrong = [], []
        self.start()

    def run(self):
        last = time.time()
        while True:
            time.sleep(0.02)
            try:
                self.put(f"{self.name}/{self.written}", value_of(self.written))
                self.written += 1
                self.put(self.name, b"%d" % self.written)
                if self.get(self.name) != b"%d" % self.written:
                    self.wrong.append(f"stale read at {self.written}")
            except (whale.Error, redis.RedisError, OSError) as error:
                self.errors.append(str(error))
                continue
            now = time.time()
            if now - last > self.pause:
                self.pause, self.resumed = now - last, now
            last = now

    def report(self):
        count = self.written + 20
        while self.written < count:
            time.sleep(0.05)
        result = {"pause": round(self.pause, 2), "resumed": self.resumed, "errors": self.errors}
        with connect() as client:
            for first in range(0, count, 500):
                numbers = range(first, min(first + 500, count))
                values = client.get_many([f"{self.name}/{i}" for i in numbers])
                self.wrong += [f"lost {i}" for i, v in zip(numbers, values) if v != value_of(i)]
        self.pause, self.errors = 0.0, []
        return {**result, "written": count, "wrong": self.wrong}


class Exclusions:
    """Counts how often each server leaves each shard."""

    def __init__(self):
        self.counts = collections.Counter()
        self.shards = {}
        for address in CLUSTER.replace(":7400", ":7409").split(","):
            threading.Thread(target=self.watch, args=[address], daemon=True).start()

    def watch(self, address):
        while True:
            time.sleep(0.25)
            try:
                with urllib.request.urlopen(f"http://{address}/status.json", timeout=1) as reply:
                    shards = json.load(reply)["shards"]
            except OSError:
                continue
            for number, shard in enumerate(shards):
                epoch, before = self.shards.get(number, (0, set()))
                if shard["epoch"] > epoch:
                    members = {replica["server"] for replica in shard["replicas"]}
                    self.shards[number] = shard["epoch"], members
                    self.counts.update((number, server) for server in before - members)

    def take_most(self):
        counts, self.counts = self.counts, collections.Counter()
        return max(counts.values(), default=0)


class Report(http.server.BaseHTTPRequestHandler):
    def do_GET(self):  # noqa: N802
        report = {name: writer.report() for name, writer in writers.items()}
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({**report, "exclusions": exclusions.take_most()}).encode())


sdk = connect()
gateway = redis.Redis(GATEWAY, password=TOKEN.read_text(), ssl=True, ssl_ca_certs=CA,
                      ssl_keyfile=KEY, ssl_certfile=CERTIFICATE, ssl_check_hostname=True,
                      socket_timeout=6, socket_connect_timeout=1)
writers = {"sdk": Writer("sdk", sdk.put, sdk.get),
           "gateway": Writer("gateway", gateway.set, gateway.get)}
exclusions = Exclusions()
http.server.HTTPServer(("127.0.0.1", 8000), Report).serve_forever()
