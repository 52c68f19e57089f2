#!/usr/bin/env bash
# Measures the CPU time that all servers together spend on a put and on a get, at a
# fixed rate and at saturation, beside Redis or Valkey with two replicas and WAIT 2.
# Also measures what `--reads confirmed` costs. About three minutes.
#
#   bench/cpu.sh PROGRAM [--write] [--percent N] BUILD_DIRECTORY
#
#   PROGRAM      such as valkey-server
#   --write      also puts the table of reads into docs/performance.md
#   --percent N  only this share of the operations; below 20 also of the repetitions
set -euo pipefail
# shellcheck source=bench/beside_peer.sh
source "$(dirname "${BASH_SOURCE[0]}")/beside_peer.sh"
readonly RATE=10000
servers=() driver=()

drive() { # flags of the driver...
  "${driver[@]}" --records 10000 --value-bytes 100 --distribution uniform \
    --json "$work/run" "$@" >/dev/null
}

start_whale() { # flags of whale dev...
  start_dev "$@"
  mapfile -t servers < <(pgrep -P "${pids[-1]}")
  driver=("$build/tools/whale" bench ycsb --cluster "127.0.0.1:$port" --quiet)
  drive --phase load --pipeline 32
}

start_peer() {
  start_redis_servers "$peer" "$work" "$port" 2 1
  servers=("${pids[@]}")
  driver=("$build/bench/whale_bench_peer" --store redis --port "$port")
  drive --phase load --pipeline 32
}

cpu_ns() {
  local pid
  for pid in "${servers[@]}"; do cat "/proc/$pid"/task/*/schedstat; done |
    awk '{ sum += $1 } END { printf "%.0f", sum }'
}

# Prints a cell with the median of a figure: cpu, rate or p50.
cell() { # FIGURE WORKLOAD OPERATIONS IN_FLIGHT [flags of the driver...]
  local run before operations
  operations=$(scaled "$3")
  for ((run = 0; run < repetitions; ++run)); do
    before=$(cpu_ns)
    drive --phase run --workload "$2" --operations "$operations" --pipeline "${@:4}"
    jq ".phases[-1] | {cpu: ($(($(cpu_ns) - before)) / 1000 / $operations),
      rate: (.operations_per_second / 1000), p50: .kinds[].p50_us} | .$1" "$work/run"
  done | sort -g | awk '{ all[NR] = $1 } END { printf " %.1f |", all[int((NR + 1) / 2)] }'
}

cpu_row() { # TITLE
  printf '| %s |' "$1"
  for workload in w c; do cell cpu "$workload" "$RATE" 32 --rate "$RATE"; done
  for workload in w c; do cell cpu "$workload" 200000 32; done
  echo
  stop
}

{
  echo "\`bench/cpu.sh ${peer##*/}$percent_flag build/release\`, $repetitions repetitions:"
  echo
  echo "| CPU µs of all servers | put at $RATE/s | get at $RATE/s | put, saturated | get, saturated |"
  echo '|---|---|---|---|---|'
  start_whale --fabric tcp
  cpu_row "Whale over TCP"
  start_whale --fabric tcp --spin 0us
  cpu_row "Whale over TCP, \`--spin 0us\`"
  start_whale --fabric tcp --primaries-on 1
  cpu_row "Whale over TCP, \`--primaries-on 1\`"
  start_whale --fabric tcp --shards 1
  cpu_row "Whale over TCP, \`--shards 1\`"
  start_whale --fabric shm
  cpu_row "Whale over shared memory"
  start_peer
  cpu_row "$(redis_title "$peer"), puts with \`WAIT 2\`"
} >"$work/cpu"
cat "$work/cpu"

{
  echo '| gets | one at a time, µs | 32 in flight, k/s |'
  echo '|---|---|---|'
  for fabric in tcp shm; do
    for reads in leased confirmed; do
      start_whale --fabric "$fabric" --reads "$reads"
      printf '| %s |' "\`--fabric $fabric --reads $reads\`"
      cell p50 c 10000 1
      cell rate c 200000 32
      echo
      stop
    done
  done
} >"$work/reads"
publish "$work/reads" docs/performance.md confirmed
