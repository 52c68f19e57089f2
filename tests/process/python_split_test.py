#!/usr/bin/python3 -B
"""Real servers split their shards while clients count and watch.

  python_split_test.py WHALE [TEST...]
"""
import json
import unittest
import urllib.request

import whale
from counting_load import COORDINATOR, LoadTest, wait_for


class SplitTest(LoadTest):

    def test_three_shards_become_six_under_load(self):
        self.cluster.server_flags[-1] = "512MiB"
        self.cluster.start()
        self.cluster.tool("status", "--wait-whole")
        client = self.enterContext(whale.connect(self.cluster.address, timeout=60))
        keys = [b"kept/%d" % i for i in range(200)]
        for key in keys:
            client.put(key, b"before")
        watch = client.watch("kept/")
        position = client.read_changes(0).next
        self.start_counters(timeout=60)

        split = self.cluster.tool("admin", "split", "--shards", 6,
                                  "--wait", "--interval", "50ms", "--json")
        self.assertEqual(json.loads(split.stdout.splitlines()[-1]),
                         {"shards": 6, "split": None, "moves": 0, "done": True})
        self.wait_for_progress()
        self.finish_counters()

        self.assertEqual(set(client.get_many(keys)), {b"before"})
        for key in keys:
            client.put(key, b"after")
        self.assertCountEqual([next(watch).key for _ in keys], keys)
        with self.assertRaisesRegex(whale.FailedPrecondition, "follows_splits"):
            for _ in range(10000):
                position = client.read_changes(0, position).next
        listed = self.cluster.tool("list", "--prefix", "kept/").stdout
        self.assertEqual(listed.count(b"kept/"), len(keys))
        doctor = self.cluster.tool("doctor", "--pool-bytes", "1MiB", code=None).stdout
        self.assertRegex(doctor, rb"ok +write to shard 5")
        wait_for("the metrics of the capacity", self.metrics_match_capacity)

    def metrics_match_capacity(self):
        capacity = self.cluster.status()["capacity"]
        url = f"http://127.0.0.1:{self.cluster.http_port(COORDINATOR)}/metrics"
        with urllib.request.urlopen(url) as reply:
            metrics = dict(line.rsplit(" ", 1) for line in reply.read().decode().splitlines())
        return all(0 < capacity[name] == float(metrics[f"whale_coordinator_{name}"])
                   for name in ("live_bytes", "free_bytes"))


if __name__ == "__main__":
    unittest.main()
