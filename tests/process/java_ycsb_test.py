#!/usr/bin/python3
"""The real YCSB runs its workloads A to F by our binding, each across a killed primary.

  YCSB_HOME=DIRECTORY java_ycsb_test.py WHALE

dataintegrity gives a field the same bytes each time, so only java_test.py sees a lost update.
"""
import json
import os
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import DEADLINE_SECONDS, SERVERS, wait_for  # noqa: E402
from support.java import SHORT_RUN, jar_of, successes, ycsb_with_binding  # noqa: E402

if not os.environ.get("YCSB_HOME"):
    print("skipped: YCSB_HOME is not set")
    sys.exit(77)
RECORDS, OPERATIONS, PER_SECOND = 1000, 2000, 500
# The operations that add up to the run. In F, each UPDATE belongs to a READ.
MIXES = {"a": "READ UPDATE", "b": "READ UPDATE", "c": "READ", "f": "READ",
         "d": "READ INSERT", "e": "SCAN INSERT"}


class YcsbTest(TestCase):
    in_memory = True

    def start(self, phase, workload, records, *flags):
        name = f"{phase}-{workload}"
        properties = {"whale.cluster": self.cluster.address, "whale.timeout": "100s",
                      "whale.primary-reads": "true", "recordcount": records,
                      "operationcount": OPERATIONS, "dataintegrity": "true", "status.interval": 1,
                      "whale.clients": 2,
                      # ycsb.sh does not pass a signal on to its JVM.
                      "maxexecutiontime": DEADLINE_SECONDS}
        self.children.launch(
            name, self.home / "bin/ycsb.sh", phase, "whale", "-s", "-threads", 8, *flags,
            "-P", self.home / f"workloads/workload{workload}",
            *(word for pair in properties.items() for word in ("-p", "%s=%s" % pair)),
            environment={"YCSB_HOME": self.home, "JAVA_OPTS": " ".join(SHORT_RUN) + " -Xcheck:jni"})
        return name

    def finish(self, name):
        self.assertEqual(self.children.named[name].wait(2 * DEADLINE_SECONDS), 0)
        self.assertNotRegex(self.children.log(name), "WARNING(: JNI| in native)")
        counts = successes(self.children.log(name))
        print(name, counts)
        return counts

    def test_workloads_across_kills(self):
        self.home = ycsb_with_binding(self.directory / "ycsb", jar_of(WHALE))
        cluster = self.cluster = self.new_cluster(shards=2)
        cluster.use_tcp()
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        self.assertEqual(self.finish(self.start("load", "a", RECORDS)), {"INSERT": RECORDS})
        records = RECORDS
        for workload, mix in MIXES.items():
            primary = next(one["server"] for one in cluster.status()["shards"][0]["replicas"]
                           if one["role"] == "primary")
            name = self.start("run", workload, records, "-target", PER_SECOND)
            wait_for("operations", lambda: "current ops/sec" in self.children.log(name))
            cluster.kill(primary)
            self.assertNotIn("[OVERALL]", self.children.log(name), "the kill came too late")
            counts = self.finish(name)
            self.assertEqual(sum(counts[kind] for kind in mix.split()), OPERATIONS)
            self.assertEqual(counts.get("VERIFY"), counts.get("READ"))
            self.assertEqual("UPDATE" in counts, workload in "abf")
            records += counts.get("INSERT", 0)
            cluster.start(primary)
            cluster.wait_until_served_by(*SERVERS)
        keys = cluster.tool("scan", "--keys-only", "--json").stdout.splitlines()
        self.assertEqual(len(keys), records)
        record = json.loads(cluster.tool("get", "--json", json.loads(keys[0])["key"]).stdout)
        self.assertEqual({name: len(value) for name, value in record["fields"].items()},
                         {f"field{i}": 100 for i in range(10)})


if __name__ == "__main__":
    unittest.main()
