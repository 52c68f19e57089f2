#!/usr/bin/env bash
# Instructions per command at the gateway, the client library included, counted
# by callgrind in the worker thread of a real `whale redis`. The kernel, start-up
# and the threads for the coordinator are left out.
#
#   bench/gateway_instructions.sh BUILD_DIRECTORY [DIRECTORY_FOR_PROFILES]
#
# Prints gateway_set, gateway_get, gateway_incr, gateway_mset10 and gateway_mget10; and
# gateway_multi200 and gateway_multi2000, for one MULTI with so many HSETs on one key.
# Otherwise the load is redis-benchmark: 50 clients, 16 commands per packet, 100-byte values,
# 100,000 keys, and a cluster of `whale dev` with default flags. callgrind slows the
# gateway down so much that it always has work, also on a busy machine.
set -euo pipefail
whale=${1-}/tools/whale
if [[ ! -x $whale ]]; then
  sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p}' "$0" >&2
  exit 2
fi
# shellcheck source=tests/support/cluster.sh
source "$(dirname "${BASH_SOURCE[0]}")/../tests/support/cluster.sh"
readonly profiles=${2-} keys=100000 commands=16000
readonly native_port=$((port + 1)) counted_port=$((port + 2))
for needed in valgrind vgdb redis-benchmark redis-cli; do
  command -v "$needed" >/dev/null || {
    echo "${0##*/}: $needed is missing; run deploy/install_packages.sh --ci" >&2
    exit 2
  }
done
value=$(printf '%0100d' 0)

start_dev --redis-port "$native_port" --lease 5s
start gateway valgrind -q --tool=callgrind --instr-atstart=no --separate-threads=yes \
  --vgdb-prefix="$work/vgdb" --callgrind-out-file="$work/profile" \
  "$whale" redis --cluster "127.0.0.1:$port" --port "$counted_port" --timeout 60s \
  --slowlog-threshold 60s # under callgrind, a busy machine would make many commands slow
gateway=${pids[gateway]}
before_cleanup() { stop -KILL gateway 2>/dev/null; }

# Every key exists, so that each read is a hit.
seq -f "SET key:%012.0f $value" 0 $((keys - 1)) |
  redis-cli -p "$native_port" --pipe >/dev/null
until [[ $(redis-cli -p "$counted_port" ping 2>&1) == PONG ]]; do
  ! has_ended gateway || fail "the gateway does not start"
  sleep 0.1
done

tell_callgrind() {
  vgdb --vgdb-prefix="$work/vgdb" --pid="$gateway" "$@" >/dev/null 2>&1
}

# redis-benchmark fails if a reply is an error.
send() { # count words...
  redis-benchmark -p "$counted_port" -c 50 -P 16 -r "$keys" -q -n "$@" \
    >"$work/sent" 2>&1 || { cat "$work/sent" >&2; exit 1; }
}

send_multi() { # count
  { echo MULTI && seq -f "HSET hash$1 field%.0f value" "$1" && echo EXEC; } |
    redis-cli -p "$counted_port" --pipe >"$work/sent" 2>&1 || { cat "$work/sent" >&2; exit 1; }
}

count() { # name count words...
  send 800 "${@:3}" # opens sessions, and fills the lists of spare objects
  count_during "$1" "$2" send "${@:2}"
}

count_during() { # name divisor command...
  tell_callgrind zero
  "${@:3}"
  tell_callgrind dump
  # There is a file for each thread, and the worker has done most.
  local total profile
  read -r total profile < <(awk '/^totals:/ { print $2, FILENAME }' "$work"/profile.* |
    sort -n | tail -1)
  echo "$1 $((total / $2))"
  [[ -z $profiles ]] || cp "$profile" "$profiles/$1.callgrind"
  rm "$work"/profile.*
}

pairs=() names=()
for _ in {1..10}; do
  pairs+=(key:__rand_int__ "$value")
  names+=(key:__rand_int__)
done
tell_callgrind instrumentation on
count gateway_set "$commands" SET key:__rand_int__ "$value"
count gateway_get "$commands" GET key:__rand_int__
count gateway_incr "$commands" INCR counter:__rand_int__
count gateway_mset10 $((commands / 10)) MSET "${pairs[@]}"
count gateway_mget10 $((commands / 10)) MGET "${names[@]}"
send_multi 20
count_during gateway_multi200 1 send_multi 200
count_during gateway_multi2000 1 send_multi 2000
