#!/usr/bin/python3 -B
"""The admin API with a stock gRPC client, TLS and tokens: the example of
docs/admin.md, reflection and the health service. No client code is Whale's.

  admin_api_test.py WHALE [TEST...]
"""
import importlib
import os
import re
import socket
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
from google.protobuf import descriptor_pb2

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase  # noqa: E402
from support.cluster import COORDINATOR, ROOT, DevCluster, run, wait_for  # noqa: E402

PAGE = (ROOT / "docs/admin.md").read_text()
STANDARD = Path("/usr/share/grpc-proto/grpc")  # Debian's grpc-proto


def setUpModule():
    """Generates the code of all services in WORK."""
    global WORK, ACCESS, pb, services, health, reflection
    WORK = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    ACCESS = WORK / "access"
    run(ROOT / "deploy/make_access.sh", ACCESS, "localhost")
    protoc = re.search(r"^protoc .*?control.proto$", PAGE, re.M | re.S)[0]
    subprocess.run(protoc.replace("/usr/share/whale/proto", str(ROOT / "proto")),
                   shell=True, cwd=WORK, check=True)
    for file in (STANDARD / "health/v1/health.proto",
                 STANDARD / "reflection/v1alpha/reflection.proto"):
        if not STANDARD.exists():  # Debian 13
            file = ROOT / "proto" / file.name
        run("protoc", "-I", file.parent, f"--python_out={WORK}", file.name)
    sys.path.insert(0, str(WORK))
    pb, services, health, reflection = map(importlib.import_module, (
        "control_pb2", "control_pb2_grpc", "health_pb2", "reflection_pb2"))


def bearer(role):
    token = (ACCESS / f"{role}.token").read_text().strip()
    return [("authorization", "Bearer " + token)]


class AdminApiTest(TestCase):

    def setUp(self):
        self.cluster = self.new_cluster()
        self.tls = ["--tls-ca", ACCESS / "ca.pem", "--tls-cert", ACCESS / "cert.pem",
                    "--tls-key", ACCESS / "key.pem"]
        self.cluster.coordinator_flags += [*self.tls, "--tokens", ACCESS / "tokens"]
        self.cluster.server_flags += [*self.tls, "--token-file", ACCESS / "server.token"]
        self.cluster.start(COORDINATOR)
        credentials = grpc.ssl_channel_credentials(*(
            (ACCESS / name).read_bytes() for name in ("ca.pem", "key.pem", "cert.pem")))
        self.address = f"localhost:{PORT}"
        self.channel = self.enterContext(grpc.secure_channel(
            self.address, credentials, [("grpc.max_reconnect_backoff_ms", 100),
                                        ("grpc.initial_reconnect_backoff_ms", 100)]))
        grpc.channel_ready_future(self.channel).result(120)

    def refusal(self, call):
        with self.assertRaises(grpc.RpcError) as raised:
            call()
        return raised.exception.code().name

    def shards(self):
        return services.ClusterStub(self.channel).GetMap(
            pb.GetMapRequest(), metadata=bearer("read-only")).shards

    def test_lower_durability_is_told_and_logged(self):
        self.cluster.start(1, 2, 3)
        wait_for("the cluster", lambda: [s.active for s in self.shards()] == [True])
        request = pb.SetPolicyRequest(fields=["mirrors"])
        first, second = (str(services.AdminStub(self.channel).UpdatePolicy(
            request, metadata=bearer("admin")).warnings) for _ in range(2))
        self.assertIn("mirrors falls from 1 to 0", first)
        self.assertNotIn("falls", second)
        self.assertIn("mirrors falls from 1 to 0", self.cluster.log(COORDINATOR))

    def test_a_request_without_fields_clears_no_setting(self):
        def update(policy):
            services.AdminStub(self.channel).UpdatePolicy(pb.SetPolicyRequest(policy=policy),
                                                          metadata=bearer("admin"))

        self.cluster.start(1, 2, 3)
        wait_for("the cluster", lambda: [s.active for s in self.shards()] == [True])
        with self.assertRaisesRegex(grpc.RpcError, "(?s)INVALID_ARGUMENT.*clear policy.mirrors"):
            update(pb.Policy(lease_us=20_000_000))
        policy = self.shards()[0].policy
        self.assertEqual(policy.mirrors, 1)
        policy.mirrors = 2
        update(policy)
        wait_for("the policy", lambda: self.shards()[0].policy == policy)
        for confirms_reads in False, True:
            services.AdminStub(self.channel).UpdatePolicy(pb.SetPolicyRequest(
                policy=pb.Policy(confirms_reads=confirms_reads), fields=["confirms_reads"],
                shards=[0]), metadata=bearer("admin"))
            policy.ClearField("confirms_reads")
            if not confirms_reads:
                update(policy)
        with self.assertRaisesRegex(grpc.RpcError, "clear policy.confirms_reads"):
            update(policy)

    def test_a_callers_text_stays_within_its_field_of_the_log(self):
        self.cluster.start(1, 2, 3)
        wait_for("the cluster", lambda: [s.active for s in self.shards()] == [True])
        request = pb.SetPolicyRequest(fields=['x" token=other\nadmin call \x1b[2J' + "y" * 5000])
        self.assertEqual(self.refusal(lambda: services.AdminStub(self.channel).UpdatePolicy(
            request, metadata=bearer("admin"))), "INVALID_ARGUMENT")
        wait_for("the line", lambda: re.search("admin call.*\n", self.cluster.log(COORDINATOR)))
        (line,) = re.findall("admin call.*", self.cluster.log(COORDINATOR))
        self.assertRegex(re.sub(r'"(\\.|[^"\\])*"', "TEXT", line),
                         r"^admin call call=UpdatePolicy from=\S+ "
                         "token=TEXT request=TEXT result=TEXT$")
        self.assertTrue(line.isprintable() and len(line) < 1500, line)

    def test_example_replaces_a_member(self):
        self.cluster.start(1, 2, 3)
        wait_for("the cluster", lambda: [s.active for s in self.shards()] == [True])
        client = [*self.tls, "--token-file", ACCESS / "read-write.token"]
        self.cluster.tool("put", "key", "value", *client)
        (WORK / "replace.py").write_text(re.search(r"```python\n(.*?)```", PAGE, re.S)[1])
        dead = self.enterContext(socket.socket())
        dead.bind(("127.0.0.1", 0))
        coordinators = f"127.0.0.1:{dead.getsockname()[1]},{self.address}"
        with subprocess.Popen([sys.executable, "replace.py", coordinators, "3", "4"],
                              cwd=WORK, stdout=subprocess.PIPE, text=True) as example:
            try:
                self.assertIn("server 4 takes the place of server 3", example.stdout.readline())
                self.assertEqual(example.stdout.readline(), "server 4 has not registered yet\n")
                self.cluster.start(4)
                self.assertTrue(example.communicate(timeout=120)[0].endswith("done\n"))
            finally:
                example.kill()
        self.assertEqual(example.returncode, 0)
        self.assertEqual(sorted(self.shards()[0].members), [1, 2, 4])
        self.assertEqual(self.cluster.tool("get", "key", *client).stdout, b"value")

        admin = services.AdminStub(self.channel)
        drain = pb.ServerRequest(server_id=1)
        self.assertEqual(self.refusal(lambda: admin.Drain(drain, metadata=bearer("read-write"))),
                         "PERMISSION_DENIED")
        self.assertEqual(admin.CheckPlan(pb.CheckPlanRequest(drain=drain),
                                         metadata=bearer("read-only")).state, pb.PLAN_FAILED)
        reply = admin.UpdatePolicy(
            pb.SetPolicyRequest(policy=pb.Policy(mirrors=2, evicts=True), fields=["mirrors"]),
            metadata=bearer("admin"))
        self.assertEqual(list(reply.warnings),
                         ["policy.evicts has no effect: `fields` does not name it"])

    def status(self):
        def known():
            try:
                return [services.ClusterStub(self.channel).GetStatus(
                    pb.GetStatusRequest(), metadata=bearer("admin"))]
            except grpc.RpcError:
                return None
        return wait_for("the status", known)[0]

    def reason(self, call, request, *metadata):
        """Retries as a controller does. Returns "" if the request is accepted."""
        def outcome():
            try:
                getattr(services.AdminStub(self.channel), call)(
                    request, metadata=[*bearer("admin"), *metadata])
                return [""]
            except grpc.RpcError as error:
                if error.code() == grpc.StatusCode.UNAVAILABLE:
                    return None
                return [dict(error.trailing_metadata())["whale-refusal"]]
        return wait_for("a reply", outcome)[0]

    def test_one_of_two_controllers_wins_also_after_a_restart(self):
        self.cluster.start(1, 2, 3)
        wait_for("the cluster", lambda: [s.active for s in self.shards()] == [True])
        for guard in "if_revision", "if_epoch":
            wait_for("rest", lambda: not self.status().not_whole and list(
                self.shards()[0].fixed_chain) in ([], list(self.shards()[0].members)))
            seen = self.status()
            value = seen.plan_revision if guard == "if_revision" else seen.map.shards[0].epoch
            requests = [pb.SetChainRequest(servers=order, **{guard: value})
                        for order in ([2, 3, 1], [3, 1, 2])]
            with ThreadPoolExecutor() as threads:
                first = list(threads.map(self.reason, 2 * ["SetChain"], requests))
            self.assertEqual(first.count(""), 1, first)
            self.cluster.kill(COORDINATOR)
            self.cluster.start(COORDINATOR)
            self.assertEqual([not self.reason("SetChain", one) for one in requests],
                             [not one for one in first])
            self.reason("SetChain", pb.SetChainRequest())

    def test_same_request_of_another_caller_is_no_retry(self):
        self.cluster.start(1, 2, 3)
        wait_for("the cluster", lambda: [s.active for s in self.shards()] == [True])
        for call, request in (("StartMaintenance", pb.ServerRequest(server_id=2)),
                              ("SetPolicy", pb.SetPolicyRequest(fields=["evicts"]))):
            request.if_revision = self.status().plan_revision
            self.assertEqual([self.reason(call, request, ("whale-caller", name)) for name in "aba"],
                             ["", "REFUSAL_PLAN_CHANGED", ""])

    def test_every_change_obeys_its_revision(self):
        self.cluster.start(1, 2, 3)
        wait_for("the cluster", lambda: [s.active for s in self.shards()] == [True])
        revision = self.status().plan_revision
        for method in pb.DESCRIPTOR.services_by_name["Admin"].methods:
            if method.name not in ("CheckPlan", "Forecast", "Recover"):
                request = getattr(pb, method.input_type.name)(if_revision=revision + 1)
                self.assertEqual(self.reason(method.name, request), "REFUSAL_PLAN_CHANGED",
                                 method.name)
        self.assertEqual(self.reason("Drain", pb.ServerRequest(server_id=1)),
                         "REFUSAL_TOO_FEW_SERVERS")

        def admin(*words, code=0):
            return self.cluster.tool("admin", *words, *self.tls, "--token-file",
                                     ACCESS / "admin.token", code=code)
        for _ in range(2):
            admin("replace-server", 3, 4, "--if-revision", revision)
        self.assertIn(b"whale: reason: REFUSAL_PLAN_CHANGED\n",
                      admin("cancel", "--if-revision", revision, code=2).stderr)
        self.assertIn(b"server 3 stays in service", admin("cancel", "--wait").stdout)
        self.assertNotIn("server 4", str(self.status().warnings))
        self.assertEqual(self.reason("RemoveServer", pb.ServerRequest(server_id=1)),
                         "REFUSAL_TOO_FEW_SERVERS")
        admin("start-maintenance", 1, "--wait")
        self.assertNotEqual(self.shards()[0].members[0], 1)
        admin("end-maintenance", 1, "--wait")

    def test_example_maintains_one_server_at_a_time_beside_a_second_copy(self):
        self.cluster.start(1, 2, 3)
        wait_for("the cluster", lambda: [s.active for s in self.shards()] == [True])
        client = [*self.tls, "--token-file", ACCESS / "read-write.token"]
        first, second = re.findall(r"```python\n(.*?)```", PAGE, re.S)
        (WORK / "maintain.py").write_text(first[:first.index("\nrequest = ")] + second)
        # The command asks this test to restart the server, and waits for that.
        command = (f'touch {self.directory}/asks-$0; '
                   f'while test -e {self.directory}/asks-$0; do sleep 0.1; done')
        copies = [self.enterContext(subprocess.Popen(
            [sys.executable, "maintain.py", self.address, "sh", "-c", command], cwd=WORK))
            for _ in range(2)]
        for copy in copies:
            self.addCleanup(copy.kill)
        for turn in range(6):
            (asks,) = wait_for("a controller", lambda: list(self.directory.glob("asks-*")))
            server, status = int(asks.name[-1]), self.status()
            self.assertEqual((list(status.in_maintenance), list(status.not_whole)), ([server], []))
            self.assertNotEqual(status.map.shards[0].members[0], server)
            self.cluster.stop(server)
            self.cluster.tool("put", "key", turn, *client)
            self.cluster.start(server)
            asks.unlink()
        self.assertEqual([copy.wait(120) for copy in copies], [0, 0])
        self.assertEqual(self.cluster.tool("get", "key", *client).stdout, b"5")

    def test_certificates_pass_the_strict_checks_of_newer_clients(self):
        dev = WORK / "dev"
        with DevCluster(WHALE, dev, PORT + 32, "--tls", "--dir", dev / "data", "--shards", 1):
            for folder in ACCESS, dev / "data/tls":
                run("openssl", "verify", "-x509_strict", "-CAfile", folder / "ca.pem",
                    folder / "cert.pem")

    def test_proto_file_describes_every_call_and_reason(self):
        run("protoc", "-I", ROOT / "proto", "--include_source_info", "-o", WORK / "described",
            "control.proto")
        file, = descriptor_pb2.FileDescriptorSet.FromString((WORK / "described").read_bytes()).file
        described = {tuple(place.path) for place in file.source_code_info.location
                     if place.leading_comments.strip()}
        # A path alternates between the number of a descriptor's field, and an index in that field.
        names = {(file.SERVICE_FIELD_NUMBER, i, service.METHOD_FIELD_NUMBER, j): method.name
                 for i, service in enumerate(file.service)
                 for j, method in enumerate(service.method)}
        names |= {(file.ENUM_TYPE_FIELD_NUMBER, i, enum.VALUE_FIELD_NUMBER, j): value.name
                  for i, enum in enumerate(file.enum_type) for j, value in enumerate(enum.value)
                  if enum.name in ("Refusal", "PlanState")}
        self.assertLessEqual({"Drain", *pb.Refusal.keys()}, set(names.values()))
        self.assertEqual([name for path, name in names.items() if path not in described], [])

    def test_proto_file_has_the_import_path_that_gos_generator_requires(self):
        self.assertIn("/", pb.DESCRIPTOR.GetOptions().go_package)

    def test_reflection_describes_the_calls_to_callers_with_a_token(self):
        request = reflection.ServerReflectionRequest
        for version in ("v1", "v1alpha"):
            call = self.channel.stream_stream(
                f"/grpc.reflection.{version}.ServerReflection/ServerReflectionInfo",
                request.SerializeToString, reflection.ServerReflectionResponse.FromString)
            listed, described, named, *unknown = call(iter([
                request(list_services=""),
                request(file_containing_symbol="whale.proto.Admin.CheckPlan"),
                request(file_by_filename="proto/control.proto"),
                request(file_containing_symbol="whale.proto.Control"),
                request(file_by_filename="proto/stored.proto"),
                request(file_by_filename="proto/etcd.proto")]), metadata=bearer("read-only"))
            self.assertEqual(
                {"whale.proto.Admin", "whale.proto.Cluster", "grpc.health.v1.Health",
                 "grpc.reflection.v1alpha.ServerReflection"},
                {service.name for service in listed.list_services_response.service})
            file = descriptor_pb2.FileDescriptorProto.FromString(
                *described.file_descriptor_response.file_descriptor_proto)
            self.assertEqual({message.name for message in file.message_type},
                             set(pb.DESCRIPTOR.message_types_by_name))
            self.assertEqual(file.name, "proto/control.proto")
            self.assertEqual(named.file_descriptor_response, described.file_descriptor_response)
            self.assertEqual([reply.error_response.error_code for reply in unknown],
                             3 * [grpc.StatusCode.NOT_FOUND.value[0]])
            self.assertEqual(self.refusal(lambda: list(call(iter([request(list_services="")])))),
                             "UNAUTHENTICATED")

    def test_health_for_callers_with_a_token(self):
        request, response = health.HealthCheckRequest, health.HealthCheckResponse
        codecs = request.SerializeToString, response.FromString
        check = self.channel.unary_unary("/grpc.health.v1.Health/Check", *codecs)
        watch = self.channel.unary_stream("/grpc.health.v1.Health/Watch", *codecs)
        token = bearer("read-only")
        wait_for("a leader", lambda: check(request(), metadata=token).status == response.SERVING)
        for service in ("Admin", "Cluster", "Control"):
            reply = check(request(service=f"whale.proto.{service}"), metadata=token)
            self.assertEqual(reply.status, response.SERVING)
        self.assertEqual(self.refusal(lambda: check(request(service="x"), metadata=token)),
                         "NOT_FOUND")
        self.assertEqual(self.refusal(lambda: check(request())), "UNAUTHENTICATED")
        unknown = self.channel.unary_unary("/whale.proto.Admin/Later")
        self.assertEqual(self.refusal(lambda: unknown(b"")), "UNIMPLEMENTED")
        canceled = watch(request(service="x"), metadata=token)
        self.assertEqual(next(canceled).status, response.SERVICE_UNKNOWN)
        canceled.cancel()

        # An open watch does not hold the coordinator's shutdown up.
        statuses = watch(request(), metadata=token)
        self.assertEqual(next(statuses).status, response.SERVING)
        coordinator = self.cluster.processes[COORDINATOR]
        self.cluster.stop(COORDINATOR)
        self.assertEqual(coordinator.returncode, 0)


if __name__ == "__main__":
    os.environ["no_grpc_proxy"] = "localhost"
    unittest.main()
