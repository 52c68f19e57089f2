# shellcheck shell=bash
# The processes and clusters of all shell scripts. Sourced, with or without `set -e`.
#
# It gives the script a directory $work and 64 ports from $port on. At the exit it ends
# all that was started here, and removes the directory. A script may define
# before_cleanup and after_cleanup, but no trap of EXIT.
#
# Each process has a name. ${pids[NAME]} is its id, and $logs/NAME.log its output. These
# variables may be set before this file is sourced, and all but `port` also later:
#
#   whale    the program
#   prefix   an array: a command that executes the others, such as `ip netns exec HOST`
#   lease    of coordinators. Empty: the program's default, as benchmarks need it
#   logs     the directory of the logs; $work by default
#   port     where nothing else runs, such as in a VM

# The environment may name a deployed cluster, its credentials and its data.
unset WHALE_{CLUSTER,CONFIG,COORDINATOR,STORE,DIR,POOL,TOKENS,TOKEN_FILE} "${!WHALE_TLS@}" \
  "${!ETCD_@}" "${!ETCDCTL_@}"
export WHALE_FORM_WAIT=0s

# No live server loses it on a busy machine.
: "${lease=10s}" "${await_seconds:=180}"
[[ -n ${port-} ]] || port=$("$(dirname "${BASH_SOURCE[0]}")/../reserve_ports.py" $$) || exit
work=$(mktemp -d "${TMPDIR:-/tmp}/whale-$(basename "$0" .sh).XXXXXX") || exit
: "${logs:=$work}"
declare -ga prefix
declare -gA pids=()

fail() { # WHY
  echo "FAILED: $*" >&2
  if declare -F explain_failure >/dev/null; then explain_failure >&2 || true; fi
  local name
  for name in "${!pids[@]}"; do tail -v -n 8 "$logs/$name.log" >&2 || true; done
  exit 1
}

# Repeats a command until it succeeds. A VM that was suspended has not waited.
retry_for() { # SECONDS COMMAND...
  local seconds_left=$1 last=$SECONDS
  until "${@:2}"; do
    if ((SECONDS > last)); then
      last=$SECONDS seconds_left=$((seconds_left - 1))
    fi
    ((seconds_left > 0)) || return 1
    sleep 0.1
  done
}

# The same without output. Ends the script if the command never succeeds.
until_ok() { # WHY COMMAND...
  retry_for "$await_seconds" "${@:2}" &>/dev/null || fail "$1"
}
await() { until_ok "waited in vain for $*" "$@"; } # COMMAND...

# The log of an earlier process of this name moves to NAME.earlier.log.
start() { # NAME COMMAND...
  local log=$logs/$1.log
  [[ ! -e $log ]] || cat "$log" >>"$logs/$1.earlier.log"
  : >"$log"
  "${prefix[@]}" "${@:2}" >>"$log" 2>&1 &
  pids[$1]=$!
}

has_ended() { ! kill -0 "${pids[$1]}" 2>/dev/null; } # NAME

# Waits for the end of processes. Returns the last exit code that is not 0.
reap() { # NAME...
  local name code=0
  for name; do
    wait "${pids[$name]}" || code=$?
    unset "pids[$name]"
  done
  return "$code"
}

stop() { # [-SIGNAL] NAME...
  local signal=-TERM name
  if [[ $1 == -* ]]; then signal=$1 && shift; fi
  for name; do kill "$signal" "${pids[$name]}" 2>/dev/null || true; done
  reap "$@"
}

# Starts `whale COMMAND FLAG...`, and adds each default whose flag is not among those.
start_whale() { # NAME COMMAND [DEFAULT_FLAG VALUE]... -- FLAG...
  local name=$1 words=("${whale:?}" "$2")
  shift 2
  while [[ $1 != -- ]]; do
    [[ -z $2 || " ${*:3} " == *" $1 "* ]] || words+=("$1" "$2")
    shift 2
  done
  start "$name" "${words[@]}" "${@:2}"
}

is_dev_ready_or_over() { [[ -e $work/ready/dev ]] || has_ended dev; }

# Starts `whale dev` with the name dev. Returns once it serves, or 1 if it has ended.
try_dev() { # FLAG...
  # It may run as another user.
  rm -rf "$work/ready"
  mkdir -m 777 "$work/ready"
  start_whale dev dev --port "$port" --lease "$lease" --start-timeout "${await_seconds}s" -- \
    --ready-file "$work/ready/dev" "$@"
  until is_dev_ready_or_over; do sleep 0.05; done
  [[ -e $work/ready/dev ]]
}
start_dev() { try_dev "$@" || fail "whale dev does not start"; } # FLAG...

# These two do not wait. The ports of their status pages are those of `whale dev`.
start_coordinator() { # FLAG...; its name is coordinator
  start_whale coordinator coordinator --store "file:$work/store" --port "$port" \
    --http-port $((port + 9)) --lease "$lease" -- "$@"
}
start_server() { # ID FLAG...; its name is server-ID
  start_whale "server-$1" serve --id "$1" --dir "$work/server-$1" \
    --coordinator "127.0.0.1:$port" --http-port $((port + 9 + $1)) -- "${@:2}"
}

have_all_ended() {
  local name
  for name in "${!pids[@]}"; do has_ended "$name" || return 1; done
}

cleanup() {
  local code=$?
  trap - EXIT
  set +e
  if declare -F before_cleanup >/dev/null; then before_cleanup "$code"; fi
  if [[ ${#pids[@]} -gt 0 ]]; then
    kill "${pids[@]}" 2>/dev/null
    # Without a network, some wait for each other.
    retry_for 20 have_all_ended
    stop -KILL "${!pids[@]}" 2>/dev/null
  fi
  if declare -F after_cleanup >/dev/null; then after_cleanup "$code"; fi
  rm -rf --one-file-system "$work"
  exit "$code"
}
trap cleanup EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
