#!/usr/bin/python3
"""C and Python have every call and option of the C++ client.

The list comes from whale/client.h, scan.h and transaction.h. A name has its usual spelling
in the other languages (DeleteIf: WHALE_DELETE_IF or whale_delete_if, and delete_if), unless
SPELLINGS has another, or MISSING gives the reason why there is none.
"""
import ast
import re
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
CPP_HEADER = "".join((HERE / "include/whale" / name).read_text()
                     for name in ("client.h", "scan.h", "transaction.h"))
C_HEADER = (HERE / "include/whale/whale.h").read_text()
PYTHON = {path.stem: path.read_text() for path in (HERE / "python/whale").glob("*.py")}

# For each struct or enum of C++: the C types, then the Python classes and
# methods, whose members or arguments stand for its members.
PLACES = {
    "ClientOptions": ("options", "connect"),
    "Durability": ("whale_flags", "write"),
    "Consistency": ("whale_flags", "read_flags"),
    "WriteOptions": ("whale_mutation whale_flags", "Put write"),
    "ReadOptions": ("whale_operation whale_flags", "read"),
    "WriteResult": ("whale_result whale_details", "WriteResult"),
    "MultiWriteResult": ("whale_result whale_details", "Error"),
    "ReadResult": ("whale_result whale_details", "ReadResult"),
    "HeadResult": ("whale_result whale_details", "HeadResult"),
    "Condition": ("whale_condition", "Condition"),
    "Observation": ("whale_details whale_condition", "Observation"),
    "MutationType": ("whale_operation_type", "Client"),
    "Mutation": ("whale_mutation", "Put Increment Client"),
    "Batch": ("whale_batch whale_flags", "commit"),
    "BatchResult": ("whale_result whale_details", "BatchResult"),
    "Transaction": ("transaction whale_operation_type", "Transaction Collector transaction"),
    "ListMode": ("whale_operation_type whale_flags", "Client count_keys"),
    "ListOptions": ("whale_operation whale_operation_type whale_flags", "Client list_keys"),
    "ListedKey": ("whale_key", "ListedKey"),
    "KeyCount": ("whale_details", "KeyCount"),
    "ListResult": ("whale_result whale_operation_type", "Client KeyPage"),
    "ScanOptions": ("whale_operation whale_flags", "scan_page"),
    "ScanEntry": ("whale_key", "ScanEntry"),
    "ScanResult": ("whale_result", "ScanPage"),
    "ClusterInfo": ("whale_cluster_info", "ClusterInfo"),
    "ChangesOptions": ("whale_wait_changes_within whale_flags", "read_changes"),
    "Change": ("whale_change", "Change"),
    "ChangesResult": ("whale_changes", "Changes"),
    "Memory": ("whale_register", ""),
    "Client": ("functions whale_operation_type whale_mutation", "Client"),
}

# The name in C, and in Python.
SPELLINGS = {
    "coordinators": ("cluster", "cluster"),
    "tls_ca_file": ("tls_ca", "tls_ca"),
    "tls_certificate_file": ("tls_cert", "tls_cert"),
    "tls_key_file": ("tls_key", "tls_key"),
    "durability": ("replicated", "replicated"),
    "consistency": ("stale", "consistency"),
    "ClientOptions::timeout": ("timeout", "timeout"),
    "timeout": ("timeout_ms", "timeout"),
    "set_timeout": ("set_timeout", "timeout"),
    "lifetime": ("lifetime_ms", "ttl"),
    "keep_lifetime": ("keep_lifetime", "keep_ttl"),
    "expires": ("expires_unix_ms", "expires"),
    "replica": ("at_replica", "replica"),
    "kSetLifetime": ("set_lifetime", "set_ttl"),
    "type": ("type", "write"),  # Python has a class for each type
    "amount": ("amount", "by"),
    "if_version": ("version", "if_version"),
    "options": ("flags", "ttl"),  # compared as WriteOptions
    "kKeys": ("list_keys", "list_keys"),
    "kCount": ("count_keys", "count_keys"),
    "mode": ("count_keys", "count_keys"),
    "count": ("count_keys", "count_keys"),
    "prefix": ("key", "prefix"),
    "cursor": ("value", "cursor"),
    "most_keys": ("most_keys", "max_keys"),
    "start": ("value", "start"),
    "limit": ("most_keys", "limit"),
    "entries": ("keys", "entries"),
    "HeadResult::value_bytes": ("number", "value_bytes"),
    "ScanResult::next": ("value", "next"),
    "from": ("from", "position"),
    "wait": ("wait_ms", "wait"),
    "found": ("version", "found"),
    "unchanged": ("absent_since", "unchanged"),
    "SetLifetime": ("set_lifetime", "set_ttl"),
    "MultiGet": ("get_many", "get_many"),
    "MultiWrite": ("put_many", "put_many"),
    "MultiWriteResult::status": ("status", "outcome"),
    "MultiWriteResult::results": ("writes", "outcomes"),
    "PutPieces": ("pieces", None),
    "CompareAndPutPieces": ("pieces", None),
}

MOVES = "the package copies values, because Python may move or free their memory"
LOOP = "whale.aio runs the client in the event loop"
MISSING = {
    "C": {
        "Durability::kCommitted": "the default",
        "Consistency::kLinearizable": "the default",
    },
    "Python": {
        "Durability::kCommitted": "the default",
        "ClientOptions::verbs": "connect_with() takes the options of C",
        **{f"Memory::{name}": MOVES for name in ("data", "bytes", "fd", "fd_offset")},
        **{f"Client::{name}": MOVES
           for name in ("Register", "Unregister", "PutPieces", "CompareAndPutPieces")},
        "Mutation::pieces": MOVES,
        **{f"Client::{name}": LOOP
           for name in ("Poll", "Wake", "descriptor", "PrepareWait", "in_flight")},
    },
}


def without_comments(source):
    return re.sub(r"//.*", "", source)


def cpp_names(header):
    """Yields (type, member). An asynchronous call counts as the plain one."""
    for kind, name, body in re.findall(r"^(struct|class|enum class) (\w+) \{(.*?)^\};",
                                       without_comments(header), re.M | re.S):
        if name in ("OwnedMutation", "ScanRange"):
            continue  # a container, as other languages have their own
        if kind == "enum class":
            members = re.findall(r"(\w+),", body)
        elif kind == "struct":
            members = re.findall(r"(\w+)[,;]", re.sub(r" =[^;]*|.*\) \{.*", "", body))
        else:
            public = re.sub(r"using [^;]*;", "", body.split("private:")[0])
            members = [call.removesuffix("Async") for call in re.findall(r"(\w+)\(", public)
                       if call not in (name, "client_", "shared_")]
        yield from ((name, member) for member in members)


def c_names(header):
    """By type or function: the words in it, in lower case and without whale_."""
    code = without_comments(header)
    places = {name: body for name, body in re.findall(r"(?:struct|enum) (\w+) \{(.*?)\}",
                                                      code, re.S)}
    functions = dict(re.findall(r"(whale_\w+)\((.*?)\);", code, re.S))
    exported = re.findall(r"(whale_\w+);", (HERE / "c/library.map").read_text())
    places.update(functions, functions=" ".join(set(functions) & set(exported)))
    places["transaction"] = " ".join(re.findall(r"transaction_(\w+)", places["functions"]))
    options = re.findall(r'(?:name == |\{)"([a-z-]+)"', (HERE / "c/options.cc").read_text())
    places["options"] = " ".join(options).replace("-", "_")
    return {place: {word.removeprefix("whale_") for word in re.findall(r"\w+", body.lower())}
            for place, body in places.items()}


def python_names(sources, client_module):
    """By class: its members. By function or method of the client: its arguments."""
    places = {}
    for module in ("_changes", "_mutations", "_reads", "_scans"):
        for node in ast.parse(sources[module]).body:
            if isinstance(node, ast.ClassDef):
                places[node.name] = {getattr(member, "name", None) or member.target.id
                                     for member in node.body
                                     if isinstance(member, (ast.AnnAssign, ast.FunctionDef))}
    for node in ast.parse(sources["_transactions"]).body:
        if isinstance(node, ast.ClassDef):
            places[node.name] = {getattr(member, "name", None) or member.target.id
                                 for member in node.body if not isinstance(member, ast.Expr)}
    places["Error"] = set(re.findall(r"^    (\w+)[: ]+[=A-Z]", sources["_errors"], re.M))
    places["read_flags"] = set(re.findall(r'consistency == "(\w+)"', sources["_requests"]))
    top = ast.parse(sources[client_module]).body
    (client,) = (node for node in top if getattr(node, "name", "") == "Client")
    functions = [node for node in top + client.body
                 if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef))]
    for function in functions:
        places[function.name] = {a.arg for a in function.args.args + function.args.kwonlyargs}
    places["Client"] = {function.name for function in functions}
    return places


def absent(cpp_header, language, names):
    """The names of C++ that the language does not have."""
    column = ("C", "Python").index(language)
    found = set()
    for owner, member in cpp_names(cpp_header):
        usual = re.sub(r"(?<=.)([A-Z])", r"_\1", re.sub(r"^k(?=[A-Z])", "", member)).lower()
        spelling = SPELLINGS.get(f"{owner}::{member}",
                                 SPELLINGS.get(member, (usual, usual)))[column]
        places = PLACES.get(owner, ("", ""))[column].split()
        if not any(spelling in names[place] for place in places):
            found.add(f"{owner}::{member}")
    return found


class LanguagesTest(unittest.TestCase):
    LANGUAGES = (("C", "whale.h", c_names(C_HEADER)),
                 ("Python", "whale", python_names(PYTHON, "_client")),
                 ("Python", "whale.aio", python_names(PYTHON, "aio")))

    def test_only_the_exceptions_are_absent(self):
        for language, title, names in self.LANGUAGES:
            with self.subTest(title):
                self.assertEqual(absent(CPP_HEADER, language, names), set(MISSING[language]))

    def test_both_python_clients_have_the_same_calls_and_arguments(self):
        blocking, aio = ({name: names[name] for name in names["Client"] if name[0] != "_"}
                         for _, _, names in self.LANGUAGES[1:])
        self.assertEqual(blocking, aio)

    def test_the_package_has_the_syntax_of_its_oldest_python(self):
        for name, source in PYTHON.items():
            ast.parse(source, name, feature_version=(3, 7))

    def test_additions_to_cpp_are_found(self):
        header = (CPP_HEADER
                  .replace("  void Wake();", "  void Wake();\n  void SwapAsync(int a);")
                  .replace("  bool return_old", "  int if_below = 0;\n  bool return_old")
                  .replace("  kStale,", "  kBounded,\n  kStale,")
                  .replace("class Client {", "struct Queue {\n  int size;\n};\nclass Client {"))
        for language, _, names in self.LANGUAGES:
            self.assertEqual(absent(header, language, names) - set(MISSING[language]),
                             {"Client::Swap", "WriteOptions::if_below",
                              "Consistency::kBounded", "Queue::size"})


if __name__ == "__main__":
    unittest.main()
