"""A release of the chart on real nodes, under the checked load of load.py."""
import json
import os
import unittest
from pathlib import Path

from kube import CHART, Namespace, run, until

HERE = Path(__file__).resolve().parent
RIG = os.environ.get("WHALE_RIG")
IMAGE = "localhost/whale:latest"
DB, APP = Namespace("whale-trial"), Namespace("whale-trial-app")
DOMAIN = f"{DB.name}.svc.cluster.local"
SERVERS = "-l app.kubernetes.io/instance=whale,app.kubernetes.io/component=server"
needs_rig = unittest.skipUnless(RIG, "needs cluster.sh")


def rig(*words):
    run(HERE / "cluster.sh", RIG, *words)


def deploy(*values, release="whale", **options):
    if release == "whale":  # with one shard, a fourth server would get no replica
        values = ("gateway.enabled=true", "backup.claim=backups", "shards=3", *values)
    return DB.helm(f"upgrade --install --wait {release}", CHART, "--set",
                   ",".join((f"image={IMAGE}", *values)), **options)


def whale(words, pod="whale-1", **options):
    return DB.kubectl(f"exec {pod} -c server -- whale {words}", **options)


def as_role(role, words, name="whale", space=DB):
    return space.kubectl(f"exec -i {name}-1 -c server -- bash -c",
                         f"cat >/tmp/token && export WHALE_TOKEN_FILE=/tmp/token && {words}",
                         stdin=space.secret(f"{name}-tokens")[role].decode())


def status():
    return json.loads(whale("status --json"))


def holders():
    return {replica["server"] for shard in status()["shards"] for replica in shard["replicas"]}


def leader():
    return DB.secret("whale-state")["leader"].decode().split(".")[0]


def node_of(pod):
    return DB.get(f"pod {pod}")["spec"]["nodeName"]


def processes(selector=""):
    return {state["containerID"] for pod in DB.get(f"pods {selector}")["items"]
            for state in pod["status"].get("containerStatuses", []) if "running" in state["state"]}


def load_report():
    return json.loads(APP.kubectl("exec load -- curl -sS --max-time 120 127.0.0.1:8000"))


def start_load(node):
    APP.kubectl("delete pod load --ignore-not-found --now")
    APP.apply("Secret", "whale-client", data=DB.get("secret whale-client")["data"])
    cluster = ",".join(f"whale-coordinator-{n}.{DOMAIN}:7400" for n in (1, 2, 3))
    until(lambda: APP.get("serviceaccount default"))
    APP.apply("Pod", "load", spec={
        "nodeName": node, "restartPolicy": "Never",
        "volumes": [{"name": "access", "secret": {"secretName": "whale-client"}}],
        "containers": [{
            "name": "load", "image": "localhost/load:latest", "imagePullPolicy": "Never",
            "command": ["python3", "-c", (HERE / "load.py").read_text(), cluster,
                        f"whale-redis.{DOMAIN}"],
            "volumeMounts": [{"name": "access", "mountPath": "/etc/whale"}]}]})
    until(load_report, 60)


def remove(release):
    DB.helm(f"uninstall --wait {release}")
    DB.kubectl(f"delete pvc,jobs,pods -l app.kubernetes.io/instance={release}")
    DB.kubectl(f"delete secrets,configmaps,leases -l whale-store={release}-whale-state")


def prepare():
    DB.create("restricted").apply("PersistentVolumeClaim", "backups", spec={
        "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}})


class UnderLoad(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        prepare()
        APP.create()
        cls.nodes = [node["metadata"]["name"] for node in DB.get("nodes")["items"]]
        DB.kubectl(f"cordon {cls.nodes[-1]}")
        cls.addClassCleanup(DB.kubectl, f"uncordon {cls.nodes[-1]}")
        for node in cls.nodes[:2]:
            DB.kubectl(f"label --overwrite node {node} topology.kubernetes.io/zone=zone-{node}")
        deploy()
        until(lambda: whale("status --check-host-loss"))
        start_load(cls.nodes[-1])
        cls.addClassCleanup(APP.kubectl, "delete pod load --ignore-not-found --now")

    def check(self, event, without_errors=("sdk",)):
        until(lambda: whale("status --check-host-loss"))
        report = load_report()
        print(f"\n  {event}:", "; ".join(
            f"{name} paused {report[name]['pause']} s, {len(report[name]['errors'])} errors"
            for name in ("sdk", "gateway")), flush=True)
        self.assertEqual(report["sdk"]["wrong"] + report["gateway"]["wrong"], [])
        for name in without_errors:
            self.assertEqual(report[name]["errors"], [])
        return report
