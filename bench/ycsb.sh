#!/usr/bin/env bash
# Runs YCSB's workloads A to F on Whale, on Valkey or Redis, and on etcd, and prints
# the rates as Markdown. Each figure is the median of five alternating runs.
#
#   bench/ycsb.sh PROGRAM [--write] [--percent N] BUILD_DIRECTORY
#
#   PROGRAM      valkey-server or redis-server, or a path; it runs with its best
#                number of I/O threads
#   --write      also puts the table into docs/performance.md, between its markers
#   --percent N  only this share of the records and operations; below 20 also of the
#                repetitions
#
# All stores have three copies in memory, and one client thread with 32 operations
# in flight; bench/peers/redis.sh and etcd.sh say how the others are run. A, B, C, F
# and D run on one load, and E on a new one, as YCSB advises. Only for E does PROGRAM
# keep an index. Whale sorts its keys before E is measured.
set -euo pipefail
program=
[[ ${1--} == -* ]] || { program=$1 && shift; }
bench_dir=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=bench/tables.sh
source "$bench_dir/tables.sh"
# shellcheck source=bench/peers/redis_server.sh
source "$bench_dir/peers/redis_server.sh"
# shellcheck source=bench/peers/etcd.sh
source "$bench_dir/peers/etcd.sh"

whale=$build/tools/whale
driver=$build/bench/whale_bench_peer
records=$(scaled 100000)
pids=()
store_data=

die() { echo "${0##*/}: $*" >&2 && exit 2; }
for needed in "$program" etcd etcdctl redis-cli jq "$whale" "$driver"; do
  command -v "$needed" >/dev/null ||
    die "there is no program \"$needed\"; see --help and bench/README.md"
done

stop_all() {
  local pid
  for pid in "${pids[@]}"; do kill -TERM "$pid" 2>/dev/null || true; done
  for pid in "${pids[@]}"; do wait "$pid" 2>/dev/null || true; done
  pids=()
}
trap 'stop_all; rm -rf "$work" ${store_data:+"$store_data"}' EXIT

# One store runs at a time, so all use the same ports.
first_port=${PORT:-$("$root/tests/reserve_ports.py" $$)}
free_ports() { echo "$first_port"; }

wait_until() { # WHAT COMMAND...
  local deadline=$((SECONDS + 60))
  until "${@:2}" >/dev/null 2>&1; do
    [[ $SECONDS -lt $deadline ]] || die "$1 did not start"
    sleep 0.1
  done
}

start_store() { # STORE
  case $1 in
    etcd) start_etcd ;;
    redis) start_redis_servers "$program" "$work" "$first_port" 2 "$io_threads" ;;
    *)
      rm -f "$work/ready"
      "$whale" dev --port "$first_port" --fabric "$1" --redis-port 0 \
        --pool-bytes "$((512 + $(scaled 512)))MiB" --ready-file "$work/ready" \
        >"$work/whale.log" 2>&1 &
      pids+=($!)
      wait_until Whale test -e "$work/ready"
      ;;
  esac
}

# So that each run lasts a few seconds.
operations_of() { # STORE WORKLOAD
  case $1.$2 in
    etcd.e) scaled 1000 ;;
    etcd.*) scaled 15000 ;;
    redis.e) scaled 10000 ;;
    redis.*) scaled 100000 ;;
    *.e) scaled 30000 ;;
    *) scaled 500000 ;;
  esac
}

# Prints the operations per second.
rate_of() { # STORE PHASE WORKLOAD VALUE_BYTES
  local flags=(--phase "$2" --workload "$3" --value-bytes "$4" --pipeline 32
    --records "$records" --operations "$(operations_of "$1" "$3")")
  if [[ $3 == d ]]; then flags+=(--distribution latest); else flags+=(--distribution zipfian); fi
  case $1 in
    etcd) "$driver" --store etcd --port "$etcd_port" "${flags[@]}" ;;
    redis)
      [[ $2 != load ]] || flags+=(--gather)
      [[ $3 != e ]] || flags+=(--index)
      "$driver" --port "$first_port" "${flags[@]}"
      ;;
    *) "$whale" bench ycsb --cluster "127.0.0.1:$first_port" --quiet --json-only \
      -p dataintegrity=true "${flags[@]}" ;;
  esac | jq '.phases[-1].operations_per_second'
}

# Appends a line for each workload to the results: store, column, repetition, rate.
measure_load() { # STORE REPETITION VALUE_BYTES WORKLOAD...
  local workload rate
  start_store "$1"
  rate_of "$1" load "$4" "$3" >/dev/null
  if [[ $4 == e && $1 != etcd && $1 != redis ]]; then
    "$whale" scan --cluster "127.0.0.1:$first_port" --limit 1 --timeout 60s >/dev/null
  fi
  for workload in "${@:4}"; do
    rate=$(rate_of "$1" run "$workload" "$3")
    echo "$1 $workload$3 $2 $rate" | tee -a "$work/results" >&2
  done
  stop_all
}

for io_threads in $(redis_thread_choices best); do
  measure_load redis "$io_threads" 1000 a
done
io_threads=$(sort -g -k4 "$work/results" | tail -1 | cut -d' ' -f3)
rm "$work/results"

for ((repetition = 1; repetition <= repetitions; ++repetition)); do
  for store in shm tcp redis etcd; do
    measure_load "$store" "$repetition" 1000 a b c f d
    measure_load "$store" "$repetition" 1000 e
    measure_load "$store" "$repetition" 100 e
  done
done

# The medians of STORE's rates in thousands, or of their ratios to those of OTHER.
row() { # TITLE STORE [OTHER]
  jq -Rrn --arg title "$1" --arg store "$2" --arg other "${3-}" '
    def median: sort | (.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2;
    def short: if . >= 100 then round elif . >= 1 then . * 10 | round / 10
      else . * 100 | round / 100 end;
    [inputs | split(" ")] as $all
    | def rates($s; $c): [$all[] | select(.[0] == $s and .[1] == $c) | .[3] | tonumber];
    [("a1000", "b1000", "c1000", "d1000", "e1000", "f1000", "e100") as $column
     | [rates($store; $column), rates($other; $column)] | transpose
     | map(.[0] / (.[1] // 1000)) | median | short | tostring]
    | "| \($title) | \(join(" | ")) |"' "$work/results"
}
redis=$(redis_title "$program")
{
  echo "\`bench/ycsb.sh ${program##*/}$percent_flag build/release\` on $machine, $records records of 1 KB:"
  echo
  echo '| k operations/s | A | B | C | D | E | F | E, 100 B |'
  echo '|---|---|---|---|---|---|---|---|'
  row "Whale, shared memory" shm
  row "Whale, TCP" tcp
  row "$redis, \`WAIT 2\`, io-threads $io_threads" redis
  row "$(store_title)" etcd
  row "ratio: Whale over TCP to $redis" tcp redis
  row "ratio: Whale over TCP to etcd" tcp etcd
} >"$work/table"
publish "$work/table" docs/performance.md ycsb
