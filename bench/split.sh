#!/usr/bin/env bash
# What a split costs: its time, the servers' memory, and the longest wait of a put.
#
#   bench/split.sh BUILD_DIRECTORY [KEYS:ROUNDS...]
#
# Per round: a new cluster of one shard with KEYS values of 100 bytes is split in
# two under puts. Prints medians. Memory is the largest growth of one server's
# heap, without its pool. The default is 100000:5 1000000:1.
set -euo pipefail
# shellcheck source=bench/dev_cluster.sh
source "$(dirname "${BASH_SOURCE[0]}")/dev_cluster.sh"

shift
[[ $# -gt 0 ]] || set -- 100000:5 1000000:1
gap=$build/bench/whale_failover_gap

heap_kib() { # processes...
  local process
  for process in "$@"; do awk '/^RssAnon:/ { print $2 }' "/proc/$process/status"; done |
    paste -s
}

split_once() { # keys; prints milliseconds, KiB, milliseconds
  start_dev --shards 1 --redis-port 0 --pool-bytes 1GiB
  "$whale" bench ycsb --cluster "$cluster" --workload a --phase load \
    --records "$1" --threads 1 --pipeline 32 --value-bytes 100 --quiet >/dev/null
  await_whole
  local servers load longest failed took
  mapfile -t servers < <(for server in 1 2 3; do process_of "$server"; done)
  heap_kib "${servers[@]}" >"$work/heap"
  "$gap" --cluster "$cluster" --during "'$whale' admin split --cluster $cluster \
    --shards 2 --end-old-clients --end-atomicity --wait --interval 20ms >&2" \
    >"$work/gap" 2>"$work/split.log" &
  load=$!
  while kill -0 "$load" 2>/dev/null; do
    heap_kib "${servers[@]}" >>"$work/heap"
    sleep 0.05
  done
  wait "$load" || { cat "$work/split.log" >&2 && exit 1; }
  { read -r longest _ failed && read -r took; } <"$work/gap"
  [[ $failed -eq 0 ]] || { echo "$failed puts failed" >&2 && exit 1; }
  echo "$took" "$(awk 'NR == 1 { split($0, first) }
    { for (i = 1; i <= NF; ++i) if ($i - first[i] > most) most = $i - first[i] }
    END { print most + 0 }' "$work/heap")" "$longest"
  stop_dev
}

median() { # column
  cut -d ' ' -f "$1" "$work/rounds" | sort -g |
    awk '{ all[NR] = $1 } END { print all[int((NR + 1) / 2)] }'
}

for size in "$@"; do
  : >"$work/rounds"
  for ((round = 0; round < ${size#*:}; ++round)); do
    split_once "${size%:*}" >>"$work/rounds"
  done
  echo "A split of ${size%:*} keys takes $(median 1) ms, a server's heap grows by" \
    "$(median 2) KiB, and a put waits $(median 3) ms at most"
done
