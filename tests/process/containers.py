#!/usr/bin/env python3
"""Turns a file for Docker Compose or Kubernetes into shell scripts.

    containers.py FILE DIR

Each container becomes DIR/run/NAME, which runs the container's command with its
environment. What the container mounts is in DIR: DIR/data/NAME for volumes,
DIR/config for configurations, and DIR/NAME for secrets. A readiness probe becomes
DIR/ready/NAME, with port and path. For Compose, DIR/run/NAME.exec runs its arguments
with the container's environment.
"""
import os
import re
import shlex
import sys

import yaml


class Script:
    def __init__(self, directory, name):
        self.directory, self.name = directory, name
        self.paths = {}  # in the container: here
        self.environment = {}
        self.words = []

    def mount(self, path, *here):
        self.paths[path] = os.path.join(self.directory, *here)

    def local(self, text):
        for path in sorted(self.paths, key=len, reverse=True):
            text = text.replace(path, self.paths[path])
        return text

    def write(self, arguments=""):
        for path in self.paths.values():
            os.makedirs(path, exist_ok=True)
        lines = ["#!/bin/sh"]
        for name, value in self.environment.items():
            lines.append(f"export {name}={shlex.quote(self.local(value))}")
        lines.append("exec " + shlex.join(map(self.local, self.words)) + arguments)
        write(self.directory, "run", self.name, "\n".join(lines) + "\n")


def write(directory, folder, name, text):
    os.makedirs(os.path.join(directory, folder), exist_ok=True)
    path = os.path.join(directory, folder, name)
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    os.chmod(path, 0o755)


def compose(file, directory):
    for name, service in file["services"].items():
        script = Script(directory, name)
        for volume in service["volumes"]:
            source, path = volume.removesuffix(":ro").split(":")
            assert source in file["volumes"], source
            script.mount(path, "data", source)
        assert all(network in file["networks"] for network in service["networks"])
        # With "on-failure", Docker does not start a container after a reboot.
        assert service["restart"] == "unless-stopped", name
        script.environment = service["environment"]
        words = [*service.get("entrypoint", ["whale"]), *shlex.split(service["command"])]
        # Compose would replace a single $ by a variable of the host.
        assert not any("$" in word.replace("$$", "") for word in words), name
        script.words = [word.replace("$$", "$") for word in words]
        script.write()
        script.name, script.words = f"{name}.exec", ["env"]
        script.write(' "$@"')


def environment(container, pod, index):
    fields = {
        "metadata.name": pod,
        "metadata.labels['apps.kubernetes.io/pod-index']": str(index),
    }
    return {
        entry["name"]: entry["value"] if "value" in entry
        else fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]
        for entry in container["env"]
    }


def stateful_set(kind, configs, directory):
    spec = kind["spec"]
    template = spec["template"]["spec"]
    volumes = {volume["name"]: volume for volume in template["volumes"]}
    first = spec["ordinals"]["start"]
    for index in range(first, first + spec["replicas"]):
        pod = f"{kind['metadata']['name']}-{index}"
        for container in template["containers"]:
            script = Script(directory, f"{pod}.{container['name']}")
            for mount in container["volumeMounts"]:
                volume = volumes.get(mount["name"], {})
                if "secret" in volume:
                    here = [volume["secret"]["secretName"]]
                elif "configMap" in volume:
                    here = ["config"]
                else:
                    here = ["data", pod]
                script.mount(mount["mountPath"], *here)
            variables = environment(container, pod, index)
            script.environment = variables
            words = container.get("command", ["whale"]) + container["args"]
            script.words = [
                re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], word)
                for word in words
            ]
            script.write()
            for name, text in configs.items():
                if any("configMap" in volumes.get(mount["name"], {})
                       for mount in container["volumeMounts"]):
                    write(directory, "config", name, script.local(text))
            if "readinessProbe" in container:
                get = container["readinessProbe"]["httpGet"]
                ports = {port["name"]: port["containerPort"]
                         for port in container["ports"]}
                write(directory, "ready", pod, f"{ports[get['port']]} {get['path']}\n")


def kubernetes(kinds, directory):
    configs = {}
    for kind in kinds:
        if kind["kind"] == "ConfigMap":
            configs.update(kind["data"])
    for kind in kinds:
        if kind["kind"] == "StatefulSet":
            stateful_set(kind, configs, directory)


def main():
    with open(sys.argv[1], encoding="utf-8") as file:
        parts = list(yaml.safe_load_all(file))
    if "services" in parts[0]:
        compose(parts[0], sys.argv[2])
    else:
        kubernetes(parts, sys.argv[2])


main()
