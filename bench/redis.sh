#!/usr/bin/env bash
# Measures `whale redis` beside Redis, Valkey or another release of Whale, with 50
# clients. Nobody keeps anything on disk. Whale replies once all replicas have a write.
#
#   bench/redis.sh [OPTION...]
#
#   --repetitions N        of each row (5)
#   --requests N           of each run (100000); 4 times as many with 16 per packet,
#                          and a quarter as many with 10 keys as with one
#   --value-bytes N        of redis-benchmark (3)
#   --rows PATTERN         only rows whose name matches this regular expression
#   --whale BINARY         (build/release/tools/whale)
#   --shards N             of Whale; with 1, MSET and MGET are atomic (its default)
#   --peer PROGRAM         such as valkey-server (redis-server)
#   --replicas N           of the peer (2)
#   --io-threads N         of the peer (1); "best": for each row, a trial chooses among
#                          1, 2, 4 and 8, up to the number of CPUs
#   --other-whale BINARY   the peer is this Whale, such as that of the last release
#
# A row is named by its command and the flags of redis-benchmark: without -r, all
# clients use one key, and -P 16 sends 16 commands per packet. There, Redis replies
# before its replicas have a write. In "replicated SET" it waits for them (SET and WAIT
# in one packet, by whale_bench_peer).
#
# Each repetition measures both, one after the other. A ratio is formed within
# its repetition, and the median of the ratios is reported.
set -euo pipefail
bench_dir=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=bench/peers/redis_server.sh
source "$bench_dir/peers/redis_server.sh"
repetitions=5 requests=100000 value_bytes=3 rows=. shards=()
whale=$bench_dir/../build/release/tools/whale
peer=redis-server replicas=2 io_threads=1 other_whale=
usage() { sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p}' "$0"; }
die() { echo "${0##*/}: $*" >&2 && exit 2; }
while [[ $# -gt 0 ]]; do
  case $1 in
    --repetitions) repetitions=${2:?} ;;
    --requests) requests=${2:?} ;;
    --value-bytes) value_bytes=${2:?} ;;
    --rows) rows=${2:?} ;;
    --whale) whale=${2:?} ;;
    --shards) shards=(--shards "${2:?}") ;;
    --peer) peer=${2:?} ;;
    --replicas) replicas=${2:?} ;;
    --io-threads) io_threads=${2:?} ;;
    --other-whale) other_whale=${2:?} ;;
    -h | --help) usage && exit 0 ;;
    *) usage >&2 && exit 2 ;;
  esac
  shift 2
done
[[ $replicas =~ ^[0-9]$ ]] || die "--replicas is 0 to 9"
[[ $io_threads =~ ^([1-9][0-9]*|best)$ ]] || die "--io-threads is a positive number, or best"
for needed in "$whale" "${other_whale:-$peer}" redis-benchmark redis-cli jq; do
  command -v "$needed" >/dev/null ||
    die "$needed is missing; build it, or run deploy/install_packages.sh --bench"
done

driver=$(dirname "$whale")/../bench/whale_bench_peer
work=$(mktemp -d "${TMPDIR:-/tmp}/whale-bench-redis.XXXXXX")
port=${PORT:-$((23000 + $$ % 50 * 100))}
pids=()
cleanup() {
  trap - EXIT
  kill -INT "${pids[@]}" 2>/dev/null || true
  wait || true
  rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

start_whale() { # program port: its gateway is on the next port
  "$1" dev --port "$2" --redis-port $(($2 + 1)) "${shards[@]}" --ready-file "$work/$2.ready" \
    >"$work/$2.log" 2>&1 &
  pids+=($!)
  until [[ -e $work/$2.ready ]]; do
    kill -0 "${pids[-1]}" || { cat "$work/$2.log" >&2; exit 1; }
    sleep 0.05
  done
}

start_whale "$whale" "$port"
whale_port=$((port + 1))
# There is a peer for each number of I/O threads. Those that are not measured sleep.
declare -A threads_at
if [[ -n $other_whale ]]; then
  start_whale "$other_whale" $((port + 30))
  threads_at[$((port + 31))]=
  peer_name=other
  replicas=0
  echo "Whale against $other_whale"
else
  for threads in $(redis_thread_choices "$io_threads"); do
    peer_port=$((port + 30 + 10 * $(wc -w <<<"${threads_at[*]-}")))
    start_redis_servers "$peer" "$work" "$peer_port" "$replicas" "$threads"
    threads_at[$peer_port]=$threads
  done
  peer_name=$(redis_title "$peer" | cut -d' ' -f1)
  echo "Whale against $(redis_title "$peer") with $replicas replicas"
fi

value=$(head -c "$value_bytes" /dev/zero | tr '\0' x)

# These print requests per second.
replicated_set() { # port
  "$driver" --store redis --port "$1" --wait $(($1 == whale_port ? 0 : replicas)) \
    --phase run --workload w --distribution uniform --pipeline 50 --records 100000 \
    --value-bytes 100 --operations "$requests" --json - |
    jq '[.. | objects | .operations_per_second? // empty] | max'
}
benchmark() { # port command flags...
  local count=$requests words=(-t "$2" -d "$value_bytes") i
  [[ $* != *-P* ]] || count=$((4 * count))
  if [[ $2 == M* ]]; then
    count=$((count / 4)) words=("$2")
    for ((i = 0; i < 10; ++i)); do
      words+=(key:__rand_int__)
      [[ $2 == MGET ]] || words+=("$value")
    done
  fi
  redis-benchmark -p "$1" -c 50 --csv -n "$count" "${@:3}" "${words[@]}" 2>"$work/errors" |
    tr -d '"' | awk -F, 'NR > 1 && $2 > 0 { print $2; found = 1 } END { exit !found }' ||
    die "$2 failed at port $1: $(tail -1 "$work/errors")"
}

row() { # name function arguments after the port...
  [[ $1 =~ $rows ]] || return 0
  local ports=("${!threads_at[@]}") at ours theirs i
  at=${ports[0]}
  if [[ ${#ports[@]} -gt 1 ]]; then
    at=$(for at in "${ports[@]}"; do echo "$("$2" "$at" "${@:3}") $at"; done |
      sort -g | tail -1 | cut -d' ' -f2)
  fi
  for ((i = 0; i < repetitions; ++i)); do
    # One after the other: at the same time, each would slow the other down.
    theirs=$("$2" "$at" "${@:3}")
    ours=$("$2" "$whale_port" "${@:3}")
    echo "$ours $theirs"
  done >"$work/pairs"
  awk '{ print $1 / $2, $1, $2 }' "$work/pairs" | sort -g |
    awk -v name="$1" -v peer="$peer_name" -v threads="${threads_at[$at]}" '
      { ratio[NR] = $1; ours[NR] = $2; theirs[NR] = $3 }
      END {
        middle = int((NR + 1) / 2)
        printf "%-24s %8.0f/s, %s %8.0f/s, ratio %.2f (%.2f to %.2f)%s\n", name, ours[middle],
          peer, theirs[middle], ratio[middle], ratio[1], ratio[NR],
          threads == "" ? "" : ", io-threads " threads
      }'
}

# Every key exists, so that each read is a hit.
for at in "$whale_port" "${!threads_at[@]}"; do
  { seq -f 'key:%012.0f' 0 99999 && echo key:__rand_int__; } |
    awk -v value="$value" '{ print "SET", $1, value }' | redis-cli -p "$at" --pipe >/dev/null
done

[[ $replicas -eq 0 ]] || row "replicated SET" replicated_set
for how in "" "-r 100000" "-P 16" "-P 16 -r 100000"; do
  read -ra flags <<<"$how"
  for command in SET GET INCR; do
    row "$command $how" benchmark "$command" "${flags[@]}"
  done
  [[ $how == *-r* ]] || continue
  for command in MSET MGET; do
    row "${command}10 $how" benchmark "$command" "${flags[@]}"
  done
done
