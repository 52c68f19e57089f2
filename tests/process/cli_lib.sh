# shellcheck shell=bash
# What the tests of the command line share. Sourced, with WHALE as $1.
set -uo pipefail
whale=$1
# shellcheck source=tests/support/cluster.sh
source "$(dirname "${BASH_SOURCE[0]}")/../support/cluster.sh"
export WHALE_CLUSTER=127.0.0.1:$port
failures=0
cases=0

# expect NAME CODE REGEX COMMAND...: the command ends with CODE, and what it
# prints (output and errors) matches REGEX.
expect() { expect_within 0 "$@"; }
# The same for a shell expression.
expect_sh() { expect "$1" "$2" "$3" bash -c "$4"; }
# The same for a state that the cluster reaches by itself: repeats the expression.
eventually() { expect_within 180 "$1" "$2" "$3" bash -c "$4"; }

expect_within() { # SECONDS NAME CODE REGEX COMMAND...
  local end=$((SECONDS + $1)) name=$2 code=$3 regex=$4 output got patience=()
  shift 4
  cases=$((cases + 1))
  # Exit code 2 may be a timeout that the test waits for. Others must not be one.
  [[ $code -eq 2 ]] || patience=("WHALE_TIMEOUT=${WHALE_TIMEOUT:-60s}")
  while :; do
    output=$(env "${patience[@]}" timeout 180 "$@" 2>&1 </dev/null)
    got=$?
    [[ $got -eq $code ]] && grep -Eqi -- "$regex" <<<"$output" && return
    ((SECONDS < end)) || break
    sleep 0.1
  done
  failures=$((failures + 1))
  printf 'FAILED %s\n  %s\n  exit code %s, expected %s; output should match /%s/:\n%s\n' \
    "$name" "$*" "$got" "$code" "$regex" "${output:0:2000}"
}

# full_output COMMAND...: the command with its output on a full disk.
full_output() { "$@" >/dev/full; }
# unread_output COMMAND...: with its output into a pipe that nobody reads.
unread_output() {
  [[ -e $work/pipe ]] || mkfifo "$work/pipe"
  # shellcheck disable=SC2094
  exec 3<>"$work/pipe" 4>"$work/pipe" 3<&-
  "$@" >&4
  local code=$?
  exec 4>&-
  return "$code"
}
export -f full_output unread_output
export whale work

finish() {
  if [[ $failures -gt 0 ]]; then
    echo "$failures of $cases cases failed"
    exit 1
  fi
  echo "$cases cases passed"
}
