#!/usr/bin/env bash
# `whale bench mirror` on each fabric, with verbs on the mock of libibverbs. The
# benchmark itself compares each copy with the memory.
#
#   bench_mirror_test.sh WHALE [MOCK_LIBRARY]
# shellcheck source=tests/process/cli_lib.sh
source "$(dirname "$0")/cli_lib.sh"
bench="$whale bench mirror --epochs 1,64 --stores 8 --transactions 3 --json --quiet"
without_volume="--methods none,sm-rc,sm-ob,sm-dd"
round_trips="jq -c '[.fabric, (.results[] | select(.epochs == 64) | .round_trips | round)]'"

start_dev --redis-port 0 --shards 1 --pool-bytes 96MiB
expect_sh "shm" 0 '^\["shm",0,64,1,1,1\]$' "$bench | $round_trips"
expect "the volume is deleted" 0 '^0$' echo "$("$whale" volume list | grep -c bench-mirror)"
stop -INT dev
expect_sh "tcp" 0 '^\["tcp",0,64,1,1\]$' "$bench $without_volume --fabric tcp | $round_trips"
if [[ $# -ge 2 ]]; then
  expect_sh "verbs" 0 '^\["verbs",0,64,1,1\]$' \
    "MOCK_VERBS_DIR=$work LD_PRELOAD=$2 $bench $without_volume --fabric verbs | $round_trips"
else
  echo "skipped: verbs: needs a build with libibverbs and without a sanitizer"
fi

start mirror "$whale" bench mirror --listen "127.0.0.1:$((port + 40))"
await grep -q listening "$work/mirror.log"
expect "two processes" 0 'stands in' "$whale" bench mirror --methods sm-ob --epochs 2 \
  --transactions 3 --connect "127.0.0.1:$((port + 40))"
stop -INT mirror

expect "too many epochs" 2 '--epochs.*64' "$whale" bench mirror --epochs 1,65
expect "no such method" 2 'none, sm-rc' "$whale" bench mirror --methods sm-xy
expect "the simulator" 2 'whale_sim_mirror' "$whale" bench mirror --fabric sim
finish
