#!/usr/bin/python3
"""This build still has all that the last release promised (interface_rules.py).

  interface_test.py WHALE [LIBWHALE]

Additions pass. Do not edit released.txt to make this test pass: restore what
is missing, or name it in CHANGELOG.md under "### Breaking changes".
Builds with a sanitizer have no LIBWHALE, and no Java client.
"""
import re
import shlex
import sys
import tempfile
import unittest
from pathlib import Path

import interface
import interface_rules

WHALE = str(Path(sys.argv[1]).resolve())
LIBRARY = sys.argv[2] if sys.argv[2:] else None
SOURCE = Path(__file__).resolve().parents[2]
LAST_RELEASE, RELEASED = interface.released()
PROTO = interface.proto_files(SOURCE)


def named_by(notes):
    return interface_rules.named_as_breaking(f"## 99.0.0\n\n{notes}\n\n## {LAST_RELEASE}\n",
                                             LAST_RELEASE)


def missing(facts, *kinds, breaking=""):
    named = named_by("### Breaking changes\n\n" + breaking)
    return [fact for fact in interface_rules.broken(RELEASED, set(facts), named)
            if fact.startswith(kinds)]


def without(pattern):
    facts = {fact for fact in RELEASED if not re.search(pattern, fact)}
    assert facts != RELEASED, pattern
    return facts


def changed_proto(old, new):
    assert PROTO.count(old) == 1, old
    return set(interface.protobuf(PROTO.replace(old, new)))


class RulesTest(unittest.TestCase):
    maxDiff = None

    def test_removal_passes_only_if_the_changelog_names_it(self):
        facts = without("^flag whale list --prefix ")
        for notes in ("", "`whale list` is faster.", "`--prefix-file` is gone.", "No --prefix."):
            self.assertEqual(missing(facts, "", breaking=notes),
                             ["flag whale list --prefix VALUE"], notes)
        self.assertEqual(missing(facts, "", breaking="`whale list --prefix` is gone."), [])

    def test_changed_default_passes_only_if_the_changelog_names_it(self):
        facts = without("load --timeout = ") | {"default whale load --timeout = 9s"}
        self.assertEqual(missing(facts, ""), ["default whale load --timeout = 5s"])
        self.assertEqual(missing(facts, "", breaking="`--timeout` is now 9s."), [])

    def test_name_of_a_removed_command_covers_its_flags(self):
        facts = without(r"^\w+ whale admin drain\b")
        self.assertIn("flag whale admin drain --wait", missing(facts, "", breaking="`whale admin`"))
        self.assertEqual(missing(facts, "", breaking="`whale admin drain` is gone."), [])

    def test_only_breaking_changes_of_the_coming_release_count(self):
        self.assertEqual(named_by("Run `a`.\n\n### Breaking changes\n\n`b`\n\n### Speed\n\n`c`"),
                         {"b"})
        self.assertEqual(interface_rules.named_as_breaking(
            "# Changelog\n\n## 0.2.0\n\n### Breaking changes\n\n`a`\n", "0.2.0"), set())

    def test_advice_in_a_table_excuses_nothing(self):
        self.assertEqual(named_by("### Breaking changes\n\n| `a` | Now `b`. | Use `c`. |"),
                         {"a", "b"})

    def test_only_what_the_manual_shows_is_promised_to_users(self):
        shown = interface_rules.names_in_code("`whale get --json` has `version`, and a key.\n\n"
                                              "    curl host/readyz\n")
        promised = {"flag whale get --json", "json get: .version number", "route server /readyz",
                    "stored StoredState.revision uint64 = 2", "wire Directive 1 uint64"}
        others = {"flag whale get --quiet", "flag whale put --json", "json get: .key string",
                  "route server /healthz", "field ServerReport.incarnation uint64 = 2"}
        self.assertEqual(interface_rules.promised(promised | others, shown, set()), promised)

    def test_promise_outlives_the_page_that_showed_it(self):
        facts = without("load --timeout = ") | {"default whale load --timeout = 9s"}
        self.assertEqual(
            interface_rules.promised(facts | {"flag whale get --new"}, set(), RELEASED), facts)

    def test_stored_field_never_goes(self):
        for new in ("reserved 7;", "uint32 next_client = 7;", "uint64 next_client = 700;"):
            facts = changed_proto("uint64 next_client = 7;", new)
            self.assertEqual(missing(facts, "stored ", breaking="`StoredState.next_client`"),
                             ["stored StoredState.next_client uint64 = 7"])

    def test_public_types_that_are_stored_are_marked(self):
        public = (SOURCE / "proto/control.proto").read_text()
        stored = {interface_rules.subject(fact)[0] for fact in interface.protobuf(PROTO)
                  if fact.startswith("stored ")}
        self.assertEqual(set(re.findall(r"(\w+) \{  // also stored", public)),
                         stored & set(re.findall(r"^\w+ (\w+) \{", public, re.M)))

    def test_field_of_a_directive_goes_only_if_its_number_is_reserved(self):
        old = "message ShowTokenRequest {\n  uint32 server_id = 1;"
        for new, is_broken in (("", True), ("string server_id = 1;", True), ("reserved 3;", True),
                               ("reserved 1;", False), ("reserved 7, 1 to 1;", False),
                               ("uint32 renamed = 1;", False)):
            facts = changed_proto(old, "message ShowTokenRequest {\n" + new)
            self.assertEqual(missing(facts, "wire ", breaking="`ShowTokenRequest`"),
                             ["wire ShowTokenRequest 1 uint32"] * is_broken, new)


class InterfaceTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_nothing_released_is_missing(self):
        facts = interface.collect(WHALE, SOURCE, LIBRARY)
        named = interface_rules.named_as_breaking((SOURCE / "CHANGELOG.md").read_text(),
                                                  LAST_RELEASE)
        self.assertEqual([fact for fact in interface_rules.broken(RELEASED, facts, named)
                          if LIBRARY or not fact.startswith(("symbol ", "java "))], [])

    def test_changed_command_line_is_found(self):
        changed = self.work / "whale"
        changed.write_text(f"""#!/bin/sh
{shlex.quote(WHALE)} "$@" | sed 's/^  --prefix /  --begins /; s/ 5s)/ 9s)/'
""")
        changed.chmod(0o755)
        facts = [*interface.command_line(str(changed), "list"),
                 *interface.command_line(str(changed), "load")]
        self.assertEqual(
            missing(facts, "flag whale list ", "default whale load --timeout "),
            ["default whale load --timeout = 5s",
             "flag whale list --prefix VALUE"])

    def test_changed_grpc_api_is_found(self):
        self.assertEqual(missing(changed_proto("rpc Drain(", "rpc Empty("), "rpc Admin."),
                         ["rpc Admin.Drain(ServerRequest) AdminReply"])
        self.assertEqual(missing(changed_proto("uint32 mirrors =", "uint32 copies ="),
                                 "field Policy."),
                         ["field Policy.mirrors uint32 = 1"])

    def test_changed_client_libraries_are_found(self):
        header = "".join(file.read_text() for file in SOURCE.glob("client/include/whale/whale*.h"))
        facts = interface.c_declarations(
            header.replace("uint64_t most_keys;", "int added; uint64_t most_keys;")
            .replace("WHALE_STALE = 16", "WHALE_STALE = 32"))
        # All later members move too, and each release may append more.
        self.assertEqual(missing(facts, "c ")[:3],
                         ["c constant WHALE_STALE = 16",
                          "c member whale_operation 10 uint64_t most_keys",
                          "c member whale_operation 11 const void *end"])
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
  public boolean isTtlKnown();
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
