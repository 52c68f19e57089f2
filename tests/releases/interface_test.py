#!/usr/bin/python3
"""This build still has all that a release offered to programs.

  interface_test.py WHALE [LIBWHALE]

Additions pass. Do not edit released.txt to make this test pass: restore what
is missing. Builds with a sanitizer have no LIBWHALE, and no Java client.
"""
import shlex
import sys
import tempfile
import unittest
from pathlib import Path

import interface

WHALE = str(Path(sys.argv[1]).resolve())
LIBRARY = sys.argv[2] if sys.argv[2:] else None
SOURCE = Path(__file__).resolve().parents[2]


def missing(facts, *kinds):
    return sorted(fact for fact in interface.released() - set(facts)
                  if fact.startswith(kinds))


class InterfaceTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_nothing_released_is_missing(self):
        facts = interface.collect(WHALE, SOURCE, LIBRARY)
        self.assertEqual([fact for fact in missing(facts, "")
                          if LIBRARY or not fact.startswith(("symbol ", "java "))], [])

    def test_changed_command_line_is_found(self):
        changed = self.work / "whale"
        changed.write_text(f"""#!/bin/sh
{shlex.quote(WHALE)} "$@" | sed 's/^  --prefix /  --begins /; s/ 256)/ 512)/'
""")
        changed.chmod(0o755)
        facts = [*interface.command_line(str(changed), "list"),
                 *interface.command_line(str(changed), "load")]
        self.assertEqual(
            missing(facts, "flag whale list ", "default whale load "),
            ["default whale load --in-flight = 256",
             "flag whale list --prefix VALUE"])

    def test_changed_grpc_api_is_found(self):
        text = (SOURCE / "proto" / "control.proto").read_text()
        changed = self.work / "control.proto"
        changed.write_text(text.replace("rpc Drain(", "rpc Empty(")
                           .replace("uint64 wait_us = 2", "uint64 wait_us = 9"))
        self.assertEqual(
            missing(interface.grpc(changed), "rpc whale.proto.Admin.",
                    "field GetMapRequest"),
            ["field GetMapRequest number 2 uint64",
             "rpc whale.proto.Admin.Drain(ServerRequest) AdminReply"])

    def test_changed_client_libraries_are_found(self):
        header = "".join(file.read_text() for file in SOURCE.glob("client/include/whale/whale*.h"))
        facts = interface.c_declarations(
            header.replace("uint64_t most_keys;", "int added; uint64_t most_keys;")
            .replace("WHALE_STALE = 16", "WHALE_STALE = 32"))
        self.assertEqual(missing(facts, "c "),
                         ["c constant WHALE_STALE = 16",
                          "c member whale_operation 10 uint64_t most_keys",
                          "c member whale_operation 11 const void *end",
                          "c member whale_operation 12 size_t end_bytes",
                          "c member whale_operation 13 const uint32_t *key_lengths",
                          "c member whale_operation 14 size_t key_count"])
        source = (SOURCE / "client/python/whale/_client.py").read_text()
        facts = interface.python_signatures(
            "whale", source.replace("timeout: Time = 5.0", "timeout: Time = 1"))
        self.assertEqual(missing(facts, "python whale.connect ", "python whale.Client"),
                         ["python whale.connect timeout = 5.0"])

    def test_changed_java_client_is_found(self):
        facts = interface.java_signatures("""public final class whale.Entry {
  public synchronized byte[] key();
  public byte[] value();
  public int version();
  public java.util.Optional<java.time.Duration> ttl();
  public boolean isTyped();
}
public final class whale.UnknownOutcomeException extends java.lang.Exception {
}
""")
        self.assertEqual(missing(facts, "java whale.Entry", "java whale.UnknownOutcome"),
                         ["java whale.Entry: public long version()",
                          "java whale.UnknownOutcomeException is whale.WhaleException"])

    def test_changed_table_of_the_module_is_found(self):
        header = (SOURCE / "client/c/calls.h").read_text()
        facts = interface.module_tables(
            header.replace("const LockCalls* locks;", "int added; const LockCalls* locks;"))
        # All later members move too, and each release may append more.
        self.assertEqual(missing(facts, "module Calls ")[:2],
                         ["module Calls 26 const LockCalls* locks",
                          "module Calls 27 void (*wake_all)(whale_client* client)"])

    def test_changed_json_is_found(self):
        facts = interface.json_output("put", b'{"key": "k", "version": "7"}')
        self.assertEqual(missing(facts, "json put:"),
                         ["json put: .copies number",
                          "json put: .version number"])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
