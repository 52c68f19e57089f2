"""Starts three replicas of each system on loopback, with mutual TLS.

docs/performance.md explains the settings.
"""
import json
import re
import shlex
import socket
import subprocess
from typing import Any

from processes import Failure, Processes, cpu_seconds, http_get
from setups import DISK, PIPELINE, PIPELINE_DEPTH, Conditions, Host, Setup

REPLICAS = (1, 2, 3)


def version_of(program: object, pattern: str) -> str:
    text = subprocess.run([str(program), "--version"], capture_output=True, text=True).stdout
    if not (match := re.search(pattern, text)):
        raise Failure(f"`{program} --version` printed {text[:80]!r}; is it the right program?")
    return " ".join(match.groups())


class Store:
    """A running system and its clients. Replica N listens on the host's port + N."""

    version = ""
    loading_depth = 128

    def __init__(self, setup: Setup, conditions: Conditions, host: Host,
                 processes: Processes) -> None:
        self.setup, self.conditions, self.host, self.processes = setup, conditions, host, processes
        self.clients, self.depth = ((1, PIPELINE_DEPTH) if setup.group == PIPELINE
                                    else (conditions.clients, 1))
        self.keys = 0
        self._seed = 0
        endpoint = self._start()
        self._servers = list(processes.running.values())
        self._start_driver("driver", clients=self.clients, **endpoint)

    def _start(self) -> dict[str, object]:
        """Returns how the driver reaches it."""
        raise NotImplementedError

    def _start_driver(self, name: str, **setup: object) -> None:
        self.processes.start(name, self.host.driver, piped=True)
        self.processes.ask(name, access=str(self.host.access),
                           value_bytes=self.conditions.value_bytes, **setup)

    def _tls(self, ca_flag: str, cert_flag: str, key_flag: str) -> list[object]:
        access = self.host.access
        return [ca_flag, access / "ca.pem", cert_flag, access / "cert.pem",
                key_flag, access / "key.pem"]

    def cpu_seconds(self) -> tuple[float, float]:
        """Of all servers, and of the clients."""
        return cpu_seconds(self._servers), cpu_seconds([self.processes.running["driver"]])

    def run(self, operation: str, **plan: object) -> Any:
        """`whale_deployed_driver --help` lists the plan's fields."""
        self._seed += 1
        plan = {"clients": self.clients, "depth": self.depth, "keys": self.keys, **plan}
        return self.processes.ask("driver", operation=operation, seed=self._seed, **plan)

    def put(self, count: int, **plan: object) -> None:
        """Unmeasured puts, by default as fast as possible."""
        if self.loading_depth > 1:
            # Large values need no depth, and would only wait for buffers.
            depth = min(self.loading_depth, 1 + (128 << 10) // self.conditions.value_bytes)
            plan = {"clients": min(self.clients, 4), "depth": depth, **plan}
        result = self.run("put", operations=count, **plan)
        if result["errors"]:
            raise Failure(f"{result['errors']} puts failed while loading: {result['first_error']}")

    def add_keys(self, count: int) -> None:
        self.put(count, first_key=self.keys, keys=count, sequential=True)
        self.keys += count


class Whale(Store):
    def _secure(self) -> list[object]:
        return self._tls("--tls-ca", "--tls-cert", "--tls-key")

    def _http_port(self, replica: int = 0) -> int:
        return self.host.port + 4 + replica

    def _start(self) -> dict[str, object]:
        host, directory = self.host, self.processes.directory
        release = version_of(host.whale, r"^whale (\S+) .*commit (\S+)\)")
        self.version = "Whale {} (commit {})".format(*release.split())
        self.processes.start(
            "coordinator", host.whale, "coordinator", "--store", f"file:{directory}/store",
            "--port", host.port, "--http-port", self._http_port(), *self._secure(),
            "--tokens", host.access / "tokens", *self.setup.coordinator_flags,
            *shlex.split(self.conditions.coordinator_flags))
        self.processes.wait_for("the coordinator", self._status)
        for n in REPLICAS:
            listen = ["--fabric-listen", f"127.0.0.1:{host.port + n}"]
            self.processes.start(
                f"server-{n}", host.whale, "serve", "--id", n, "--dir", directory / str(n),
                "--coordinator", f"127.0.0.1:{host.port}", "--http-port", self._http_port(n),
                "--fabric", self.setup.fabric, *(listen if self.setup.fabric == "tcp" else []),
                "--zone", f"zone{n}", "--pool-bytes", f"{self.conditions.pool_mib}MiB",
                "--domain", "disk" if self.setup.group == DISK else "shm", *self._secure(),
                "--token-file", host.access / "server.token",
                *shlex.split(self.conditions.serve_flags))
        self.wait_until_healthy()
        return {"role": "sdk", "port": host.port,
                "token": (host.access / "read-write.token").read_text().strip()}

    def _status(self) -> Any:
        return json.loads(http_get(self._http_port(), "/status.json"))

    def wait_until_healthy(self) -> None:
        def is_healthy() -> bool:
            status = self._status()
            return bool(status.get("shards") and status.get("all_active")
                        and not status.get("not_whole"))
        self.processes.wait_for("a healthy cluster", is_healthy)

    def refresh_metrics(self) -> None:
        """Those of shards are from a server's last report. A new key marks later ones."""
        self.add_keys(1)
        self.processes.wait_for("all replicas to have all keys", lambda: sum(
            self.metric("whale_shard_keys")) == self.keys * len(REPLICAS))

    def metric(self, name: str) -> list[float]:
        """Its samples at all servers. A busy server may reply without any."""
        samples: list[str] = []
        for n in REPLICAS:
            samples += self.processes.wait_for(name, lambda: re.findall(
                rf"^{name}(?:\{{.*\}})? (\S+)$", http_get(self._http_port(n), "/metrics"), re.M))
        return [float(sample) for sample in samples]


class Gateway(Whale):
    def _start(self) -> dict[str, object]:
        endpoint = super()._start()
        port = self.host.port + 8
        self.processes.start("gateway", self.host.whale, "redis", "--port", port, "--tls",
                             "--cluster", f"127.0.0.1:{self.host.port}", "--timeout", "50s",
                             *self._secure())
        self.processes.wait_for(
            "the gateway", lambda: socket.create_connection(("127.0.0.1", port))).close()
        return {**endpoint, "role": "resp", "port": port}


class Valkey(Store):
    def _start(self) -> dict[str, object]:
        host, on_disk = self.host, self.setup.group == DISK
        self.version = version_of(host.valkey, r"^(\w+) .*v=(\S+)")
        # LD_PRELOAD cannot name a path with a space, which a build directory may have.
        no_delay = self.processes.directory / "no_delay.so"
        no_delay.symlink_to((host.driver.parent / "libwhale_no_delay.so").resolve(strict=True))
        for n in REPLICAS:
            name, directory = f"valkey-{n}", self.processes.directory / str(n)
            directory.mkdir()
            self.processes.start(
                name, host.valkey, "--bind", "127.0.0.1", "--dir", directory, "--save", "",
                "--port", 0, "--tls-port", host.port + n, "--tls-replication", "yes",
                *self._tls("--tls-ca-cert-file", "--tls-cert-file", "--tls-key-file"),
                "--tls-ciphersuites", "TLS_AES_128_GCM_SHA256", "--repl-diskless-sync", "no",
                "--appendonly", "yes" if on_disk else "no", "--appendfsync", "always",
                "--auto-aof-rewrite-percentage", 0,
                *(shlex.split(self.conditions.valkey_flags) if n == 1
                  else ["--replicaof", "127.0.0.1", str(host.port + 1)]),
                preload="" if self.setup.stock else str(no_delay))
            self.processes.wait_for(name, lambda: self._is_ready(n))
            if "LD_PRELOAD" in self.processes.log(name):
                raise Failure(f"Valkey cannot preload {no_delay}; choose another --dir")
        return {"role": "resp", "port": host.port + 1,
                "wait": "WAITAOF" if on_disk and self.setup.stock else "WAIT"}

    def _is_ready(self, n: int) -> bool:
        """After its first sync, a replica rewrites its AOF, and is not durable until then."""
        command = ["redis-cli", "-p", self.host.port + n, "--tls",
                   *self._tls("--cacert", "--cert", "--key"), "info"]
        info = subprocess.run(list(map(str, command)), capture_output=True, text=True).stdout
        return {"role:master" if n == 1 else "master_link_status:up",
                f"aof_enabled:{int(self.setup.group == DISK)}", "aof_rewrite_in_progress:0",
                "aof_rewrite_scheduled:0"} <= set(info.split())


class Etcd(Store):
    """Only its peers use TLS: on the port for clients, it is costly in etcd 3.4."""

    loading_depth = 1

    def _start(self) -> dict[str, object]:
        port = self.host.port
        self.version = version_of(self.host.etcd, r"^(etcd) Version: (\S+)")
        peers = {n: f"https://127.0.0.1:{port + 3 + n}" for n in REPLICAS}
        for n in REPLICAS:
            url = f"http://127.0.0.1:{port + n}"
            self.processes.start(
                f"etcd-{n}", self.host.etcd, "--name", n, "--logger", "zap", "--log-level", "error",
                "--data-dir", self.processes.directory / str(n), "--quota-backend-bytes", 8 << 30,
                "--listen-client-urls", url, "--advertise-client-urls", url,
                "--listen-peer-urls", peers[n], "--initial-advertise-peer-urls", peers[n],
                "--initial-cluster", ",".join(f"{name}={peer}" for name, peer in peers.items()),
                *self._tls("--peer-trusted-ca-file", "--peer-cert-file", "--peer-key-file"),
                *shlex.split(self.conditions.etcd_flags))
        leaders = self.processes.wait_for("etcd's leader", lambda: [
            n for n in REPLICAS
            if "\netcd_server_is_leader 1" in http_get(port + n, "/metrics")])
        return {"role": "etcd", "port": port + leaders[0]}


class Floor(Store):
    def _start(self) -> dict[str, object]:
        port = self.host.port
        for n in reversed(REPLICAS):
            file = self.processes.directory / str(n) if self.setup.group == DISK else ""
            self._start_driver(f"floor-{n}", role="floor", port=port + n, file=str(file),
                               backups=[port + 2, port + 3] if n == 1 else [])
        return {"role": "resp", "port": port + 1}


SYSTEMS = {"whale": Whale, "gateway": Gateway, "valkey": Valkey, "etcd": Etcd, "floor": Floor}
