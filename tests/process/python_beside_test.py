#!/usr/bin/python3
"""The SDK beside a program's own gRPC and messages, and across upgrades of the package.

  python_beside_test.py WHALE OWN_PROTOS

tests/install/wheel.sh tests the wheel in this way.
"""
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from support.case import PORT, WHALE, TestCase, next_program  # noqa: E402
from support.cluster import ROOT, DevCluster, run  # noqa: E402

OWN_PROTOS = next_program()
LIBRARIES = Path(WHALE).parents[1] / "client/c"
CONNECT = f"""
try:
    with whale.connect("127.0.0.1:{PORT}", timeout=100) as client:
        client.put("key", "works")
        print(client.get("key").decode())
except whale.Error as error:
    print(error)
"""


def with_release(file, release):
    """Returns the file's bytes with another release number, which must not be longer."""
    own = re.search(rb"\d+\.\d+\.\d+", run(WHALE, "--version").stdout)[0] + b"\0"
    data = (LIBRARIES / file).read_bytes()
    assert own in data and len(release) < len(own)
    return data.replace(own, release.encode().ljust(len(own), b"\0"))


class BesideTest(TestCase):
    @classmethod
    def setUpClass(cls):
        directory = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.cluster = cls.enterClassContext(DevCluster(
            WHALE, directory, PORT, "--replicas", 1, "--shards", 1, "--pool-bytes", "72MiB"))

    def python(self, program):
        return run("env", f"LD_LIBRARY_PATH={self.directory}:{LIBRARIES}",
                   f"PYTHONPATH={self.directory}:{ROOT}/client/python", sys.executable, "-B",
                   "-c", "import ctypes, os, whale\n" + program).stdout.decode()

    def clashing_grpc(self):
        library = self.directory / "libgrpc.so.999"
        run(ROOT / "tests/support/clashing_grpc.sh", library)
        return library

    def test_cpp_program_may_have_names_of_etcd_and_our_proto_path(self):
        run(OWN_PROTOS, self.cluster.address)
        self.assertIn(b'own_field: "value"', self.cluster.tool("get", "own").stdout)

    def test_connect_refuses_a_grpc_only_if_it_would_share_objects(self):
        library = self.clashing_grpc()
        program = f"ctypes.CDLL('{library}')" + CONNECT
        self.assertRegex(self.python(program), r"another gRPC .*libgrpc.so.999.* wheel")
        run(ROOT / "deploy/release/weaken.py", library)
        self.assertEqual(self.python(program), "works\n")

    def test_same_or_static_grpc_works_in_any_order(self):
        load = "ctypes.CDLL('libgrpc.so'); import grpc"
        self.assertEqual(self.python(load + CONNECT), "works\n")
        self.assertEqual(self.python(CONNECT + load + CONNECT), "works\n" * 2)

    def test_later_import_of_a_clashing_grpcio_is_an_error(self):
        package = self.directory / "grpc"
        (package / "_cython").mkdir(parents=True)
        (package / "__init__.py").write_text("from grpc._cython import cygrpc")
        run("gcc", "-shared", "-Wl,--no-as-needed", self.clashing_grpc(),
            "-o", package / "_cython/cygrpc.so")
        self.assertRegex(
            self.python(CONNECT + "try: import grpc\nexcept ImportError as error: print(error)"),
            r"works\n.*libgrpc.so.999.* wheel")

    def connect_after_change(self, library, module):
        """The module is replaced between the import and the first call, as dpkg does it."""
        installed, new = self.directory / "whale/client.so", self.directory / "new"
        installed.parent.mkdir(exist_ok=True)
        shutil.copy(LIBRARIES / "whale/client.so", installed)
        (self.directory / "libwhale.so.0").write_bytes(with_release("libwhale.so.0", library))
        new.write_bytes(with_release("whale/client.so", module))
        return self.python(f"os.rename('{new}', '{installed}')" + CONNECT)

    def test_running_program_survives_an_upgrade(self):
        for library, module in ("0.22.0", "0.23.0"), ("1.9.0", "1.10.0"):
            self.assertEqual(self.connect_after_change(library, module), "works\n")

    def test_module_refuses_a_library_whose_tables_it_may_not_have(self):
        self.assertIn("restart", self.connect_after_change("0.23.0", "0.22.0"))
        self.assertEqual(self.python(
            f"calls = ctypes.CDLL('{LIBRARIES}/whale/client.so').whale_module_calls\n"
            "calls.restype = ctypes.c_void_p\n"
            "print([bool(calls(library)) for library in (b'0.9.0', b'0.20.0', b'0.21.0')])"),
            "[False, False, True]\n")

    def test_package_refuses_a_library_from_before_0_22(self):
        for library in "0.21.0", "0.9.0":
            (self.directory / "libwhale.so.0").write_bytes(with_release("libwhale.so.0", library))
            refused = run("env", f"LD_LIBRARY_PATH={self.directory}",
                          f"PYTHONPATH={ROOT}/client/python", sys.executable, "-B", "-c",
                          "import whale", code=1)
            self.assertIn(f"0.22.0 or later, and has found {library}", refused.stderr.decode())


if __name__ == "__main__":
    unittest.main()
