#!/usr/bin/python3
"""`whale admin set-chain`, and the choice of routes, on real processes.

  set_chain_test.py WHALE [TEST...]
"""
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import Cluster, reserve_ports  # noqa: E402
from support.pools import POOL_DIRECTORY  # noqa: E402

WHALE = str(Path(sys.argv.pop(1)).resolve())
PORT = reserve_ports()


class SetChainTest(unittest.TestCase):
    def test_fixes_an_order_and_refuses_wrong_ones(self):
        with tempfile.TemporaryDirectory(dir=POOL_DIRECTORY) as directory, \
                Cluster(WHALE, Path(directory), PORT) as cluster:
            def chain():
                return [replica["server"] for replica in cluster.status()["shards"][0]["replicas"]]

            cluster.start()
            cluster.wait_until_served_by(1, 2, 3)
            cluster.tool("put", "key", "v" * 9000)
            cluster.tool("admin", "set-chain", 0, "3,1,2", "--wait", "--interval", "50ms")
            self.assertEqual(chain(), [3, 1, 2])
            shard = cluster.status()["shards"][0]
            self.assertEqual(shard["fixed_chain"], [3, 1, 2])
            self.assertIs(shard["replicas"][0]["relays"], False)
            self.assertEqual(cluster.tool("get", "key").stdout.strip(), b"v" * 9000)

            for words, why in (((0, "1,2,9"), b"server 9 does not hold shard 0"),
                               ((0, "1,2,2"), b"named twice"),
                               ((0, "1,2"), b"server 3 is left out"),
                               ((0, "1,,2"), b"SERVERS must be"),
                               ((0, ""), b"SERVERS"),
                               (("first", "1,2,3"), b"SHARD: "),
                               ((7, "1,2,3"), b"there is no shard 7"),
                               ((0, "1,2,3", "--if-epoch", 1), b"epoch")):
                refused = cluster.tool("admin", "set-chain", *words, code=None)
                self.assertNotEqual(refused.returncode, 0)
                self.assertIn(why, refused.stderr)
            self.assertIn(b"the coordinator chooses",
                          cluster.tool("admin", "set-chain", 0, "auto", "--wait").stdout)
            self.assertEqual(cluster.status()["shards"][0]["fixed_chain"], [])

            for size, is_chosen, max_bytes in (("4096", True, 4096), ("512", True, 512),
                                               ("auto", False, 4096)):
                cluster.tool("admin", "set-policy", "--by-value-max-bytes", size, "--wait",
                             "--interval", "50ms")
                policy = cluster.status()["shards"][0]["policy"]
                self.assertEqual((policy["by_value_is_chosen"], policy["by_value_max_bytes"]),
                                 (is_chosen, max_bytes))


if __name__ == "__main__":
    unittest.main()
