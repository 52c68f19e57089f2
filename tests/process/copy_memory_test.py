#!/usr/bin/python3
"""A refill, a split and a restore take memory for the keys, and none for their history.

  copy_memory_test.py WHALE
"""
import json
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import SERVERS, Cluster, reserve_ports, sample_or_full  # noqa: E402
from support.heap_peaks import heap_peaks_mib  # noqa: E402

WHALE = sys.argv.pop(1)
KEYS = sample_or_full(5000, 500_000)
WRITES = sample_or_full(270_000, 1_500_000)
# A table of all records would take twice this slack, and more.
MAX_GROWTH_MIB = 14 + 2 * 22 * KEYS / 2**20


class CopyMemoryTest(unittest.TestCase):
    def check(self, step):
        self.cluster.wait_until_served_by(*SERVERS)
        growth = max(self.peaks.values()) - self.empty_mib
        print(f"{step}: the peak heap has grown by {growth:.1f} MiB")
        self.assertLess(growth, MAX_GROWTH_MIB, step)
        self.assertEqual(json.loads(self.cluster.tool("usage", "--json").stdout)["keys"], KEYS)

    def test_heap_follows_the_keys(self):
        work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        cluster = self.cluster = self.enterContext(Cluster(WHALE, work, reserve_ports()))
        cluster.server_flags = ["--shards", "1", "--domain", "shm",
                                "--pool-bytes", sample_or_full("160MiB", "400MiB")]
        cluster.use_tcp()
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        self.peaks = self.enterContext(heap_peaks_mib(cluster))
        self.empty_mib = max(self.peaks.values())
        # Records that are written together must have different keys, or only the last one is sent.
        cluster.tool("load", "-", "--format", "tsv", "--in-flight", 5000,
                     stdin="".join(f"k{i % KEYS}\tv\n" for i in range(WRITES)).encode())
        self.check("load")

        cluster.kill(3)
        cluster.wipe(3)
        cluster.wait_until_served_by(1, 2)
        cluster.start(3)
        self.check("refill")

        cluster.tool("admin", "split", "--shards", 2, "--end-atomicity", "--wait")
        self.assertEqual(len(cluster.status()["shards"]), 2)
        self.check("split")

        cluster.tool("backup", work / "backups")
        cluster.tool("delete", "--prefix", "k")
        cluster.tool("restore", work / "backups")
        self.check("restore")


if __name__ == "__main__":
    unittest.main()
