# shellcheck shell=bash
# What the tests of the command line share. Sourced, with WHALE as $1.
set -uo pipefail
whale=$1
work=$(mktemp -d "${TMPDIR:-/tmp}/whale-cli-test.XXXXXX")
# No live server loses it on a busy machine.
readonly LONG_LEASE=10s
failures=0
cases=0
dev_pid=

stop_cluster() {
  if [[ -n $dev_pid ]]; then
    kill -INT "$dev_pid" 2>/dev/null
    wait "$dev_pid"
    local code=$?
    dev_pid=
    return "$code"
  fi
}
cleanup() {
  trap - EXIT
  stop_cluster
  rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

# expect NAME CODE REGEX COMMAND...: the command ends with CODE, and what it
# prints (output and errors) matches REGEX.
expect() { expect_within 0 "$@"; }
# The same for a shell expression.
expect_sh() { expect "$1" "$2" "$3" bash -c "$4"; }
# The same for a state that the cluster reaches by itself: repeats the expression.
eventually() { expect_within 180 "$1" "$2" "$3" bash -c "$4"; }
# await COMMAND...: repeats a command or function until it succeeds. Ends the test
# with its logs if it never does.
await() {
  local end=$((SECONDS + 180))
  until "$@" >/dev/null 2>&1; do
    if ((SECONDS > end)); then
      echo "FAILED: waited in vain for $*"
      tail -n 8 "$work"/log*
      exit 1
    fi
    sleep 0.1
  done
}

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

# start_cluster PORT ARGUMENT...: `whale dev`, until it serves.
start_cluster() {
  local port=$1
  shift
  "$whale" dev --port "$port" --lease "$LONG_LEASE" "$@" >"$work/dev.log" 2>&1 &
  dev_pid=$!
  until "$whale" put cli-test ready --timeout 5s >/dev/null 2>&1; do
    if ! kill -0 "$dev_pid" 2>/dev/null; then
      wait "$dev_pid" 2>/dev/null
      dev_pid=
      return 1
    fi
  done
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
