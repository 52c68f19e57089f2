#!/usr/bin/python3 -B
"""A command changes only what its user has named, and ignores no setting in silence.

  settings_test.py WHALE [TEST...]
"""
import contextlib
import json
import os
import signal
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import (  # noqa: E402
    DEADLINE_SECONDS,
    ROOT,
    DevCluster,
    run,
    wait_for,
)
from support.processes import children_of  # noqa: E402

NOBODY = f"127.0.0.1:{PORT + 60}"
SMALL = ("--shards", 1, "--pool-bytes", "72MiB", "--replicas", 1)


def whale(*words, code=0, stdin=b"", **variables):
    """Returns the output and the errors."""
    done = run("env", *(f"WHALE_{name}={value}" for name, value in variables.items()),
               WHALE, *words, code=code, stdin=stdin)
    return done.stdout.decode(errors="replace"), done.stderr.decode()


class CommandsTest(TestCase):
    in_memory = True

    def config(self, text):
        (self.directory / "whale.toml").write_text(text)
        return "--config", self.directory / "whale.toml"

    def test_variable_and_file_name_different_clusters(self):
        cluster = self.serving_cluster()
        cluster.tool("put", "cart:1", "kept")
        config = self.config(f'cluster = "{NOBODY}"\ntimeout = "60s"\n')
        for words in ("delete --prefix cart:", "put cart:1 v", "cas cart:1 0 v", "ttl cart:1 1ms",
                      "load -", f"restore {self.directory} --overwrite",
                      f"backup {self.directory}/backups", "volume delete disk", "bench ycsb",
                      "bench verify", "admin drain 1", "admin set-policy --when-full evict",
                      "get cart:1", "ttl cart:1", "list", "scan", "usage", "watch", "status", "top",
                      "doctor", "dump -", "volume list", f"redis --port {PORT + 1}"):
            _, said = whale(*words.split(), *config, CLUSTER=cluster.address, code=2)
            self.assertRegex(said, f"nothing was changed: WHALE_CLUSTER .* names {NOBODY}", words)
        _, said = whale("admin", "restore-store", *self.config('[coordinator]\nstore = "file:a"'),
                        STORE=f"file:{self.directory}/b", code=2)
        self.assertIn("choose one with --store", said)
        _, said = whale("serve", *self.config(f'coordinator = "{NOBODY}"'),
                        COORDINATOR=cluster.address, code=2)
        self.assertIn("choose one with --coordinator", said)

        config = self.config(f'cluster = "{NOBODY}"\ntimeout = "60s"\n')
        _, said = whale("delete", "cart:1", *config, "--cluster", cluster.address, CLUSTER=NOBODY)
        self.assertEqual(said, "")
        config = self.config(f'cluster = ["{NOBODY}", "localhost:{PORT}"]\ntimeout = "60s"\n')
        self.assertEqual(whale("put", "a", "b", *config, CLUSTER=cluster.address)[1], "")

    def test_admin_commands_leave_the_settings_of_daemons_alone(self):
        cluster = self.serving_cluster(shards=2)
        shared = f'cluster = "{cluster.address}"\ntimeout = "60s"\nshards = 1\nmirrors = 0\n'

        def policies():
            return [(shard["policy"]["mirrors"], shard["policy"]["evicts"])
                    for shard in cluster.status()["shards"]]

        config = self.config(shared)
        _, said = whale("admin", "set-policy", *config, WHEN_FULL="evict", code=2)
        self.assertRegex(said, r"(?s)--when-full \(WHALE_WHEN_FULL\) is ignored.*no flag names")
        self.assertIn("either --shards", whale("admin", "split", *config, SHARDS=3, code=2)[1])
        self.assertEqual(policies(), [(1, False)] * 2)

        output, _ = whale("admin", "set-policy", "--when-full", "evict", "--wait", *config)
        self.assertEqual(output.splitlines()[-1], "the change applies to all shards")
        self.assertEqual(policies(), [(1, True)] * 2)

        config = self.config(shared + "[admin.set-policy]\nshards = 0\nmirrors = 2\n")
        output, _ = whale("admin", "set-policy", "--wait", *config)
        self.assertEqual(output.splitlines()[-1], "the change applies to shard 0")
        self.assertEqual(policies(), [(2, True), (1, True)])

    def test_server_refuses_the_cluster_of_clients(self):
        # Without --id, a server that had no such check would fail too, and dial nobody.
        for flags, variables in ((self.config(f'cluster = "{NOBODY}"'), {}),
                                 ((), {"CLUSTER": NOBODY})):
            self.assertIn(f"names the cluster {NOBODY}",
                          whale("serve", *flags, code=2, **variables)[1])
            self.assertIn("needs --id",
                          whale("serve", "--coordinator", NOBODY, *flags, code=2, **variables)[1])

    def test_ignored_settings_are_named_wherever_they_come_from(self):
        serve = ("serve", "--coordinator", NOBODY)  # it ends for lack of --id
        config = self.config('worker = 2\n[serve]\nverbs = "device=mlx5_0"\n')
        _, said = whale(*serve, *config, FABRIC_ADVERTISE="a", POOL_BYTE="2GiB", code=2)
        for warning in (r"--worker \(\S+:1\)", r"--verbs \(\S+:3\)", "WHALE_POOL_BYTE",
                        r"--fabric-advertise \(WHALE_FABRIC_ADVERTISE\)"):
            self.assertRegex(said, f"warning: {warning} is ignored")
        _, said = whale(*serve, HOME="a", PID=1, LOG_DIR="a", LOCK_TOKEN=1, SHARD=1, code=2)
        self.assertNotIn("warning", said)

    def test_mistakes_that_would_do_something_else_are_errors(self):
        at = f"--cluster {NOBODY}"
        store = f"--store file:{self.directory}/store"
        for words, variables, fix in (
                (f"delete --prefix a {at}", {"DRYRUN": 1}, "write WHALE_DRY_RUN"),
                (f"put k v {at}", {"CLUSTR": NOBODY}, "write WHALE_CLUSTER"),
                (f"status --max-wait 1m {at}", {}, "needs --wait-whole"),
                (f"admin restore-store --overwrite {store}", {}, "COPY is missing"),
                (f"dev --port {PORT} --redis-port 0", {"DIR": ""}, "--dir is empty"),
                (f"redis --port {PORT} --script-timeout 0s {at}", {}, "such as 24h")):
            self.assertIn(fix, whale(*words.split(), code=2, **variables)[1])

    def test_dash_is_no_path_where_a_command_cannot_stream(self):
        self.enterContext(contextlib.chdir(self.directory))
        for words in ("admin save-store - --store file:s", "admin restore-store - --store file:s",
                      "watch --position-file -", "get k --token-file -", "get k --tls-key -",
                      "get k --config -", "serve --dir -", "doctor --dir -",
                      "bench ycsb --dir -",
                      f"dev --port {PORT} --redis-port 0 --dir -",
                      f"dev --port {PORT} --redis-port 0 --ready-file -",
                      "coordinator --backup-record -", "volume serve v --socket -",
                      "volume run --volume v --pool - true", "vm run --volume v --disk - true"):
            _, said = whale(*words.split(), CLUSTER=NOBODY, COORDINATOR=NOBODY, code=2)
            self.assertIn("./- for that name", said, words)
        self.assertEqual(os.listdir(), [])

    def test_examples_cause_no_warning(self):
        for example in (ROOT / "deploy/example").glob("*.toml"):
            _, said = whale("serve", "--config", example, "--id", 0, REMOVED_EXIT_CODE=3, code=2)
            self.assertRegex(said, "^whale: a server needs --id")
        # As the scheduled backups do, in the environment of their unit.
        _, said = whale("backup", self.directory, "--list", FULL_EVERY="7d", KEEP_FULL=4,
                        TIMEOUT="1m", CLUSTER=NOBODY, code=2)
        self.assertNotIn("warning", said)

    def test_dump_reads_listed_keys_from_their_database(self):
        cluster = self.serving_cluster()
        cluster.start_gateway(PORT + 1)
        for database, value in (0, "other"), (1, "wanted"):
            run("redis-cli", "-p", PORT + 1, "-n", database, "set", "user:1", value)
        settings = {"CLUSTER": cluster.address, "TIMEOUT": "60s", "DATABASE": 1}
        keys, _ = whale("list", "--prefix", "user:", **settings)
        saved, said = whale("dump", "--keys", "-", "-", stdin=keys.encode(), **settings)
        self.assertRegex(saved, r"^[^\n]*user:1\twanted\n$")
        self.assertNotIn("warning", said)
        self.assertIn("give --database 1", whale("dump", "-", **settings, code=2)[1])

    def test_database_of_listed_keys_changes_no_key_of_database_zero(self):
        cluster = self.serving_cluster()
        cluster.tool("put", "k", "kept")
        settings = {"CLUSTER": cluster.address, "TIMEOUT": "60s"}
        config = self.config("database = 1\n")
        for words in ("put k v", "cas k 0 v", "ttl k 1ms", "delete k", "get k", "ttl k",
                      "lock k true", "bench ycsb", "bench verify"):
            for flags, variables in (config, {}), ((), {"DATABASE": 1}):
                _, said = whale(*words.split(), *flags, **settings, **variables, code=2)
                self.assertRegex(said, "nothing was changed: .* always in database 0", words)
        self.assertEqual(whale("get", "k", *config, **settings, DATABASE=0), ("kept", ""))
        for words in "put k v", "delete k":
            self.assertEqual(whale(*words.split(), *config, **settings, DATABASE=0)[1], "")

    def test_coordinator_names_flags_that_an_existing_cluster_overrides(self):
        cluster = self.new_cluster()
        cluster.lease = "1s"  # a recovery waits for it
        cluster.start()
        wait_for("the cluster", lambda: cluster.status().get("all_active"))
        cluster.stop(0)
        cluster.coordinator_flags += ["--first-version", str(2**40)]
        flags = list(cluster.coordinator_flags)
        cluster.coordinator_flags += ["--replicas", "2", "--key-tags=false"]
        cluster.start(0)
        wait_for("the warnings", lambda: all(f"--{flag} has no effect" in cluster.log(0)
                                             for flag in ("first-version", "replicas", "key-tags")))
        cluster.stop(0)
        cluster.coordinator_flags = flags
        cluster.wipe(0)
        cluster.coordinator_flags += ["--syncs", "majority"]
        cluster.start(0)
        wait_for("all servers", lambda: len(cluster.status().get("servers", ())) == 3)
        cluster.tool("admin", "recover", "--confirm", "--accept-loss")
        self.assertIn("--syncs has no effect", cluster.log(0))

    def test_zero_operations_run_for_the_time_limit(self):
        output = self.serving_cluster().tool(
            "bench", "ycsb", "--quiet", "--records", 10, "--operations", 0, "--rate", 100,
            "-p", "maxexecutiontime=2").stdout.decode()
        self.assertRegex(output, r"\[READ\], Operations, [1-9]")

    def test_process_one_ends_on_signals(self):
        unshare = ("unshare", "--map-root-user", "--pid", "--fork", "--kill-child")
        if run(*unshare, "true", code=None).returncode != 0:
            self.skipTest("needs namespaces")
        fifo = self.directory / "input"
        os.mkfifo(fifo)
        for how in signal.SIGINT, signal.SIGTERM:
            wrapper = self.children.launch("load", "env", "--default-signal", *unshare, WHALE,
                                           "load", fifo, "--cluster", NOBODY)
            with open(fifo, "wb"):  # returns once the command has begun, and keeps it waiting
                os.kill(children_of(wrapper.pid)[0], how)
                self.assertEqual(wrapper.wait(DEADLINE_SECONDS), 128 + how)


class DevTest(TestCase):
    in_memory = True

    def dev(self, data, *flags):
        return DevCluster(WHALE, self.directory, PORT, "--dir", data, *SMALL, *flags)

    def refusal(self, data, *flags):
        return whale("dev", "--port", PORT, "--redis-port", 0, "--dir", data, *SMALL, *flags,
                     code=2)[1]

    def test_flags_change_the_policy_of_an_existing_cluster(self):
        data = self.directory / "data"
        tls = ("--tls", "--fabric", "tcp")
        access = ["--tls-ca", data / "tls/ca.pem", "--tls-cert", data / "tls/cert.pem",
                  "--tls-key", data / "tls/key.pem", "--token-file", data / "tls/admin.token"]
        with self.dev(data, *tls, "--when-full", "evict", "--window-bytes", "1MiB"):
            pass
        flags = (*tls, "--when-full", "refuse", "--session-lease", "90s", "--mirrors", 1,
                 "--min-replicas", "auto", "--by-value-max-bytes", "auto")
        for _ in range(2):
            with self.dev(data, *flags) as cluster:
                cluster.client_flags += access
                policy = cluster.status()["shards"][0]["policy"]
                self.assertEqual((policy["evicts"], policy["window_bytes"]), (False, 1 << 20))
                changes = [line for line in cluster.log("dev").splitlines() if "changed" in line]
        self.assertEqual(changes, ["whale: the policy of the existing cluster was changed: "
                                   "--session-lease 1m30s --when-full refuse"])

    def test_benchmark_runs_with_the_policy_that_it_was_given(self):
        bench = ("bench", "ycsb", "--dev", "--port", PORT, "--dir", self.directory / "data",
                 *SMALL, "--records", 10, "--operations", 10, "--timeout", "60s")
        whale(*bench, "--when-full", "evict")
        _, said = whale(*bench, "--when-full", "refuse", "--policy", "window-bytes=1MiB")
        self.assertIn("was changed: --when-full refuse --window-bytes 1MiB", said)

    def test_flags_that_cannot_change_are_refused(self):
        data = self.directory / "data"
        with self.dev(data, "--key-tags=false", "--domain", "shm"):
            pass
        self.assertIn("--key-tags, which cannot change", self.refusal(data, "--key-tags"))
        self.assertIn("--first-version, which cannot change",
                      self.refusal(data, "--first-version", 2**40))

    def test_directory_on_a_disk_survives_a_power_loss_by_default(self):
        disk = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp")))
        if run("stat", "-f", "-c", "%T", disk).stdout.strip() == b"tmpfs":
            self.skipTest("needs a disk")

        def domain(data, *flags):
            with self.dev(data, *flags) as cluster:
                return json.dumps(cluster.status()["survives"])

        self.assertIn("power", domain(disk / "new"))
        in_memory = domain(disk / "old", "--domain", "shm")
        self.assertNotIn("power", in_memory)
        self.assertEqual(domain(disk / "old"), in_memory)
        self.assertIn("another domain", self.refusal(disk / "old", "--domain", "disk"))
        for persist in "always", "interval=1s":
            self.assertIn("another domain", self.refusal(disk / "old", "--persist", persist))


if __name__ == "__main__":
    unittest.main()
