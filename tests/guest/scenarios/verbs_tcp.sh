#!/usr/bin/env bash
# Three servers that use soft-RoCE among themselves, with clients over TCP, and
# with pools that have their image on a disk: YCSB, compared at every replica, a
# long value, and a client that asks for another fabric.
#
# Works in the current folder. Run by tests/guest/run.sh.
set -euo pipefail
scenarios=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
guest=$scenarios/..
readonly scenarios guest

# Prints how often the servers have asked each other to flush.
flushes() {
  local port
  for port in 7410 7411 7412; do
    curl -s "http://127.0.0.1:$port/metrics"
  done | awk '/^whale_verbs_requests_total{kind="flush"}/ { sum += $2 }
    END { print sum }'
}

inside() {
  # shellcheck source=tests/guest/inside.sh
  source "$guest/inside.sh"
  whale=$WHALE_BUILD/tools/whale
  rxe_here
  dax_directory 0 /mnt/disk
  start_dev --fabric verbs+tcp --domain disk --shards 1 --pool-bytes 128MiB \
    --dir /mnt/disk/cluster
  "$whale" status | tee status
  grep -q 'verbs+tcp *disk *power' status
  "$whale" bench ycsb --fabric tcp --workload a --records 200 \
    --operations 1000 --threads 1 --pipeline 8 --value-bytes 400 --quiet \
    --verify | tee ycsb
  echo "RESULT: $(grep -E 'Throughput' ycsb | tail -1) (soft-RoCE under" \
    "emulation), $(flushes) flushes waited for disks"
  (($(flushes) > 0))
  head -c 500000 /dev/urandom >long
  "$whale" put long - <long
  "$whale" get long | head -c 500000 | cmp - long
  local refusal
  refusal=$("$whale" get long --fabric verbs 2>&1) && return 1
  [[ $refusal == *"use 'tcp' for clients"* ]]
  stop dev
}

if [[ ${1-} == --inside ]]; then
  inside
  exit
fi

truncate -s 512M nvdimm0
# Far more than it takes, for machines that are busy with other things.
"$guest/run_in_guest.sh" --timeout 600 --nvdimm nvdimm0 \
  env WHALE_BUILD="$WHALE_BUILD" "$scenarios/verbs_tcp.sh" --inside
