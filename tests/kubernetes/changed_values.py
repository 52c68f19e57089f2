"""Each value of the chart has a class, and the hooks treat it accordingly. quick.sh runs this.

There are no nodes, so the hooks' scripts run here, with their service account, against a cluster
of plain processes.
"""
import json
import os
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

import yaml
from kube import CHART, ROOT, Namespace, run, until

sys.path.insert(0, str(ROOT / "tests"))
from life.manual import OLD_RELEASE  # noqa: E402
from support.backups import mark_restore_unfinished  # noqa: E402
from support.cluster import Cluster  # noqa: E402

DB = Namespace("values")
ACCOUNT = Path("hooks").resolve()
BASE = "image=whale,shards=2,coordinators=1,poolSize=256Mi,storage.size=2Gi"
# A change of each checked value, and what its refusal says.
FIXED = {
    "shards=3": "shards from 2 to 3",
    "keyTags=false": "keyTags from true", "server.workers=2": "server.workers from 1 to 2",
    "storage.dax=true": "storage.dax from false", "rdma.resource=a/b": "rdma.resource from unset",
    "etcd.endpoints={http://a:1}": "etcd.endpoints from unset",
    "clusterDomain=other": "clusterDomain from cluster.local to other"}
BY_OBJECTS = {
    "storage.size=3Gi": "--cascade=orphan", "storage.className=fast": "storage.className",
    "tls.existingSecret=none": "none is missing", "tokens.existingSecret=none": "none is missing"}
BY_CLUSTER = {"poolSize=192Mi": "cannot shrink", "reads=leased": "set-policy --reads leased",
              "syncs=majority": "set-policy --syncs majority"}
OTHERS = """
    image=other imagePullPolicy=Never imagePullSecrets[0].name=a servers=4 drainTimeoutSeconds=9
    coordinators=5 oneNode=true allowDegraded=change-00000000 server.cpu=1 server.keys=9
    server.memory=3Gi server.extraArgs={--spin=0us} coordinator.resources.limits.memory=1Gi
    coordinator.extraArgs={--lease=3s} jobs.resources.limits.memory=1Gi zoneLabel=
    tls.extraNames={a.b} rbac.create=false gateway.enabled=true gateway.replicas=1 gateway.tls=false
    gateway.resources.limits.memory=1Gi gateway.extraArgs={--threads=2} backup.claim=a
    backup.schedule=@hourly backup.directory=b backup.fullEveryDays=1 backup.keepFull=1
    backup.resources.limits.memory=1Gi restore.claim=a restore.directory=b/. monitoring.enabled=true
    backup.closeBreak=1.2 restore.backup=2 replicas=4 backup.alertAfterHours=2
    monitoring.labels.a=b podAnnotations.a=b podLabels.team=a priorityClassName=system-node-critical
    affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=rack
    extraVolumes[0].name=more extraVolumeMounts[0].name=more,extraVolumeMounts[0].mountPath=/more
    nodeSelector.a=b tolerations[0].key=a podSecurityContext.fsGroup=5 global.a=b""".split()
MONITORED = "backup.claim=a,monitoring.enabled=true"
# Those that a release of chart 0.1.0 does not have after --reuse-values.
NEWER = """allowDegraded server.workers server.keys jobs backup.fullEveryDays backup.keepFull
    backup.closeBreak restore.backup backup.alertAfterHours syncs
    backup.resources podLabels priorityClassName affinity extraVolumes extraVolumeMounts""".split()


def render(*values):
    text = DB.helm("template whale", CHART, "--set", ",".join((BASE, *values)))
    return [item for item in yaml.load_all(text, yaml.CSafeLoader) if item]


def apply(objects, *flags):
    items = [item for item in objects
             if item["kind"] not in ("Pod", "PodMonitor", "PrometheusRule")]
    DB.kubectl("apply --validate=false -f -", *flags,
               stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))


def pods(objects):
    for item in objects:
        pod = item.get("spec", {}).get("jobTemplate", item).get("spec", {}).get("template", item)
        if "containers" in pod.get("spec", {}):
            yield item["metadata"]["name"], pod


def run_script(container, volume, fails=False, account=ACCOUNT, **variables):
    env = {entry["name"]: entry.get("value", "") for entry in container["env"]
           if not entry["name"].startswith("WHALE_")} | variables
    script = container["command"][2]
    for path, here in (("/tmp", tempfile.mkdtemp()), ("/dev/termination-log", "log"),
                       ("/var/lib/whale", volume),
                       ("/var/run/secrets/kubernetes.io/serviceaccount", account)):
        script = script.replace(path, str(here))
    Path("hook.sh").write_text(script)
    return run("env", *(f"{k}={v}" for k, v in env.items()), "bash", "hook.sh", fails=fails)


def classes(schema, prefix=""):
    assert schema["additionalProperties"] is False, f"{prefix} takes values without a class"
    for name, entry in schema["properties"].items():
        if "properties" in entry:
            yield from classes(entry, f"{prefix}{name}.")
        else:
            yield prefix + name, entry.get("x-class")


class Rendered(unittest.TestCase):
    def test_each_value_has_a_class_and_a_trial(self):
        trials = {"checked": [*FIXED, *BY_OBJECTS, *BY_CLUSTER], "changeable": OTHERS,
                  "passed": OTHERS}
        for name, kind in classes(json.loads((CHART / "values.schema.json").read_text())):
            self.assertIn(kind, list(trials), f"give {name} an x-class in values.schema.json")
            self.assertTrue(any(re.match(rf"{name}[=.\[]", trial) for trial in trials[kind]),
                            f"add a change of {name} to this file")

    def test_values_reach_every_pod(self):
        for name, pod in pods(render(*OTHERS, "oneNode=false,zoneLabel=zone")):
            spec = pod["spec"]
            self.assertEqual(pod["metadata"]["labels"]["team"], "a")
            self.assertEqual(spec["priorityClassName"], "system-node-critical")
            self.assertIn("rack", str(spec["affinity"]))
            self.assertEqual("hostname" in str(spec["affinity"]),
                             name in ("whale", "whale-coordinator"))
            for container in spec["containers"] + spec.get("initContainers", []):
                self.assertIn("memory", container["resources"]["limits"], name)
                self.assertIn({"name": "more", "mountPath": "/more"}, container["volumeMounts"])
            if "access" not in name:
                self.assertNotIn(f".{DB.name}.svc", str(spec))

    def test_values_of_an_older_chart_get_the_defaults(self):
        def without_hashes(*values):
            return re.sub(r"-[0-9a-f]{8}\b", "", str(render(MONITORED, *values)))
        self.assertTrue(without_hashes(*(f"{name}=null" for name in NEWER)) == without_hashes())

    def test_alert_fires_unless_a_backup_has_succeeded_lately(self):
        def rules(*values):
            return [item["spec"] for item in render(*values) if item["kind"] == "PrometheusRule"]

        def case(hour, fires, **metrics):
            # Another release's backups succeed all the time.
            series = [("status_last_successful_time", "other", "0+3600x70"),
                      *((name, DB.name, f"{at * 3600}x70") for name, at in metrics.items())]
            return {"interval": "1h", "input_series": [
                {"series": f'kube_cronjob_{name}{{namespace="{space}",cronjob="whale-backup"}}',
                 "values": values} for name, space, values in series],
                "promql_expr_test": [{
                    "expr": 'count(ALERTS{alertstate="firing"})', "eval_time": f"{hour}h",
                    "exp_samples": [{"labels": "{}", "value": 1}] if fires else []}]}

        for off in "backup.claim=", "backup.alertAfterHours=0", "monitoring.enabled=false":
            self.assertEqual(rules(MONITORED, off), [])
        Path("rules.yaml").write_text(yaml.dump(*rules(MONITORED)))
        Path("cases.yaml").write_text(yaml.dump({
            "rule_files": ["rules.yaml"], "evaluation_interval": "1h", "tests": [
                case(35, False, created=0), case(37, True, created=0), case(1, True),
                case(59, False, created=0, status_last_successful_time=24),
                case(61, True, created=0, status_last_successful_time=24)]}))
        run("promtool", "test", "rules", "cases.yaml")


class NewServers(unittest.TestCase):
    def test_pods_of_servers_do_not_change_with_their_number(self):
        self.assertEqual(*(dict(pods(render(values)))["whale"]
                           for values in ("servers=3", "servers=5,replicas=4")))

    def test_only_those_wait_that_would_be_refused(self):
        container, = dict(pods(render("zoneLabel=")))["whale"]["spec"]["initContainers"]
        cluster = self.enterContext(Cluster("whale", Path("forming").resolve(), 7600))
        volume = Path(tempfile.mkdtemp())

        def waiting(*servers):
            return [n for n in servers if "waiting until" in run_script(
                container, volume, POD=f"whale-{n}", WHALE_CLUSTER=cluster.address,
                ADMISSION_SECONDS=3)]
        cluster.start(0)
        until(cluster.status)
        self.assertEqual(waiting(1, 3, 4), [4])
        cluster.start(1, 2, 3)
        cluster.wait_until_served_by(1, 2, 3)
        self.assertEqual(waiting(3, 4), [4])
        # One shard has no replica for some of them.
        for server in range(4, 9):
            cluster.tool("admin", "add-server", server)
        self.assertEqual(waiting(*range(1, 10)), [9])
        cluster.stop(0)
        (volume / "server").mkdir()
        self.assertEqual(waiting(9), [])


class Placement(unittest.TestCase):
    """Helm installs and upgrades each release. The hook that checks it then runs here."""

    @classmethod
    def setUpClass(cls):
        old = cls.enterClassContext(tempfile.TemporaryDirectory())
        run("git", "-C", ROOT, "archive", "--output", f"{old}/tar", OLD_RELEASE, "deploy/helm")
        run("tar", "-C", old, "-xf", f"{old}/tar")
        cls.old_chart = f"{old}/deploy/helm/whale"

    def helm(self, words, *more):
        self.space.helm(f"{words} --no-hooks", *more)
        hooks = filter(None, yaml.load_all(self.space.helm("get hooks whale"), yaml.CSafeLoader))
        container, = (pod["spec"]["containers"][0] for name, pod in pods(hooks)
                      if name.startswith("whale-access"))
        run_script(container, os.getcwd(), account=os.getcwd(), NAMESPACE=self.space.name)

    def install(self, space, chart, *values):
        self.space = Namespace(space).create()
        self.helm("install whale", chart, "--set", ",".join(("image=whale", *values)))
        self.space.apply(
            "PersistentVolumeClaim", "data-whale-1",
            self.space.get("statefulset whale")["spec"]["selector"]["matchLabels"],
            spec={"accessModes": ["ReadWriteOnce"], "volumeName": "a",
                  "resources": {"requests": {"storage": "2Gi"}}})

    def flags(self):
        sets = [item["spec"] for item in self.space.get("statefulsets")["items"]]
        return sorted(re.findall(r"--(?:shards|key-tags)[=\w]*", str(sets)))

    def test_upgrade_from_the_last_chart_keeps_it(self):
        for number, (values, upgrade, flags) in enumerate((
                ((), "upgrade", ["--key-tags", "--shards=1"]),
                (("shards=3",), "upgrade --reuse-values", ["--key-tags", "--shards=3"]),
                (("shards=2", "keyTags=false"), "upgrade --reset-values",
                 ["--key-tags=false", "--shards=2"]))):
            self.install(f"old-{number}", self.old_chart, *values)
            for image in "new", "newer":
                self.helm(f"{upgrade} whale", CHART, "--set", f"image={image}")
                self.assertEqual(self.flags(), flags)
            self.helm("rollback whale 1")

    def test_it_lasts_as_long_as_the_data(self):
        kept = ["--key-tags=false", "--shards=2"]
        self.install("kept", CHART, "shards=2", "keyTags=false")
        self.space.kubectl("delete configmap whale-fixed")
        self.helm("upgrade whale", CHART, "--set", "image=new")
        self.assertEqual(self.flags(), kept)
        self.space.helm("uninstall whale --no-hooks")
        self.helm("install whale", CHART, "--set", "image=new")
        self.assertEqual(self.flags(), kept)
        self.space.helm("uninstall whale --no-hooks")
        self.space.kubectl("patch pvc data-whale-1 -p", '{"metadata": {"finalizers": null}}')
        self.space.kubectl("delete pvc data-whale-1")
        self.helm("install whale", CHART, "--set", "image=new")
        self.assertEqual(self.flags(), ["--key-tags", "--shards=1"])


class Hooks(unittest.TestCase):
    """One release. The cases run in order."""

    @classmethod
    def setUpClass(cls):
        DB.create()
        apply(render())
        # Helm would put the name of an existingSecret into the hooks' role.
        DB.kubectl("create role none --verb get --resource secrets --resource-name none")
        DB.kubectl(f"create rolebinding none --role none --serviceaccount {DB.name}:whale-hooks")
        ACCOUNT.mkdir()
        shutil.copy("ca.crt", ACCOUNT)
        (ACCOUNT / "token").write_text(DB.kubectl("create token whale-hooks"))
        DB.apply("PersistentVolumeClaim", "data-whale-1",
                 DB.get("statefulset whale")["spec"]["selector"]["matchLabels"],
                 spec={"accessModes": ["ReadWriteOnce"], "volumeName": "a",
                       "resources": {"requests": {"storage": "2Gi"}}})
        cls.cluster = cls.enterClassContext(Cluster("whale", Path("plain").resolve(), 7500, 2))
        cls.cluster.server_flags = ["--shards", "2", "--pool-bytes", "256MiB", "--spin", "0"]
        cls.cluster.coordinator_flags += ["--reads", "confirmed"]
        cls.cluster.start()
        cls.cluster.wait_until_served_by(1, 2, 3)

    def hook(self, job, *values, fails=False, namespace=DB.name, settle_seconds=0):
        container, = (pod["spec"]["containers"][0] for name, pod in pods(render(*values))
                      if name.startswith(f"whale-{job}"))
        return run_script(container, os.getcwd(), fails, NAMESPACE=namespace,
                          WHALE_CLUSTER=self.cluster.address, SETTLE_SECONDS=settle_seconds)

    def test_1_checked_values_are_refused(self):
        refusal = self.hook("access", *FIXED, fails=True)
        for cause in FIXED.values():
            self.assertIn(cause, refusal)
        self.assertIn("ring-slots from unset to 64",
                      self.hook("access", "server.extraArgs={--ring-slots=64}", fails=True))
        for job, changes in ("access", BY_OBJECTS), ("upgrade", BY_CLUSTER):
            for change, cause in changes.items():
                self.assertIn(cause, self.hook(job, change, fails=True))
        self.assertIn("cannot shrink", self.hook("rollback", "poolSize=192Mi", fails=True))

    def test_2_other_values_change(self):
        self.hook("access", *OTHERS, "poolSize=1Gi")
        self.hook("upgrade", *OTHERS, "poolSize=1Gi,servers=3,replicas=3")
        apply(render(*OTHERS), "--dry-run=server")

    def test_2_syncs_change_after_the_policy(self):
        self.assertNotIn("--syncs", str(dict(pods(render()))["whale-coordinator"]))
        self.assertIn("--syncs=majority",
                      str(dict(pods(render("syncs=majority")))["whale-coordinator"]))
        for syncs in "majority", "all":
            self.cluster.tool("admin", "set-policy", "--syncs", syncs, "--wait")
            self.hook("upgrade", f"syncs={syncs}", settle_seconds=60)

    def test_2_replicas_change_between_adding_and_draining(self):
        def placed():
            return {tuple(sorted(shard["placed"])) for shard in self.cluster.status()["shards"]}

        def wait(replicas):
            self.cluster.tool("admin", "set-replicas", replicas, "--wait", "--interval", "100ms")

        def upgrade(*values, fails=False):
            return self.hook("upgrade", *values, fails=fails, settle_seconds=60)
        self.assertIn("set-policy --min-replicas 1", upgrade("replicas=1", fails=True))
        self.assertIn("keeps its 3 replicas", self.hook("admit", "replicas=2"))
        self.cluster.tool("admin", "set-chain", 0, "1,2,3")
        self.assertIn("fixed chain", upgrade("servers=4,replicas=4", fails=True))
        self.cluster.tool("admin", "set-chain", 0, "auto")
        upgrade("replicas=1,coordinator.extraArgs={--replicas=3}")
        self.assertEqual(placed(), {(1, 2, 3)})
        upgrade("servers=7,replicas=4")
        self.assertEqual({len(servers) for servers in placed()}, {4})
        for server in 5, 6, 7:
            self.cluster.tool("admin", "remove-server", server)
        self.assertEqual(placed(), {(1, 2, 3, 4)})
        self.cluster.start(4)
        wait(4)
        upgrade()
        self.assertEqual(placed(), {(1, 2, 3)})
        self.cluster.stop(4)
        wait(3)

    def test_3_hook_of_a_copy_stops(self):
        self.assertIn("Copy a namespace", self.hook("access", namespace="drill", fails=True))

    def test_4_restore_is_skipped_only_if_it_was_complete(self):
        self.cluster.tool("put", "key", "value")
        self.assertIn("full-000001", self.hook("backup", "backup.claim=a"))
        self.assertIn("the cluster has keys", self.hook("restore", "restore.claim=a", fails=True))
        self.cluster.tool("delete", "key")
        self.assertIn("1 keys", self.hook("restore", "restore.claim=a"))
        self.assertIn("already restored", self.hook("restore", "restore.claim=a"))

        (receipt,) = Path().glob(".restored-into-*")
        receipt.unlink()
        mark_restore_unfinished(self.cluster)
        self.cluster.tool("put", "key", "newer")
        for _ in range(2):
            self.assertIn("unrestored-", self.hook("restore", "restore.claim=a", fails=True))
        self.assertEqual(self.cluster.tool("get", "key").stdout, b"newer")
        Path(f"{receipt}.problems").unlink()
        self.assertIn("already restored", self.hook("restore", "restore.claim=a"))

    def test_4_restore_tells_new_coordinators_their_first_version(self):
        self.hook("backup", "backup.claim=a,backup.directory=old")
        values = "restore.claim=a,restore.directory=old"
        self.assertIn("exist already", self.hook("version", values))
        coordinators = [item for item in render(values) if item["kind"] == "StatefulSet"
                        and item["metadata"]["name"] == "whale-coordinator"]
        DB.kubectl("delete statefulset whale-coordinator --cascade=background")
        self.assertIn("has no backup", self.hook("version", "restore.claim=a,restore.directory=no",
                                                 fails=True))
        self.hook("version", values)
        apply(coordinators)
        container, = coordinators[0]["spec"]["template"]["spec"]["containers"]
        source, = (entry["valueFrom"]["configMapKeyRef"] for entry in container["env"]
                   if entry["name"] == "WHALE_FIRST_VERSION")
        listed = json.loads(run("whale", "backup", "old", "--list", "--json"))
        self.assertEqual(DB.get(f"configmap {source['name']}")["data"][source["key"]],
                         str(listed["first_version"]))

    def test_5_degraded_cluster_needs_an_override_for_each_upgrade(self):
        self.cluster.kill(3)
        self.cluster.wait_until_served_by(1, 2)
        override = re.search(r"allowDegraded=\S+", self.hook("upgrade", "image=b", fails=True))[0]
        self.hook("upgrade", "image=b", override)
        self.assertIn("is degraded", self.hook("upgrade", "image=c", override, fails=True))
        self.hook("rollback", "image=c")
        self.hook("upgrade")

    def test_6_values_stay_fixed_while_the_data_exists(self):
        DB.kubectl("delete statefulsets --all")
        self.assertIn("shards from 2 to 3", self.hook("access", "shards=3", fails=True))
        DB.kubectl("patch pvc data-whale-1 -p", '{"metadata": {"finalizers": null}}')
        DB.kubectl("delete pvc data-whale-1")
        self.hook("access", "shards=3")
