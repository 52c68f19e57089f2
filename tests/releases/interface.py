#!/usr/bin/python3
"""Records in released.txt what others rely on in a release.

  interface.py WHALE SOURCE LIBWHALE

Each line is one fact. The facts are commands, arguments, flags and their
defaults, JSON keys with their types, metrics with their types and labels, HTTP
routes, protobuf's calls and fields, the symbols and declarations of the C
library, and the signatures of the Python package and of the Java client. JSON
and metrics come from a healthy cluster with a gateway.

interface_rules.py says which facts are recorded, and when one may go.
"""
import ast
import json
import re
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request
import zipfile
from pathlib import Path
from typing import Iterator, Optional

import interface_rules

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.cluster import (COORDINATOR, Cluster, accepts, reserve_ports, run,  # noqa: E402
                             wait_for)
from support.java import jar_of  # noqa: E402

RELEASED = Path(__file__).resolve().parent / "released.txt"
DESCRIPTION_COLUMN = 30
ROUTES = ("/", "/healthz", "/metrics", "/readyz", "/status.json")
# Each runs with --json. {0} is the cluster's directory.
CLUSTER_COMMANDS = (
    "put key value", "cas other 0 value", "get key", "ttl key 1h", "ttl key",
    "get key", "list", "delete other", "load {0}/records.tsv", "status",
    "backup {0}/backup", "backup {0}/backup --list",
    "backup {0}/backup --verify", "restore {0}/backup --overwrite",
    "admin declare-lost 0", "volume create disk --size 4096", "volume list",
    "volume export disk {0}/image", "volume import copy {0}/image",
    "volume delete disk", "scan", "usage", "admin set-replicas 2 --dry-run",
    "admin add-server 4 --dry-run")
PUBLIC_SERVICES = ("Admin", "Cluster")
# They are null until a server has measured them.
MEASURED_KEYS = ("sync_us", "cpu_wait_us", "round_trip_us")
LOCAL_COMMANDS = ("log dump {0}/server-1/pool", "log verify {0}/server-1/pool",
                  "doctor --dir {0}")


def help_rows(text: str) -> Iterator[tuple[str, str]]:
    """Yields the heading and the left column of each row of a help text. All
    commands get one heading, and a default is appended as =DEFAULT."""
    heading = ""
    for entry in re.split(r"\n(?!   )", text):
        line = entry.partition("\n")[0]
        if not line.startswith(" "):
            heading = "Subcommands:" if line.startswith("Commands ") else line
            continue
        has_text = line[DESCRIPTION_COLUMN - 1:].startswith(" ")
        if has_text and not re.fullmatch(r"  --\S+ \S+", line):
            line = line[:DESCRIPTION_COLUMN]
        default = re.search(r"\(default: (.*)\)$", " ".join(entry.split()))
        yield heading, line.strip() + (f"={default[1]}" if default else "")


def command_line(whale: str, *words: str) -> Iterator[str]:
    name = " ".join(("whale", *words))
    yield f"command {name}"
    position = 0
    for heading, row in help_rows(run(whale, *words, "--help").stdout.decode()):
        if heading == "Subcommands:":
            yield from command_line(whale, *words, row)
        elif heading == "Positionals:":
            position += 1
            yield f"argument {name} {position}"
            if "REQUIRED" not in row:
                yield f"argument {name} {position} is optional"
        elif flag := re.fullmatch(r"(?:-h,)?(--[\w-]+)( [^=]*)?(?:=(.*))?", row):
            yield f"flag {name} {flag[1]}" + (" VALUE" if flag[2] else "")
            if flag[3]:
                yield f"default {name} {flag[1]} = {flag[3]}"


def json_keys(path: str, value: object) -> Iterator[str]:
    if isinstance(value, dict):
        for key, member in value.items():
            # The names of stages are data. Figures exist only on a disk.
            name = "*" if path.endswith(".stages") else key
            if name in MEASURED_KEYS:
                yield f"{path}.{name} number or null"
            elif name != "figures":
                yield from json_keys(f"{path}.{name}", member)
    elif isinstance(value, list):
        yield f"{path} array"
        for element in value:
            yield from json_keys(path + "[]", element)
    elif value is not None:
        kinds: dict[type, str] = {str: "string", bool: "boolean"}
        yield f"{path} {kinds.get(type(value), 'number')}"


def json_output(source: str, text: bytes) -> Iterator[str]:
    rest = text.decode().strip()
    while rest:
        value, end = json.JSONDecoder().raw_decode(rest)
        yield from json_keys(f"json {source}: ", value)
        rest = rest[end:].strip()


def metrics(role: str, text: str) -> Iterator[str]:
    for name, kind in re.findall(r"^# TYPE (\w+) (\w+)", text, re.M):
        yield f"metric {role} {name} {kind}"
    for name, labels in re.findall(r"^(\w+)\{(.*)\}", text, re.M):
        for label in re.findall(r'(\w+)="[^"]*"', labels):
            yield f"metric {role} {name} label {label}"


def http(role: str, port: int) -> Iterator[str]:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for route in ROUTES:
        try:
            with opener.open(f"http://127.0.0.1:{port}{route}") as reply:
                body = reply.read()
        except urllib.error.HTTPError as error:
            if error.code == 404:
                continue
            body = b""  # /readyz may say "not now"
        yield f"route {role} {route}"
        if route == "/metrics":
            yield from metrics(role, body.decode())
        elif route.endswith(".json"):
            yield from json_output(route, body)


def commands(cluster: Cluster) -> Iterator[str]:
    (cluster.directory / "records.tsv").write_text("loaded\tvalue\n")
    for template in CLUSTER_COMMANDS + LOCAL_COMMANDS:
        words = [w.format(cluster.directory) for w in template.split()]
        is_group = words[0] in ("admin", "log", "volume")
        name = " ".join(words[:2 if is_group else 1])
        result = (run(cluster.whale, *words, "--json", code=None)
                  if template in LOCAL_COMMANDS
                  else cluster.tool(*words, "--json", code=None))
        yield from json_output(name, result.stdout)
    report = cluster.directory / "ycsb.json"

    def has_counters() -> bool:  # a busy server may not send them in time
        run(cluster.whale, "bench", "ycsb", "--cluster", cluster.address,
            "--records", 100, "--operations", 200, "--json", report)
        phases = json.loads(report.read_bytes())["phases"]
        return any("primaries" in phase for phase in phases)
    wait_for("the servers' counters", has_counters)
    yield from json_output("bench ycsb", report.read_bytes())


def ready_file(whale: str, work: Path, port: int) -> Iterator[str]:
    ready = work / "ready"
    with subprocess.Popen(
            [whale, "dev", "--port", str(port), "--replicas", "1", "--shards",
             "1", "--pool-bytes", "72MiB", "--ready-file", str(ready),
             "--redis-port", str(port + 1)],
            stdout=subprocess.DEVNULL) as dev:
        try:
            wait_for("whale dev",
                     lambda: ready.exists() or dev.poll() is not None)
            yield from json_output("dev --ready-file", ready.read_bytes())
        finally:
            dev.terminate()


def carried(bodies: dict[str, str], roots: list[str]) -> list[str]:
    """Returns the messages and enums `roots`, and all that they can contain."""
    types = list(dict.fromkeys(roots))
    for name in types:
        types += {kind for kind in re.findall(r"(\w+) \w+\s*=", bodies[name])
                  if kind in bodies and kind not in types}
    return types


def reserved_numbers(body: str) -> Iterator[int]:
    for listed in re.findall(r"reserved ([\d\s,to]+);", body):
        for first, last in re.findall(r"(\d+)(?: to (\d+))?", listed):
            yield from range(int(first), int(last or first) + 1)


def protobuf(source: str) -> Iterator[str]:
    """Yields the calls of Whale's .proto files, what they can carry, and what is stored."""
    text = re.sub(r"//.*", "", source)
    bodies = dict(re.findall(r"^(?:message|enum) (\w+) \{((?:\}|.*?^\}))", text,
                             re.M | re.S))
    sent, public = [], []
    for service, body in re.findall(r"^service (\w+) \{(.*?)^\}", text, re.M | re.S):
        for call, request, reply in re.findall(
                r"rpc (\w+)\s*\((.*?)\)\s*returns\s*\((.*?)\)", body, re.S):
            yield f"rpc {service}.{call}({request}) {reply}"
            sent += [request.split()[-1], reply.split()[-1]]
            if service in PUBLIC_SERVICES:
                public += sent[-2:]
    field = re.compile(r"((?:repeated |optional )?\w+ )?(\w+)\s*=\s*(\d+)")
    # Generated code needs the name of a field. Programs that run need only its number.
    for message in carried(bodies, public):
        for kind, name, number in field.findall(bodies[message]):
            yield f"field {message}.{name} {kind}= {number}"
    for message in carried(bodies, sent):
        for kind, name, number in field.findall(bodies[message]):
            yield f"wire {message} {number} {kind or name}".strip()
        yield from (f"reserved {message} {number}" for number in reserved_numbers(bodies[message]))
    for message in carried(bodies, [name for name in bodies if name.startswith("Stored")]):
        for kind, name, number in field.findall(bodies[message]):
            yield f"stored {message}.{name} {kind}= {number}"


def proto_files(source: Path) -> str:
    texts = (file.read_text() for file in sorted(source.glob("proto/*.proto")))
    return "".join(text for text in texts if "package whale.proto;" in text)


def symbols(library: str) -> Iterator[str]:
    for line in run("nm", "-D", "--defined-only", library).stdout.splitlines():
        yield "symbol " + line.split()[-1].decode()
    # The loader reads these definitions. Only GNU's linkers also make a symbol of each.
    versions = run("readelf", "--version-info", library).stdout.decode()
    yield from (f"symbol {name}" for name in re.findall(r"Index: .* Name: (WHALE_\S+)", versions))


def c_declarations(header: str) -> Iterator[str]:
    """Yields constants, functions, and each member with its place."""
    text = " ".join(re.sub(r"//.*|^#.*", "", header, flags=re.M).split())
    for name, value in re.findall(r"(WHALE_\w+) = (\d+)", text):
        yield f"c constant {name} = {value}"
    for name, body in re.findall(r"struct (\w+) \{(.*?); \}", text):
        for place, member in enumerate(body.split(";")):
            yield f"c member {name} {place} {member.strip()}"
    for function in re.findall(r"\w[\w *]*\(.*?\)", text):
        yield f"c function {function}"


def module_tables(header: str) -> Iterator[str]:
    """Yields what a running libwhale expects of the module of a later release."""
    text = " ".join(re.sub(r"//.*", "", header).split())
    for name, body in re.findall(r"struct (\w+) \{(.*?); \}", text):
        if name == "Message":  # the library allocates it, so it cannot grow
            yield f"module {name}{body}"
            continue
        for place, member in enumerate(body.split(";")):
            yield f"module {name} {place} {member.strip()}"
    for name, body in re.findall(r"enum class (\w+) \{(.*?)\}", text):
        for place, constant in enumerate(body.split(",")):
            yield f"module {name} {place} {constant.strip()}"


def python_signatures(module: str, source: str) -> Iterator[str]:
    """Yields public classes, functions and methods, and fields with their
    places. Each keyword-only argument is a fact of its own."""
    def walk(scope: str, body: list[ast.stmt]) -> Iterator[str]:
        fields = [node for node in body if isinstance(node, ast.AnnAssign)]
        if scope != module:
            # Tuples are unpacked, so they cannot grow.
            names = " ".join(ast.unparse(field.target) for field in fields)
            yield f"python {scope} {names}".strip()
        for node in body:
            if getattr(node, "name", "_").startswith("_"):
                continue
            if isinstance(node, ast.ClassDef):
                yield from walk(f"{scope}.{node.name}", node.body)
            elif isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
                name = f"python {scope}.{node.name}"
                for place, argument in enumerate(node.args.args):
                    yield f"{name} argument {place} {argument.arg}"
                optional = node.args.args[::-1][:len(node.args.defaults)]
                for argument, default in zip(
                        optional + node.args.kwonlyargs,
                        [*node.args.defaults[::-1], *node.args.kw_defaults]):
                    if default is not None:
                        yield f"{name} {argument.arg} = {ast.unparse(default)}"
                if node.returns is not None:
                    yield f"{name} returns {ast.unparse(node.returns)}"
    yield from walk(module, ast.parse(source).body)


def java_listing(jar: Path) -> str:
    with zipfile.ZipFile(jar) as archive:
        classes = [name.removesuffix(".class") for name in archive.namelist()
                   if name.endswith(".class")]
    return run("javap", "-protected", "-constants", "-cp", jar, *classes).stdout.decode()


def java_signatures(listing: str) -> Iterator[str]:
    """Yields the public classes of javap's listing, with their supertypes and members."""
    listing = re.sub(r"\b(?:synchronized|native|final) ", "", listing)
    for name, supertypes, body in re.findall(
            r"^public [\w ]*?(?:class|interface) (\S+)(.*?) \{$(.*?)^\}", listing, re.M | re.S):
        yield f"java {name}"
        for supertype in re.findall(r"\w+\.[^ ,]+", supertypes):
            yield f"java {name} is {supertype}"
        for member in re.findall(r"^  (.*);$", body, re.M):
            yield f"java {name}: {member}"


def client_libraries(source: Path) -> Iterator[str]:
    client = source / "client"
    for header in (client / "include/whale").glob("whale*.h"):
        yield from c_declarations(header.read_text())
    yield from module_tables((client / "c/calls.h").read_text()
                             + (client / "lock/lock_call.h").read_text())
    package = client / "python/whale"
    public = re.findall(r'"(\w+)"', (package / "__init__.py").read_text()
                        .split("__all__")[1])
    for path in package.glob("*.py"):
        module = "whale.aio" if path.stem == "aio" else "whale"
        for fact in python_signatures(module, path.read_text()):
            if module != "whale" or re.split(r"[ .]", fact)[2] in public:
                yield fact


def collect(whale: str, source: Path, library: Optional[str]) -> set[str]:
    facts = {*command_line(whale), *protobuf(proto_files(source)), *client_libraries(source)}
    if library:
        facts.update(symbols(library))
        facts.update(java_signatures(java_listing(jar_of(whale))))
    port = reserve_ports()
    with tempfile.TemporaryDirectory() as work:
        with Cluster(whale, Path(work), port) as cluster:
            cluster.server_flags += ["--domain", "disk"]
            cluster.start()
            cluster.wait_until_served_by(1, 2, 3)
            facts.update(commands(cluster))
            facts.update(http("coordinator", cluster.http_port(COORDINATOR)))
            for server in (1, 2, 3):
                facts.update(http("server", cluster.http_port(server)))
            cluster.start_gateway(port + 40, "--metrics-port", port + 41)
            wait_for("the gateway's first metrics", lambda: accepts(port + 41) and any(
                fact.startswith("metric ") for fact in http("gateway", port + 41)))
            facts.update(http("gateway", port + 41))
        facts.update(ready_file(whale, Path(work), port))
    return facts


def released() -> tuple[str, set[str]]:
    """Returns the number of the last release, and its facts."""
    first, *facts = RELEASED.read_text().splitlines()
    return first.removeprefix("release "), set(facts)


def record(whale: str, source: Path, library: str) -> None:
    release = run(whale, "--version").stdout.decode().split()[1]
    facts = interface_rules.promised(collect(whale, source, library),
                                     interface_rules.shown_by_manual(source), released()[1])
    RELEASED.write_text("".join(line + "\n" for line in [f"release {release}", *sorted(facts)]))


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    record(sys.argv[1], Path(sys.argv[2]), sys.argv[3])
