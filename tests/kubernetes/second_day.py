"""What happens to a release after its first day. trials.py runs these trials after its own.

The procedures are the commands of docs/kubernetes.md.
"""
import json
import os
import re
import tempfile
import textwrap
import unittest
from pathlib import Path

from kube import CHART, ROOT, Namespace, run, until
from release import (APP, DB, IMAGE, SERVERS, UnderLoad, as_role, deploy, needs_rig,
                     node_of, prepare, processes, remove, rig, start_load, whale)

DRILL = Namespace("whale-trial-drill")
SMALL = ("servers=1", "replicas=1", "coordinators=1", "poolSize=256Mi", "server.cpu=100m")


def commands(heading, block=0):
    """A block of commands of the page, with this test's namespaces and image."""
    section = (ROOT / "docs/kubernetes.md").read_text().split(f"# {heading}\n")[1]
    text = textwrap.dedent(re.findall(r"(?m)(?:^    .*\n)+", section)[block])
    for name, here in ((r"\bdb\b", DB.name), ("-n app", f"-n {APP.name}"), ("drill", DRILL.name),
                       (r"REGISTRY/whale:\d", IMAGE), ("deploy/helm/whale", str(CHART))):
        text = re.sub(name, here, text)
    return text


def follow(heading, block=0):
    with tempfile.TemporaryDirectory() as work:
        Path(work, "values.yaml").write_text(f"image: {IMAGE}\n")
        return run("env", "-C", work, "bash", "-eo", "pipefail", "-c", commands(heading, block))


def written_keys(space=DB):
    lines = space.kubectl("exec whale-1 -c server -- whale dump - --timeout 60s").splitlines()
    return {line for line in lines if "/" in line}


def back_up(name="whale"):
    DB.kubectl(f"create job backup --from cronjob/{name}-backup")
    DB.kubectl("wait job/backup --for condition=Complete --timeout 3m")
    log = DB.kubectl("logs job/backup")
    DB.kubectl("delete job backup")
    return log


def copy_objects(kinds):
    """As a restore with a namespace mapping does."""
    objects = DB.get(kinds)
    for item in objects["items"]:
        kept = ("name", "labels") + ("annotations",) * (item["kind"] != "PersistentVolumeClaim")
        item["metadata"] = {key: item["metadata"].get(key) for key in kept}
        spec = item.get("spec", {})
        if spec.get("clusterIP") != "None":
            for key in "clusterIP", "clusterIPs", "volumeName":
                spec.pop(key, None)
    DRILL.kubectl("apply -f -", stdin=json.dumps(objects))


def volume_of(space, claim):
    name = until(lambda: space.get(f"pvc {claim}")["spec"].get("volumeName"))
    return space.get(f"pv {name}")["spec"]["local"]["path"]


class SecondDay(UnderLoad):
    def test_20_commands_of_the_page(self):
        follow("Connect")
        put = commands("Connect", 1)
        self.assertNotIn("Invalid", APP.kubectl("exec load -- bash -c", f"exec 2>&1; {put}"))
        self.assertEqual(whale("get greeting").strip(), "hello")
        follow("Connect", 2)
        follow("Upgrade")
        before = processes(SERVERS)
        self.assertIn("cannot change etcd.endpoints",
                      deploy("etcd.endpoints={http://etcd:2379}", fails=True))
        self.assertEqual(processes(SERVERS), before)
        self.check("a refused value", ("sdk", "gateway"))

    @needs_rig
    def test_21_namespace_is_copied(self):
        DRILL.create("restricted")
        self.addCleanup(DRILL.kubectl, f"delete namespace {DRILL.name}")
        as_role("read-write", "whale put owner original")
        keys = written_keys()
        copy_objects("pvc")
        # cp is no snapshot, so nothing may write meanwhile.
        DB.kubectl("scale statefulset whale --replicas 0")
        until(lambda: not DB.get(f"pods {SERVERS}")["items"])
        for claim in (f"data-whale-{n}" for n in (1, 2, 3)):
            run("cp", "-aT", volume_of(DB, claim), volume_of(DRILL, claim))
        DB.kubectl("scale statefulset whale --replicas 3")
        self.check("the volumes are copied", ())
        copy_objects("secrets,configmaps,leases,serviceaccounts,roles,rolebindings,services,"
                     "statefulsets,deployments,cronjobs,poddisruptionbudgets")
        for container in "whale-coordinator-1", "whale-3 -c zone":
            until(lambda: "Copy a namespace" in DRILL.kubectl(f"logs {container}"))
        until(lambda: "waiting for the cluster" in DRILL.kubectl("logs deployment/whale-redis"))

        follow("Copy a namespace")
        until(lambda: follow("Copy a namespace", 1))
        self.assertEqual(len(keys - written_keys(DRILL)), 0)
        as_role("read-write", "whale put owner copy", space=DRILL)
        DRILL.helm("uninstall --wait whale")
        DB.kubectl("delete pod whale-3")
        self.check("a copy of the namespace")
        self.assertEqual(whale("get owner").strip(), "original")

    @needs_rig
    def test_22_upgrade_while_a_node_is_down(self):
        deploy()
        node = node_of("whale-2")
        DB.kubectl(f"cordon {node}")
        before = processes(SERVERS)
        rig("kill-node", node[-1])
        until(lambda: json.loads(whale("status --json"))["not_whole"])
        upgrade = f"upgrade whale {CHART} --reuse-values --set"
        self.assertIn("is degraded", DB.helm(upgrade, "server.extraArgs={--spin=0us}", fails=True))
        DB.helm("rollback whale")
        refusal = DB.helm(upgrade, "backup.keepFull=9", fails=True)
        DB.helm(upgrade, "backup.keepFull=9," + re.search(r"allowDegraded=[\w-]+", refusal)[0])
        self.assertEqual(processes(SERVERS), before)
        rig("start-node", node[-1])
        DB.kubectl(f"uncordon {node}")
        self.check("upgrades while a node is down", ())

    def test_23_new_tokens(self):
        until(lambda: len(processes()) == 8)
        before, old = processes(), DB.secret("whale-tokens")
        follow("Replace tokens or the certificate")
        new = DB.secret("whale-tokens")["read-write"].decode()
        follow("Connect", 2)
        self.assertIn("token is not known", DB.kubectl(
            "exec -i whale-1 -- whale status --token-file /dev/stdin", stdin=old["admin"].decode(),
            fails=True))
        follow("Connect")
        until(lambda: APP.kubectl("exec load -- cat /etc/whale/token") == new)
        for pod in DB.get("pods --field-selector status.phase=Running")["items"]:
            until(lambda: "tokens reloaded" in DB.kubectl("logs", pod["metadata"]["name"]))
        self.check("new tokens", ("sdk", "gateway"))
        start_load(self.nodes[-1])
        as_role("admin", "whale admin rotate-key")
        self.assertEqual(self.check("servers attach with their new token")["exclusions"], 0)
        self.assertEqual(processes(), before)

    def test_24_backup_loss_restore_and_backup(self):
        keys = written_keys()
        self.assertGreater(len(keys), 20)
        lost = re.search(r"full-[\w-]+", back_up())[0]
        APP.kubectl("delete pod load --now")
        follow("Uninstall")
        follow("Back up and restore")
        self.assertEqual(len(keys - written_keys()), 0)
        deploy("backup.keepFull=1")
        for number in 1, 2:
            log = back_up()
            self.assertNotIn(lost, re.search(rf"backup {number} in \S+", log)[0])
            self.assertIn(f"{lost} beyond --keep-full", log)
        start_load(self.nodes[-1])
        self.check("backup, loss, restore and backup")


class OtherReleases(unittest.TestCase):
    def setUp(self):
        prepare()

    def test_25_two_workers(self):
        values = (*SMALL, "server.workers=2", "shards=6", "replicas=2")
        self.addCleanup(remove, "two")
        deploy(*values, "servers=3", release="two")
        as_role("read-write", "seq -f '%g\tvalue' 1000 >/tmp/keys.tsv && whale load /tmp/keys.tsv",
                "two-whale")
        deploy(*values, "servers=2", release="two")
        shards = json.loads(whale("status --json", "two-whale-1"))["shards"]
        self.assertEqual({server for shard in shards for server in shard["placed"]},
                         {101, 102, 201, 202})
        self.assertEqual(len(whale("dump -", "two-whale-1").splitlines()), 1000)

    def test_26_restart_with_a_pool_full_of_tiny_keys(self):
        def restarts():
            return DB.get("pod tiny-whale-1")["status"]["containerStatuses"][0]["restartCount"]

        def count():
            shards = json.loads(whale("status --json", "tiny-whale-1"))["shards"]
            return sum(shard["replicas"][0].get("keys", 0) for shard in shards)
        self.addCleanup(remove, "tiny")
        deploy(*SMALL, "poolSize=1Gi", release="tiny")
        self.assertIn("full", as_role(
            "read-write", "! seq 99999999 | sed 's/$/\t1/' | whale load - --format tsv --quiet "
            "--in-flight 4096 --timeout 30s 2>&1", "tiny-whale"))
        keys = count()
        self.assertGreater(keys, 10_000_000)
        self.assertEqual(restarts(), 0)
        DB.kubectl("delete pod tiny-whale-1")
        until(lambda: whale("scan --limit 1 --timeout 2m", "tiny-whale-1"), 600)
        self.assertEqual(restarts(), 0)
        until(lambda: count() >= keys)
        print(f"\n  {keys} keys;", DB.kubectl("exec tiny-whale-1 -- grep VmHWM /proc/1/status"))

    def test_27_release_of_the_first_chart_is_upgraded(self):
        def secrets():
            return [DB.secret(f"old-whale-{name}") for name in ("ca", "tls", "tokens", "client")]
        work = self.enterContext(tempfile.TemporaryDirectory())
        run("git", "-C", ROOT, "archive", "-o", f"{work}/old.tgz", "47ab039a:deploy/helm")
        for number, reuses in enumerate((True, False)):
            values = ("poolSize=256Mi,server.cpu=100m,coordinators=1,shards=2,backup.claim=backups,"
                      f"oneNode=true,backup.directory=old-{os.getpid()}-{number}")
            DB.helm(f"install old {work}/old.tgz --wait --set",
                    f"{values},image={IMAGE}")
            as_role("read-write", "whale put key before --timeout 60s", "old-whale")
            back_up("old-whale")
            before = secrets()
            upgrade = f"upgrade old {CHART} --wait " + ("--reuse-values" if reuses else
                                                        f"--set {values}")
            self.assertIn("shards from 2 to 3",
                          DB.helm(f"{upgrade} --set image={IMAGE},shards=3", fails=True))
            DB.helm(f"{upgrade} --set image={IMAGE}")
            self.assertEqual(secrets(), before)
            self.assertEqual(whale("get key --timeout 60s", "old-whale-1").strip(), "before")
            self.assertIn("full-000001", back_up("old-whale"))
            remove("old")
