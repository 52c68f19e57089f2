#!/usr/bin/env python3
"""The chart on a real Kubernetes, under a checked load: trials.py [-k PATTERN]

Needs five nodes with the images of images.sh, and a default storage class. It cordons, labels
and drains nodes. Faults of nodes, processes and the API server need cluster.sh, and are skipped
elsewhere. Pauses are printed, not judged.
"""
import datetime
import json
import os
import signal
import tempfile
import time
import unittest
from pathlib import Path

from kube import CHART, ROOT, Namespace, run, until
from release import (APP, DB, DOMAIN, IMAGE, SERVERS, UnderLoad, as_role, deploy, holders, leader,
                     needs_rig, node_of, processes, remove, rig, status, whale)
from second_day import OtherReleases, SecondDay


class Trials(UnderLoad):
    def test_01_install(self):
        self.assertIn("it survives the loss", DB.helm("test whale --logs"))
        self.assertIn("confirmed", whale(f"status --cluster whale-coordinator.{DB.name}:7400"))
        until(lambda: status()["warnings"] == [], 30)
        for server in status()["servers"]:
            node = node_of(f"whale-{server['server']}")
            self.assertEqual(server["zone"], f"zone-{node}" if node in self.nodes[:2] else node)
        self.assertIn("needs the role admin", whale("admin balance", fails=True))
        DB.kubectl("exec -i whale-1 -- whale admin balance --token-file /dev/stdin",
                   stdin=DB.secret("whale-tokens")["admin"].decode())
        self.check("helm test", ("sdk", "gateway"))

    def test_02_upgrade(self):
        for values in (["podAnnotations.restart=a"], []):
            before = processes()
            deploy(*values)
            until(lambda: not before & processes())
            self.assertEqual(self.check("helm upgrade")["exclusions"], 1)

    def test_03_drain(self):
        node = node_of("whale-2")
        DB.kubectl(f"drain {node} --ignore-daemonsets --delete-emptydir-data")
        DB.kubectl(f"uncordon {node}")
        self.assertEqual(self.check("kubectl drain")["exclusions"], 1)

    def test_04_all_servers_are_deleted(self):
        for n in (1, 2, 3):
            APP.kubectl(f"exec load -- getent hosts whale-{n}.whale.{DOMAIN}")
        DB.kubectl(f"delete pods {SERVERS}")
        resumed = self.check("all servers deleted", ())["sdk"]["resumed"]
        started = max(pod["status"]["containerStatuses"][0]["state"]["running"]["startedAt"]
                      for pod in DB.get(f"pods {SERVERS}")["items"])
        print(f"  served {resumed - datetime.datetime.fromisoformat(started).timestamp():.1f} s",
              "after the last container started")

    @needs_rig
    def test_05_node_of_the_leader_dies(self):
        servers = {node_of(f"whale-{n}"): f"whale-{n}" for n in (1, 2, 3)}
        while (node := node_of(until(leader))) not in servers:
            DB.kubectl(f"delete pod {leader()}")
            DB.kubectl("rollout status statefulset/whale-coordinator")
        lost = servers.pop(node)
        rig("kill-node", node[-1])
        until(lambda: "is gone" in whale("status", min(servers.values())))
        self.assertIn("may not survive",
                      whale("status --check-host-loss", min(servers.values()), fails=True))
        DB.kubectl(f"cordon {node}")
        DB.kubectl(f"delete pvc data-{lost} --wait=false")
        DB.kubectl(f"delete pods --force --field-selector spec.nodeName={node}")
        self.check("the leader's node dies", ())
        self.assertNotEqual(node_of(lost), node)
        rig("start-node", node[-1])
        DB.kubectl(f"wait --for condition=Ready node/{node} --timeout 3m")
        DB.kubectl(f"uncordon {node}")

    def test_06_scale(self):
        for _ in range(2):
            deploy("servers=4")
            until(lambda: 4 in holders() and not status()["moves"])
            self.check("4 servers")
            DB.helm("rollback --wait whale")
            self.assertEqual(holders(), {1, 2, 3})
            self.assertEqual(status()["not_whole"], [])
            self.check("3 servers")

    def test_07_failed_drain_is_undone(self):
        revision = json.loads(DB.helm("history whale -o json"))[-1]["revision"]
        deploy("servers=4")
        before = processes()
        until(lambda: 4 in holders() and not status()["moves"])
        rate = status()["shards"][0]["policy"]["copy_bytes_per_second"]
        as_role("read-write", "for n in {1..40}; do printf '%s\t%01000000d\n' large$n 0; done | "
                "whale load - --format tsv")
        as_role("admin", "whale admin set-policy --wait --copy-bytes-per-second 1MiB")
        self.assertIn("could not be drained", deploy("drainTimeoutSeconds=1", fails=True))
        as_role("admin", f"whale admin set-policy --wait --copy-bytes-per-second {rate}")
        until(lambda: holders() == {1, 2, 3, 4} and not status()["moves"])
        self.assertEqual(status()["drained"] + status()["draining"], [])
        servers = {pod["status"]["containerStatuses"][0]["containerID"]
                   for pod in DB.get(f"pods {SERVERS}")["items"]}
        self.assertEqual(len(servers & before), 4)
        # No node is left for the fifth.
        DB.helm("upgrade whale --reuse-values --set servers=5", CHART)
        DB.helm("rollback --wait whale", revision)
        self.assertEqual(status()["moves"], [])
        self.check("a drain fails, and a pod finds no node")

    @needs_rig
    def test_08_api_server_is_away(self):
        until(lambda: len(processes()) == 8)
        # The API server would learn of a restart only later.
        pids = ("pgrep", "-f", "^/usr/bin/whale (serve|coordinator|redis) ")
        before = run(*pids)
        rig("stop-api")
        time.sleep(120)
        rig("start-api")
        self.check("no API server", ("sdk", "gateway"))
        self.assertEqual(run(*pids), before)

    @needs_rig
    def test_09_leader_is_frozen(self):
        old = leader()
        container = DB.get(f"pod {old}")["status"]["containerStatuses"][0]["containerID"]
        pid, = (int(pid) for pid in run("pgrep", "-f", f"advertise={old}.{DOMAIN}").split()
                if container.split("/")[-1] in Path(f"/proc/{pid}/cgroup").read_text())
        os.kill(pid, signal.SIGSTOP)
        try:
            until(lambda: leader() != old and "is gone" in whale("status"))
            before = DB.secret("whale-state")
        finally:
            os.kill(pid, signal.SIGCONT)
        until(lambda: status()["warnings"] == [])
        self.assertEqual(DB.secret("whale-state"), before)
        self.check("a frozen leader", ("sdk", "gateway"))

    def test_10_certificate_is_replaced(self):
        names = [f"whale-coordinator-{n}" for n in (1, 2, 3)]
        error = whale(f"get key --cluster {names[0]}:7400", fails=True)
        self.assertIn("tls.extraNames", error)
        self.assertNotIn("whale dev", error)
        until(lambda: len(processes()) == 8)
        before = processes()
        DB.kubectl("delete secret whale-tls")
        deploy("tls.extraNames={%s}" % ",".join(names))
        for name in names:
            until(lambda: whale(f"status --cluster {name}:7400"))
        self.assertEqual(processes(), before)
        self.check("a new certificate", ("sdk", "gateway"))

    def test_11_install_again(self):
        DB.helm("uninstall --wait whale")
        until(lambda: not processes())
        deploy()
        self.check("uninstall and install", ())

    def test_12_backup_into_a_second_release(self):
        keys = {line for line in whale("dump -").splitlines() if "/" in line}
        DB.kubectl("create job backup --from cronjob/whale-backup")
        DB.kubectl("wait job/backup --for condition=Complete --timeout 3m")
        DB.kubectl("delete job backup")
        self.addCleanup(remove, "copy")
        deploy("restore.claim=backups", "servers=4", "poolSize=512Mi", release="copy")
        added, = DB.get("pod copy-whale-4")["status"]["containerStatuses"]
        self.assertEqual(added["restartCount"], 0)
        self.assertGreater(len(keys), 20)
        self.assertEqual(len(keys - set(whale("dump -", "copy-whale-4").splitlines())), 0)
        self.check("backup and restore")

    def test_13_bad_input(self):
        for value, cause in (("rbac.create=false", "cannot get resource.*rbac.create"),
                             ("tls.existingSecret=whale-tls", "lacks the names bad-whale-coord"),
                             ("tokens.existingSecret=none", "missing.*tokens.existingSecret")):
            self.assertRegex(deploy(value, release="bad", fails=True), cause)
            remove("bad")

    def test_14_one_node_with_its_own_etcd_and_secrets_grows_its_pools(self):
        url = "http://0.0.0.0:2379"
        APP.kubectl(f"run etcd --image {IMAGE} --image-pull-policy Never --port 2379 --expose "
                    f"--command -- etcd --data-dir /tmp/etcd --listen-client-urls {url} "
                    f"--advertise-client-urls {url}")
        self.addCleanup(APP.kubectl, "delete pod,service etcd")
        values = ["oneNode=true", "poolSize=256Mi", "server.cpu=100m", "zoneLabel=",
                  "tokens.existingSecret=whale-tokens",
                  f"etcd.endpoints[0]=http://etcd.{APP.name}:2379",
                  rf"nodeSelector.kubernetes\.io/hostname={self.nodes[0]}"]
        deploy(*values, release="small")
        self.addCleanup(remove, "small")
        values += ["poolSize=512Mi", "tls.existingSecret=small-whale-tls"]
        self.assertIn("--cascade=orphan", deploy(*values, release="small", fails=True))
        DB.kubectl("delete statefulset small-whale --cascade=orphan")
        deploy(*values, release="small")
        DB.helm("test small")
        for server in json.loads(whale("status --json", "small-whale-1"))["servers"]:
            self.assertGreater(server["pool_segments"] * server["segment_bytes"], 256 << 20)

    def test_15_released_manifest(self):
        plain = Namespace("whale-trial-plain").create()
        self.addCleanup(plain.kubectl, f"delete namespace {plain.name}")
        with tempfile.TemporaryDirectory() as work:
            run(ROOT / "deploy/make_access.sh", f"{work}/access",
                *(f"{name}-{n}.{name}" for name in ("whale", "whale-coordinator") for n in "123"))
            plain.kubectl(f"create secret generic whale-access --from-file={work}/access")
        manifest = (ROOT / "deploy/kubernetes/whale.yaml").read_text()
        # All nodes share the memory and the cores of one machine.
        manifest = manifest.replace('"4GiB"', '"512MiB"').replace('cpu: "1"', "cpu: 100m")
        plain.kubectl("apply -f -", stdin=manifest.replace(
            "image: whale\n", f"image: {IMAGE}\n          imagePullPolicy: Never\n"))
        until(lambda: plain.kubectl("exec whale-1 -- whale put greeting hello") is not None)
        plain.kubectl("delete pod whale-2")
        until(lambda: "hello" in plain.kubectl("exec whale-2 -- whale get greeting"))
        until(lambda: plain.kubectl("exec whale-1 -- whale status").count(": up\n") == 3)
        plain.kubectl("delete pvc data-whale-coordinator-3 --wait=false")
        plain.kubectl("delete pod whale-coordinator-3")
        until(lambda: "is down" in plain.kubectl("exec whale-1 -- whale status"))


if __name__ == "__main__":
    unittest.main(defaultTest=[suite.__name__ for suite in (Trials, SecondDay, OtherReleases)],
                  verbosity=2)
