"""kubectl and helm, on the cluster that KUBECONFIG names."""
import base64
import json
import os
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "deploy/helm/whale"
if "KUBECONFIG" not in os.environ:
    sys.exit("set KUBECONFIG to a cluster that these tests may disrupt")


def run(*command, stdin="", fails=False):
    """Returns the standard output, and also the errors of a command that is to fail."""
    done = subprocess.run(list(map(str, command)), input=stdin, text=True, capture_output=True,
                          timeout=900)
    if (done.returncode != 0) != fails:
        raise AssertionError(f"{command}: exit code {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout + done.stderr if fails else done.stdout


def until(condition, seconds=180):
    """Returns the first true result. Commands may fail meanwhile."""
    end = time.monotonic() + seconds
    while True:
        try:
            result = condition()
            assert result, "the condition stays false"
            return result
        except AssertionError:
            if time.monotonic() > end:
                raise
        time.sleep(0.5)


class Namespace:
    def __init__(self, name):
        self.name = name

    def create(self, security="privileged"):
        self.apply("Namespace", self.name,
                   labels={"pod-security.kubernetes.io/enforce": security})
        return self

    def kubectl(self, words, *more, **options):
        return run("kubectl", "--namespace", self.name, *words.split(), *more, **options)

    def helm(self, words, *more, **options):
        return run("helm", "--namespace", self.name, *words.split(), *more, **options)

    def get(self, words):
        return json.loads(self.kubectl(f"get -o json {words}"))

    def secret(self, name):
        data = self.get(f"secret {name}").get("data", {})
        return {key: base64.b64decode(value) for key, value in data.items()}

    def apply(self, kind, name, labels=None, **fields):
        self.kubectl("apply -f -", stdin=json.dumps({
            "apiVersion": "v1", "kind": kind, "metadata": {"name": name, "labels": labels or {}},
            **fields}))
