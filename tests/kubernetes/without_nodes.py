"""The chart, and coordinators on a Secret. quick.sh runs it in the API server's directory."""
import http.client
import http.server
import json
import os
import shutil
import signal
import ssl
import subprocess
import threading
import time
import unittest
from pathlib import Path

from kube import CHART, ROOT, Namespace, run, until

DB = Namespace("db")
CLUSTER = "127.0.0.1:7401,127.0.0.1:7402"


def setUpModule():
    DB.create("restricted").apply("ServiceAccount", "default")


def render(values, *more, **options):
    return DB.helm("template whale", CHART, "--set", f"image=whale,{values}", *more, **options)


class Chart(unittest.TestCase):
    def test_is_accepted_as_restricted_and_renders_alike_each_time(self):
        run("helm", "lint", "--strict", CHART, "--set", "image=whale,monitoring.enabled=true")
        apply = "create --dry-run=server --warnings-as-errors -f -"
        for values in ("servers=3", "gateway.enabled=true,backup.claim=a,restore.claim=b",
                       "oneNode=true,zoneLabel=,rbac.create=false,storage.dax=true,"
                       "etcd.endpoints={http://etcd:2379},tls.existingSecret=own"):
            manifest = render(values)
            DB.kubectl(apply, stdin=manifest)
            self.assertEqual(render(values), manifest)
        self.assertIn("IPC_LOCK", DB.kubectl(apply, stdin=render("rdma.resource=a/b"), fails=True))

    def test_released_manifest_is_accepted(self):
        Namespace("default").kubectl("create --dry-run=server --warnings-as-errors -f",
                                     ROOT / "deploy/kubernetes/whale.yaml")

    def test_memory_follows_the_formula(self):
        for values, memory, scans in (
                ("servers=3", "2048Mi", None), ("storage.dax=true", "1024Mi", None),
                ("poolSize=16Gi,server.keys=104857600", "27032Mi", None),
                ("server.workers=2", "4096Mi", None),
                ("server.workers=2,server.memory=3Gi", "3Gi", "128MiB"),
                ("server.memory=2Gi", "2Gi", None), ("server.memory=1280Mi", "1280Mi", "32MiB"),
                ("server.memory=1536Mi,server.keys=null", "1536Mi", "128MiB"),
                ("server.memory=1536Mi,server.keys=1048576", "1536Mi", "234MiB"),
                ("server.memory=1280Mi,server.extraArgs={--scan-memory-bytes=1}", "1280Mi", "1")):
            manifest = render(values)
            self.assertIn(f"limits: {{memory: {memory}}}", manifest)
            self.assertEqual(manifest.count("--scan-memory-bytes"), 1 if scans else 0, values)
            if scans:
                self.assertIn(f"--scan-memory-bytes={scans}", manifest)

    def test_new_release_has_one_shard_and_key_tags(self):
        for values, shards, tags in (("servers=3", 1, ""), ("server.workers=2", 6, ""),
                                     ("shards=3,keyTags=false", 3, "=false")):
            manifest = render(values)
            self.assertIn(f"- --shards={shards}\n", manifest)
            self.assertIn(f"- --key-tags{tags}\n", manifest)

    def test_bad_values_are_named(self):
        for values, cure in (("image=", "--set image="), ("servers=2", "raise servers"),
                             ("server.memory=1Gi", "at least 1280Mi, or lower poolSize"),
                             ("storage.size=1Gi", "raise storage.size"), ("servres=4", "servres"),
                             ("server.extraArgs={--workers=2}", "set server.workers"),
                             ("server.workers=4,shards=3", "set shards=12"),
                             ("poolSize=64Mi", "at least 128Mi"), ("poolSize=1GB", "poolSize")):
            self.assertIn(cure, render(values, fails=True))


class Proxy(http.server.BaseHTTPRequestHandler):
    """Before the API server. Each PUT suffers the next of `faults`."""
    protocol_version = "HTTP/1.1"
    faults = []
    puts = []
    delay_seconds = 0
    context = None

    @classmethod
    def present(cls, certificate, key):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        cls.context = context

    def setup(self):
        self.request = self.context.wrap_socket(self.request, server_side=True)
        super().setup()

    def finish(self):
        super().finish()
        self.request.close()

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.request.context is not self.context:
            raise ConnectionAbortedError("the certificate has changed")
        time.sleep(self.delay_seconds)
        fault = None
        if self.command == "PUT":
            fault = self.faults.pop(0) if self.faults else None
            self.puts.append((fault, time.monotonic()))
        if fault == "label":
            DB.kubectl("label secret whale-state foreign=yes")
        if fault == "large":
            body = body.replace(b'"data":{', b'"data":{"more":"%s",' % (b"A" * 1_400_000))
            del self.headers["Content-Length"]
        code, reply = 429, b""
        if fault != "busy":
            api = http.client.HTTPSConnection(
                "127.0.0.1:6443", context=ssl.create_default_context(cafile="ca.crt"))
            api.request(self.command, self.path, body, self.headers)
            response = api.getresponse()
            code, reply = response.status, response.read()
            api.close()
        self.send_response_only(504 if fault == "unknown" else code)
        self.send_header("Retry-After", "2")
        self.send_header("Content-Length", str(len(reply)))
        self.end_headers()
        self.wfile.write(reply)

    do_GET = do_PUT = do_PATCH = do_DELETE = forward  # noqa: N815


def start_proxy():
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 6444), Proxy)
    server.handle_error = lambda *_: None
    Proxy.present("ca.crt", "key.pem")
    threading.Thread(target=server.serve_forever, daemon=True).start()


def whale(words, **options):
    timeout = "1s" if options else "60s"
    return run("whale", *words.split(), "--cluster", CLUSTER, "--timeout", timeout, **options)


def use_token_of(account):
    Path("account/new").write_text(DB.kubectl(f"create token {account}"))
    Path("account/new").replace("account/token")


def election():
    return DB.secret("whale-state")["election"]


def epochs():
    whale("status --wait-whole")
    return [shard["epoch"] for shard in json.loads(whale("status --json"))["shards"]]


class Store(unittest.TestCase):
    """One cluster, with the chart's permissions. The cases run in order."""

    @classmethod
    def start(cls, words):
        process = subprocess.Popen(["whale", *words.split(), "--log-level", "error"],
                                   env={**os.environ, "KUBERNETES_SERVICE_PORT": "6444"})
        cls.addClassCleanup(process.wait)
        cls.addClassCleanup(process.kill)
        return process

    @classmethod
    def setUpClass(cls):
        start_proxy()
        DB.kubectl("apply -f -", stdin=render("servers=3", "-s", "templates/accounts.yaml"))
        Path("account").mkdir()
        Path("account/namespace").write_text(DB.name)
        shutil.copy("ca.crt", "account")
        use_token_of("whale-server")
        cls.coordinators = {address.encode(): cls.start(
            "coordinator --store kubernetes:whale-state --service-account account --replicas 1 "
            f"--lease 10s --port {address[-4:]}") for address in CLUSTER.split(",")}
        cls.start(f"serve --id 1 --dir server --pool-bytes 256MiB --coordinator {CLUSTER}")

    def test_1_missing_permission_is_named_and_a_new_token_is_read(self):
        error = until(lambda: "forbidden" in (text := whale("get a", fails=True)) and text)
        self.assertIn("rbac.create", error)
        self.assertNotIn("whale dev", error)
        Proxy.faults.append("unknown")
        use_token_of("whale-coordinator")
        whale("put a 1")

    def test_2_idle_cluster_does_not_write(self):
        def is_quiet():
            count = len(Proxy.puts)
            time.sleep(6)
            return len(Proxy.puts) == count
        until(is_quiet, 60)

    def test_3_write_outlasts_a_conflict_and_an_unknown_outcome(self):
        before = DB.secret("whale-state")
        Proxy.faults += ["label", "unknown"]
        whale("admin set-policy --window-bytes 32MiB")
        self.assertEqual(Proxy.faults, [])
        self.assertEqual(election(), before["election"])
        self.assertNotEqual(DB.secret("whale-state")["state"], before["state"])
        self.assertEqual(DB.get("secret whale-state")["metadata"]["labels"]["foreign"], "yes")

    def test_4_retry_after_is_obeyed(self):
        Proxy.faults.append("busy")
        whale("admin set-policy --window-bytes 16MiB")
        at = [fault for fault, _ in Proxy.puts].index("busy")
        self.assertGreaterEqual(Proxy.puts[at + 1][1] - Proxy.puts[at][1], 2)

    def test_4_too_large_a_state_is_named(self):
        Proxy.faults += ["large"] * 10_000
        until(lambda: whale("admin rotate-key", fails=True) and "holds 1 MiB" in whale("status"))
        Proxy.faults.clear()
        until(lambda: "holds 1 MiB" not in whale("status"))

    def test_4_slow_api_server_ends_no_term_and_changes_no_shard(self):
        def term_outlasts_writes():
            before = election()
            for mebibytes in range(1, 6):  # together longer than a term
                whale(f"admin set-policy --copy-bytes-per-second {mebibytes}MiB")
            return election() == before
        before = epochs()
        Proxy.delay_seconds = 1.5
        until(term_outlasts_writes)  # a busy machine adds to the delay
        self.assertEqual(epochs(), before)
        whale("admin set-policy --window-bytes 8MiB")
        until(lambda: epochs() != before)
        Proxy.delay_seconds = 0

    def test_4_new_ca_is_read(self):
        run(*"openssl req -x509 -newkey rsa:2048 -nodes -keyout new.pem -out new.crt "
            "-subj /CN=new -addext subjectAltName=IP:127.0.0.1".split())
        Path("account/new").write_text(Path("ca.crt").read_text() + Path("new.crt").read_text())
        Path("account/new").replace("account/ca.crt")
        Proxy.present("new.crt", "new.pem")
        whale("admin set-policy --window-bytes 24MiB")

    def test_5_frozen_leader_is_replaced(self):
        old = DB.secret("whale-state")["leader"]
        self.coordinators[old].send_signal(signal.SIGSTOP)
        until(lambda: f"{old.decode()} is gone" in whale("status"))
        new = election()
        self.coordinators[old].send_signal(signal.SIGCONT)
        until(lambda: "is gone" not in whale("status"))
        self.assertEqual(election(), new)
        whale("put a 2")

    def test_6_secret_that_is_made_again_needs_a_new_election(self):
        for process in self.coordinators.values():
            process.send_signal(signal.SIGSTOP)
        old = election()
        DB.kubectl("replace --force -f -", stdin=json.dumps(DB.get("secret whale-state")))
        for process in self.coordinators.values():
            process.send_signal(signal.SIGCONT)
        until(lambda: election() != old)
        self.assertEqual(whale("get a").strip(), "2")

    def test_7_deleted_secret_is_recovered_from_the_pools(self):
        DB.kubectl("delete secret whale-state")
        until(lambda: "whale admin recover" in whale("status"))
        until(lambda: whale("admin recover --confirm"))
        self.assertEqual(whale("get a").strip(), "2")

    def test_8_old_state_that_is_put_back_in_place_is_noticed(self):
        old = {"data": {"state": DB.get("secret whale-state")["data"]["state"]}}
        before = epochs()
        whale("admin set-policy --window-bytes 4MiB")
        until(lambda: epochs() != before)
        DB.kubectl("patch secret whale-state --type merge -p", json.dumps(old))
        until(lambda: "whale admin recover" in whale("status"))

    def test_9_copy_is_restored_into_a_secret_but_a_copied_secret_is_refused(self):
        until(lambda: whale("admin recover --confirm"))
        whale("put a 3")
        for process in self.coordinators.values():
            process.terminate()
            process.wait()
        Path("copy").write_bytes(DB.secret("whale-state")["state"])
        restore = ("whale", "admin", "restore-store", "copy", "--timeout=2m",
                   "--store=kubernetes:whale-state")

        # This directory is an account of the namespace `default`.
        other = Namespace("default")
        other.apply("Secret", "whale-state", data=DB.get("secret whale-state")["data"])
        self.assertIn("a copy from the namespace db",
                      run(*restore, "--service-account", ".", fails=True))
        self.assertEqual(other.secret("whale-state"), DB.secret("whale-state"))

        DB.kubectl("delete secret whale-state")
        self.assertIn("is restored", run(*restore, "--service-account", "account"))
        self.start(" ".join(process.args[1:-2]))
        self.assertEqual(whale("get a").strip(), "3")
