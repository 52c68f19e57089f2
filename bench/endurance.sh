#!/usr/bin/env bash
# YCSB A over 100,000 keys of 100 bytes in the default pools of `whale dev`, which it
# fills many times. Compares its operations per second with those in pools that
# never fill.
#
#   bench/endurance.sh BUILD_DIRECTORY [MILLION_OPERATIONS]
#
# Runs 200 million operations by default, in five parts. The large pools get a short
# run after each part. Fails if an operation fails. Needs 11 GiB of memory.
set -euo pipefail
# shellcheck source=bench/dev_cluster.sh
source "$(dirname "${BASH_SOURCE[0]}")/dev_cluster.sh"

readonly millions=${2:-200} parts=5 short_run=4000000 free=0 cleaned=1

seed=0
ycsb() { # cluster phase operations
  use_dev "$1"
  seed=$((seed + 1))
  "$whale" bench ycsb --cluster "$cluster" --workload a --records 100000 \
    --phase "$2" --operations "$3" --pipeline 32 --seed "$seed" --value-bytes 100 \
    --threads 1 --quiet --json "$work/run.json" >/dev/null
}
start() { # cluster, arguments of whale dev...
  use_dev "$1"
  start_dev --redis-port 0 "${@:2}"
  ycsb "$1" load 1
}
last_rate() { jq '.phases[-1].operations_per_second | floor' "$work/run.json"; }

start "$free" --pool-bytes 3GiB
start "$cleaned"
printf '%-4s %14s %14s\n' part 'large pools' 'default pools'
for ((part = 1; part <= parts; ++part)); do
  ycsb "$cleaned" run $((millions * 1000000 / parts))
  with_cleaning=$(last_rate)
  ycsb "$free" run "$short_run"
  echo "$(last_rate) $with_cleaning" >>"$work/rates"
  printf '%-4d %12d/s %12d/s\n' "$part" "$(last_rate)" "$with_cleaning"
done
printf 'No operation of %d million failed. The median ratio is %.2f.\n' "$millions" \
  "$(median_ratio "$work/rates")"
