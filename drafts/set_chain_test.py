#!/usr/bin/python3
"""`whale admin set-chain` on real processes.

  set_chain_test.py WHALE [TEST...]
"""
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import Cluster, reserve_ports  # noqa: E402

WHALE = str(Path(sys.argv.pop(1)).resolve())
PORT = reserve_ports()


class SetChainTest(unittest.TestCase):
    def test_fixes_an_order_and_refuses_wrong_ones(self):
        with tempfile.TemporaryDirectory(dir="/dev/shm") as directory, \
                Cluster(WHALE, Path(directory), PORT) as cluster:
            def chain():
                return [replica["server"] for replica in cluster.status()["shards"][0]["replicas"]]

            cluster.start()
            cluster.wait_until_served_by(1, 2, 3)
            cluster.tool("put", "key", "v" * 9000)
            cluster.tool("admin", "set-chain", 0, "3,1,2", "--wait", "--timeout", "2m")
            self.assertEqual(chain(), [3, 1, 2])
            self.assertEqual(cluster.tool("get", "key").stdout.strip(), b"v" * 9000)

            for words, why in (((0, "1,2,9"), b"server 9 does not hold shard 0"),
                               ((0, "1,2,2"), b"named twice"),
                               ((0, "1,2"), b"server 3 is left out"),
                               ((0, "1,,2"), b"SERVERS must be"),
                               ((0, ""), b"SERVERS"),
                               (("first", "1,2,3"), b"SHARD must be"),
                               ((7, "1,2,3"), b"there is no shard 7"),
                               ((0, "1,2,3", "--if-epoch", 1), b"epoch")):
                refused = cluster.tool("admin", "set-chain", *words, code=None)
                self.assertNotEqual(refused.returncode, 0)
                self.assertIn(why, refused.stderr)
            self.assertIn(b"the coordinator chooses",
                          cluster.tool("admin", "set-chain", 0, "auto", "--json").stdout)
            self.assertEqual(chain(), [3, 1, 2])


if __name__ == "__main__":
    unittest.main()
