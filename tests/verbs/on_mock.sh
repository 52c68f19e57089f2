#!/usr/bin/env bash
# Runs a test with the fabric verbs, on the mock of libibverbs. Fails if the test
# connects no queue pair.
#
#   tests/verbs/on_mock.sh MOCK_LIBRARY COMMAND...
set -euo pipefail
if [[ $# -lt 2 ]]; then
  sed -n '2,5s/^# \{0,1\}//p' "$0" >&2
  exit 2
fi
[[ $(uname -m) == x86_64 ]] || { echo "skipped: servers on verbs are refused on arm64"; exit 77; }
[[ $("$(dirname "$0")/../support/pool_directory.sh") == /dev/shm ]] ||
  { echo "skipped: /dev/shm has less than 2 GiB"; exit 77; }
mock=$(realpath -e "$1")
shift
directory=$(mktemp -d /dev/shm/whale-mock-verbs.XXXXXX)
trap 'rm -rf "$directory"' EXIT

LD_PRELOAD=$mock MOCK_VERBS_DIR=$directory WHALE_TEST_FABRIC=verbs "$@"
if ! grep -qs ' connect ' "$directory/log"; then
  echo "FAILED: $1 has not used the fabric verbs" >&2
  exit 1
fi
