"""Three members of etcd, and Valkey with two replicas and three Sentinels, on loopback."""
import base64
import http.client
import json
import subprocess
from pathlib import Path
from typing import Any, Optional

from support.cluster import wait_for
from support.rising_keys import RespStore

MEMBERS = (0, 1, 2)
# As Whale's --lease. Sentinel's own default is 30 s.
DOWN_AFTER_MS = 2000


class Processes:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.running: dict[str, "subprocess.Popen[bytes]"] = {}

    def __enter__(self) -> "Processes":
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.running.values():
            process.kill()
            process.wait()

    def start(self, name: str, *words: object) -> None:
        with open(self.directory / f"{name}.log", "ab") as log:
            self.running[name] = subprocess.Popen(
                [str(word) for word in words], cwd=self.directory,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def encoded(text: object) -> str:
    return base64.b64encode(str(text).encode()).decode()


class EtcdStore:
    """A request to a dead leader waits for seconds, so it is repeated after 100 ms."""

    def __init__(self, port: int, timeout: float = 0.1) -> None:
        self._connection = http.client.HTTPConnection("127.0.0.1", port, timeout=timeout)

    def call(self, path: str, **body: str) -> Any:
        try:
            self._connection.request("POST", f"/v3/{path}", json.dumps(body).encode())
            reply = self._connection.getresponse()
            result = json.loads(reply.read())
            return result if reply.status == 200 else None
        except (OSError, ValueError, http.client.HTTPException):
            self.close()
            return None

    def write(self, key: str, number: int) -> bool:
        return self.call("kv/put", key=encoded(key), value=encoded(number)) is not None

    def read(self, key: str) -> Optional[int]:
        reply = self.call("kv/range", key=encoded(key))
        if reply is None:
            return None
        return int(base64.b64decode(reply["kvs"][0]["value"])) if "kvs" in reply else 0

    def close(self) -> None:
        self._connection.close()


class Etcd:
    """With its default flags. It uses six ports."""

    def __init__(self, processes: Processes, port: int) -> None:
        self.port = port
        peers = [f"http://127.0.0.1:{port + 3 + i}" for i in MEMBERS]
        self.urls = [f"http://127.0.0.1:{port + i}" for i in MEMBERS]
        for i in MEMBERS:
            processes.start(
                f"etcd{i}", "etcd", "--name", f"etcd{i}", "--data-dir", f"etcd{i}",
                "--listen-client-urls", self.urls[i], "--advertise-client-urls", self.urls[i],
                "--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i],
                "--initial-cluster", ",".join(f"etcd{j}={peers[j]}" for j in MEMBERS))
        wait_for("etcd's election", lambda: any(map(self._leads, MEMBERS)))

    def leader(self) -> int:
        return next(filter(self._leads, MEMBERS))

    def _leads(self, member: int) -> bool:
        store = EtcdStore(self.port + member, timeout=2)
        status = store.call("maintenance/status")
        store.close()
        return bool(status and status.get("leader") == status["header"]["member_id"])


class Sentinels:
    """The process "valkey0" is the first primary. They use six ports."""

    def __init__(self, processes: Processes, program: str, port: int) -> None:
        self._port = port
        for i in MEMBERS:
            follows = ("--replicaof", "127.0.0.1", port) if i > 0 else ()
            processes.start(f"valkey{i}", program, "--bind", "127.0.0.1", "--port", port + i,
                            "--save", "", "--dbfilename", f"valkey{i}.rdb",
                            "--repl-diskless-sync-delay", 0, *follows)
        wait_for("the replicas", lambda: self._info(0).count(b"state=online") == 2)
        for i in MEMBERS:
            settings = processes.directory / f"sentinel{i}.conf"
            settings.write_text(f"bind 127.0.0.1\nport {port + 3 + i}\n"
                                f"sentinel monitor m 127.0.0.1 {port} 2\n"
                                f"sentinel down-after-milliseconds m {DOWN_AFTER_MS}\n")
            processes.start(f"sentinel{i}", program, settings, "--sentinel")
        wait_for("the Sentinels", lambda: all(
            b"slaves=2,sentinels=3" in self._info(3 + i) for i in MEMBERS))

    def primary_port(self) -> int:
        reply = self._call(3, "SENTINEL", "get-master-addr-by-name", "m")
        return int(reply[1]) if reply else self._port

    def _info(self, offset: int) -> bytes:
        return b"".join(self._call(offset, "INFO"))

    def _call(self, offset: int, *words: str) -> list[bytes]:
        store = RespStore(lambda: self._port + offset)
        reply = store.call(*words)
        store.close()
        return reply or []
