#!/usr/bin/env bash
# What cleaning costs, by the part of the pools that live data fill: writes per
# second compared with the same run in pools that never fill, and write
# amplification (bytes written to a replica's log per byte of new records). Then
# the latency of lone writes.
#
#   bench/cleaning.sh BUILD_DIRECTORY [POOL_MIB [RUNS [LIVE_PERCENT...]]]
#
# For uniform keys, and for zipfian ones with the distribution "latest": "zipfian"
# draws from ten billion values, as YCSB does, so nearly half of its writes are
# uniform with so few keys. Both clusters run at the same time, and get their load
# in turn, so that a disturbed machine slows both down. Medians of RUNS runs, and of
# five times as many for lone writes. Needs 6 + 1.8 * RUNS times POOL_MIB of memory.
set -euo pipefail
# shellcheck source=bench/dev_cluster.sh
source "$(dirname "${BASH_SOURCE[0]}")/dev_cluster.sh"

pool_mib=${2:-768}
runs=${3:-5}
shift $(($# < 3 ? $# : 3))
[[ $# -gt 0 ]] || set -- 50 70 80 90
readonly value_bytes=1000 record_bytes=1072 free=0 cleaned=1
# Some slots are kept for writing and cleaning.
pool_records=$(((pool_mib - 64) * 1024 * 1024 / record_bytes))

# Each run has a seed of its own. Keys that are written again in the same order
# would leave whole segments dead, which cost nothing to clean.
seed=0
ycsb() { # phase operations in-flight
  seed=$((seed + 1))
  "$whale" bench ycsb --cluster "$cluster" --workload w --records "$records" \
    --phase "$1" --operations "$2" --pipeline "$3" --distribution "$distribution" \
    --seed "$seed" --value-bytes "$value_bytes" --threads 1 --quiet \
    --json "$work/run.json" >/dev/null
}
# "new gathered": bytes since the first server began.
written() {
  curl -sf "http://127.0.0.1:$((port + 10))/metrics" | awk '
    /^whale_shard_announced_lsn/ { new += $2 }
    /^whale_shard_gathered_bytes_total/ { gathered += $2 }
    END { printf "%.0f %.0f\n", new, gathered }'
}
start() { # cluster pool_mib
  use_dev "$1"
  start_dev --shards 1 --pool-bytes "$2MiB" --redis-port 0
  ycsb load 1 32
}
# Both print the figure of each cluster.
writes_per_second() {
  for which in "$free" "$cleaned"; do
    use_dev "$which"
    ycsb run $((pool_records * 4 / 10)) 32
    jq -j '.phases[-1].operations_per_second, " "' "$work/run.json"
  done
  echo
}
lone_p99() {
  for which in "$free" "$cleaned"; do
    use_dev "$which"
    ycsb run $((pool_records / 25)) 1
    jq -j '.phases[-1].kinds[].p99_us, " "' "$work/run.json"
  done
  echo
}

printf '%-8s %6s %14s %14s %22s\n' keys live 'writes/s' amplification \
  'p99 of a lone write'
for distribution in uniform latest; do
  for live in "$@"; do
    records=$((pool_records * live / 100))
    start "$free" $((pool_mib * (10 + 6 * runs) / 10))
    start "$cleaned" "$pool_mib"
    ycsb run "$pool_records" 32
    before=$(written)
    for ((run = 0; run < runs; ++run)); do
      writes_per_second
    done >"$work/writes"
    # Single ratios range from 0.5 to 3, by where the kernel puts the threads.
    for ((run = 0; run < 5 * runs; ++run)); do
      lone_p99
    done >"$work/p99"
    amplification=$(echo "$before $(written)" |
      awk '{ print 1 + ($4 - $2) / ($3 - $1) }')
    stop_dev
    printf '%-8s %4d %% %14.2f %14.2f %22.2f\n' "$distribution" "$live" \
      "$(median_ratio "$work/writes")" "$amplification" \
      "$(median_ratio "$work/p99")"
  done
done
echo "Writes and p99 are ratios to the same run in pools that never fill."
