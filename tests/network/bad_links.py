#!/usr/bin/env python3
"""Real processes with default flags, behind delay, loss and outages. Needs root.

  tests/network/bad_links.py WHALE [unittest's arguments]

WHALE_OUTAGES is the number of outages (10).
"""
import os
import random
import re
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from network.router import Router  # noqa: E402
from support.cluster import COORDINATOR, SERVERS, Cluster, wait_for  # noqa: E402
from support.network import address_of  # noqa: E402
from support.pools import POOL_DIRECTORY  # noqa: E402
from support.rising_keys import RespStore, RisingKeys  # noqa: E402

MIB = 1 << 20
PORT = 7400
VALUE_BYTES = 16384
LOSSY = {"round_trip_ms": 20, "loss": 0.01}


class Hosts(Cluster):
    """Each member runs on the host of its number."""

    lease = None
    domain = None

    def __init__(self, directory, *policy):
        super().__init__(WHALE, directory, PORT)
        self.address = f"{address_of(COORDINATOR)}:{PORT}"
        self.coordinator_flags += ["--host", address_of(COORDINATOR), *policy]
        self.server_flags = ["--shards", "1", "--pool-bytes", "256MiB"]
        self.use_own_kernels()

    def start(self, *members, whale=""):
        for member in members:
            with ROUTER.on(member):
                super().start(member)

    def copied_bytes(self, server):
        with ROUTER.on(server):
            text = self.metrics(server)
        return float(re.search(r"^whale_copied_bytes_total\S* (\S+)", text, re.M)[1])

    def primary(self):
        return self.status()["shards"][0]["replicas"][0]


def ycsb(phase, records, *flags):
    return ("bench", "ycsb", "--quiet", "--workload", "w", "--distribution", "uniform",
            "--phase", phase, "--records", records, "--value-bytes", VALUE_BYTES,
            "--pipeline", 32, "--seed", random.randrange(1 << 30), *flags)


class NetworkTest(unittest.TestCase):
    def start(self, *policy):
        ROUTER.set(*SERVERS)
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(dir=POOL_DIRECTORY)))
        cluster = self.enterContext(Hosts(directory, *policy))
        cluster.start(COORDINATOR, *SERVERS)
        cluster.wait_until_served_by(*SERVERS)
        cluster.start_gateway(PORT + 1)
        load = self.enterContext(RisingKeys([lambda: RespStore(lambda: PORT + 1)], 2))
        load.wait_for_writes()
        return cluster, load

    def fill(self, cluster, share):
        """Writes until the log is being cleaned. Returns the number of records."""
        records = int(cluster.status()["capacity"]["free_bytes"] / 0.92 * share) // VALUE_BYTES
        cluster.tool(*ycsb("load", records))
        while not cluster.primary()["gathered_bytes"]:
            cluster.tool(*ycsb("run", records, "--operations", 2000))
        return records

    def test_outages_lose_nothing_and_copy_little(self):
        cluster, load = self.start()
        records = self.fill(cluster, 0.7)
        self.assertGreater(cluster.primary()["live_ratio"], 0.69)
        per_second = 2 * MIB
        writer = cluster.spawn("writer", *ycsb(
            "run", records, "--operations", 10**8, "--rate", per_second // VALUE_BYTES,
            "--timeout", "60s"))
        draws = random.Random(1)
        for outage in range(int(os.environ.get("WHALE_OUTAGES", "10"))):
            server, seconds = draws.choice(SERVERS), draws.uniform(0.3, 3)
            before, begin = cluster.copied_bytes(server), time.monotonic()
            ROUTER.outage(server, seconds)
            load.wait_for_writes()
            cluster.wait_until_served_by(*SERVERS)
            took, copied = time.monotonic() - begin, cluster.copied_bytes(server) - before
            print(f"outage {outage} of server {server}, {seconds:.1f} s: three replicas after "
                  f"{took:.1f} s, {copied / MIB:.1f} MiB copied", flush=True)
            self.assertLessEqual(copied, took * per_second + records * VALUE_BYTES / 10)
        self.assertIsNone(writer.poll(), cluster.log("writer"))
        self.assertEqual(load.finish(), [])

    def test_usable_links_exclude_nobody(self):
        cluster, load = self.start()
        ROUTER.set(*SERVERS, **LOSSY)
        end = time.monotonic() + 40
        while time.monotonic() < end:
            load.wait_for_writes()
        log = cluster.log(COORDINATOR)
        chains = re.findall(r": change .* members=(\S+)", log)
        self.assertEqual({len(chain.split(",")) for chain in chains}, {len(SERVERS)}, log)
        self.assertEqual(load.finish(), [])

    def test_two_of_three_serve_over_lossy_links(self):
        cluster, load = self.start("--reads", "confirmed")
        ROUTER.set(*SERVERS, **LOSSY)
        for away, lost in ((3, 1), (1, 3)):
            ROUTER.set(away, loss=1)
            cluster.wait_until_served_by(2, lost)
            load.wait_for_writes()
            ROUTER.set(lost, loss=1)
            ROUTER.set(away, **LOSSY)
            cluster.wait_until_served_by(2, away)
            load.wait_for_writes()
            ROUTER.set(lost, **LOSSY)
            cluster.wait_until_served_by(*SERVERS)
        self.assertEqual(load.finish(), [])

    def test_far_server_copies_a_cleaned_log(self):
        cluster, load = self.start()
        cluster.kill(3)
        cluster.wipe(3)
        self.fill(cluster, 0.5)
        ROUTER.set(3, round_trip_ms=300)
        cluster.start(3)
        cluster.wait_until_served_by(*SERVERS)
        load.wait_for_writes()
        self.assertEqual(load.finish(), [])

    def test_bulk_commands_finish_at_300_ms(self):
        cluster, load = self.start()
        cluster.tool(*ycsb("load", 500))
        ROUTER.set(*SERVERS, round_trip_ms=300)
        cluster.spawn("watch", "watch", "--prefix", "key0")
        wait_for("a change", lambda: len(re.findall("key0", cluster.log("watch"))) > 2)
        cluster.tool("admin", "split", "--shards", 2, "--end-atomicity", "--wait")
        keys = cluster.tool("scan", "--prefix", "ycsb/", "--keys-only").stdout.splitlines()
        self.assertEqual(len(keys), 500)
        image, copy = cluster.directory / "image", cluster.directory / "copy"
        image.write_bytes(random.randbytes(8 * MIB))
        cluster.tool("volume", "import", "disk", image)
        cluster.tool("volume", "export", "disk", copy)
        self.assertTrue(image.read_bytes() == copy.read_bytes())
        cluster.tool("backup", cluster.directory / "backup")
        self.assertEqual(load.finish(), [])


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    WHALE = os.path.abspath(sys.argv.pop(1))
    os.environ["WHALE_ALLOW_PLAINTEXT"] = "1"
    with Router() as ROUTER, ROUTER.on(COORDINATOR):
        unittest.main(verbosity=2)
