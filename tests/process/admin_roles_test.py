#!/usr/bin/python3 -B
"""Calls each method of the service Admin with a token of each role, and without a valid one.

  admin_roles_test.py WHALE [TEST...]
"""
import importlib
import os
import secrets
import sys
import tempfile
import unittest
from pathlib import Path

import grpc

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import TestCase  # noqa: E402
from support.cluster import ROOT, SERVERS, run, wait_for  # noqa: E402

ROLES = "read-only", "read-write", "server", "admin"  # each may do more than the one before
TOKENS = {caller: secrets.token_hex(24) for caller in (*ROLES, "stranger")}

# For each method: the role that it needs, a request, and the code and the text of the outcome
# for a caller who has that role. The texts show that each method reaches its own handler. The
# calls are made in this order, on one cluster.
CALLS = {
    "CheckPlan": ("read-only", {"drain": {"server_id": 1}}, "OK", "server 1 is in service"),
    "Forecast": ("admin", {"drain": 1}, "FAILED_PRECONDITION", "without server 1 it would have"),
    "Recover": ("admin", {}, "FAILED_PRECONDITION", "nothing is to be recovered"),
    "ReplaceServer": ("admin", {"server_id": 3, "by_server_id": 4}, "OK",
                      "server 4 takes the place of server 3"),
    "CancelPlan": ("admin", {}, "OK", "server 3 stays in service"),
    "AddServer": ("admin", {"server_id": 4}, "OK", "server 4 may join"),
    "RaiseVersion": ("admin", {}, "FAILED_PRECONDITION", "whether it speaks the next version"),
    "Drain": ("admin", {"server_id": 4}, "OK", 'server 4 gives its shards to others"'),
    "RemoveServer": ("admin", {"server_id": 4}, "OK", "gives its shards to others and leaves"),
    "MoveShard": ("admin", {"from_server_id": 1, "to_server_id": 2}, "FAILED_PRECONDITION",
                  "server 2 holds shard 0 already"),
    "SetReplicas": ("admin", {"replicas": 3}, "OK", "each shard is to have 3 replicas"),
    "Balance": ("admin", {}, "OK", "spread over all zones and servers"),
    "DeclareLost": ("admin", {"whole_shard": True}, "FAILED_PRECONDITION",
                    "shard 0 can continue with its data"),
    "ChooseBranch": ("admin", {"server_id": 1}, "FAILED_PRECONDITION", "nothing to choose"),
    "TrustStore": ("admin", {"shards": [0]}, "OK", "the store is trusted for shard 0"),
    "DismissStrays": ("admin", {}, "OK", "no server of another cluster"),
    "RotateKey": ("admin", {}, "OK", "tickets are made with a new key"),
    "Split": ("admin", {"cancel": True}, "OK", "no split is under way"),
    "SetPolicy": ("admin", {}, "INVALID_ARGUMENT", "it would clear policy.mirrors"),
    "UpdatePolicy": ("admin", {"fields": ["colour"]}, "INVALID_ARGUMENT", 'no field "colour"'),
    "SetChain": ("admin", {}, "OK", "the coordinator chooses the chain of shard 0"),
    "StartMaintenance": ("admin", {"server_id": 3}, "OK", "server 3 gives its primaries"),
    "EndMaintenance": ("admin", {"server_id": 3}, "OK", "server 3 may lead shards"),
}


def setUpModule():
    global pb, METHODS
    generated = unittest.enterModuleContext(tempfile.TemporaryDirectory())
    run("protoc", "-I", ROOT / "proto", f"--python_out={generated}", "control.proto")
    sys.path.insert(0, generated)
    pb = importlib.import_module("control_pb2")
    METHODS = pb.DESCRIPTOR.services_by_name["Admin"].methods_by_name


class AdminRolesTest(TestCase):

    def start_cluster(self):
        self.cluster = self.new_cluster()
        tokens = self.directory / "tokens"
        tokens.write_text("".join(f"{role} {TOKENS[role]}\n" for role in ROLES))
        for role in ROLES:
            (self.directory / role).write_text(TOKENS[role])
        self.cluster.coordinator_flags += ["--tokens", tokens]
        self.cluster.server_flags += ["--token-file", self.directory / "server"]
        self.cluster.client_flags += ["--token-file", self.directory / "read-only"]
        self.cluster.start()
        self.cluster.wait_until_served_by(*SERVERS)
        self.channel = self.enterContext(grpc.insecure_channel(self.cluster.address))

    def call(self, name, fields, caller):
        """Returns the name of the status code, and the reply or the error as text."""
        method = METHODS[name]
        request, reply = getattr(pb, method.input_type.name), getattr(pb, method.output_type.name)
        send = self.channel.unary_unary(
            f"/whale.proto.Admin/{name}", request.SerializeToString, reply.FromString)
        metadata = [("authorization", "Bearer " + TOKENS[caller])] if caller else []

        def outcome():
            try:
                text = str(send(request(**fields), metadata=metadata, timeout=120))
            except grpc.RpcError as error:
                # A new coordinator puts some calls off while it waits for further servers.
                if error.code() == grpc.StatusCode.UNAVAILABLE:
                    return None
                return error.code().name, error.details()
            # A plan is not judged while the coordinator stores any change, also one of its own.
            return None if name == "CheckPlan" and "it is being stored" in text else ("OK", text)
        return wait_for(f"a reply to {name}", outcome)

    def test_each_method_has_an_expectation(self):
        self.assertCountEqual(CALLS, METHODS)

    def test_each_method_with_each_role(self):
        self.start_cluster()
        for name, (needed, fields, code, text) in CALLS.items():
            with self.subTest(name):
                self.assertEqual(self.call(name, fields, None),
                                 ("UNAUTHENTICATED", "a token is needed, and none was given"))
                self.assertEqual(self.call(name, fields, "stranger"),
                                 ("UNAUTHENTICATED", "the token is not known here"))
                first_permitted = ROLES.index(needed)
                for role in ROLES[:first_permitted]:
                    why = f"this needs the role {needed}; the token's is {role}"
                    self.assertEqual(self.call(name, fields, role), ("PERMISSION_DENIED", why))
                for role in ROLES[first_permitted:]:
                    outcome = self.call(name, fields, role)
                    self.assertEqual(outcome[0], code, (role, outcome))
                    self.assertIn(text, outcome[1], role)

    def test_only_the_two_policy_calls_are_retries_of_each_other(self):
        self.start_cluster()
        for first, second, fields, code in (
                ("SetPolicy", "UpdatePolicy", {"fields": ["evicts"]}, "OK"),
                ("StartMaintenance", "EndMaintenance", {"server_id": 3}, "FAILED_PRECONDITION")):
            fields["if_revision"] = self.cluster.status()["plan_revision"]
            self.assertEqual(self.call(first, fields, "admin")[0], "OK")
            self.assertEqual(self.call(second, fields, "admin")[0], code)


if __name__ == "__main__":
    os.environ["no_grpc_proxy"] = "localhost,127.0.0.1"
    unittest.main()
