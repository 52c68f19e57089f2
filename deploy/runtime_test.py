#!/usr/bin/python3
"""Installed files run beside an older C++ library, and keep their own apart from it.

The build machine has the newer library, so running them there would show nothing.

  runtime_test.py FILE...
"""
import re
import subprocess
import sys
import unittest

FILES = sys.argv[1:]
ALLOCATION = re.compile(r"operator (new|delete)\b")


def symbols(file, *flags):
    return subprocess.run(["nm", "--demangle", "--format=just-symbols", *flags, file],
                          capture_output=True, text=True, check=True).stdout.splitlines()


class RuntimeTest(unittest.TestCase):
    def assert_none(self, flag, is_wrong):
        self.assertTrue(FILES)
        found = [(file, name) for file in FILES for name in symbols(file, "--dynamic", flag)
                 if is_wrong(name)]
        self.assertEqual(found, [])

    def test_nothing_comes_from_the_cpp_library_of_the_system(self):
        self.assert_none("--undefined-only", re.compile(r"@(GLIBCXX|CXXABI)_").search)

    def test_no_stream_or_locale_passes_to_a_library(self):
        self.assert_none("--undefined-only",
                         re.compile(r"std::(\w+::)?(\w*stream\w*|locale|error_category)\b").search)

    def test_no_library_can_call_a_private_copy_of_a_template(self):
        self.assert_none("--defined-only", re.compile(r"^(?!operator ).*::.*\(").search)

    def test_no_timed_wait_goes_by_the_wall_clock(self):
        self.assert_none("--undefined-only", re.compile(
            r"^(pthread_cond_timedwait|sem_timedwait|absl::.*With(Timeout|Deadline))\b").search)

    def test_modules_with_grpc_share_its_allocator_and_preloads_leave_it_alone(self):
        for file in (file for file in FILES if file.endswith(".so")):
            is_shared = any(map(ALLOCATION.match, symbols(file, "--dynamic")))
            if any(name.startswith("grpc::") for name in symbols(file, "--dynamic")):
                self.assertTrue(is_shared, file)
            elif "preload" in file.rpartition("/")[2]:
                self.assertFalse(is_shared, file)


unittest.main(argv=sys.argv[:1])
