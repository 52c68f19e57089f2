#!/usr/bin/python3 -B
"""The status and its page show what is unknown as unknown, put the gravest fact first, and
give no advice that deletes data or stops a shard. The page tells a plan from a failure, and
draws the way that values really take.

  page_replies_test.py WHALE
"""
import re
import shlex
import socket
import sys
import time
import unittest
from itertools import count, cycle
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, SERVERS, run, wait_for  # noqa: E402
from support.disks import Disk  # noqa: E402
from support.page import Page  # noqa: E402
from support.peers import Etcd  # noqa: E402

GRACE_US = 2_000_000  # in which servers report to a new leader
KEYS = 300


class PageCase(TestCase):
    def start(self, cluster, servers=SERVERS):
        self.cluster = cluster
        cluster.start(COORDINATOR)
        flags = cluster.server_flags
        for server in servers:  # a shared zone is a warning
            cluster.server_flags = [*flags, "--spin", "0", "--zone", f"zone-{server}"]
            cluster.start(server)
        cluster.server_flags = flags
        self.page = Page(self.directory, cluster.http_port(COORDINATOR))
        self.wait_until_served_by(*servers)
        return cluster

    def wait_until_served_by(self, *servers):
        """Polls the page first, because each run of `whale status` costs far more."""
        def is_served():
            reply = self.page.reply()
            return reply.get("all_active") and all(
                {one["server"] for one in shard["replicas"]} == set(servers)
                for shard in reply["shards"])
        wait_for(f"servers {servers} to serve", is_served)
        self.cluster.wait_until_served_by(*servers)


class PageRepliesTest(PageCase):
    in_memory = True

    def load(self):
        self.cluster.tool("bench", "ycsb", "--phase", "load", "--records", KEYS, "--pipeline", 32)
        self.wait_for_keys(KEYS)

    def fill(self):
        self.cluster.tool("bench", "ycsb", "--phase", "load", "--value-bytes", 500_000,
                          "--records", 150, code=None)

    def wait_for_keys(self, keys):
        wait_for(f"{keys} keys", lambda: self.page.reply().get("live_keys") == keys)

    def text(self):
        return self.cluster.tool("status").stdout.decode()

    def wait_for_text(self, text):
        wait_for(f"{text} in a reply", lambda: text in str(self.page.reply()))
        wait_for(f"{text} in the status", lambda: text in self.text())

    def follow_advice(self):
        """Runs each complete `whale admin` command of the status. Returns them."""
        commands = {command for command in re.findall(r"`whale (admin [^`]+)`", self.text())
                    if not command.endswith(" BY")}
        for command in commands:
            self.cluster.tool(*shlex.split(command))
        return commands

    def assert_calm_during(self, plans):
        """Runs one plan after the other under load, until a reply has met the short pause of
        one. Returns that reply and its view."""
        self.cluster.spawn("writes", "bench", "ycsb", "--workload", "w", "--records", 10,
                           "--value-bytes", 100_000, "--operations", 10 ** 9, "--rate", 20,
                           "--quiet")
        replies = []

        def has_met_a_pause():
            plan = self.children.launch(f"plan-{len(replies)}", *self.cluster.command_line(
                "admin", *next(plans), "--wait", "--interval", "50ms"))
            while plan.poll() is None:
                replies.append(self.page.reply())
            self.assertEqual(plan.returncode, 0)
            return not all(reply["all_active"] for reply in replies)
        wait_for("a reply during the pause", has_met_a_pause)
        views = self.page.views(*replies)
        for reply, view in zip(replies, views):
            self.assertFalse([one for chain in view["chains"] for one in chain["stations"]
                              if one["trouble"]], view)
            # A busy machine rightly causes these warnings.
            if reply["slow_replicas"] or any(" slow" in line for line in reply["warnings"]):
                continue
            self.assertIn(view["level"], ("good", "note", "wait"), view)
            self.assertEqual(view["warnings"], [], view)
        reply, view = next(pair for pair in zip(replies, views) if not pair[0]["all_active"])
        self.assertRegex(view["line"], "^a planned change pauses shard")
        return reply, view

    def test_new_chain_is_no_failure(self):
        self.start(self.new_cluster(shards=1))
        _, view = self.assert_calm_during(
            ("set-chain", 0, chain) for chain in cycle(("3,1,2", "1,2,3")))
        self.assertEqual((view["title"], view["cure"]),
                         ("Shard 0 pauses as planned", "Nothing to do."))

    def test_split_is_no_failure_and_says_what_it_waits_for(self):
        cluster = self.new_cluster(shards=2)
        cluster.server_flags[-1] = "512MiB"
        self.start(cluster)
        reply, view = self.assert_calm_during(("split", "--shards", shards) for shards in count(3))
        self.assertRegex(view["title"], r"^Splitting to \d shards$")

        # sim/stuck_split_test.cc checks when the coordinator gives which of these causes.
        child = reply["split"]["child"]
        for shard in reply["shards"]:
            shard["active"] = shard["shard"] != child
        reply["split"]["waits_for"] = "free space"
        planned, stuck = self.page.views(*(
            reply | {"verdict": reply["verdict"] | {"cause": cause, "shards": [child]}}
            for cause in ("planned_pause", "shards_stopped")))
        self.assertEqual(planned["cure"], "The split waits: free space.")
        self.assertEqual((stuck["level"], stuck["title"], stuck["cure"]),
                         ("bad", f"Shard {child} pauses", "The split waits: free space."))

    def test_small_and_large_values_take_their_own_ways(self):
        cluster = self.start(self.new_cluster(shards=1))
        cluster.tool("admin", "set-policy", "--by-value-max-bytes", "2KiB", "--wait")
        replies = [self.page.reply()]

        def primary_has_reported():
            replies.append(self.page.reply())
            before, now = (reply["servers"][0]["report_age_us"] for reply in replies[-2:])
            return now < before

        def drawn():
            """For each replica, whether packets move in its link, and what its wire carries."""
            wait_for("a report", primary_has_reported)  # each view starts Node.js
            chain, = self.page.views(*replies)[-1]["chains"]
            self.assertIn("up to 2 KiB go straight to every backup", chain["route"])
            return [(one["link_flows"], one["carries"]) for one in chain["stations"]]

        for value_bytes, tail in (20, (False, "values")), (100_000, (True, "metadata")):
            load = cluster.spawn(f"load-{value_bytes}", "bench", "ycsb", "--workload", "w",
                                 "--records", 10, "--value-bytes", value_bytes,
                                 "--operations", 10 ** 9, "--rate", 50, "--quiet")
            wait_for(f"the way of {value_bytes} bytes",
                     lambda tail=tail: drawn() == [(True, ""), (True, ""), tail])
            load.kill()
        wait_for("rest", lambda: drawn() == 3 * [(False, "")])

    def test_copies_that_are_left_are_counted(self):
        cluster = self.start(self.new_cluster(shards=2))
        cluster.tool("admin", "set-policy", "--min-replicas", 1, "--wait")
        cluster.kill(3)
        self.wait_until_served_by(1, 2)
        view = self.page.view_with("server_unreachable")
        self.assertEqual(view["line"],
                         "degraded: every shard serves, but shards 0, 1 have only 2 of 3 replicas")
        self.assertIn("with 2 copies of shards 0 and 1.", view["text"])
        cluster.kill(2)
        self.wait_until_served_by(1)
        view = self.page.view_with("server_unreachable")
        self.assertIn("only one copy of shards 0 and 1 is left, on server 1.", view["text"])

    def test_healthy_cluster_until_it_is_stopped(self):
        # These checks share a cluster, because starting it takes most of their time.
        record = self.directory / "record"
        record.write_text(f"{int(time.time())}\n")
        cluster = self.new_cluster(shards=1)
        cluster.domain = "shm"
        cluster.coordinator_flags += ["--backup-record", str(record)]
        self.start(cluster)
        with self.subTest("memory is said not to survive a power loss"):
            self.assertEqual(self.page.view_with("none")["risk"],
                             "Servers 1, 2 and 3 may lose all data in a power loss.")

        with self.subTest("stalled writes show the advice of the verdict"):
            reply = self.page.reply()
            reply["verdict"].update(level="degraded", cause="writes_stalled", advice="Delete keys.")
            view, = self.page.views(reply)
            self.assertEqual((view["title"], view["cure"]), ("Writes are stalled", "Delete keys."))

        with self.subTest("a backup is overdue"):
            record.write_text(f"{int(time.time()) - 9 * 3600}\n")
            wait_for("the old backup", lambda: self.page.reply()["backup"]["overdue"])
            view = self.page.view_with("warnings")
            self.assertEqual((view["level"], view["title"]), ("warn", "A backup is overdue"))

        with self.subTest("large values alone get advice on their size"):
            self.load()
            self.assertNotIn("4 MiB", self.page.reply()["capacity"]["advice"])
            cluster.tool("put", "large", "-", stdin=bytes(4 << 20))
            wait_for("the advice",
                     lambda: "Values of 4 MiB" in self.page.reply()["capacity"]["advice"])

        with self.subTest("a stopped cluster is not said to continue"):
            cluster.kill(COORDINATOR, *SERVERS)
            view, = self.page.views(self.page.reply())
            self.assertEqual(view["title"], "No connection to the coordinator")
            self.assertRegex(view["text"], "^This page cannot know whether the servers run")

    def test_restart_of_the_coordinator_shows_no_outage(self):
        cluster = self.start(self.new_cluster(shards=3))
        self.load()
        cluster.spawn("load", "bench", "ycsb", "--workload", "a", "--phase", "run", "--records",
                      KEYS, "--operations", 10 ** 9, "--rate", 20, "--quiet")
        replies = []

        def has_waited_in_a_restart():
            cluster.kill(COORDINATOR)
            cluster.start(COORDINATOR)

            def is_healthy():
                replies.append(self.page.reply())
                return replies[-1].get("verdict", {}).get("level") == "healthy"
            wait_for("a healthy cluster", is_healthy)
            return any(reply.get("state") == "awaits_reports" for reply in replies)
        wait_for("a reply before the reports", has_waited_in_a_restart)

        for reply, view in zip(replies, self.page.views(*replies)):
            if reply.get("state") == "awaits_reports":
                self.assertEqual((view["level"], view["title"]), ("wait", "Waiting for reports"))
            elif reply.get("unheard_servers"):  # on a busy machine
                self.assertGreaterEqual(min(s["age_us"] for s in reply["suspicions"]), GRACE_US)
                self.assertEqual(reply["verdict"]["cause"], "shards_stopped")
                self.assertIsNone(view["numbers"]["Keys"])
            elif "verdict" in reply:
                self.assertEqual((reply["verdict"]["level"], view["numbers"]["Keys"]),
                                 ("healthy", KEYS))
        self.assertEqual(self.page.view_with("none")["title"], "All is well")

    def test_restart_without_a_server(self):
        cluster = self.new_cluster(shards=3)
        cluster.lease = "2s"
        self.start(cluster)
        self.load()
        cluster.kill(COORDINATOR, *SERVERS)
        cluster.start(COORDINATOR, 1)
        wait_for("server 1", lambda: self.page.reply().get("unheard_servers") == [2, 3])
        view = self.page.view_with("shards_stopped")
        self.assertEqual(view["title"], "Servers 2 and 3 are unreachable, all shards wait")
        self.assertIsNone(view["numbers"]["Keys"])
        cluster.start(2)
        self.wait_until_served_by(1, 2)
        self.wait_for_keys(KEYS)
        reply = self.page.reply()
        self.assertEqual(reply["unheard_servers"], [3])
        self.assertEqual({change["reason"] for change in reply["changes"]
                          if change["excluded"] == [3]}, {"server 3 has not registered yet"})
        self.assertRegex(self.text(), r"\n3 +gone ")
        self.assertIn('whale_coordinator_servers{state="away"} 1', cluster.metrics(COORDINATOR))

    def test_two_dead_servers(self):
        cluster = self.start(self.new_cluster(shards=3))
        self.load()
        cluster.kill(2, 3)
        wait_for("both", lambda: self.page.reply()["verdict"]["servers"] == [2, 3])
        view = self.page.view_with("shards_stopped")
        self.assertEqual((view["level"], view["title"]),
                         ("bad", "Servers 2 and 3 are unreachable, all shards wait"))
        self.assertRegex(view["cure"], "^Start servers 2, 3 with their pools, and stop no other")
        self.assertIsNone(view["numbers"]["Keys"])
        self.assertEqual(self.text().splitlines()[1], "advice: " + view["cure"])
        self.assertIn("may be stopped now: no server\n", self.text())
        self.assertNotIn("goes on when", self.text())

        self.wait_for_text("set-policy --min-replicas 1")
        self.follow_advice()
        self.wait_until_served_by(1)
        self.assertEqual(len(cluster.tool("list").stdout.splitlines()), KEYS)

    def test_full_pool_and_then_a_dead_server(self):
        cluster = self.start(self.new_cluster(shards=1))
        self.fill()
        keys = cluster.tool("list").stdout
        self.wait_for_keys(len(keys.splitlines()))
        view = self.page.view_with("pool_full")
        self.assertEqual((view["level"], view["title"]), ("warn", "Shard 0 is full"))
        self.assertIn("restart servers 1, 2, 3 with a larger --pool-bytes", view["cure"])
        self.assertEqual(self.text().count("of its part of the pool"), 1)
        self.assertIn("may be stopped now: any one of servers 1, 2, 3\n", self.text())
        self.assertEqual(self.follow_advice(), {"admin add-server 4 --dry-run"})

        cluster.kill(1)
        self.wait_until_served_by(2, 3)
        view = self.page.view_with("server_unreachable_and_pool_full")
        self.assertEqual(view["title"], "Server 1 is unreachable, and shard 0 is full")
        self.assertEqual(view["cure"], "Start server 1 with its pool, and stop no other server.")
        self.assertEqual(view["numbers"]["Keys"], len(keys.splitlines()))
        self.assertGreater(view["numbers"]["Fullest replica"], 0.8)
        self.assertIn("server 1 is unreachable", view["warnings"][0])
        self.assertRegex(self.text(), "^degraded: every shard serves, but server 1 is unreachable")
        self.assertIn("may be stopped now: no server\n", self.text())
        self.assertNotIn("restart", self.text() + str(view))
        self.assertEqual(self.follow_advice(), {"admin add-server 4 --dry-run"})
        self.assertEqual(cluster.tool("list").stdout, keys)
        self.assertFalse(cluster.status()["shards"][0]["policy"]["evicts"])

    def test_only_server_is_not_to_be_restarted(self):
        cluster = self.new_cluster(shards=1)
        cluster.coordinator_flags += ["--replicas", "1"]
        self.start(cluster, [1])
        self.fill()
        self.assertNotIn("restart", self.page.view_with("pool_full")["cure"])
        self.assertEqual(self.page.reply()["stoppable_servers"], [])

    def test_advice_for_lost_pools_is_a_preview(self):
        cluster = self.start(self.new_cluster(shards=1))
        self.load()
        cluster.kill(*SERVERS)
        for server in SERVERS:
            (cluster.directory / f"server-{server}").rename(cluster.directory / f"kept-{server}")
        cluster.start(*SERVERS)
        self.wait_for_text("`whale admin declare-lost 0`")
        self.assertEqual(self.follow_advice(), {"admin declare-lost 0"})
        cluster.kill(*SERVERS)
        for server in SERVERS:
            cluster.wipe(server)
            (cluster.directory / f"kept-{server}").rename(cluster.directory / f"server-{server}")
        cluster.start(*SERVERS)
        self.assertEqual(len(cluster.tool("list").stdout.splitlines()), KEYS)

    def test_standby_and_lost_etcd(self):
        etcd = self.enterContext(Etcd(self.directory, PORT + 2))
        cluster = self.new_cluster(shards=1)
        cluster.store = etcd.store
        self.start(cluster)
        self.children.launch("standby", WHALE, "coordinator", "--port", PORT + 4, "--store",
                             etcd.store, "--http-port", PORT + 5, "--shards", 1)
        standby = Page(self.directory, PORT + 5)
        wait_for("the leader's page", lambda: standby.reply()["leader_page"])
        self.assertEqual(standby.view_with("stands_by")["link"],
                         f"http://127.0.0.1:{cluster.http_port(COORDINATOR)}/")

        etcd.members[0].kill()
        for page in self.page, standby:
            view = page.view_with("store_fails")
            self.assertEqual((view["level"], view["title"]),
                             ("bad", "This coordinator cannot use its configuration store"))
            self.assertIn("New clients cannot connect", view["text"])
            self.assertIn("Start the members of etcd", view["cure"])
        wait_for("the remedy", lambda: b"start the members of etcd" in run(
            WHALE, "status", "--cluster", cluster.address, "--timeout", "1s", code=2).stderr)
        self.assertEqual(self.page.views({"error": "bad gateway"}, None), [{}, {}])

    def test_gateway(self):
        cluster = self.start(self.new_cluster(shards=3))
        gateway = cluster.start_gateway(PORT + 1, "--max-clients", 1)

        def has_written():  # the probe of the port may still count as the one client
            client = self.enterContext(socket.create_connection(("127.0.0.1", PORT + 1)))
            try:
                client.sendall(b"SET a 1\r\nSELECT 1\r\nSET a 1\r\nSET b 1\r\n")
                return client.makefile("rb").read(20) == b"+OK\r\n" * 4
            except ConnectionError:
                return False
        wait_for("the writes", has_written)
        self.wait_for_keys(3)
        view = self.page.view_with("clients_refused")
        self.assertEqual((view["title"], view["numbers"]["Keys"]), ("New clients are refused", 3))

        gateway.kill()
        wait_for("the lost gateway", lambda: self.page.reply()["lost_gateways"])
        view = self.page.view_with("warnings")
        self.assertEqual((view["level"], view["title"]),
                         ("warn", f"The Redis gateway 127.0.0.1:{PORT + 1} is silent"))
        cluster.start_gateway(PORT + 1)
        self.assertEqual(self.page.view_with("none")["level"], "good")


class DiskRepliesTest(PageCase):
    def test_slow_and_hung_disk(self):
        cluster = self.new_cluster(shards=1)
        cluster.domain = "disk"
        cluster.coordinator_flags += ["--failover", "lease"]
        cluster.disks = {server: Disk() for server in SERVERS}
        self.start(cluster)
        self.assertEqual(self.page.views(self.page.reply())[0]["risk"], "")
        cluster.spawn("load", "bench", "ycsb", "--workload", "w", "--records", 10,
                      "--operations", 10 ** 9, "--rate", 20, "--quiet")
        cluster.disks[3].state.sync_us = 150_000
        wait_for("a slow replica", lambda: self.page.reply()["slow_replicas"])
        wait_for("the slow disk", lambda: self.page.view_with("warnings")["title"]
                 == "Writes wait for the disk of server 3")
        cluster.disks[3].stall()
        view = self.page.view_with("disk_hung")
        self.assertEqual((view["level"], view["title"]), ("warn", "The disk of server 3 hangs"))
        self.assertNotIn(1, self.page.reply()["stoppable_servers"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
