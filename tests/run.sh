#!/usr/bin/env bash
# Installs what is missing, builds the release and runs its tests. Long tests run
# a sample of their rounds and variants; tests/full.sh runs them in full.
# The last line is `N passed, N failed, N skipped`.
#
#   tests/run.sh                all tests
#   tests/run.sh -L process     arguments go to ctest
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
readonly RESULTS=$PWD/build/release/results.xml

summarize() {
  local code=$?
  if grep -qs '<testcase' "$RESULTS"; then
    .ci/check_tests.py summary "$RESULTS" || code=1
  elif [[ $code -ne 0 ]]; then
    echo "No test results: the step above counts as one failure."
    echo "0 passed, 1 failed, 0 skipped"
  fi
  exit "$code"
}
rm -f "$RESULTS"
trap summarize EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

deploy/install_packages.sh --tests
deploy/build.sh --tests
# Tests of processes mostly wait.
ctest --preset release -j "$((3 * $(nproc)))" --output-junit "$RESULTS" "$@"
