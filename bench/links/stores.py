"""Whale and Valkey on a Network, both with their default settings."""
import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from network import Network, NoResult, address_of, run, wait_for

COORDINATOR = f"{address_of(0)}:7400"
CONNECTION = ("--cluster", COORDINATOR, "--allow-plaintext")


class Load:
    """A run of `whale bench ycsb` in the background."""

    def __init__(self, whale: "Whale", size: int, operations: float, *flags: object) -> None:
        whale.loads += 1
        self._network = whale.network
        self._file = whale.network.directory / f"load{whale.loads}.json"
        self.process = whale.network.start(
            0, whale.program, "bench", "ycsb", *CONNECTION, "--quiet", "--json", self._file,
            "--distribution", "uniform", "--timeout", "30s", "--value-bytes", size,
            "--operations", max(1, int(operations)), *flags)

    def result(self) -> Any:
        if self.process.wait(timeout=600) != 0:
            log = (self._network.directory / "host0.log").read_text(errors="replace")
            raise NoResult(f"whale bench ycsb has failed: {log[-400:]}")
        return json.loads(self._file.read_text())["phases"][-1]

    def rate(self) -> float:
        return float(self.result()["operations_per_second"])


class Whale:
    def __init__(self, program: Path, network: Network, shards: int = 1) -> None:
        self.program, self.network, self.shards = program, network, shards
        self.loads = 0
        network.start(0, program, "coordinator", "--store", f"file:{network.directory}/store",
                      "--host", address_of(0), "--allow-plaintext",
                      "--replicas", len(network.servers))
        self._servers = {server: self._serve(server) for server in network.servers}
        wait_for("the cluster", self.is_complete)

    def _serve(self, server: int) -> "subprocess.Popen[bytes]":
        return self.network.start(
            server, self.program, "serve", "--id", server, "--zone", f"zone{server}",
            "--dir", self.network.directory / f"server{server}", "--coordinator", COORDINATOR,
            "--allow-plaintext", "--shards", self.shards, "--pool-bytes", "768MiB")

    def chains(self) -> list[list[int]]:
        """Returns the members of the shards that serve."""
        done = subprocess.run(self.network.at(0, self.program, "status", "--json", *CONNECTION),
                              capture_output=True, timeout=60, check=False)
        shards = json.loads(done.stdout or "{}").get("shards", [])
        return [[replica["server"] for replica in shard["replicas"]]
                for shard in shards if shard["active"]]

    def is_complete(self) -> bool:
        chains = self.chains()
        replicas = len(self.network.servers)
        return (len(chains) == self.shards and all(len(chain) == replicas for chain in chains)
                and len({chain[0] for chain in chains}) == min(self.shards, replicas))

    def lose(self, server: int) -> None:
        self._servers[server].kill()
        self._servers[server].wait()
        shutil.rmtree(self.network.directory / f"server{server}")
        wait_for("the failover", lambda: any(server not in chain for chain in self.chains()))

    def bring_back(self, server: int) -> None:
        self._servers[server] = self._serve(server)

    def fill(self, size: int, records: int) -> None:
        Load(self, size, 1, "--phase", "load", "--records", records, "--pipeline", 16).result()

    def puts(self, size: int, operations: float, *flags: object, records: int = 64) -> Load:
        return Load(self, size, operations, "--workload", "w", "--phase", "run",
                    "--records", records, *flags)


class Valkey:
    """A primary on host 1, and a replica on each other server."""

    def __init__(self, program: str, network: Network) -> None:
        self._network = network
        for server in network.servers:
            role = ("--replicaof", address_of(1), 6379) if server > 1 else ()
            directory = network.directory / f"valkey{server}"
            directory.mkdir()
            network.start(server, program, "--bind", address_of(server), "--protected-mode", "no",
                          "--save", "", "--dir", directory, "--repl-diskless-sync-delay", 0, *role)

    def rate(self, size: int, in_flight: int, seconds: float) -> float:
        script = Path(__file__).with_name("wait_load.py")
        return float(run(*self._network.at(
            0, sys.executable, script, address_of(1), len(self._network.servers) - 1,
            size, in_flight, seconds)))
