#!/usr/bin/python3 -B
"""Hosts on verbs choose the route of their records.

  on_mock.sh MOCK_LIBRARY routes_test.py WHALE [unittest's arguments]

With WHALE_LAST_RELEASE, the path of the last release's `whale`, that release founds the cluster
that is verified.
"""
import os
import signal
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import WHALE, TestCase  # noqa: E402
from support.cluster import (COORDINATOR, DEADLINE_SECONDS, SERVERS, children_of,  # noqa: E402
                             pause, wait_for)

FIRST = os.environ.pop("WHALE_LAST_RELEASE", WHALE)


def shared_memory_of(pid):
    """Returns the inodes."""
    return {line.split()[4] for line in Path(f"/proc/{pid}/maps").read_text().splitlines()
            if "whale-route" in line}


class RoutesTest(TestCase):
    in_memory = True

    def prepare(self, shards):
        self.cluster = self.new_cluster(shards=shards)
        self.cluster.server_flags += ["--fabric", "verbs", "--spin", "0"]
        self.load = self.committed = None

    def routes(self):
        return [shard.get("route") for shard in self.cluster.status().get("shards", [])]

    def write(self, records):
        """Replaces the load."""
        if self.load:
            self.load.kill()
            self.load.wait()
        self.load = self.cluster.spawn(
            f"load-{records}", "bench", "ycsb", "--workload", "a", "--records", records, "--quiet",
            "--operations", 10**9, "--threads", 1, "--pipeline", 8, "--timeout", "60s")

    def hot_shard(self):
        """The first that commits 1 MB more than all others together."""
        shards = self.cluster.status()["shards"]
        now = [shard["replicas"][0].get("committed", 0) for shard in shards]
        self.committed = self.committed or now
        grown = [new - old for new, old in zip(now, self.committed)]
        return 2 * max(grown) > sum(grown) + 10**6 and shards[grown.index(max(grown))]

    def test_workers_choose_together_and_outlive_one_of_them(self):
        self.prepare(shards=6)
        cluster = self.cluster
        cluster.server_flags = ["--shards", "6", "--pool-bytes", "240MiB", "--workers", "2",
                                "--fabric", "verbs", "--spin", "0"]
        cluster.start()
        wait_for("all shards", lambda: self.routes() == ["policy"] * 6)
        self.write(records=600)
        wait_for("an even load to go by value", lambda: self.routes() == ["by_value"] * 6)
        self.write(records=1)
        hot = wait_for("a shard to be hot", self.hot_shard)
        wait_for("it to take the chain", lambda: self.routes()[hot["shard"]] == "policy")
        self.assertIn(b"go by value to every backup", cluster.tool("status").stdout)

        primary = hot["replicas"][0]["server"]
        supervisor = cluster.processes[primary // 100].pid
        workers = children_of(supervisor)
        memory = shared_memory_of(workers[0])
        self.assertEqual([len(memory), shared_memory_of(workers[1])], [1, memory])
        self.write(records=601)
        wait_for("the even load again", lambda: self.routes()[hot["shard"]] == "by_value")
        pause(supervisor)
        (other,) = (pid for pid in workers if b"--worker\0%d\0" % (primary % 100)
                    not in Path(f"/proc/{pid}/cmdline").read_bytes())
        os.kill(other, signal.SIGKILL)
        self.write(records=1)
        wait_for("the others to choose", lambda: self.routes()[hot["shard"]] == "policy")

        os.kill(supervisor, signal.SIGCONT)
        wait_for("a restart", lambda: other not in children_of(supervisor))
        wait_for("the new worker to share the choice", lambda: [
            shared_memory_of(worker) for worker in children_of(supervisor)] == [memory, memory])

    def test_verify_passes_beside_old_servers_and_across_the_raise(self):
        self.prepare(shards=3)
        cluster = self.cluster
        cluster.start(whale=FIRST)
        cluster.wait_until_served_by(*SERVERS)
        checks = [cluster.spawn(f"verify-{number}", "bench", "verify", "--seconds", 3600,
                                "--max-value-bytes", 6000, "--rate", 300, "--writers", 1,
                                "--timeout", "60s", whale=whale)
                  for number, whale in enumerate((FIRST, WHALE))]
        for member in COORDINATOR, *SERVERS:
            cluster.stop(member)
            cluster.start(member)
            cluster.wait_until_served_by(*SERVERS)
            self.await_metadata()
        cluster.tool("admin", "raise-version")
        wait_for("a mark", lambda: "by_value" in self.routes())
        self.await_metadata()
        cluster.kill(1)
        cluster.start(1)
        cluster.wait_until_served_by(*SERVERS)
        for check in checks:
            check.send_signal(signal.SIGINT)
        self.assertEqual([check.wait(DEADLINE_SECONDS) for check in checks], [0, 0])

    def await_metadata(self):
        def count():
            return sum(sum(self.cluster.samples(server, "whale_delivered_metadata_total"))
                       for server in SERVERS)
        goal = count() + 50
        wait_for("values in the chain", lambda: count() >= goal)


if __name__ == "__main__":
    unittest.main()
