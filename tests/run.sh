#!/usr/bin/env bash
# Installs what is missing, builds the release and runs its tests, but for those
# that take long: tests/full.sh runs these, too. Names the tests that were skipped.
#
#   tests/run.sh                all tests
#   tests/run.sh -L process     arguments go to ctest
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

deploy/install_packages.sh --tests
deploy/build.sh --tests
# Tests of processes mostly wait.
results=$PWD/build/release/results.xml
rm -f "$results"
ctest --preset release -j "$((2 * $(nproc)))" --output-junit "$results" "$@"
# With -N, CTest only lists the tests.
[[ ! -e $results ]] || .ci/check_tests.py skips "$results"
