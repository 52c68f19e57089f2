#!/usr/bin/env bash
# How fast servers come back.
#
#   bench/restart.sh BUILD_DIRECTORY [POOL_MIB]
#
# 1. All servers are killed, and read their pools: pools that were cleaned for
#    long beside pools that never were, equally full.
# 2. A server is away until the others have cleaned what it would need. Then it
#    copies their data, under half of the rate of writes that they can take.
set -euo pipefail
# shellcheck source=bench/dev_cluster.sh
source "$(dirname "${BASH_SOURCE[0]}")/dev_cluster.sh"

pool_mib=${2:-1152}
readonly value_bytes=1000 record_bytes=1072 victim=3
pool_records=$(((pool_mib - 64) * 1024 * 1024 / record_bytes))
records=$((pool_records * 7 / 10))

# Another seed each time: keys written in the same order leave whole segments dead.
ycsb() { # operations arguments...
  "$whale" bench ycsb --cluster "$cluster" --workload w --records "$records" \
    --operations "$1" --value-bytes "$value_bytes" --threads 1 --pipeline 32 \
    --distribution uniform --seed "$RANDOM" --quiet "${@:2}"
}
now_ms() { date +%s%3N; }

# Prints the milliseconds that the servers took to read their pools.
restart() { # written pools
  start_dev --shards 1 --pool-bytes "${pool_mib}MiB"
  ycsb 1 --phase load >/dev/null
  ycsb $((pool_records * $1 / 100 - records)) --phase run >/dev/null
  await_whole
  local servers
  servers=$(for server in 1 2 3; do process_of "$server"; done)
  # shellcheck disable=SC2086
  kill -KILL $servers
  until [[ $(recovered | wc -l) -ge 6 ]]; do sleep 0.1; done
  await_whole
  recovered | tail -n 3 | sort -n | sed -n 2p
}
recovered() { # in the order of time
  cat "$work"/data/log/server-* | sort |
    sed -n 's/.* recovered ms=\([0-9]*\) .*/\1/p'
}

restart 95 >"$work/never"
stop_dev
restart 400 >"$work/cleaned"
awk -v never="$(<"$work/never")" -v cleaned="$(<"$work/cleaned")" -v mib="$pool_mib" 'BEGIN {
  printf "Pools of %d MiB are read in %.0f ms, and in %.0f ms after cleaning: " \
    "%.2f of the speed.\n", mib, never, cleaned, never / cleaned }'

ycsb "$pool_records" --phase run --json "$work/run.json" >/dev/null
rate=$(jq '[.. | objects | .operations_per_second? // empty] | max / 2 | floor' \
  "$work/run.json")
process=$(process_of "$victim")
kill -STOP "$dev" # it would start the server again
kill -KILL "$process"
ycsb $((pool_records * 2)) --phase run >/dev/null
ycsb $((rate * 600)) --phase run --rate "$rate" >/dev/null &
load=$!
begun=$(now_ms)
kill -CONT "$dev"
await_whole
whole=$(($(now_ms) - begun))
pkill -P "$load" # the benchmark is a child of that shell
wait "$load" || true
awk -v ms="$whole" -v rate="$rate" -v mib=$((records * record_bytes / 1048576)) \
  'BEGIN { printf "An outdated server has copied the shard after %.1f s " \
    "(%d MiB of live data, %d writes per second meanwhile).\n",
    ms / 1000, mib, rate }'
