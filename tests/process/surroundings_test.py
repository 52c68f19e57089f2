#!/usr/bin/python3 -B
"""The table of surroundings in control/core/health/README.md, without the rows of the network.

In each cell something beside the cluster is slow, hung, or refusing or full. Clients are served,
or the status names the cause. Then a server is killed. The failover completes unless it needs
the broken thing, and then by itself after the repair.

  surroundings_test.py WHALE
"""
import contextlib
import errno
import signal
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Callable, NamedTuple

import grpc
import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, ROOT, SERVERS, Cluster, sample_or_full  # noqa: E402
from support.disks import Disk  # noqa: E402
from support.page import Page  # noqa: E402
from support.peers import Etcd, tls_flags  # noqa: E402
from support.processes import DEADLINE_SECONDS, pause, run, wait_for  # noqa: E402

GATEWAY, ETCD = PORT + 1, PORT + 2
NEW_TOKEN = "a-token-that-is-not-listed"


class SurroundedCluster(Cluster):
    """With TLS and tokens, and a gateway as its connected client."""
    domain = "shm"

    def __init__(self, directory, store):
        super().__init__(WHALE, directory, PORT)
        self.access, self.faults = directory / "access", directory / "faults"
        self.faults.mkdir()
        run(ROOT / "deploy/make_access.sh", self.access, "localhost")
        run("cc", "-shared", "-fPIC", "-o", directory / "surroundings.so",
            ROOT / "tests/process/programs/surroundings.c")
        self.use_tcp()
        self.use_tls(self.access)
        self.has_small_disk = store == "small disk"
        if store == "file":
            self.disks[COORDINATOR] = Disk(syncs_device=True)
        self.etcd = None

    def _host_of(self, name):
        if name != COORDINATOR or not self.has_small_disk:
            return []
        return ["unshare", "--map-root-user", "--mount", "sh", "-c",
                'mkdir "$0" && mount -t tmpfs -o size=8M disk "$0" && exec "$@"',
                self.directory / "coordinator"]

    def _launch(self, name, whale, words, **environment):
        return super()._launch(name, whale, words, **environment, FAULTS=self.faults,
                               LD_PRELOAD=self.directory / "surroundings.so")

    def says(self):
        """The status, or why there is none."""
        done = self.briefly("status")
        return (done.stdout + done.stderr).decode()

    def briefly(self, *words):
        return run(WHALE, *words, "--cluster", self.address, "--timeout", "2s",
                   *self.client_flags, code=None)

    def wait_until_it_says(self, text):
        wait_for(f"'{text}' in the status", lambda: text in self.says())

    def replace(self, name, text):
        """Returns the earlier text of a file of `access`."""
        earlier = (self.access / name).read_text()
        (self.access / "next").write_text(text)
        (self.access / "next").replace(self.access / name)
        return earlier


# Each fault is a context manager, whose end is the repair.

def store_disk(field, value):
    @contextlib.contextmanager
    def fault(cluster):
        disk = cluster.disks[COORDINATOR].state
        before = disk.syncs
        setattr(disk, field, value)
        wait_for("the fault", lambda: disk.syncs > before)
        yield
        setattr(disk, field, 0)
    return fault


hung_store = store_disk("stalled_until_us", sys.maxsize)


def preloaded(row, column):
    @contextlib.contextmanager
    def fault(cluster):
        (cluster.faults / f"{row}-{column}").touch()
        # Every process logs this signal.
        for process in cluster.children.named.values() if row == "log" else ():
            process.send_signal(signal.SIGHUP)
        wait_for("the fault", (cluster.faults / "met").exists)
        yield
        (cluster.faults / f"{row}-{column}").unlink()
    return fault


@contextlib.contextmanager
def full_disk(cluster):
    store = Path(f"/proc/{cluster.processes[COORDINATOR].pid}/root{cluster.directory}/coordinator")
    wait_for("the reserve", (store / "reserve").exists)
    with contextlib.suppress(OSError):
        (store / "other").write_bytes(bytes(8 << 20))
    yield
    assert not (store / "reserve").exists()
    (store / "other").unlink()
    wait_for("a new reserve", (store / "reserve").exists)


def hung_members(count):
    @contextlib.contextmanager
    def fault(cluster):
        for member in cluster.etcd.members[:count]:
            pause(member.pid)
        yield
        for member in cluster.etcd.members[:count]:
            member.send_signal(signal.SIGCONT)
    return fault


@contextlib.contextmanager
def slow_member(cluster):
    member, is_repaired = cluster.etcd.members[0], threading.Event()

    def run_rarely():
        while not is_repaired.wait(0.05):
            member.send_signal(signal.SIGSTOP)
            is_repaired.wait(0.9)
            member.send_signal(signal.SIGCONT)
    with ThreadPoolExecutor() as threads:
        threads.submit(run_rarely)
        try:
            yield
        finally:
            is_repaired.set()


class Learner(grpc.GenericRpcHandler):
    """Refuses each call as a learner of etcd 3.6 does."""

    def service(self, details):
        return grpc.unary_unary_rpc_method_handler(lambda request, context: context.abort(
            grpc.StatusCode.FAILED_PRECONDITION, "etcdserver: rpc not supported for learner"))


@contextlib.contextmanager
def refusing_member(cluster):
    learner = grpc.server(ThreadPoolExecutor(), [Learner()])
    cluster.etcd.members[0].kill()
    cluster.etcd.members[0].wait()
    learner.add_insecure_port(f"127.0.0.1:{cluster.etcd.ports[0]}")
    learner.start()
    # The running one has moved on from the dead member. A new one begins with the first.
    cluster.stop(COORDINATOR)
    cluster.start(COORDINATOR)
    cluster.wait_until_served_by(*SERVERS)
    try:
        yield
    finally:
        learner.stop(None).wait()


@contextlib.contextmanager
def unlisted_token(cluster):
    earlier = cluster.replace("server.token", NEW_TOKEN)
    yield
    cluster.replace("server.token", earlier)


class Cell(NamedTuple):
    name: str
    fault: Callable
    named: str = ""  # in the status
    store: str = "file"
    serves_new_clients: bool = True
    fails_over: bool = True
    in_sample: bool = False


TABLE = [
    Cell("log_slow", preloaded("log", "slow")),
    Cell("log_hung", preloaded("log", "hung"), in_sample=True),
    Cell("log_full", preloaded("log", "refusing")),
    Cell("store_slow", store_disk("sync_us", 700_000)),
    Cell("store_hung", hung_store, "store cannot be written", fails_over=False),
    Cell("store_refusing", store_disk("error", errno.EIO), "Input/output error", fails_over=False),
    Cell("store_full", full_disk, "is full", "small disk", in_sample=True),
    Cell("store_hung_etcd", hung_members(3), "etcd at", "etcd", serves_new_clients=False,
         fails_over=False),
    Cell("member_slow", slow_member, store="etcd"),
    Cell("member_hung", hung_members(1), "member etcd-0 at 127.0.0.1 is down", "etcd"),
    Cell("member_refusing", refusing_member, store="etcd"),
    Cell("files_slow", preloaded("files", "slow")),
    Cell("files_hung", preloaded("files", "hung"), "server 3 keeps its earlier certificates"),
    Cell("files_refusing", preloaded("files", "refusing"), "server 3 keeps its earlier tokens"),
    Cell("files_with_unlisted_token", unlisted_token, "the coordinator refuses the new one"),
]


class SurroundingsTest(TestCase):
    in_memory = True

    def start(self, store="file"):
        cluster = self.enterContext(SurroundedCluster(self.directory, store))
        if store == "etcd":
            cluster.etcd = self.enterContext(Etcd(self.directory, ETCD, members=3))
            cluster.store = cluster.etcd.store
        cluster.start()
        cluster.wait_until_served_by(*SERVERS)
        cluster.start_gateway(GATEWAY, *tls_flags(cluster.access),
                              "--token-file", cluster.access / "read-write.token")
        self.connected = self.enterContext(redis.Redis(
            "127.0.0.1", GATEWAY, socket_timeout=DEADLINE_SECONDS,
            password=(cluster.access / "read-write.token").read_text().strip()))
        self.expect_connected_client("before")
        return cluster

    def expect_connected_client(self, value):
        def sets():
            with contextlib.suppress(redis.ResponseError):  # it has timed out
                return self.connected.set("key", value)
        wait_for("a write", sets)
        self.assertEqual(self.connected.get("key"), value.encode())

    def check(self, cell):
        cluster = self.start(cell.store)
        with cell.fault(cluster):
            cluster.wait_until_it_says(cell.named)
            self.expect_connected_client("during")
            if cell.serves_new_clients:
                cluster.tool("put", "new", "client")
            cluster.kill(1)
            if cell.fails_over:
                cluster.wait_until_served_by(2, 3)
                self.expect_connected_client("failed over")
            elif cell.serves_new_clients:
                cluster.wait_until_it_says("waits because the configuration store")
        cluster.wait_until_served_by(2, 3)
        self.expect_connected_client("repaired")
        if cell.named:
            wait_for("the end of the warning", lambda: cell.named not in cluster.says())
        if cell.name == "log_full":
            self.assertGreater(cluster.samples(COORDINATOR, "whale_log_dropped_lines_total")[0], 0)

    def test_all_hangs_and_a_request_names_the_store_and_a_server_exits(self):
        cluster = self.start()
        with hung_store(cluster), preloaded("files", "hung")(cluster):
            wait_for("the log", lambda: "store cannot be written" in cluster.log(COORDINATOR))
            self.assertEqual(cluster.status()["verdict"]["cause"], "store_unusable")
            self.assertEqual(cluster.samples(COORDINATOR, "whale_coordinator_store_unusable"), [1])
            cluster.wait_until_it_says("the leading coordinator keeps its earlier tokens")
            cluster.tool("put", "new", "client")
            wait_for("a request that names the store", lambda: (
                b"outcome unknown: the request takes effect once it is stored; the configuration"
                in cluster.briefly("admin", "balance").stderr))
            with preloaded("log", "hung")(cluster):
                server = cluster.processes[1]
                cluster.stop(1)
                self.assertEqual(server.returncode, 0)
        cluster.wait_until_served_by(2, 3)

    def test_tokens_change_in_any_order_and_revocation_is_announced(self):
        cluster = self.start()
        epoch = cluster.status()["shards"][0]["epoch"]
        old = cluster.replace("server.token", NEW_TOKEN).strip()
        wait_for("a refusal", lambda: cluster.samples(1, "whale_tokens_reload_failed") == [1])
        listed = (cluster.access / "tokens").read_text()
        cluster.replace("tokens", listed.replace(old, NEW_TOKEN))
        for server in SERVERS:
            wait_for("the new token",
                     lambda: cluster.samples(server, "whale_tokens_reload_failed") == [0])
        wait_for("no warning", lambda: "token" not in cluster.says())
        cluster.tool("admin", "rotate-key")
        wait_for("all to have the key",
                 lambda: cluster.briefly("admin", "rotate-key").returncode == 0)
        self.assertEqual(cluster.status()["shards"][0]["epoch"], epoch)
        self.assertNotIn("refused the connection", "".join(map(cluster.log, SERVERS)))

        cluster.replace("tokens", listed)
        view = Page(cluster.directory, cluster.http_port(COORDINATOR)).view_with("token_removed")
        self.assertEqual(view["title"], "Servers use a token that was removed")
        wait_for("the log", lambda: "servers 1, 2, 3 was removed" in cluster.log(COORDINATOR))
        cluster.tool("admin", "rotate-key")
        cluster.wait_until_it_says("refuses servers at 127.0.0.1: the token is not known")
        cluster.replace("server.token", old)
        cluster.wait_until_served_by(*SERVERS)


for one in TABLE:
    if sample_or_full(one.in_sample, True):
        setattr(SurroundingsTest, f"test_{one.name}", lambda self, cell=one: self.check(cell))

if __name__ == "__main__":
    unittest.main()
